"""What a mirror shows: the keys of a prefix at one revision, decoded."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Generic, Protocol, TypeVar

from ...keys import text_of
from ...results import KeyValue
from ...streams.watch import EventType, WatchBatch
from .changes import Change, Idempotency

V = TypeVar("V")


class Contents(Protocol[V]):
    """What is read and watched, as a mapping. Each method returns what has changed for readers."""

    values: dict[str, V]
    revision: int
    """The revision that it shows; 0: nothing was read yet."""

    @property
    def count(self) -> int:
        """How many keys the store has."""
        ...

    @property
    def revisions(self) -> Mapping[str, int]:
        """The mod_revision of each key that the store has."""
        ...

    def replace(self, kvs: Iterable[KeyValue], revision: int, now: float) -> Sequence[Change[V]]:
        """Take over what was read: at first, and whenever the history is gone."""
        ...

    def apply(self, batch: WatchBatch, now: float) -> Sequence[Change[V]]:
        """Apply the changes of one revision."""
        ...

    @property
    def wake_at(self) -> float:
        """When time itself changes something; ``math.inf``: never."""
        ...

    def woken(self, now: float, *, synced: bool) -> Sequence[Change[V]]:
        """Apply what time has changed. ``synced``: whether changes in the store arrive."""
        ...


class MirroredKeys(Generic[V]):
    """The keys as they are in the store.

    A value that cannot be decoded does not hide the others: its key keeps the last good value, if
    it had one, and is listed as invalid.
    """

    wake_at = math.inf

    def __init__(self, decode: Callable[[bytes], V]) -> None:
        self._decode = decode
        self.values: dict[str, V] = {}
        self.revision = 0
        self.kvs: dict[str, KeyValue] = {}
        self.invalid: dict[str, Exception] = {}
        """Why a key's present value could not be decoded."""

    @property
    def count(self) -> int:
        return len(self.kvs)

    @property
    def revisions(self) -> Mapping[str, int]:
        return {name: kv.mod_revision for name, kv in self.kvs.items()}

    def replace(self, kvs: Iterable[KeyValue], revision: int, now: float) -> list[Change[V]]:
        is_first = not self.revision
        found = {text_of(kv.key): kv for kv in kvs}
        changes = [self._delete(name) for name in self.kvs.keys() - found.keys()]
        changes += [self._put(name, kv) for name, kv in found.items() if self._differs(name, kv)]
        self.revision = revision
        return [] if is_first else _real(changes)

    def apply(self, batch: WatchBatch, now: float) -> list[Change[V]]:
        changes = [
            self._put(text_of(event.key), event.kv)
            if event.type is EventType.PUT
            else self._delete(text_of(event.key))
            for event in batch.events
        ]
        self.revision = max(self.revision, batch.revision)
        return _real(changes)

    def woken(self, now: float, *, synced: bool) -> list[Change[V]]:
        return []

    def _differs(self, name: str, kv: KeyValue) -> bool:
        """Whether a key has changed. In a restored store its revision may be the same."""
        known = self.kvs.get(name)
        return known is None or (known.mod_revision, known.value) != (kv.mod_revision, kv.value)

    def _put(self, name: str, kv: KeyValue) -> Change[V] | None:
        self.kvs[name] = kv
        try:
            value = self._decode(kv.value)
        except Exception as error:
            self.invalid[name] = error
            return None
        self.invalid.pop(name, None)
        kind: Idempotency = "changed" if name in self.values else "created"
        previous = self.values.get(name)
        self.values[name] = value
        return Change(kind, name, value, previous)

    def _delete(self, name: str) -> Change[V] | None:
        self.kvs.pop(name, None)
        self.invalid.pop(name, None)
        if name not in self.values:
            return None
        return Change("deleted", name, None, self.values.pop(name))


def shown(key: bytes) -> str:
    """Return a key or prefix as messages show it, in quotes."""
    return repr(key.decode(errors="replace"))


def _real(changes: Iterable[Change[V] | None]) -> list[Change[V]]:
    return [change for change in changes if change is not None]
