"""Groups many changes into a few rows. No I/O.

Changes under one prefix at about the same time form a burst. Keys that change continuously would
hide everything else, so their changes are only counted.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Final, Literal, NamedTuple, TypeAlias

ChangeKind: TypeAlias = Literal["created", "changed", "deleted"]

GAP_SECONDS: Final = 2.0
"""The longest gap between two changes of one burst."""
GAP_REVISIONS: Final = 100
"""The longest gap in revisions, used when the times are unknown."""
MAX_BURSTS: Final = 1_000
MAX_KEYS: Final = 1_000
"""The number of key names that a burst keeps."""

STEADY_SECONDS: Final = 60.0
"""A burst that lasts this long counts as continuous change."""
MANY_BURSTS: Final = 30
SELDOM_SECONDS: Final = 120.0
"""``MANY_BURSTS`` bursts that are at most this far apart also count as continuous change."""
IDLE_SECONDS: Final = 300.0
"""Continuous change has ended after a gap this long."""
FEW_KEYS: Final = 5
"""If at most this many keys cause most of the changes, they are named instead of their prefix."""
MANY_SIBLINGS: Final = 10
"""If this many sibling prefixes change together, their parent is named instead."""


class Point(NamedTuple):
    """The revision and time of a change."""

    revision: int
    seconds: float | None = None
    """None if the time is unknown."""

    def is_near(self, other: Point) -> bool:
        if self.seconds is None or other.seconds is None:
            return abs(self.revision - other.revision) <= GAP_REVISIONS
        return abs(self.seconds - other.seconds) <= GAP_SECONDS


def _first(one: Point, other: Point) -> Point:
    return one if one.revision <= other.revision else other


def _last(one: Point, other: Point) -> Point:
    return one if one.revision >= other.revision else other


class Burst:
    """Changes of one kind under one prefix at about the same time."""

    __slots__ = ("count", "counts", "end", "latest", "prefix", "start", "what")

    def __init__(self, prefix: bytes, what: ChangeKind, point: Point) -> None:
        self.prefix = prefix
        self.what: ChangeKind = what
        self.start = self.end = point
        self.count = 0
        self.counts: Counter[bytes] = Counter()
        """The number of changes per key."""
        self.latest: dict[bytes, Point] = {}
        """The last change per key."""

    def add(self, key: bytes, point: Point, count: int = 1) -> None:
        self.start, self.end = _first(self.start, point), _last(self.end, point)
        self.count += count
        if key in self.latest or len(self.latest) < MAX_KEYS:
            self.counts[key] += count
            self.latest[key] = _last(point, self.latest.get(key, point))

    def join(self, other: Burst) -> None:
        """Merge another burst into this one."""
        self.start, self.end = _first(self.start, other.start), _last(self.end, other.end)
        self.count += other.count - other.counts.total()
        for key, point in other.latest.items():
            self.add(key, point, other.counts[key])

    @property
    def seconds(self) -> float | None:
        """The burst's duration, or None if it is unknown."""
        if self.start.seconds is None or self.end.seconds is None:
            return None
        return self.end.seconds - self.start.seconds


class Steady:
    """A key or prefix that changes continuously."""

    __slots__ = ("count", "end", "name", "start", "what")

    def __init__(self, name: bytes, what: ChangeKind, start: Point) -> None:
        self.name = name
        self.what: ChangeKind = what
        self.count = 0
        self.start = self.end = start

    def add(self, point: Point, count: int = 1) -> None:
        self.start, self.end = _first(self.start, point), _last(self.end, point)
        self.count += count

    @property
    def per_minute(self) -> float:
        """The number of changes per minute."""
        seconds = (self.end.seconds or 0.0) - (self.start.seconds or 0.0)
        return self.count * 60 / max(seconds, 1.0)

    def as_burst(self) -> Burst:
        """Return the changes as one burst, for use after they have ended."""
        prefix = self.name if self.name.endswith(b"/") else parent_of(self.name)
        burst = Burst(prefix, self.what, self.start)
        burst.end, burst.count = self.end, self.count
        return burst


_revision_of_start = attrgetter("start.revision")
_revision_of_end = attrgetter("end.revision")
_Group: TypeAlias = tuple[bytes, ChangeKind]


