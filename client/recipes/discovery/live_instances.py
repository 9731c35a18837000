"""Liveness tracking for the instances of one service (sans-I/O).

An instance that deregisters gracefully marks its key first, and is removed immediately. If a key
disappears without that mark, the instance is *missing*. Either it crashed, or etcd lost the key
because the lease could not be renewed or the store was restored. Live instances re-register
automatically, so a grace period distinguishes the two cases. During the grace period:

* If only a few instances are missing, they are assumed to have crashed and are hidden.
* If more than ``protected_share`` of all instances are missing, etcd is assumed to be at fault.
  The missing instances stay visible and are marked as stale.

The grace period restarts after etcd was unreachable, because no instance could register then.

Instances loaded from a cache file are stale until etcd responds. The file may be arbitrarily old,
so instances that etcd does not have are then dropped immediately, as after a normal start. If etcd
has no instances at all, it may have lost them, so they count as missing instead.
"""

import math
from collections.abc import Iterable
from dataclasses import replace

from ...keys import text_of
from ...results import KeyValue
from ...watch.watch import EventType, WatchBatch
from ..mirroring.changes import Change
from .instance import Instance
from .layouts import Layout


def is_protected(missing: int, registered: int, share: float) -> bool:
    """Return whether so many instances are missing that etcd is assumed to be at fault."""
    return missing > share * (missing + registered)


class LiveInstances:
    """The visible instances of one service, by ID. Implements the ``Contents`` protocol."""

    def __init__(
        self, service: str, layout: Layout, protected_share: float, grace_seconds: float
    ) -> None:
        self.service = service
        self._layout = layout
        self._protected_share = protected_share
        self._grace_seconds = grace_seconds
        self.values: dict[str, Instance] = {}
        self.revision = 0
        self.invalid: dict[str, Exception] = {}
        """The parse error for each key that does not match the layout."""
        self.unlogged: list[tuple[KeyValue, Exception]] = []
        self.revisions: dict[str, int] = {}
        self._ids: dict[str, str] = {}
        """The instance ID that each key registers."""
        self._registered: dict[str, dict[str, Instance]] = {}
        """The registrations of each ID by key, most recent last. Processes may share an ID."""
        self._missing: dict[str, tuple[Instance, float]] = {}
        """Each missing instance by ID, with the start of its grace period."""
        self.is_copy = False
        """Whether the instances come from a cache file, because etcd has not responded yet."""

    @property
    def count(self) -> int:
        return len(self.revisions)

    def start_from(self, copied: Iterable[Instance]) -> None:
        """Serve instances from a cache file until the first :meth:`replace`."""
        self.values = {each.id: replace(each, stale=True) for each in copied}
        self.is_copy = True

    def replace(self, kvs: Iterable[KeyValue], revision: int, now: float) -> list[Change[Instance]]:
        is_first = not self.revision and not self.is_copy
        found = {text_of(kv.key): kv for kv in sorted(kvs, key=lambda kv: kv.mod_revision)}
        touched = [self._delete(key, now) for key in sorted(self.revisions.keys() - found.keys())]
        for kv in found.values():
            touched += self._put(kv, now)
        self.revision = revision
        if self.is_copy:
            self.is_copy = False
            touched += self.values
            if not self._registered:
                self._missing = {name: (each, now) for name, each in self.values.items()}
        changes = self._update_visible(touched)
        return [] if is_first else changes

    def apply(self, batch: WatchBatch, now: float) -> list[Change[Instance]]:
        if batch.is_progress:  # The watch has resumed, so instances can re-register from now on.
            self._restart_grace(now)
        touched: list[str | None] = []
        for event in batch.events:
            if event.type is EventType.PUT:
                touched += self._put(event.kv, now)
            else:
                touched.append(self._delete(text_of(event.key), now))
        self.revision = max(self.revision, batch.revision)
        return self._update_visible(touched)

    @property
    def wake_at(self) -> float:
        first = min((since for _, since in self._missing.values()), default=math.inf)
        return first + self._grace_seconds

    def on_timer(self, now: float, *, synced: bool) -> list[Change[Instance]]:
        """Drop the missing instances whose grace period has ended."""
        if not synced:
            self._restart_grace(now)
            return []
        expired = [
            name for name, (_, since) in self._missing.items() if since + self._grace_seconds <= now
        ]
        for name in expired:
            del self._missing[name]
        return self._update_visible(expired)

    def _restart_grace(self, now: float) -> None:
        self._missing = {name: (each, now) for name, (each, _) in self._missing.items()}

    def _put(self, kv: KeyValue, now: float) -> list[str | None]:
        """Record a registration, and return the affected IDs."""
        key = text_of(kv.key)
        self.revisions[key] = kv.mod_revision
        try:
            found = self._layout.read(self.service, key, kv.value)
        except Exception as error:  # Other applications may write arbitrary values.
            self.invalid[key] = error
            self.unlogged.append((kv, error))
            return [self._remove(key, now)]
        self.invalid.pop(key, None)
        if found is None or found[1]:  # Not an instance, or marked as leaving.
            return [self._remove(key, None)]
        instance = found[0]
        changed = None if self._ids.get(key) == instance.id else self._remove(key, None)
        self._ids[key] = instance.id
        registrations = self._registered.setdefault(instance.id, {})
        registrations.pop(key, None)  # Move the key to the end.
        registrations[key] = instance
        self._missing.pop(instance.id, None)
        return [changed, instance.id]

    def _delete(self, key: str, now: float) -> str | None:
        """Record a deletion, and return the affected ID."""
        self.revisions.pop(key, None)
        self.invalid.pop(key, None)
        return self._remove(key, now)

    def _remove(self, key: str, missing_since: float | None) -> str | None:
        """Remove a registration and return its ID. ``missing_since`` is None for a clean exit."""
        name = self._ids.pop(key, None)
        if name is None:
            return None
        registrations = self._registered[name]
        instance = registrations.pop(key)
        if not registrations:
            del self._registered[name]
            if missing_since is not None:
                self._missing[name] = replace(instance, stale=True), missing_since
        return name

    def _update_visible(self, touched: Iterable[str | None]) -> list[Change[Instance]]:
        """Update the visibility of these IDs and of all missing instances. Return the changes."""
        counts = len(self._missing), len(self._registered)
        protects = is_protected(*counts, self._protected_share)
        changes: list[Change[Instance]] = []
        for name in dict.fromkeys([*touched, *self._missing]):
            if name is None:
                continue
            before, shown = self.values.get(name), None
            if registrations := self._registered.get(name):
                shown = next(reversed(registrations.values()))
            elif protects and name in self._missing:
                shown = self._missing[name][0]
            if shown is None:
                if before is not None:
                    del self.values[name]
                    changes.append(Change("deleted", name, None, before))
            elif shown != before:
                self.values[name] = shown
                changes.append(Change("changed" if before else "created", name, shown, before))
        return changes
