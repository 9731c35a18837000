"""The last two links of the chain: picking an endpoint, and sending the request."""

from __future__ import annotations

import math
from typing import Any, Final

from ...balancers.api import Consistency, DoneInfo, Failure, PickInfo, RequestKind
from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..channel.subchannel import Subchannel
from ..error_handler.attempt_timeouts import AttemptTimeouts
from ..error_handler.decision import Idempotency
from ..error_handler.hedge_policy import HedgePolicy
from ..error_handler.request_kinds import consistency_of, pick_info_of
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..runtime.flow import AttemptFailed, AwaitChange, Flow, Send
from ..telemetry.observer import Observer
from .api import Interceptor, Proceed
from .call import Call
from .hedge import HedgedAttempt, Hedging
from .target import send_to_target
from .tracker import AttemptTracker, raise_for_write

_new = tuple.__new__
"""A named tuple's own constructor takes twice as long, and every attempt creates two."""
_WRITE: Final = RequestKind.WRITE


class NoOtherEndpoint(Exception):
    """The balancer has no endpoint outside ``call.excluded``, so the attempt was not sent."""


def send(call: Call) -> Flow[Any]:
    """Send one attempt. The runtime passes the :class:`.Send` step to the transport."""
    metadata = call.headers or None
    return (yield Send(call.subchannel, call.rpc, call.request, call.attempt_timeout, metadata))


