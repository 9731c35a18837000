"""The retry interceptor.

The error handler decides whether to retry and whether to fail over. tenacity strategies compute
the delay and may stop early. The runtime does the sleeping.
"""

from __future__ import annotations

from typing import Any, Final

from ...http2.delivery import Delivery
from ...protos.rpcs import AUTH_AUTHENTICATE
from ..channel.channel import MIN_POLL_SECONDS
from ..error_handler.advice import advice_on
from ..error_handler.decision import RetryDecision
from ..error_handler.retry_limiter import RetryLimiter
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS, RetryPolicy, RetryState, Wait
from ..errors import Refused
from ..runtime import events
from ..runtime.flow import AttemptFailed, Flow, Sleep
from .api import Interceptor, Proceed
from .attempts import CallState
from .call import Call
from .tracker import AttemptTracker, raise_for_write

_FAIL_OVER: Final = frozenset({RetryDecision.FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE})
_FINAL: Final = frozenset(
    {RetryDecision.RAISE, RetryDecision.FAIL_OVER_AND_RAISE, RetryDecision.REFRESH_TOKEN}
)
"""REFRESH_TOKEN gets here only when the auth interceptor is absent or has given up."""
_DEFAULT_POLICY: Final = RetryPolicy()


class RetryInterceptor(Interceptor):
    """Repeats failed attempts, and turns the last failure into the call's error."""

    def __init__(self, tracker: AttemptTracker, wait: Wait, limiter: RetryLimiter) -> None:
        self._tracker = tracker
        self._channel = tracker.channel
        self._wait = wait
        self._limiter = limiter

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        try:
            try:
                return (yield from proceed(call))
            except AttemptFailed as error:
                failed = error
            response, failure = yield from self._retry(call, proceed, failed)
        except Exception as error:  # it may come from an interceptor, a balancer or a strategy
            if call.state is not None and call.state.may_have_written:
                raise_for_write(error, call)
            raise
        if failure is None:
            return response
        final = self._tracker.error(self._tracker.state_of(call), call.clock())
        if isinstance(final, Refused):
            final.advice = final.advice or advice_on(call.request, final)
        raise final from (final.__cause__ or failure.__cause__ or failure)

    def _retry(
        self, call: Call, proceed: Proceed, failed: AttemptFailed
    ) -> Flow[tuple[Any, AttemptFailed | None]]:
        """Retry until an attempt succeeds or the call ends; return the response or last failure."""
        state = self._tracker.state_of(call)
        policy = call.options.retry_policy or _DEFAULT_POLICY
        retry_state = RetryState(call.rpc, policy, self._wait, call.started, call.deadline)
        # Calls that hold a permit may be waiting for this login, so it must not need one
        is_limited = call.rpc is not AUTH_AUTHENTICATE
        while (delay := self._next_delay(call, state, retry_state, failed)) is not None:
            if delay:
                yield Sleep(delay)
            if is_limited and not (yield from self._acquire_permit(call)):
                break
            try:
                return (yield from proceed(call)), None
            except AttemptFailed as error:
                failed = error
            finally:
                if is_limited:
                    self._limiter.release()
        return None, failed

    def _next_delay(
        self, call: Call, state: CallState, retry_state: RetryState, failed: AttemptFailed
    ) -> float | None:
        """Act on the error handler's decision. Return the delay in seconds, or None to give up."""
        if call.target is not None:
            # The server is closing the connection. The delay lets the channel open a new one.
            is_unread = failed.delivery is Delivery.NOT_PROCESSED and state.attempts == 1
            return MIN_POLL_SECONDS if is_unread else None
        failure, decision, endpoints = state.last, state.decision, self._channel.size
        assert failure is not None
        if decision in _FAIL_OVER:
            self._channel.failed_over(call.subchannel, failure.failure)
        if decision in _FINAL or (decision is RetryDecision.RETRY_ELSEWHERE and endpoints < 2):
            return None
        now = call.clock()
        delay = retry_state.next_delay(state.error(now, {}), state.attempts, endpoints, now)
        if delay is not None:
            url, cause = call.subchannel.url, failure.cause.label
            events.call_retried(call.rpc.path, url, cause, failure.text, state.attempts)
        return delay

    def _acquire_permit(self, call: Call) -> Flow[bool]:
        """Wait until few enough calls are being retried. Return False if time runs out first."""
        polls = 0
        while not self._limiter.try_acquire():
            polls += 1
            left = call.time_left - MIN_ATTEMPT_SECONDS
            if left <= 0:
                return False
            yield Sleep(min(self._limiter.poll_delay(polls), left))
        return True