class Bursts:
    """The most recent bursts. Changes may be added in any order, each exactly once."""

    def __init__(self) -> None:
        self._bursts: dict[_Group, list[Burst]] = {}
        self._steady: dict[bytes, Steady] = {}

    def add(self, key: bytes, what: ChangeKind, point: Point) -> None:
        """Add a change."""
        if self._steady and (steady := self._steady_at(key)):
            steady.add(point)
        else:
            self._insert(parent_of(key), what, key, point)

    def _insert(
        self, prefix: bytes, what: ChangeKind, key: bytes, point: Point, count: int = 1
    ) -> None:
        known = self._bursts.setdefault((prefix, what), [])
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
            burst = Burst(prefix, what, point)
            burst.add(key, point, count)
            known.insert(position, burst)

    def _steady_at(self, key: bytes) -> Steady | None:
        """Return the continuously changing key or prefix that contains a key, if any."""
        name = key
        while name:
            if name in self._steady:
                return self._steady[name]
            name = parent_of(name)
        return None

    def __iter__(self) -> Iterator[Burst]:
        """Iterate over the bursts, newest first."""
        found = (each for bursts in self._bursts.values() for each in bursts)
        yield from sorted(found, key=_revision_of_end, reverse=True)

    def steady(self) -> Sequence[Steady]:
        """Return the continuously changing keys and prefixes, fastest first."""
        return sorted(self._steady.values(), key=lambda each: -each.per_minute)

    def tidy(self, now: float) -> None:
        """Merge related bursts, detect continuous change and drop the oldest bursts."""
        self._merge_siblings()
        for each in list(self._steady.values()):
            if now - (each.end.seconds or now) > IDLE_SECONDS:
                del self._steady[each.name]
                burst = each.as_burst()
                self._bursts.setdefault((burst.prefix, burst.what), []).append(burst)
        for group, bursts in list(self._bursts.items()):
            if bursts and is_steady(bursts, now):
                self._count_only(group, bursts)
        for burst in list(self)[MAX_BURSTS:]:
            self._remove(burst)
        self._bursts = {group: bursts for group, bursts in self._bursts.items() if bursts}

    def _remove(self, burst: Burst) -> None:
        self._bursts[burst.prefix, burst.what].remove(burst)

    def _merge_siblings(self) -> None:
        """Merge the bursts of many sibling prefixes, such as one prefix per shopping cart."""
        by_parent: dict[_Group, list[Burst]] = {}
        for (prefix, what), bursts in self._bursts.items():
            if parent := parent_of(prefix):
                by_parent.setdefault((parent, what), []).extend(bursts)
        for (parent, what), found in by_parent.items():
            for together in _chains(found):
                if len({each.prefix for each in together}) < MANY_SIBLINGS:
                    continue
                for burst in together:
                    self._remove(burst)
                    for key, point in burst.latest.items():
                        self._insert(parent, what, key, point, burst.counts[key])

    def _count_only(self, group: _Group, bursts: Sequence[Burst]) -> None:
        """Start counting the changes of the keys or prefix behind these bursts."""
        prefix, what = group
        counts: Counter[bytes] = Counter()
        for each in bursts:
            counts.update(each.counts)
        names = _busiest(prefix, counts)
        for name in names:
            self._steady[name] = Steady(name, what, bursts[0].start)
        self._bursts[group] = []
        for burst in bursts:
            for key, point in burst.latest.items():
                if steady := self._steady_at(key):
                    steady.add(point, burst.counts[key])
                else:
                    self._insert(prefix, what, key, point, burst.counts[key])
            self._steady[names[0]].count += burst.count - burst.counts.total()
        self._drop_steady()

    def _drop_steady(self) -> None:
        """Drop the bursts of other kinds, such as deletions, for keys that are only counted."""
        for bursts in self._bursts.values():
            for burst in list(bursts):
                if burst.latest and all(map(self._steady_at, burst.latest)):
                    bursts.remove(burst)


def is_steady(bursts: Sequence[Burst], now: float) -> bool:
    """Return whether the sorted bursts of one prefix amount to continuous change."""
    known = [each for each in bursts[-MANY_BURSTS:] if each.seconds is not None]
    latest = [each for each in known if now - (each.end.seconds or 0.0) <= SELDOM_SECONDS]
    if not latest:
        return False
    if any((each.seconds or 0.0) >= STEADY_SECONDS for each in latest):
        return True
    began = known[0].start.seconds or 0.0
    return len(known) == MANY_BURSTS and now - began < MANY_BURSTS * SELDOM_SECONDS


def _busiest(prefix: bytes, counts: Counter[bytes]) -> Sequence[bytes]:
    """Return the few keys that cause 90% of a prefix's changes, or else the prefix."""
    common = counts.most_common(FEW_KEYS)
    found, share = [], 0
    for key, count in common:
        if share >= 0.9 * counts.total():
            break
        found.append(key)
        share += count
    return found if share >= 0.9 * counts.total() or not prefix else [prefix]


def _chains(bursts: Iterable[Burst]) -> Iterator[list[Burst]]:
    """Yield the groups of bursts that follow each other without a gap."""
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


def parent_of(name: bytes) -> bytes:
    """Return the parent prefix of a key or prefix, or empty bytes if it has none."""
    return name[: name.rfind(b"/", 0, -1) + 1]
