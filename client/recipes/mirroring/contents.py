"""The contents of a watch cache: the decoded keys of a prefix at one revision."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Protocol

from ...keys import text_of
from ...results import KeyValue
from ...watch.watch import EventType, WatchBatch
from .changes import Change, ChangeKind
from .key_dict import KeyDict


class Contents[V](Protocol):
    """A mapping built from a range read and a watch. Each method returns the resulting changes."""

    values: dict[str, V]
    revision: int
    """The revision of the contents, or 0 before the first read."""
    unlogged: list[tuple[KeyValue, Exception]]
    """The values that could not be decoded, with their errors. The cache logs and removes them."""

    @property
    def count(self) -> int:
        """The number of keys in the store."""
        ...

    @property
    def revisions(self) -> Mapping[str, int]:
        """The mod_revision of each key in the store."""
        ...

    def replace(self, kvs: Iterable[KeyValue], revision: int, now: float) -> Sequence[Change[V]]:
        """Load a range read, initially and whenever the watch history is no longer available."""
        ...

    def apply(self, batch: WatchBatch, now: float) -> Sequence[Change[V]]:
        """Apply the changes of one revision."""
        ...

    @property
    def wake_at(self) -> float:
        """The time at which :meth:`on_timer` is next due, or ``math.inf`` for never."""
        ...

    def on_timer(self, now: float, *, synced: bool) -> Sequence[Change[V]]:
        """Apply time-based changes. ``synced`` is whether the watch is receiving events."""
        ...


class MirroredKeys[V]:
    """Contents that map each key in the store to its decoded value.

    A decoding error affects only its own key, which is listed in ``invalid`` and keeps its last
    valid value, if any, together with that value's revision.
    """

    wake_at = math.inf

    def __init__(self, decode: Callable[[bytes], V]) -> None:
        self._decode = decode
        self.values: dict[str, V] = KeyDict()
        self.revision = 0
        self.kvs: KeyDict[KeyValue] = KeyDict()
        """The keys as they are in the store, including the invalid ones."""
        self.invalid: KeyDict[Exception] = KeyDict()
        """The error for each key whose current value could not be decoded."""
        self._last_valid: KeyDict[KeyValue | None] = KeyDict()
        """For each invalid key, the version that ``values`` has, or None."""
        self.unlogged: list[tuple[KeyValue, Exception]] = []

    def kv_of_value(self, key: str | bytes) -> KeyValue | None:
        """Return the version of a key that its value was decoded from, or None without a value."""
        found: KeyValue | None = self._last_valid.get(key, self.kvs.get(key))
        return found

    @property
    def count(self) -> int:
        return len(self.kvs)

    @property
    def revisions(self) -> Mapping[str, int]:
        return {name: kv.mod_revision for name, kv in self.kvs.items()}

    def replace(self, kvs: Iterable[KeyValue], revision: int, now: float) -> list[Change[V]]:
        is_first = not self.revision
        found = {text_of(kv.key): kv for kv in kvs}
        changes = [self._delete(name) for name in sorted(set(self.kvs).difference(found))]
        changes += [self._put(name, kv) for name, kv in found.items() if self._differs(name, kv)]
        self.revision = revision
        return [] if is_first else _without_none(changes)

    def apply(self, batch: WatchBatch, now: float) -> list[Change[V]]:
        changes = [
            self._put(text_of(event.key), event.kv)
            if event.type is EventType.PUT
            else self._delete(text_of(event.key))
            for event in batch.events
        ]
        self.revision = max(self.revision, batch.revision)
        return _without_none(changes)

    def on_timer(self, now: float, *, synced: bool) -> list[Change[V]]:
        return []

    def _differs(self, name: str, kv: KeyValue) -> bool:
        """Return whether a key changed. After a restore, a revision may have a different value."""
        known = self.kvs.get(name)
        return known is None or (known.mod_revision, known.value) != (kv.mod_revision, kv.value)

    def _put(self, name: str, kv: KeyValue) -> Change[V] | None:
        # Readers take no lock, so a revision must never become visible before its value
        try:
            value = self._decode(kv.value)
        except Exception as error:
            self._last_valid.setdefault(name, self.kvs.get(name))
            self.kvs[name], self.invalid[name] = kv, error
            self.unlogged.append((kv, error))
            return None
        kind: ChangeKind = "changed" if name in self.values else "created"
        previous = self.values.get(name)
        self.values[name] = value
        self.kvs[name] = kv
        self._last_valid.pop(name, None)
        self.invalid.pop(name, None)
        return Change(kind, name, value, previous)

    def _delete(self, name: str) -> Change[V] | None:
        self.kvs.pop(name, None)
        self._last_valid.pop(name, None)
        self.invalid.pop(name, None)
        if name not in self.values:
            return None
        return Change("deleted", name, None, self.values.pop(name))


def shown(key: bytes) -> str:
    """Quote a key or prefix for use in a message."""
    return repr(key.decode(errors="replace"))


def _without_none[V](changes: Iterable[Change[V] | None]) -> list[Change[V]]:
    return [change for change in changes if change is not None]
