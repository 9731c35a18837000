"""Whether a call may be sent again."""

from __future__ import annotations

from typing import Any, Final, Literal, TypeAlias, get_args

from ..errors import (
    ConfigError,
    EtcdError,
    InvalidArgument,
    LearnerCannotServe,
    NoLeader,
    NoSpace,
    NotSent,
    OutcomeUnknown,
    ReplyTooLarge,
    TooManyRequests,
)

Retry: TypeAlias = Literal["safe", "at_least_once", "exactly_once"]
"""What to do about a write whose outcome is unknown.

``safe``: raise an error. ``at_least_once``: send it again; it may be carried out twice.
``exactly_once``: send it again so that a repeated write has no effect (exactly_once.py).
"""

MAX_CONCURRENT_RETRIES: Final = 256
"""More than one client needs during an election, and few enough for a member that just started."""

RETRIES: Final[tuple[str, ...]] = get_args(Retry)

_TEMPORARY: Final = (NotSent, OutcomeUnknown, NoLeader, LearnerCannotServe, TooManyRequests)


def is_temporary(error: EtcdError) -> bool:
    """Return whether the same call may succeed a little later: an outage, not a refusal."""
    return isinstance(error, _TEMPORARY) and not isinstance(error, ReplyTooLarge | NoSpace)


def check_retry_setting(value: Any) -> None:
    """Raise ConfigError unless it is a way to retry."""
    if value not in RETRIES:
        raise ConfigError("retry", f"one of {', '.join(RETRIES)} is needed, not {value!r}")


def check_retry(value: Any) -> None:
    """Raise InvalidArgument unless it is a way to retry."""
    if value not in RETRIES:
        raise InvalidArgument(f"retry: one of {', '.join(RETRIES)} is needed, not {value!r}")
