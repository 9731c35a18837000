"""The link that hedges reads and races overdue attempts. It takes the retry link's place.

A call whose first attempt succeeds in time needs no extra thread, task or timer. Any other call
that is safe to duplicate continues in race.py.
"""

from math import inf
from typing import Any

from ...protos.rpcs import AUTH_AUTHENTICATE
from ..error_handler.request_kinds import pick_info_of
from ..liveness.limits import STALL_SECONDS
from ..runtime.flow import Flow
from ..runtime.in_flight import InFlight
from .api import Interceptor, Proceed
from .call import Call
from .race import Race, RaceParts
from .racer import Racer
from .retry import RetryInterceptor
from .tracker import AttemptTracker


class RacingInterceptor(Interceptor):
    """Lets the attempts of an idempotent call overlap. Other calls are retried in sequence."""

    def __init__(self, tracker: AttemptTracker, retry: RetryInterceptor, share: float) -> None:
        """``share`` is the part of a timeout after which an attempt is overdue. 1 means never."""
        self._parts = RaceParts(tracker, retry, share)
        self._tracker = tracker
        self._channel = tracker.channel
        self._idempotent_rpcs = tracker.table.repeatable
        self._in_sequence = retry.intercept
        self._hedge_delays = tracker.channel.hedges.delays
        self._share = share

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.idempotency is None and call.retry == "safe" and call.target is None:
            is_idempotent = call.rpc in self._idempotent_rpcs  # the usual case, decided faster
        else:
            is_idempotent = self._tracker.is_idempotent(call)
        return (
            self._first_attempt(call, proceed)
            if is_idempotent
            else self._in_sequence(call, proceed)
        )

    def _first_attempt(self, call: Call, proceed: Proceed) -> Flow[Any]:
        rpc, headers, share = call.rpc, call.headers, self._share
        call.pick_info = request = (
            call.pick_info
            if call.is_batch and call.pick_info
            else pick_info_of(rpc, call.request, call.consistency)
        )
        # The earliest time at which anything may be due. The race computes the exact one.
        seconds = min(share * (call.deadline - call.started), STALL_SECONDS)
        if request.is_small and len(self._channel.pool.current) > 1:
            seconds = min(seconds, self._hedge_delays[request.kind])
        call.overdue_after = seconds
        flow = proceed(call)
        try:
            step: Any = next(flow)
            while True:
                try:
                    outcome = yield step
                except BaseException as error:
                    step = flow.throw(error.with_traceback(None))
                    continue
                if type(outcome) is InFlight and step.rpc is rpc:
                    break
                step = flow.send(outcome)
        except StopIteration as stop:
            return stop.value
        except Exception as error:
            first = Racer(call, flow)
            first.outcome = error
        else:
            first = Racer(call, flow)
            first.request, first.sent_at, first.wake_at = outcome, call.sent_at or call.started, inf
        return (yield from Race(self._parts, first, proceed, headers, request).run())


class LoginRacingInterceptor(RacingInterceptor):
    """Races only logins, for the policies that race no calls. All calls wait for a login."""

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.rpc is AUTH_AUTHENTICATE and call.target is None:
            return self._first_attempt(call, proceed)
        return self._in_sequence(call, proceed)
