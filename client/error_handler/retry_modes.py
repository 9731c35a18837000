"""Retry modes for writes with an unknown outcome."""

from typing import Any, Final, Literal, TypeAlias, get_args

from ..errors import (
    ConfigError,
    InvalidArgument,
    LearnerCannotServe,
    NoLeader,
    NoSpace,
    NotSent,
    OutcomeUnknown,
    ReplyTooLarge,
    TooManyRequests,
    Unauthenticated,
)
from ..runtime import events

Retry: TypeAlias = Literal["safe", "at_least_once", "exactly_once"]
"""The retry mode for a write whose outcome is unknown.

- ``safe``: Do not retry. Raise OutcomeUnknown.
- ``at_least_once``: Retry. The write may be applied more than once.
- ``exactly_once``: Retry with an idempotency key, so a duplicate has no effect.
"""

MAX_CONCURRENT_RETRIES: Final = 256
"""More than a client needs during an election, but few enough for a member that just started."""

RETRIES: Final[tuple[str, ...]] = get_args(Retry)

_TEMPORARY: Final = (NotSent, OutcomeUnknown, NoLeader, LearnerCannotServe, TooManyRequests)


def is_temporary(error: Exception) -> bool:
    """Return whether the error is transient, so that the same request may succeed later."""
    if isinstance(error, Unauthenticated):
        return error._is_rotating
    return isinstance(error, _TEMPORARY) and not isinstance(error, ReplyTooLarge | NoSpace)


def is_outage(error: Exception) -> bool:
    """Return whether the error is transient or comes from an alarm, which an operator will end."""
    return is_temporary(error) or isinstance(error, events.ALARM_ERRORS)


def waits_out(error: Exception, what: str) -> bool:
    """Return whether a recipe should retry after the error. Log an alarm as blocking ``what``."""
    events.alarm_blocks(what, error)
    return is_outage(error)


def retries_in_background(error: Exception) -> bool:
    """Return whether work that has no caller should be retried, and log an unexpected error.

    An interceptor may raise anything for a while, as a circuit breaker does.
    """
    if not events.is_expected(error):
        events.unexpected_error(error)
        return True
    return waits_out(error, "background cleanup")


def check_retry_setting(value: Any) -> None:
    """Raise ConfigError unless the value is a retry mode."""
    if value not in RETRIES:
        raise ConfigError("retry", _invalid_mode(value))


def check_retry(value: Any) -> None:
    """Raise InvalidArgument unless the value is a retry mode."""
    if value not in RETRIES:
        raise InvalidArgument(f"retry {_invalid_mode(value)}")


def _invalid_mode(value: Any) -> str:
    return f"must be one of {', '.join(map(repr, RETRIES))}; got {value!r}"
