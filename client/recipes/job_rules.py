"""Job values, due times and retry rules (sans-I/O).

Callers pass in the current time, in seconds since the epoch. The key layout is in job_keys.py.
"""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final, TypeAlias
lazy import traceback

from ..arguments import Duration, plain_function, required_seconds, whole_number
from ..errors import InvalidArgument
from ..keys import KeyLike, to_bytes
from ..stored_json import dump_json

JobValue: TypeAlias = KeyLike | dict[str, Any] | list[Any]
RetryDelay: TypeAlias = Duration | Callable[[int], Duration]

MAX_SCHEDULED_BYTES: Final = 1_500_000
"""Slightly below etcd's request limit, because moving a job takes more keys than the put."""
MAX_ERROR_CHARS: Final = 1000
MAX_DEDUP_KEY_BYTES: Final = 1024
"""Small enough that a job of the maximum size can still move with its dedup key."""

FIRST_RETRY_SECONDS: Final = 1.0
MAX_RETRY_SECONDS: Final = 600.0
LOST_ATTEMPTS_BEFORE_DELAY: Final = 2
"""One crash is rarely the job's fault, so the job runs again at once. After more, it waits."""

GIVEN_BACK: Final = "it was given back"
WORKER_LOST: Final = "its last worker died, lost its lease, or did not say why"


def job_value(value: JobValue) -> bytes:
    """Encode a job's value: str and bytes unchanged, a dict or list as JSON."""
    if isinstance(value, dict | list):
        return json_value(value)
    if not isinstance(value, KeyLike):
        raise InvalidArgument(
            f"value must be str, bytes, dict or list; got {type(value).__name__} {value!r} "
            "(use put_json for other JSON values)"
        )
    return to_bytes(value, "value")


def json_value(value: object) -> bytes:
    """Encode a value as JSON. Raises InvalidArgument if it is not serializable."""
    try:
        data = dump_json(value)
        _check_names(value)
        return data
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidArgument(f"value must be JSON-serializable: {error}") from None


def _check_names(value: object) -> None:
    """Raise TypeError for non-string keys, which json would silently convert to strings."""
    if isinstance(value, dict):
        for name, member in value.items():
            if not isinstance(name, str):
                raise TypeError(f"keys must be str, not {type(name).__name__}: {name!r}")
            _check_names(member)
    elif isinstance(value, list | tuple):
        for member in value:
            _check_names(member)


def checked_dedup_key(dedup_key: KeyLike) -> bytes:
    """Validate and encode a dedup key. Raises InvalidArgument."""
    data = to_bytes(dedup_key, "dedup_key")
    if not 1 <= len(data) <= MAX_DEDUP_KEY_BYTES:
        raise InvalidArgument(
            f"dedup_key must be from 1 to {MAX_DEDUP_KEY_BYTES:,} bytes long; got {len(data):,}"
        )
    return data


def delay_seconds(field: str, value: Any) -> float:
    """Validate a finite, non-negative delay. Raises InvalidArgument."""
    seconds = required_seconds(field, value, or_zero=True)
    if seconds == math.inf:
        raise InvalidArgument(f"{field} must be a finite number of seconds; got {value!r}")
    return seconds


def due_time(delay: Duration | None, at: datetime | None, now: float) -> float | None:
    """Return a new job's due time, or None if it is due now. Raises InvalidArgument."""
    if at is None:
        due = now if delay is None else now + delay_seconds("delay", delay)
    elif delay is not None:
        raise InvalidArgument("pass either delay or at, not both")
    elif not isinstance(at, datetime) or at.utcoffset() is None:
        raise InvalidArgument(
            f"at must be a datetime with a time zone; got {at!r} "
            "(astimezone() attaches the local time zone)"
        )
    else:
        due = at.timestamp()
    return due if due > now else None


def check_movable(value: bytes) -> None:
    """Raise InvalidArgument for a delayed job that would be too large to move once it is due."""
    if len(value) > MAX_SCHEDULED_BYTES:
        raise InvalidArgument(
            f"value of a delayed job must be at most {MAX_SCHEDULED_BYTES:,} bytes; "
            f"got {len(value):,}"
        )


def is_shutdown(error: BaseException, is_canceled: Callable[[BaseException], bool]) -> bool:
    """Return whether an exception stops the worker, as opposed to reporting a failed job."""
    if isinstance(error, BaseExceptionGroup):
        return all(is_shutdown(each, is_canceled) for each in error.exceptions)
    return isinstance(error, KeyboardInterrupt | SystemExit) or is_canceled(error)


def error_text(error: BaseException | str) -> str:
    """Return the truncated error text that is stored with a failed job."""
    if isinstance(error, BaseException):
        error = "; ".join(dict.fromkeys(_reasons(error, set())))
    elif not isinstance(error, str):
        raise InvalidArgument(f"error must be a string or an exception; got {error!r}")
    return error[:MAX_ERROR_CHARS]


def _reasons(error: BaseException, seen: set[int], *, is_cause: bool = False) -> Iterator[str]:
    """Describe an exception and its explicit causes. A group stands for its members.

    A cause is named only by its class. Applications wrap an error to keep its message private.
    """
    while id(error) not in seen:  # causes can form a cycle
        seen.add(id(error))
        if isinstance(error, BaseExceptionGroup):
            for member in error.exceptions:
                yield from _reasons(member, seen, is_cause=is_cause)
            return
        if is_cause:
            yield f"caused by {type(error).__name__}"
        else:  # unlike str(), this handles an exception whose __str__ raises
            yield "".join(traceback.format_exception_only(error)).strip()
        if not isinstance(error.__cause__, Exception):  # such as the cancellation behind a timeout
            return
        error, is_cause = error.__cause__, True


def default_retry_delay(attempts: int) -> float:
    """Return a delay in seconds that doubles with each attempt, up to a cap."""
    doublings = min(attempts - 1, 64)  # a job may fail often enough to overflow a float
    return min(FIRST_RETRY_SECONDS * 2.0**doublings, MAX_RETRY_SECONDS)


@dataclass(frozen=True, slots=True)
class RetryRules:
    """A queue's attempt limit and retry delay."""

    max_attempts: int | None
    retry_delay: float | Callable[[int], Duration]

    @classmethod
    def of(cls, max_attempts: int | None, retry_delay: RetryDelay | None) -> RetryRules:
        """Validate the application's arguments. Raises InvalidArgument."""
        if max_attempts is not None:
            max_attempts = whole_number("max_attempts", max_attempts, 1)
        if retry_delay is None:
            return cls(max_attempts, default_retry_delay)
        if callable(retry_delay):
            return cls(max_attempts, plain_function("retry_delay", retry_delay))
        return cls(max_attempts, delay_seconds("retry_delay", retry_delay))

    def allows(self, attempt: int) -> bool:
        """Return whether this attempt is within the limit. Attempts are numbered from 1."""
        return self.max_attempts is None or attempt <= self.max_attempts

    def seconds_after(self, attempts: int) -> float:
        """Return the retry delay after this many attempts.

        Exceptions from the application's callback propagate. Raises InvalidArgument if the callback
        returns an invalid delay.
        """
        if callable(self.retry_delay):
            return delay_seconds(f"retry_delay({attempts})", self.retry_delay(attempts))
        return self.retry_delay
