"""The last two links of the chain: picking an endpoint, and sending the request."""

from __future__ import annotations

import math
from typing import Any

from ...balancers.api import Failure
from ..channel.subchannel import Subchannel
from ..endpoints import find_url
from ..error_handler.attempt_timeouts import AttemptTimeouts
from ..error_handler.decision import Idempotency
from ..error_handler.request_kinds import is_write
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import ConfigError, InvalidArgument
from ..runtime.flow import AttemptFailed, AwaitChange, Flow, Send
from .api import Interceptor, Proceed
from .call import Call
from .tracker import AttemptTracker, raise_for_write

_new_step = tuple.__new__
"""A named tuple's own constructor takes twice as long, and every attempt creates a step."""


def send(call: Call) -> Flow[Any]:
    """Send one attempt. The runtime passes the :class:`.Send` step to the transport."""
    return (yield _send_step(call))


def _send_step(call: Call) -> Send:
    fields = (call.subchannel, call.rpc, call.request, call.attempt_timeout, call.headers or None)
    return _new_step(Send, fields)


class PickInterceptor(Interceptor):
    """Asks the balancer for an endpoint, and reports the outcome of the attempt back to it."""

    per_attempt = True

    def __init__(self, tracker: AttemptTracker, timeouts: AttemptTimeouts) -> None:
        self._tracker = tracker
        self._channel = tracker.channel
        self._timeouts = timeouts

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.target is not None:
            return (yield from self._send_to_target(call, call.target, proceed))
        channel, clock, state = self._channel, call.clock, call.state
        now = clock()
        subchannel = channel.pick(call.consistency, now, state.tried if state else ())
        if subchannel is None:
            subchannel = yield from self.wait_for_endpoint(call)
            now = clock()
        call.subchannel, call.endpoint, call.sent_at = subchannel, subchannel.url, now
        call.attempt += 1
        try:
            if state is not None:
                state.log_move(subchannel)
            call.attempt_timeout = self._attempt_timeout(call, call.deadline - now)
            # Most clients have no further link, and skipping its generator saves CPU time
            response = (yield _send_step(call)) if proceed is send else (yield from proceed(call))
        except AttemptFailed as failed:
            self._report_failure(call, failed)
            raise
        except BaseException:
            ended = clock()
            channel.done(subchannel, Failure.CANCELLED, ended - now, ended)
            raise
        ended, sent_at = clock(), call.sent_at
        if sent_at is None:  # an interceptor responded, which says nothing about the member
            channel.done(subchannel, Failure.CANCELLED, 0.0, ended)
            return response
        self._timeouts.answered(call.rpc, call.request, ended - sent_at)
        try:
            channel.done(subchannel, None, ended - sent_at, ended)
        except Exception as error:  # from a custom balancer
            if is_write(call.rpc, call.request):
                raise_for_write(error, call)
            raise
        return response

    def wait_for_endpoint(self, call: Call) -> Flow[Subchannel]:
        """Wait until the balancer picks an endpoint, or raise the call's error when time is up."""
        channel, state = self._channel, self._tracker.state_of(call)
        latest = min(call.deadline, call.clock() + call.options.endpoint_timeout)
        while True:
            seen = channel.version
            now = call.clock()
            subchannel = channel.pick(call.consistency, now, state.tried)
            if subchannel is not None:
                return subchannel
            if latest - now < MIN_ATTEMPT_SECONDS:
                raise self._tracker.error(state, now)
            state.has_waited = True
            yield AwaitChange(seen, channel.seconds_to_wait(latest - now))

    def _attempt_timeout(self, call: Call, left: float) -> float | None:
        """Return the timeout of the next attempt in seconds, or None for no limit.

        A read that had to wait for an endpoint gets all of its time for the first attempt. Many
        other calls have waited as well, and are sent at the same moment.
        """
        if self._channel.size > 1:
            state, opted_in = call.state, call.retry != "safe"
            timeouts = state.timeouts if state else 0
            may_cut_short = timeouts or not (state and state.has_waited)
            kind = self._tracker.table.kind_of(call.rpc, call.idempotency)
            if opted_in or (may_cut_short and kind is Idempotency.IDEMPOTENT):
                left = self._timeouts.seconds(
                    call.rpc, call.request, left, timeouts, asked=opted_in
                )
        return None if left == math.inf else left

    def _report_failure(self, call: Call, failed: AttemptFailed) -> None:
        now = call.clock()
        failure = self._tracker.record(call, failed, now).failure
        if failure is Failure.TIMED_OUT:
            self._timeouts.spend()
        seconds = 0.0 if call.sent_at is None else now - call.sent_at
        self._channel.done(call.subchannel, failure, seconds, now)

    def _send_to_target(self, call: Call, target: str, proceed: Proceed) -> Flow[Any]:
        """Send an attempt to the endpoint that the application chose, without the balancer."""
        subchannel = yield from self._connect(target, call.deadline)
        registration = self._channel.register_stream(subchannel, lambda: None)  # keeps it open
        call.subchannel, call.endpoint = subchannel, subchannel.url
        call.attempt += 1
        call.attempt_timeout = None if call.deadline == math.inf else call.time_left
        try:
            return (yield from proceed(call))
        except AttemptFailed as failed:
            self._tracker.record(call, failed, call.clock())
            raise
        finally:
            registration.leave()

    def _connect(self, endpoint: str, deadline: float) -> Flow[Subchannel]:
        try:
            url = find_url(endpoint, self._channel.view())
            return (yield from self._channel.reached(url, deadline))
        except ConfigError as error:
            raise InvalidArgument(f"endpoint: {error.problem}") from error
        except KeyError:
            problem = f"endpoint: {endpoint} is not among the client's endpoints"
            raise InvalidArgument(problem) from None
