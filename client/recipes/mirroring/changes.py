"""Changes to a watch cache, coalesced per key until a reader consumes them."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Literal, TypeAlias

ChangeKind: TypeAlias = Literal["created", "changed", "deleted"]


@dataclass(frozen=True, slots=True)
class Change[V]:
    """The creation, update or deletion of a key.

    Args:
        kind: ``"created"``, ``"changed"`` or ``"deleted"``.
        key: The key, as a string. For a service, the instance ID.
        value: The new value, or None if the key was deleted.
        previous: The old value, or None if the key was created.
    """

    kind: ChangeKind
    key: str
    value: V | None
    previous: V | None

    def then(self, later: Change[V]) -> Change[V] | None:
        """Merge this change with a later change to the same key.

        Args:
            later: The change that followed this one.

        Returns:
            The net change, or None if a creation was followed by a deletion.
        """
        if self.kind == "created":
            return (
                None if later.kind == "deleted" else replace(later, kind="created", previous=None)
            )
        kind: ChangeKind = "changed" if self.kind == "deleted" else later.kind
        return replace(later, kind=kind, previous=self.previous)


class PendingChanges[V]:
    """One reader's unread changes, at most one per key.

    Coalescing bounds a slow reader's memory by the size of the mapping, and skips outdated values.
    """

    def __init__(self) -> None:
        self._changes: dict[str, Change[V]] = {}

    def add(self, changes: Iterable[Change[V]]) -> None:
        for change in changes:
            earlier = self._changes.pop(change.key, None)
            merged = earlier.then(change) if earlier else change
            if merged is not None:
                self._changes[change.key] = merged

    def clear(self) -> bool:
        """Discard all changes, and return whether there were any."""
        had_any = bool(self._changes)
        self._changes.clear()
        return had_any

    def take(self) -> Change[V] | None:
        """Remove and return the oldest change, or None if there is none."""
        for key in self._changes:
            return self._changes.pop(key)
        return None

    def take_back(self, change: Change[V]) -> None:
        """Put an undelivered change back at the front of the queue."""
        later = self._changes.pop(change.key, None)
        merged = change.then(later) if later else change
        if merged is not None:
            self._changes = {change.key: merged, **self._changes}
