"""The retry interceptor.

The error handler decides whether to retry and whether to fail over. tenacity strategies compute
the delay and may stop early. The runtime does the sleeping.
"""

from typing import Any, Final, NoReturn

from ...http2.delivery import Delivery
from ...protos.rpcs import AUTH_AUTHENTICATE
from ..channel.targets import MIN_POLL_SECONDS
from ..error_handler.advice import advice_on, explain_denial
from ..error_handler.classification import OVERDUE, Cause, http_status
from ..error_handler.decision import RetryDecision
from ..error_handler.retry_limiter import MAX_POLL_SECONDS, RetryLimiter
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

BUSY_LOGIN_SECONDS: Final = 0.5
"""The delay that each attempt adds to a login which the member is too busy to commit."""
LONE_LEARNER_SECONDS: Final = 3.0
"""The retry period of a call on a learner that is the only endpoint. The endpoint may be a load
balancer, behind which the channel needs this time to find a voting member."""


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
        self.give_up(call, failure)

    def _retry(
        self, call: Call, proceed: Proceed, failed: AttemptFailed
    ) -> Flow[tuple[Any, AttemptFailed | None]]:
        """Retry until an attempt succeeds or the call ends; return the response or last failure."""
        state, retry_state = self._tracker.state_of(call), self.new_state(call)
        while True:
            delay = None
            if call.target is None:
                if self.handle_failure(call, state):
                    delay = self.next_delay(state, retry_state, call.clock())
            elif failed.delivery is Delivery.NOT_PROCESSED and state.attempts == 1:
                # The server is closing the connection. The delay lets the channel open a new one.
                delay = MIN_POLL_SECONDS
            if delay:
                with call.waiting("backoff"):
                    yield Sleep(delay)
            if delay is None or not (yield from self.acquire_permit(call)):
                return None, failed
            try:
                return (yield from proceed(call)), None
            except AttemptFailed as error:
                failed = error
            finally:
                self.release_permit(call)

    # The steps that race.py shares

    def new_state(self, call: Call) -> RetryState:
        """Return the state that the call's retry policy works with."""
        policy = call.options.retry_policy or RetryPolicy()
        return RetryState(call.rpc, policy, self._wait, call.started, call.deadline)

    def handle_failure(self, call: Call, state: CallState) -> bool:
        """Act on the error handler's decision, and return whether it allows a retry."""
        failure, decision = state.last, state.decision
        assert failure is not None
        if decision in _FAIL_OVER:
            self._channel.failed_over(call.subchannel, failure.failure)
        if decision is RetryDecision.RETRY_ELSEWHERE and self._channel.size < 2:
            seeks_voter = failure.cause is Cause.LEARNER and self._tracker.table.requires_leader
            state.learner_since = min(state.learner_since, call.clock())
            return seeks_voter and call.clock() - state.learner_since < LONE_LEARNER_SECONDS
        return decision not in _FINAL

    def next_delay(
        self, state: CallState, retry_state: RetryState, now: float, running: int = 0
    ) -> float | None:
        """Ask the retry policy for the delay in seconds. Return None to give up.

        ``running`` is the number of attempts that have not ended.
        """
        failure, attempts = state.last, state.attempts + running
        assert failure is not None
        retry_state.awaits_leader = failure is OVERDUE or failure.cause is Cause.NO_LEADER
        # A proxy without a working member responds at once, and the pinned policies have no backoff
        is_from_proxy = failure.is_proxy_outage or http_status(failure.text)
        is_instant = failure.cause is Cause.NOT_SENT or is_from_proxy
        is_login = state.rpc is AUTH_AUTHENTICATE
        repeats = attempts - self._channel.size if is_instant or is_login else 0
        retry_state.min_seconds = min(repeats * MIN_POLL_SECONDS, MAX_POLL_SECONDS)
        if is_login and failure.cause is Cause.TOO_BUSY:  # it has cost a password hash
            retry_state.min_seconds = BUSY_LOGIN_SECONDS * attempts
        if failure.cause is Cause.LEARNER and self._tracker.table.requires_leader:
            # Once every endpoint has been tried, only a new connection or a promotion can help
            rounds = max(attempts - self._channel.size + 1, 0)
            retry_state.min_seconds = rounds * LONE_LEARNER_SECONDS / 10  # four fill that time
        delay = retry_state.next_delay(state.error(now, {}), attempts, self._channel.size, now)
        if delay is not None:
            url, cause = state.last_endpoint or "", failure.cause.label
            events.call_retried(state.rpc.path, url, cause, failure.text, attempts)
        return delay

    def give_up(self, call: Call, failed: AttemptFailed | None) -> NoReturn:
        """Raise the error that sums up the call's attempts."""
        final = self._tracker.error(self._tracker.state_of(call), call.clock())
        if isinstance(final, Refused):
            final.advice = final.advice or advice_on(call.request, final)
            explain_denial(final, call.request)
        raise final from (final.__cause__ or (failed and failed.__cause__) or failed)

    def try_permit(self, call: Call) -> bool:
        """Take a permit to retry, unless too many calls are being retried."""
        # Calls that hold a permit may be waiting for a login, so it must not need one
        return call.rpc is AUTH_AUTHENTICATE or self._limiter.try_acquire()

    def acquire_permit(self, call: Call) -> Flow[bool]:
        """Wait for a permit. Return False if time runs out first."""
        while not self.try_permit(call):
            left = call.time_left - MIN_ATTEMPT_SECONDS
            if left <= 0:
                return False
            with call.waiting("backoff"):
                yield Sleep(min(self._limiter.poll_delay(), left))
        return True

    def release_permit(self, call: Call) -> None:
        """Return the call's permit."""
        if call.rpc is not AUTH_AUTHENTICATE:
            self._limiter.release()
