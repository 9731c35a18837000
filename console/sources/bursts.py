"""The changes of many keys, as few lines. No I/O.

What changes in a folder at about the same time is one burst. What changes all the time would hide
everything else, so it is only counted.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Final, Literal, NamedTuple, TypeAlias

What: TypeAlias = Literal["created", "changed", "deleted"]

GAP_SECONDS: Final = 2.0
"""Changes so close to each other belong together."""
GAP_REVISIONS: Final = 100
"""The same, where nobody knows the times."""
MAX_BURSTS: Final = 1_000
MAX_KEYS: Final = 1_000
"""Of how many keys a burst knows the names."""

STEADY_SECONDS: Final = 60.0
"""What changes for so long without a pause changes all the time."""
MANY_BURSTS: Final = 30
SELDOM_SECONDS: Final = 120.0
"""So does what has many bursts that are no further apart than this."""
OVER_SECONDS: Final = 300.0
"""What has not changed for so long no longer does."""
FEW_KEYS: Final = 5
"""If no more keys than these make most of the changes, it is they, and not their folder."""
MANY_FOLDERS: Final = 10
"""If so many folders change together, it is the one that they are in."""


class Point(NamedTuple):
    """When a change was made."""

    revision: int
    seconds: float | None = None
    """None: nobody knows."""

    def is_near(self, other: Point) -> bool:
        if self.seconds is None or other.seconds is None:
            return abs(self.revision - other.revision) <= GAP_REVISIONS
        return abs(self.seconds - other.seconds) <= GAP_SECONDS


def _first(one: Point, other: Point) -> Point:
    return one if one.revision <= other.revision else other


def _last(one: Point, other: Point) -> Point:
    return one if one.revision >= other.revision else other


class Burst:
    """Keys of a folder to which the same has happened at about the same time."""

    __slots__ = ("count", "counts", "end", "folder", "latest", "start", "what")

    def __init__(self, folder: bytes, what: What, point: Point) -> None:
        self.folder = folder
        self.what: What = what
        self.start = self.end = point
        self.count = 0
        self.counts: Counter[bytes] = Counter()
        """How often each key has changed."""
        self.latest: dict[bytes, Point] = {}
        """The latest change of each key."""

    def add(self, key: bytes, point: Point, count: int = 1) -> None:
        self.start, self.end = _first(self.start, point), _last(self.end, point)
        self.count += count
        if key in self.latest or len(self.latest) < MAX_KEYS:
            self.counts[key] += count
            self.latest[key] = _last(point, self.latest.get(key, point))

    def join(self, other: Burst) -> None:
        """Take over the changes of another burst."""
        self.start, self.end = _first(self.start, other.start), _last(self.end, other.end)
        self.count += other.count - other.counts.total()
        for key, point in other.latest.items():
            self.add(key, point, other.counts[key])

    @property
    def seconds(self) -> float | None:
        """How long it has lasted; None: nobody knows."""
        if self.start.seconds is None or self.end.seconds is None:
            return None
        return self.end.seconds - self.start.seconds


class Steady:
    """A key or a folder that changes all the time."""

    __slots__ = ("count", "end", "name", "start", "what")

    def __init__(self, name: bytes, what: What, start: Point) -> None:
        self.name = name
        self.what: What = what
        self.count = 0
        self.start = self.end = start

    def add(self, point: Point, count: int = 1) -> None:
        self.start, self.end = _first(self.start, point), _last(self.end, point)
        self.count += count

    @property
    def a_minute(self) -> float:
        """How often it changes."""
        seconds = (self.end.seconds or 0.0) - (self.start.seconds or 0.0)
        return self.count * 60 / max(seconds, 1.0)

    def as_burst(self) -> Burst:
        """Return what it was, now that it is over."""
        folder = self.name if self.name.endswith(b"/") else folder_of(self.name)
        burst = Burst(folder, self.what, self.start)
        burst.end, burst.count = self.end, self.count
        return burst


_revision_of_start = attrgetter("start.revision")
_revision_of_end = attrgetter("end.revision")
_Place: TypeAlias = tuple[bytes, What]


class Bursts:
    """The latest bursts; changes may arrive in any order, each once."""

    def __init__(self) -> None:
        self._bursts: dict[_Place, list[Burst]] = {}
        self._steady: dict[bytes, Steady] = {}

    def add(self, key: bytes, what: What, point: Point) -> None:
        """Add a change."""
        if self._steady and (steady := self._steady_at(key)):
            steady.add(point)
        else:
            self._insert(folder_of(key), what, key, point)

    def _insert(self, folder: bytes, what: What, key: bytes, point: Point, count: int = 1) -> None:
        known = self._bursts.setdefault((folder, what), [])
        position = bisect_right(known, point.revision, key=_revision_of_start)
        before = known[position - 1] if position else None
        after = known[position] if position < len(known) else None
        if before and (before.end.is_near(point) or point.revision <= before.end.revision):
            before.add(key, point, count)
            if after and after.start.is_near(before.end):
                before.join(known.pop(position))
        elif after and after.start.is_near(point):
            after.add(key, point, count)
        else:
            burst = Burst(folder, what, point)
            burst.add(key, point, count)
            known.insert(position, burst)

    def _steady_at(self, key: bytes) -> Steady | None:
        """Return what changes all the time, and has this key."""
        name = key
        while name:
            if name in self._steady:
                return self._steady[name]
            name = folder_of(name)
        return None

    def __iter__(self) -> Iterator[Burst]:
        """Iterate over the bursts, the latest one first."""
        found = (each for bursts in self._bursts.values() for each in bursts)
        yield from sorted(found, key=_revision_of_end, reverse=True)

    def steady(self) -> Sequence[Steady]:
        """Return what changes all the time, the fastest first."""
        return sorted(self._steady.values(), key=lambda each: -each.a_minute)

    def tidy(self, now: float) -> None:
        """Join what belongs together, set aside what changes all the time, forget the oldest."""
        self._join_folders()
        for each in list(self._steady.values()):
            if now - (each.end.seconds or now) > OVER_SECONDS:
                del self._steady[each.name]
                burst = each.as_burst()
                self._bursts.setdefault((burst.folder, burst.what), []).append(burst)
        for place, bursts in list(self._bursts.items()):
            if bursts and is_steady(bursts, now):
                self._set_aside(place, bursts)
        for burst in list(self)[MAX_BURSTS:]:
            self._remove(burst)
        self._bursts = {place: bursts for place, bursts in self._bursts.items() if bursts}

    def _remove(self, burst: Burst) -> None:
        self._bursts[burst.folder, burst.what].remove(burst)

    def _join_folders(self) -> None:
        """Make one burst of those of many folders within another one, such as one for each cart."""
        by_parent: dict[_Place, list[Burst]] = {}
        for (folder, what), bursts in self._bursts.items():
            if parent := folder_of(folder):
                by_parent.setdefault((parent, what), []).extend(bursts)
        for (parent, what), found in by_parent.items():
            for together in _chains(found):
                if len({each.folder for each in together}) < MANY_FOLDERS:
                    continue
                for burst in together:
                    self._remove(burst)
                    for key, point in burst.latest.items():
                        self._insert(parent, what, key, point, burst.counts[key])

    def _set_aside(self, place: _Place, bursts: Sequence[Burst]) -> None:
        """From now on only count the changes of what is behind these bursts."""
        folder, what = place
        counts: Counter[bytes] = Counter()
        for each in bursts:
            counts.update(each.counts)
        names = _culprits(folder, counts)
        for name in names:
            self._steady[name] = Steady(name, what, bursts[0].start)
        self._bursts[place] = []
        for burst in bursts:
            for key, point in burst.latest.items():
                if steady := self._steady_at(key):
                    steady.add(point, burst.counts[key])
                else:
                    self._insert(folder, what, key, point, burst.counts[key])
            self._steady[names[0]].count += burst.count - burst.counts.total()
        self._drop_steady()

    def _drop_steady(self) -> None:
        """Drop the other bursts of what changes all the time: carts are deleted, too."""
        for bursts in self._bursts.values():
            for burst in list(bursts):
                if burst.latest and all(map(self._steady_at, burst.latest)):
                    bursts.remove(burst)


def is_steady(bursts: Sequence[Burst], now: float) -> bool:
    """Whether these bursts of one folder, in their order, are one change after the other."""
    known = [each for each in bursts[-MANY_BURSTS:] if each.seconds is not None]
    latest = [each for each in known if now - (each.end.seconds or 0.0) <= SELDOM_SECONDS]
    if not latest:
        return False
    if any((each.seconds or 0.0) >= STEADY_SECONDS for each in latest):
        return True
    began = known[0].start.seconds or 0.0
    return len(known) == MANY_BURSTS and now - began < MANY_BURSTS * SELDOM_SECONDS


def _culprits(folder: bytes, counts: Counter[bytes]) -> Sequence[bytes]:
    """Return the few keys that make nine of ten changes of a folder; or else the folder."""
    common = counts.most_common(FEW_KEYS)
    found, share = [], 0
    for key, count in common:
        if share >= 0.9 * counts.total():
            break
        found.append(key)
        share += count
    return found if share >= 0.9 * counts.total() or not folder else [folder]


def _chains(bursts: Iterable[Burst]) -> Iterator[list[Burst]]:
    """Yield bursts that follow each other without a pause, together."""
    chain: list[Burst] = []
    end = Point(0)
    for burst in sorted(bursts, key=_revision_of_start):
        if chain and not (end.is_near(burst.start) or burst.start.revision <= end.revision):
            yield chain
            chain = []
        end = _last(end, burst.end) if chain else burst.end
        chain.append(burst)
    if chain:
        yield chain


def folder_of(name: bytes) -> bytes:
    """Return the folder that a key or a folder is in; empty: none."""
    return name[: name.rfind(b"/", 0, -1) + 1]
