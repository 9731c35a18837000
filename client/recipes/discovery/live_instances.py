"""Which instances of a service are alive, as far as the registry can tell. No I/O.

An instance that leaves says so, and is gone at once. One whose registration vanishes has crashed,
or etcd has lost it: its lease could not be renewed, or the store was restored. Instances register
again by themselves, so after a while the two can be told apart. Until then:

* as long as few have vanished, they are taken for crashed, and not shown;
* when more than a share of all has vanished, etcd is assumed to be the cause: all are shown, and
  those are marked as stale.

The time starts again when etcd was out of reach, because no instance could register then.

The instances of a local copy are all shown as stale until etcd answers. A copy may be of any age,
so those that etcd lacks then are dropped at once, as if the program had just started. Only if etcd
has no instance at all, it may have lost them: then they count as vanished.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import replace

from ...keys import text_of
from ...results import KeyValue
from ...streams.watch import EventType, WatchBatch
from ..mirroring.changes import Change
from .instance import Instance
from .layouts import Layout


def is_protected(vanished: int, registered: int, share: float) -> bool:
    """Whether so many have vanished that etcd is assumed to be the cause."""
    return vanished > share * (vanished + registered)


class LiveInstances:
    """The instances of one service, by their ids."""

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
        """Keys that are not in the layout's form, and why."""
        self.revisions: dict[str, int] = {}
        self._ids: dict[str, str] = {}
        """For each key the id that it registers."""
        self._registered: dict[str, dict[str, Instance]] = {}
        """For each id its registrations, by key, the latest one last: processes may share an id."""
        self._vanished: dict[str, tuple[Instance, float]] = {}
        """For each id that has not left, what it was, and when its last registration vanished."""
        self.is_copy = False
        """Whether it shows a local copy, because etcd has not answered yet."""

    @property
    def count(self) -> int:
        return len(self.revisions)

    def start_from(self, copied: Iterable[Instance]) -> None:
        """Show the instances of a local copy, until the first :meth:`replace`."""
        self.values = {each.id: replace(each, stale=True) for each in copied}
        self.is_copy = True

    def replace(self, kvs: Iterable[KeyValue], revision: int, now: float) -> list[Change[Instance]]:
        is_first = not self.revision and not self.is_copy
        found = {text_of(kv.key): kv for kv in sorted(kvs, key=lambda kv: kv.mod_revision)}
        touched = [self._delete(key, now) for key in self.revisions.keys() - found.keys()]
        for kv in found.values():
            touched += self._put(kv, now)
        self.revision = revision
        if self.is_copy:
            self.is_copy = False
            touched += self.values
            if not self._registered:
                self._vanished = {name: (each, now) for name, each in self.values.items()}
        changes = self._show(touched)
        return [] if is_first else changes

    def apply(self, batch: WatchBatch, now: float) -> list[Change[Instance]]:
        if batch.is_progress:  # the watch has resumed: from now on they can register again
            self._restart_grace(now)
        touched: list[str | None] = []
        for event in batch.events:
            if event.type is EventType.PUT:
                touched += self._put(event.kv, now)
            else:
                touched.append(self._delete(text_of(event.key), now))
        self.revision = max(self.revision, batch.revision)
        return self._show(touched)

    @property
    def wake_at(self) -> float:
        first = min((since for _, since in self._vanished.values()), default=math.inf)
        return first + self._grace_seconds

    def woken(self, now: float, *, synced: bool) -> list[Change[Instance]]:
        """Forget the instances that had time to come back, and did not."""
        if not synced:
            self._restart_grace(now)
            return []
        late = [
            name
            for name, (_, since) in self._vanished.items()
            if since + self._grace_seconds <= now
        ]
        for name in late:
            del self._vanished[name]
        return self._show(late)

    def _restart_grace(self, now: float) -> None:
        self._vanished = {name: (each, now) for name, (each, _) in self._vanished.items()}

    def _put(self, kv: KeyValue, now: float) -> list[str | None]:
        """Record a registration; return the ids that it concerns."""
        key = text_of(kv.key)
        self.revisions[key] = kv.mod_revision
        try:
            found = self._layout.read(self.service, key, kv.value)
        except Exception as error:  # whatever other programs have written there
            self.invalid[key] = error
            return [self._remove(key, now)]
        self.invalid.pop(key, None)
        if found is None or found[1]:  # it is leaving
            return [self._remove(key, None)]
        instance = found[0]
        changed = None if self._ids.get(key) == instance.id else self._remove(key, None)
        self._ids[key] = instance.id
        registrations = self._registered.setdefault(instance.id, {})
        registrations.pop(key, None)  # to be the last one
        registrations[key] = instance
        self._vanished.pop(instance.id, None)
        return [changed, instance.id]

    def _delete(self, key: str, now: float) -> str | None:
        """Record that a key is gone."""
        self.revisions.pop(key, None)
        self.invalid.pop(key, None)
        return self._remove(key, now)

    def _remove(self, key: str, vanished_at: float | None) -> str | None:
        """Forget a registration; return its id. ``vanished_at`` None: it has left."""
        name = self._ids.pop(key, None)
        if name is None:
            return None
        registrations = self._registered[name]
        instance = registrations.pop(key)
        if not registrations:
            del self._registered[name]
            if vanished_at is not None:
                self._vanished[name] = replace(instance, stale=True), vanished_at
        return name

    def _show(self, touched: Iterable[str | None]) -> list[Change[Instance]]:
        """Decide what is shown of these ids, and of those that vanished; return the changes."""
        counts = len(self._vanished), len(self._registered)
        protects = is_protected(*counts, self._protected_share)
        changes: list[Change[Instance]] = []
        for name in dict.fromkeys([*touched, *self._vanished]):
            if name is None:
                continue
            before, shown = self.values.get(name), None
            if registrations := self._registered.get(name):
                shown = next(reversed(registrations.values()))
            elif protects and name in self._vanished:
                shown = self._vanished[name][0]
            if shown is None:
                if before is not None:
                    del self.values[name]
                    changes.append(Change("deleted", name, None, before))
            elif shown != before:
                self.values[name] = shown
                changes.append(Change("changed" if before else "created", name, shown, before))
        return changes
