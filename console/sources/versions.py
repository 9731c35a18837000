"""What keys were, as far as it was read. No I/O."""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Final

from ...client.keys import FROM_KEY
from ...client.results import KeyValue
from ...client.streams.watch import EventType, WatchEvent
from ..key_range import KeyRange

KEPT_BYTES: Final = 4096
"""How much of a value is kept. Whole ones are read when somebody looks at them."""

_revision = attrgetter("revision")


@dataclass(frozen=True, slots=True)
class Version:
    """A key from one of its changes to the next."""

    revision: int
    """The one that made the change."""
    value: bytes | None
    """Its beginning; None: the key was deleted."""
    size: int = 0
    created: int = 0
    """The revision that created the key."""
    number: int = 0
    """How many times it was changed since then, counted from 1."""
    lease: int = 0

    @property
    def is_new(self) -> bool:
        """Whether this change created the key."""
        return self.created == self.revision

    @classmethod
    def of(cls, kv: KeyValue) -> Version:
        begins = kv.value[:KEPT_BYTES]
        return cls(kv.mod_revision, begins, len(kv.value), kv.create_revision, kv.version, kv.lease)


class Versions:
    """The versions of some keys; they may arrive in any order."""

    def __init__(self) -> None:
        self.since = 0
        """From this revision on every change is known."""
        self.count = 0
        self._by_key: dict[bytes, list[Version]] = {}
        self._order: list[bytes] | None = None
        """All keys in their order; None: it has changed."""

    def add(self, key: bytes, version: Version) -> None:
        """Add a version, unless it is known."""
        if (known := self._by_key.get(key)) is None:
            known = self._by_key[key] = []
            self._order = None
        position = bisect_right(known, version.revision, key=_revision)
        if position and known[position - 1].revision == version.revision:
            return
        insort(known, version, key=_revision)
        self.count += 1

    def add_event(self, event: WatchEvent) -> None:
        """Add what a watch has told."""
        is_put = event.type is EventType.PUT
        self.add(event.key, Version.of(event.kv) if is_put else Version(event.revision, None))
        if event.prev_kv is not None:
            self.add(event.key, Version.of(event.prev_kv))

    def of(self, key: bytes) -> Sequence[Version]:
        """Return the versions of a key, the oldest one first."""
        return self._by_key.get(key, ())

    def at(self, key: bytes, revision: int = 0) -> Version | None:
        """Return what a key was at a revision; 0: now. None: it did not exist yet, or before."""
        known = self._by_key.get(key, ())
        position = len(known)
        if revision:
            position = bisect_right(known, revision, key=_revision)
        return known[position - 1] if position else None

    def living(self, revision: int = 0) -> Mapping[bytes, Version]:
        """Return the keys that existed at a revision, in their order; 0: now."""
        found = ((key, self.at(key, revision)) for key in self)
        return {key: each for key, each in found if each is not None and each.value is not None}

    def __iter__(self) -> Iterator[bytes]:
        """Iterate over all keys that exist or did exist, in their order."""
        return iter(self._in_order())

    def within(self, keys: KeyRange) -> Sequence[bytes]:
        """Return those of a range, in their order."""
        order = self._in_order()
        end = len(order) if keys.end == FROM_KEY else bisect_left(order, keys.end)
        return order[bisect_left(order, keys.start) : end]

    def _in_order(self) -> list[bytes]:
        if self._order is None:
            self._order = sorted(self._by_key)
        return self._order

    def changes(self) -> Iterator[tuple[bytes, Version]]:
        """Yield all changes, the latest one first."""
        found = [(key, each) for key, versions in self._by_key.items() for each in versions]
        yield from sorted(found, key=lambda change: change[1].revision, reverse=True)

    def keep(self, most: int) -> int:
        """Forget the oldest versions, to save memory; those that are in force stay.

        Returns the revision from which on all are left; 0: nothing was forgotten.
        """
        if self.count <= most:
            return 0
        revisions = sorted(each.revision for known in self._by_key.values() for each in known)
        oldest = revisions[-most]
        for key, versions in list(self._by_key.items()):
            over = bisect_right(versions, oldest, key=_revision) - 1
            del versions[: max(over, 0)]
            if versions[-1].value is None and versions[-1].revision < oldest:
                del self._by_key[key]
                self._order = None
        self.count = sum(map(len, self._by_key.values()))
        return oldest
