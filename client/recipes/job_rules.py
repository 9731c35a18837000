"""What a job holds, when it is due, and how often it is tried. No I/O.

Times are seconds since 1970, and arguments. The keys are in job_keys.py.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final, TypeAlias

from ..arguments import required_seconds, whole_number
from ..errors import InvalidArgument
from ..keys import KeyLike, to_bytes

JobValue: TypeAlias = KeyLike | dict[str, Any] | list[Any]
RetryDelay: TypeAlias = float | Callable[[int], float]

MAX_SCHEDULED_BYTES: Final = 1_500_000
"""A little less than a request may have: the one that moves the job has more keys than the put."""
MAX_ERROR_LETTERS: Final = 1000

GIVEN_BACK: Final = "it was given back"
WORKER_LOST: Final = "its last worker died, lost its lease, or did not say why"


def job_value(value: JobValue) -> bytes:
    """Return what is stored: text and bytes as they are, a dict or a list as JSON."""
    if isinstance(value, dict | list):
        return json_value(value)
    if not isinstance(value, KeyLike):
        raise InvalidArgument(
            f"value: str or bytes is needed, or a dict or list, not {type(value).__name__}: "
            f"{value!r}; put_json takes all that JSON has"
        )
    return to_bytes(value, "value")


def json_value(value: object) -> bytes:
    """Return a value as JSON. Raises InvalidArgument for what JSON cannot hold."""
    try:
        text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
        _check_names(value)
        return text.encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidArgument(f"value: it has to be what JSON has: {error}") from None


def _check_names(value: object) -> None:
    """Raise TypeError for keys that json would turn into text: the worker would not find them."""
    if isinstance(value, dict):
        for name, member in value.items():
            if not isinstance(name, str):
                raise TypeError(f"keys must be str, not {type(name).__name__}: {name!r}")
            _check_names(member)
    elif isinstance(value, list | tuple):
        for member in value:
            _check_names(member)


def delay_seconds(field: str, value: Any) -> float:
    """Check for a delay that ends. Raises InvalidArgument."""
    seconds = required_seconds(field, value, or_zero=True)
    if seconds == math.inf:
        raise InvalidArgument(f"{field}: a finite number of seconds is needed, not {value!r}")
    return seconds


def due_time(delay: float | None, at: datetime | None, now: float) -> float | None:
    """Return when a new job is due; None: at once. Raises InvalidArgument."""
    if at is None:
        due = now if delay is None else now + delay_seconds("delay", delay)
    elif delay is not None:
        raise InvalidArgument("give either delay or at")
    elif not isinstance(at, datetime) or at.utcoffset() is None:
        raise InvalidArgument(
            f"at: a datetime with a time zone is needed, not {at!r}; "
            "astimezone() gives one this machine's"
        )
    else:
        due = at.timestamp()
    return due if due > now else None


def check_movable(value: bytes) -> None:
    """Raise InvalidArgument for a job that could be scheduled, but never be moved when due."""
    if len(value) > MAX_SCHEDULED_BYTES:
        raise InvalidArgument(
            f"value: a job that is due later has at most {MAX_SCHEDULED_BYTES:,} bytes, "
            f"not {len(value):,}"
        )


def error_text(error: BaseException | str) -> str:
    """Return what a failed job says about its error."""
    if isinstance(error, BaseException):
        import traceback  # it copes with an exception whose __str__ raises

        error = "".join(traceback.format_exception_only(error)).strip()
    elif not isinstance(error, str):
        raise InvalidArgument(f"error: a text or an exception is needed, not {error!r}")
    return error[:MAX_ERROR_LETTERS]


@dataclass(frozen=True, slots=True)
class RetryRules:
    """How often the workers of a queue try a job, and how long it waits in between."""

    max_attempts: int | None = None
    retry_delay: RetryDelay = 0.0

    @classmethod
    def of(cls, max_attempts: int | None, retry_delay: RetryDelay) -> RetryRules:
        """Return the rules that a program asks for. Raises InvalidArgument."""
        return cls(
            None if max_attempts is None else whole_number("max_attempts", max_attempts, 1),
            retry_delay if callable(retry_delay) else delay_seconds("retry_delay", retry_delay),
        )

    def allows(self, attempt: int) -> bool:
        """Whether a job may have the attempt with this number; the first one is 1."""
        return self.max_attempts is None or attempt <= self.max_attempts

    def seconds_after(self, attempts: int) -> float:
        """Return how long a job waits after so many attempts.

        Raises what the program's function raises, and InvalidArgument if it returns no delay.
        """
        if callable(self.retry_delay):
            return delay_seconds(f"retry_delay({attempts})", self.retry_delay(attempts))
        return self.retry_delay
