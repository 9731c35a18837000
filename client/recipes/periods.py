"""Period names and keys for tasks that run once per period (sans-I/O).

Machines campaign for the task under ``<name>.once/turn/``. When the winner finishes, it writes a
marker for the period under ``<name>.once/done/``, so that no other machine runs the task again.
"""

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
class _PeriodKind:
    """A period length, such as an hour or a day."""

    name_format: str
    """The strftime format of a period's name. Different periods must get different names."""
    kept_seconds: int
    """TTL of the done marker. It covers at least two periods, to allow for late machines."""
    is_local: bool = True
    """Whether the period follows local time, as cron does.

    Minutes and hours use UTC, because local times repeat when daylight saving time ends.
    """


KINDS: Final[dict[str, _PeriodKind]] = {
    "minute": _PeriodKind("%Y-%m-%dT%H:%MZ", 3600, is_local=False),
    "hour": _PeriodKind("%Y-%m-%dT%HZ", 2 * 3600, is_local=False),
    "day": _PeriodKind("%Y-%m-%d", 2 * DAY_SECONDS),
    "week": _PeriodKind("%G-W%V", 14 * DAY_SECONDS),
    "month": _PeriodKind("%Y-%m", 62 * DAY_SECONDS),
}


@dataclass(frozen=True, slots=True)
class Task:
    """The keys of a periodic task for one period."""

    election: bytes
    """The name of the election that picks the machine to run the task."""
    done: bytes
    """The marker key that exists once the task is done."""
    kept_seconds: int | None
    """TTL of the marker key, or None if the period's length is unknown, so that it must stay."""


def task_for(name: KeyLike, every: str | None, period: str | None, now: datetime) -> Task:
    """Return the task for a period, or for the current period if ``period`` is None.

    ``now`` must be in the local time zone. Raises InvalidArgument.
    """
    prefix = prefix_of(name, ".once")
    if (kind := KINDS.get("day" if every is None else every)) is None:
        raise InvalidArgument(f"every must be one of {', '.join(map(repr, KINDS))}; got {every!r}")
    kept_seconds = None if period is not None and every is None else kind.kept_seconds
    if period is None:
        period = (now if kind.is_local else now.astimezone(UTC)).strftime(kind.name_format)
    elif not is_text(period) or not period:
        raise InvalidArgument(f"period must be a name such as '2026-12-22'; got {period!r}")
    return Task(prefix + b"turn", b"%sdone/%s" % (prefix, period.encode()), kept_seconds)
