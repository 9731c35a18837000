"""Retry policies: the tenacity strategies that set the delay between attempts and when to stop.

The client calls the strategies itself instead of running tenacity's loop. That loop would sleep on
the calling thread, and would decide what to retry, which is the error handler's job.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from tenacity import BaseRetrying, Future, RetryAction, RetryCallState, Retrying, wait_none

from ...protos.rpc import Rpc
from ..arguments import is_async
from ..errors import EtcdError, InvalidArgument

MIN_ATTEMPT_SECONDS: Final = 0.001
"""An attempt with less time than this is not worth sending."""

Wait: TypeAlias = Callable[[RetryCallState], float]


@dataclass(frozen=True, kw_only=True)
class RetryPolicy:
    """tenacity strategies for the retries of a call.

    A policy cannot make a call retry. The error handler decides whether a retry is safe, and the
    call's timeout always applies. When ``stop`` ends a call, the call raises its usual
    :class:`CallError`, not ``tenacity.RetryError``.

    Args:
        wait: Returns the seconds before the next attempt, such as ``wait_random_exponential()``.
            None keeps the backoff of the balancing policy.
        stop: Returns True to give up, such as ``stop_after_attempt(3)``. None retries until the
            timeout.
        before_sleep: Called before each retry, such as ``before_sleep_log(...)``.

    Raises:
        InvalidArgument: A strategy is not callable, or is a coroutine function.
    """

    wait: Wait | None = None
    stop: Callable[[RetryCallState], bool] | None = None
    before_sleep: Callable[[RetryCallState], object] | None = None

    def __post_init__(self) -> None:
        for name, strategy in vars(self).items():
            if strategy is not None and (not callable(strategy) or is_async(strategy)):
                raise InvalidArgument(
                    f"{name} must be a tenacity strategy or a plain function; got {strategy!r}"
                )


RetryPolicyLike: TypeAlias = RetryPolicy | BaseRetrying
"""A policy, or a ``tenacity.Retrying`` whose ``wait``, ``stop`` and ``before_sleep`` are used."""


def to_retry_policy(value: RetryPolicyLike | None) -> RetryPolicy | None:
    """Validate a ``retry_policy`` argument."""
    if value is None or isinstance(value, RetryPolicy):
        return value
    if isinstance(value, BaseRetrying):
        # tenacity's default is not to wait, which would flood a cluster that is recovering
        wait = None if isinstance(value.wait, wait_none) else value.wait
        return RetryPolicy(wait=wait, stop=value.stop, before_sleep=value.before_sleep)
    raise InvalidArgument(
        f"retry_policy must be a RetryPolicy or a tenacity.Retrying; got {value!r}"
    )


_RETRYING: Final = Retrying()
"""tenacity's state must refer to a controller. This one never runs."""


class RetryState(RetryCallState):
    """tenacity's view of one call. Its times are on the client's clock."""

    endpoints = 1
    min_seconds = 0.0
    """The minimum delay, unless the application has chosen the wait strategy."""
    awaits_leader = False
    """Whether a retry is likely to succeed as soon as a member with a leader is available."""

    def __init__(
        self, rpc: Rpc[Any, Any], policy: RetryPolicy, wait: Wait, started: float, deadline: float
    ) -> None:
        function: Any = rpc  # callbacks print its __name__ as the function that is being retried
        super().__init__(_RETRYING, function, (), {})
        self.start_time = started
        self._policy = policy
        self._wait = policy.wait or wait
        self._deadline = deadline

    def next_delay(
        self, error: EtcdError, attempts: int, endpoints: int, now: float
    ) -> float | None:
        """Run the strategies for a failed attempt. Return the delay in seconds, or None to stop."""
        self.attempt_number, self.endpoints = attempts, endpoints
        self.outcome = Future.construct(attempts, error, has_exception=True)
        self.outcome_timestamp = now
        delay = self._wait(self)
        if not delay >= 0:
            raise ValueError(f"a wait strategy must return 0 or more seconds; got {delay!r}")
        self.upcoming_sleep = delay = delay if self._policy.wait else max(delay, self.min_seconds)
        stop = self._policy.stop
        is_too_late = now + delay > self._deadline - MIN_ATTEMPT_SECONDS
        if is_too_late or (stop is not None and stop(self)):
            return None
        self.next_action = RetryAction(delay)
        self.idle_for += delay
        if self._policy.before_sleep is not None:
            self._policy.before_sleep(self)
        return delay
