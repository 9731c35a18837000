"""The versions of keys that have been read so far (sans-I/O)."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Final

from ...client.keys import FROM_KEY
from ...client.results import KeyValue
from ...client.watch.watch import EventType, WatchEvent
from ..key_range import KeyRange

KEPT_BYTES: Final = 4096
"""The bytes kept of each value. The complete value is read on demand."""

_revision = attrgetter("revision")


@dataclass(frozen=True, slots=True)
class Version:
    """The state of a key between two of its changes."""

    revision: int
    """The revision of the change."""
    value: bytes | None
    """The start of the value, or None if the key was deleted."""
    size: int = 0
    created: int = 0
    """The revision that created the key."""
    number: int = 0
    """etcd's version counter, which is 1 for a new key."""
    lease: int = 0

    @property
    def is_new(self) -> bool:
        """Whether this change created the key."""
        return self.created == self.revision

    @classmethod
    def of(cls, kv: KeyValue) -> Version:
        start = kv.value[:KEPT_BYTES]
        return cls(kv.mod_revision, start, len(kv.value), kv.create_revision, kv.version, kv.lease)


class Versions:
    """The versions of a set of keys, which may be added in any order."""

    def __init__(self) -> None:
        self.since = 0
        """The revision from which all changes are known."""
        self.count = 0
        self._by_key: dict[bytes, list[Version]] = {}
        self._order: list[bytes] | None = None
        """The sorted keys, or None if they must be sorted again."""

    def add(self, key: bytes, version: Version) -> None:
        """Add a version, ignoring duplicates."""
        if (known := self._by_key.get(key)) is None:
            known = self._by_key[key] = []
            self._order = None
        position = bisect_right(known, version.revision, key=_revision)
        if position and known[position - 1].revision == version.revision:
            return
        insort(known, version, key=_revision)
        self.count += 1

    def add_event(self, event: WatchEvent) -> None:
        """Add a watch event's version, and the previous one if the event has it."""
        is_put = event.type is EventType.PUT
        self.add(event.key, Version.of(event.kv) if is_put else Version(event.revision, None))
        if event.prev_kv is not None:
            self.add(event.key, Version.of(event.prev_kv))

    def of(self, key: bytes) -> Sequence[Version]:
        """Return the versions of a key, oldest first."""
        return self._by_key.get(key, ())

    def at(self, key: bytes, revision: int = 0) -> Version | None:
        """Return a key's version at a revision (0 for the latest), or None if none is known."""
        known = self._by_key.get(key, ())
        position = len(known)
        if revision:
            position = bisect_right(known, revision, key=_revision)
        return known[position - 1] if position else None

    def existing(self, revision: int = 0) -> Mapping[bytes, Version]:
        """Return the keys that existed at a revision (0 for the latest), in key order."""
        found = ((key, self.at(key, revision)) for key in self)
        return {key: each for key, each in found if each is not None and each.value is not None}

    def __iter__(self) -> Iterator[bytes]:
        """Iterate over all existing and deleted keys, in key order."""
        return iter(self._in_order())

    def within(self, keys: KeyRange) -> Sequence[bytes]:
        """Return the existing and deleted keys of a range, in key order."""
        order = self._in_order()
        end = len(order) if keys.end == FROM_KEY else bisect_left(order, keys.end)
        return order[bisect_left(order, keys.start) : end]

    def _in_order(self) -> list[bytes]:
        if self._order is None:
            self._order = sorted(self._by_key)
        return self._order

    def changes(self) -> Iterator[tuple[bytes, Version]]:
        """Yield all changes, latest first."""
        found = [(key, each) for key, versions in self._by_key.items() for each in versions]
        yield from sorted(found, key=lambda change: change[1].revision, reverse=True)

    def keep(self, limit: int) -> int:
        """Drop the oldest versions beyond a limit, except for each key's current version.

        Returns the revision from which the history is complete, or 0 if nothing was dropped.
        """
        if self.count <= limit:
            return 0
        revisions = sorted(each.revision for known in self._by_key.values() for each in known)
        oldest = revisions[-limit]
        for key, versions in list(self._by_key.items()):
            current = bisect_right(versions, oldest, key=_revision) - 1
            del versions[: max(current, 0)]
            if versions[-1].value is None and versions[-1].revision < oldest:
                del self._by_key[key]
                self._order = None
        self.count = sum(map(len, self._by_key.values()))
        return oldest
