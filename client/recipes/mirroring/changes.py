"""What has changed in a mapping since its reader last looked."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Generic, Literal, TypeAlias, TypeVar

V = TypeVar("V")

Idempotency: TypeAlias = Literal["created", "changed", "deleted"]


@dataclass(frozen=True, slots=True)
class Change(Generic[V]):
    """A key that was created, changed or deleted."""

    kind: Idempotency
    key: str
    value: V | None
    """The present value; None: it is deleted."""
    previous: V | None
    """The value before; None: it was created."""

    def then(self, later: Change[V]) -> Change[V] | None:
        """Return this and a later change of the same key as one; None: they undo each other."""
        if self.kind == "created":
            return (
                None if later.kind == "deleted" else replace(later, kind="created", previous=None)
            )
        kind: Idempotency = "changed" if self.kind == "deleted" else later.kind
        return replace(later, kind=kind, previous=self.previous)


class PendingChanges(Generic[V]):
    """The changes that one reader has not seen: at most one for each key.

    So a slow reader needs no more memory than the mapping itself, and skips what is out of date.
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
        """Forget them all; return whether there were any."""
        had_any = bool(self._changes)
        self._changes.clear()
        return had_any

    def take(self) -> Change[V] | None:
        """Remove and return the oldest one; None: there is none."""
        for key in self._changes:
            return self._changes.pop(key)
        return None

    def take_back(self, change: Change[V]) -> None:
        """Return a change again, before the others: its reader did not receive it."""
        later = self._changes.pop(change.key, None)
        merged = change.then(later) if later else change
        if merged is not None:
            self._changes = {change.key: merged, **self._changes}
