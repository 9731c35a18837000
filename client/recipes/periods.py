"""What is done once in a period: which period it is, and the keys that say so. No I/O.

The machines that want to do it stand for election under ``<name>.once/turn/``. The one that has
finished writes a key for the period under ``<name>.once/done/``, so that no other does it again.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, Literal, TypeAlias

from ..arguments import is_text
from ..errors import InvalidArgument
from ..keys import KeyLike
from .lock_queue import prefix_of

Every: TypeAlias = Literal["minute", "hour", "day", "week", "month"]

DAY_SECONDS: Final = 86400


@dataclass(frozen=True, slots=True)
class _Kind:
    """A kind of period."""

    form: str
    """Its name, as strftime writes it; periods that differ must have different ones."""
    kept_seconds: int
    """How long it is known that the work was done: two periods, for machines that are late."""
    is_local: bool = True
    """Whether it is one of the machine's own calendar, by which cron works, too.

    An hour is not: when summer time ends, two of them have the same name.
    """


KINDS: Final[dict[str, _Kind]] = {
    "minute": _Kind("%Y-%m-%dT%H:%MZ", 3600, is_local=False),
    "hour": _Kind("%Y-%m-%dT%HZ", 2 * 3600, is_local=False),
    "day": _Kind("%Y-%m-%d", 2 * DAY_SECONDS),
    "week": _Kind("%G-W%V", 14 * DAY_SECONDS),
    "month": _Kind("%Y-%m", 62 * DAY_SECONDS),
}


@dataclass(frozen=True, slots=True)
class Task:
    """What is done once in a period."""

    election: bytes
    """The name of the election for a turn."""
    done: bytes
    """The key that exists once it is done."""
    kept_seconds: int
    """How long that key lives."""


def task_for(name: KeyLike, every: str, period: str | None, now: datetime) -> Task:
    """Return a task for a period; None: the present one.

    ``now``: in the machine's own time zone. Raises InvalidArgument.
    """
    prefix = prefix_of(name, ".once")
    if (kind := KINDS.get(every)) is None:
        raise InvalidArgument(f"every: one of {', '.join(KINDS)} is needed, not {every!r}")
    if period is None:
        period = (now if kind.is_local else now.astimezone(UTC)).strftime(kind.form)
    elif not is_text(period) or not period:
        raise InvalidArgument(f"period: its name is needed, as '2026-12-22', not {period!r}")
    return Task(prefix + b"turn", b"%sdone/%s" % (prefix, period.encode()), kind.kept_seconds)