class PickInterceptor(Interceptor):
    """Asks the balancer for an endpoint, and reports the outcome of the attempt back to it."""

    per_attempt = True

    def __init__(
        self, tracker: AttemptTracker, timeouts: AttemptTimeouts, observer: Observer
    ) -> None:
        self._tracker = tracker
        self._channel = channel = tracker.channel
        self._timeouts = timeouts
        self._retried_rpcs = tracker.table.repeatable
        self._hedge_policy = policy = HedgePolicy(channel.safeguards.hedge_ratio)
        self._hedging = Hedging(channel, policy, observer)
        self._is_monotonic = channel.safeguards.monotonic_reads != "off"

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.target is not None:
            return (yield from send_to_target(self._tracker, call, call.target, proceed))
        channel, clock, state, rpc = self._channel, call.clock, call.state, call.rpc
        request = call.pick_info or pick_info_of(rpc, call.request, call.consistency)
        kind, is_small, seen = request.kind, request.is_small, channel.guard.revision
        now = clock()
        subchannel = channel.pick(request, now, state.tried if state else ())
        if call.excluded is not None and (subchannel is None or subchannel in call.excluded):
            if subchannel is not None:
                channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), now)
            raise NoOtherEndpoint
        if subchannel is None:
            subchannel = yield from self.wait_for_endpoint(call, request)
            now = clock()
        call.subchannel, call.endpoint, call.sent_at = subchannel, subchannel.url, now
        call.attempt += 1
        header = None
        try:
            if state is not None:
                state.log_move(subchannel)
            timeout = self._attempt_timeout(call, is_small, call.deadline - now)
            call.attempt_timeout = timeout
            # Most clients have no further link, and skipping its generator saves CPU time. A hedge
            # would bypass that link, so only these clients hedge.
            if proceed is send:
                hedge, delay = None, self._hedge_policy.delays[kind]
                if delay and is_small and channel.size > 1 and call.excluded is None:
                    hedge = _new(HedgedAttempt, (self._hedging, call, request, delay))
                step = subchannel, rpc, call.request, timeout, call.headers or None, hedge
                response = yield _new(Send, step)
            else:
                response = yield from proceed(call)
            if channel.reads_headers and call.sent_at is not None:
                header = getattr(response, "header", None)
                if header is not None and header.cluster_id != channel.guard.cluster_id:
                    self._check_cluster(subchannel, header.cluster_id)
        except AttemptFailed as failed:
            response = self._recover(call, request, failed)
            if response is None:
                raise
            self._check_for_restore(call, response.header.revision, seen)
            return response
        except BaseException:
            ended = clock()
            channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, ended - now), ended)
            raise
        ended, sent_at = clock(), call.sent_at
        if sent_at is None:  # an interceptor responded, which says nothing about the member
            channel.done(subchannel, DoneInfo(request, Failure.CANCELLED, 0.0), ended)
            return response
        seconds, timeouts = ended - sent_at, self._timeouts
        if is_small and call.excluded is None:
            timeouts.latest = seconds
            self._hedge_policy.succeeded(kind, seconds, ended)
        if (timeouts.spent or not is_small) and call.excluded is None:
            timeouts.answered(rpc, call.request, seconds)
        revision = seen if header is None else header.revision
        if header is not None and revision > seen:
            channel.saw(header)
        try:
            channel.done(subchannel, _new(DoneInfo, (request, None, seconds, header, False)), ended)
        except Exception as error:  # from a custom balancer
            if kind is _WRITE:
                raise_for_write(error, call)
            raise
        if revision < seen and kind is not _WRITE:
            self._check_for_restore(call, revision, seen)
        return response

    def wait_for_endpoint(self, call: Call, request: PickInfo) -> Flow[Subchannel]:
        """Wait until the balancer picks an endpoint, or raise the call's error when time is up."""
        channel, state = self._channel, self._tracker.state_of(call)
        latest = min(call.deadline, call.clock() + call.options.endpoint_timeout)
        is_counted = False
        try:
            while True:
                seen = channel.version
                now = call.clock()
                # Checked before the pick, or an endpoint that connects in between looks like a hold
                starts_hold = not is_counted and channel.holds(request)
                subchannel = channel.pick(request, now, state.tried)
                if subchannel is not None:
                    return subchannel
                if starts_hold:
                    is_counted = True
                    channel.hold_started(state)
                if conflict := channel.guard.conflict:
                    raise self._tracker.wrong_cluster(state, conflict, now)
                until = latest
                if latest - now < MIN_ATTEMPT_SECONDS:
                    state.is_held = channel.holds(request)  # exempt from endpoint_timeout
                    until = call.deadline if state.is_held else latest
                    if until - now < MIN_ATTEMPT_SECONDS:
                        raise self._tracker.error(state, now)
                    state.is_held = False
                state.has_waited = True
                yield AwaitChange(seen, channel.seconds_to_wait(until - now))
        finally:
            channel.hold_ended(state)

    def _check_cluster(self, subchannel: Subchannel, cluster_id: int) -> None:
        if not self._channel.accepts(subchannel, cluster_id):
            text = f"the response came from another cluster, {cluster_id:x}"
            raise AttemptFailed(Code.UNAVAILABLE, text, Delivery.UNKNOWN)

    def _recover(self, call: Call, request: PickInfo, failed: AttemptFailed) -> Any:
        """Report a failed attempt. Return another member's response if there is one, or None."""
        now, subchannel = call.clock(), call.subchannel
        sent_at = now if call.sent_at is None else call.sent_at
        if (winner := call.hedge_winner) is not None and winner[0] == call.attempt:
            self._hedge_policy.won()
            outcome = DoneInfo(request, Failure.CANCELLED, now - sent_at, lost_to_hedge=True)
            self._channel.done(subchannel, outcome, now)
            _, call.subchannel, response = winner
            call.endpoint, call.attempt = call.subchannel.url, call.attempt + 1
            return response
        failure = self._tracker.record(call, failed, now).failure
        if failure is Failure.TIMED_OUT and call.excluded is None:
            self._timeouts.timed_out(sent_at, now)
        self._channel.done(subchannel, DoneInfo(request, failure, now - sent_at), now)
        return None

    def _check_for_restore(self, call: Call, revision: int, seen: int) -> None:
        """Report a linearizable read below ``seen``, the client's revision when it was picked."""
        if not (0 < revision < seen and self._is_monotonic and call.rpc in (KV_RANGE, KV_TXN)):
            return
        is_linearizable = consistency_of(call.rpc, call.request) is Consistency.QUORUM
        if is_linearizable and self._channel.has_endpoint(call.subchannel.url):
            self._channel.rewind(revision, seen)

    def _attempt_timeout(self, call: Call, is_small: bool, left: float) -> float | None:
        """Return the timeout of the next attempt in seconds, or None for no limit.

        A read that had to wait for an endpoint gets all of its time for the first attempt. Many
        other calls have waited as well, and are sent at the same moment.
        """
        if self._channel.size > 1 and call.excluded is None:
            rpc, state, limits = call.rpc, call.state, self._timeouts
            opted_in, is_retried = call.retry != "safe", rpc in self._retried_rpcs
            if not limits.latest and call.subchannel.identity is not None:
                limits.latest = call.subchannel.identity.seconds  # it may start in an overload
            if rpc is KV_RANGE and is_retried and is_small and state is None and not opted_in:
                left = limits.first_small_read(left)
            elif opted_in or is_retried or call.idempotency is not None:
                timeouts = state.timeouts if state else 0
                may_cut_short = timeouts or not (state and state.has_waited)
                kind = self._tracker.table.kind_of(rpc, call.idempotency)
                if opted_in or (may_cut_short and kind is Idempotency.IDEMPOTENT):
                    left = limits.seconds(rpc, call.request, left, timeouts, asked=opted_in)
        return None if left == math.inf else left
