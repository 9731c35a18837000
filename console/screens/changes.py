"""The Changes screen: recent changes to all keys that the user may read."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import chain
from time import time
from typing import Final

from ..key_range import ALL_KEYS
from ..names import folder_name, name_of
from ..notes import Notes
from ..screen import Screen, View
from ..sentences import Sentence, at, say
from ..sources.bursts import Burst, ChangeKind
from ..sources.recent import STRETCH_REVISIONS, Before, Recent
from ..timeline import Lane, Mark, Timeline
from ..view_context import ViewContext

MAX_LINES: Final = 200
MAX_RANGES: Final = 20
"""The number of readable key ranges that are watched."""
MAX_MARKS: Final = 300
MAX_STEADY: Final = 8
MAX_LANES: Final = 5
"""The number of lane names that fit in the timeline."""
HOUR_SECONDS: Final = 3600.0
FIRST_CHANGE: Final = 2
"""Revision 1 is the empty store."""


@dataclass(frozen=True, slots=True)
class Line:
    """One row of the list: a change to a key, or a burst of changes under a prefix."""

    folder: str
    name: str
    """The key's name relative to the prefix. Empty if several keys changed."""
    what: ChangeKind
    keys: int
    """The number of keys, or 0 if they were not counted."""
    times: int
    revision: int
    """The revision of the last change."""
    seconds: float | None
    moment: int
    """The revision that the row links to, or 0 for the latest."""

    @classmethod
    def of(cls, burst: Burst, revision: int = 0) -> Line:
        """Return the row for a burst, as seen at a revision (0 for the latest)."""
        keys, end = list(burst.latest), burst.end
        last = min(end.revision, revision) if revision else end.revision
        is_one = len(keys) == 1
        folder = folder_name(burst.prefix)
        name = name_of(keys[0]).removeprefix(folder) if is_one else ""
        # A deleted prefix links to the present, where it can be restored
        moment = 0 if burst.what == "deleted" and not is_one else last
        return cls(folder, name, burst.what, len(keys), burst.count, last, end.seconds, moment)

    @property
    def happened(self) -> tuple[str, int, int]:
        """The kind of change, the number of keys and the number of changes."""
        return self.what, self.keys, self.times

    @property
    def top(self) -> str:
        """The top-level prefix. Empty if the key has none."""
        return self.folder[: self.folder.find("/", 1) + 1]


async def view(context: ViewContext, thing: str) -> View:
    """Return the most recent changes up to the selected revision."""
    present, followed = await context.present(), await _followed(context)
    bursts = [each.bursts() for each in followed]
    lines = lines_of(chain.from_iterable(bursts), context.options.get("in", ""), context.revision)
    steady = sorted(chain.from_iterable(each.steady() for each in bursts), key=lambda s: s.name)
    since, until = (
        max(each.versions.since for each in followed),
        context.revision or present.revision,
    )
    seconds = context.seconds if context.revision else time()
    span = known_span(context.notes, since, seconds)
    lately = len(lines)
    if seconds is not None and span is not None:
        lately = sum(1 for line in lines if (line.seconds or 0.0) >= seconds - span)
    return {
        "title": [
            _headline(lately, span, since, until, context.revision),
            *([say("changes.without")] if steady else []),
        ],
        "scope": [context.options.get("in", ""), context.revision],
        "lines": lines[:MAX_LINES],
        "lately": lately,
        "count": len(lines),
        "since": say("changes.looked", at(since))
        if present.first_revision < since <= until
        else [],
        "steady": [
            {"name": _name(each.name), "rate": float(f"{each.per_minute:.1g}")}
            for each in steady[:MAX_STEADY]
        ],
        "timeline": _timeline(lines, [each.progress for each in followed]),
    }


async def timeline_of_changes(context: ViewContext) -> Timeline:
    """Return this screen's timeline, for screens that have no timeline."""
    followed = await _followed(context)
    lines = lines_of(chain.from_iterable(each.bursts() for each in followed))
    return _timeline(lines, [each.progress for each in followed])


def _headline(count: int, span: float | None, since: int, until: int, revision: int) -> Sentence:
    """Return the headline: the number of changes and the period that they cover."""
    if since > until:
        return say("changes.reading")
    if span is None:
        return say("changes.since", count, since, revision)
    return say("changes.lately", count, round(span), revision)


async def _followed(context: ViewContext) -> Sequence[Recent]:
    """Return the sources that cover the selected revision, one per readable key range."""
    present = await context.present()
    ranges = present.readable[:MAX_RANGES]
    latest = [await context.use(Recent, each) for each in ranges]
    if not context.revision or all(context.revision > each.versions.since for each in latest):
        return latest
    stretch = context.revision // STRETCH_REVISIONS
    return [await context.use(Before, each, stretch) for each in ranges]


def lines_of(bursts: Iterable[Burst], wanted: str = "", revision: int = 0) -> list[Line]:
    """Return the rows for bursts, newest first.

    Args:
        bursts: The bursts to list.
        wanted: A case-insensitive substring that names must contain.
        revision: Leaves out later bursts, unless it is 0.
    """
    lines = [
        Line.of(burst, revision)
        for burst in bursts
        if not revision or burst.start.revision <= revision
    ]
    found = [line for line in lines if wanted.lower() in f"{line.folder}{line.name}".lower()]
    return sorted(found, key=lambda line: -line.revision)


def known_span(notes: Notes, since: int, seconds: float | None) -> float | None:
    """Return how many seconds before ``seconds`` have a complete, timed history.

    The result is at most an hour, or None if the span is unknown. ``since`` is the first revision
    that was read.
    """
    if seconds is None:
        return None
    begin = notes.earliest_time_of(max(since, FIRST_CHANGE))
    if notes.observed_since(seconds) > max(begin, seconds - HOUR_SECONDS):
        return None
    return min(max(seconds - begin, 0.0), HOUR_SECONDS)


def _timeline(lines: Sequence[Line], progress: Iterable[float | None]) -> Timeline:
    """Return a timeline with a lane for each of the busiest top-level prefixes."""
    tops = Counter(line.top for line in lines if line.top)
    names = sorted(name for name, _ in tops.most_common(MAX_LANES))
    return Timeline(
        lanes=[
            Lane(name, dots=[line.revision for line in lines if line.top == name]) for name in names
        ],
        marks=[
            Mark(line.revision, say("changes.mark", line.folder + line.name, *line.happened))
            for line in lines[:MAX_MARKS]
        ],
        progress=max((each for each in progress if each is not None), default=None),
    )


def _name(name: bytes) -> str:
    return folder_name(name) if name.endswith(b"/") else name_of(name)


SCREEN: Final = Screen(view, keys=ALL_KEYS)
