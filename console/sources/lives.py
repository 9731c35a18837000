"""Instance lifetimes, reconstructed from the versions of registration keys. No I/O."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal, TypeAlias

from ...client.keys import bytes_of, text_of
from ...client.recipes.discovery.catalog import Registration, read_registration
from ...client.recipes.discovery.formats import Format, format_of
from ...client.results import KeyValue
from ...client.streams.watch import EventType, WatchEvent
from ..names import folder_name
from .versions import Version, Versions

End: TypeAlias = Literal["left", "vanished", "gone"]
"""The end of a lifetime: deregistration, lease expiry, or a removal of unknown cause."""
EXPIRED: Final = "vanished"
"""The released JSON value for a lease expiry."""

MARKS_SHUTDOWN: Final = {"own": "/[0-9a-f]+$", "skydns": "", "traefik": ""}
"""Per format, the keys whose owners mark a clean shutdown. etcd's Go resolver does not."""


@dataclass(frozen=True, slots=True)
class Record:
    """An instance's registration as of a revision."""

    revision: int
    registration: Registration
    is_leaving: bool
    lease: int


@dataclass(frozen=True, slots=True)
class Life:
    """The time from an instance's registration to its removal."""

    came: int
    """The revision that registered the instance."""
    gone: int
    """The revision that removed the instance, or 0 if it is still registered."""
    how: End
    """How the lifetime ended. Meaningful only if ``gone`` is set."""
    statements: Sequence[Record]

    def holds(self, revision: int) -> bool:
        """Return whether the instance had not been removed by a revision (0 for the latest)."""
        return not self.gone or 0 < revision < self.gone

    def at(self, revision: int) -> Record:
        """Return the registration at a revision (0 for the latest)."""
        records = (each for each in reversed(self.statements) if each.revision <= revision)
        return next(records, self.statements[0]) if revision else self.statements[-1]


@dataclass(frozen=True, slots=True)
class KnownInstance:
    """An instance ID with all of its lifetimes."""

    id: str
    lives: Sequence[Life]

    def at(self, revision: int) -> Life | None:
        """Return the last lifetime that began by a revision (0 for the latest), if any."""
        if not revision:
            return self.lives[-1]
        return next((life for life in reversed(self.lives) if life.came <= revision), None)


class Registry(Versions):
    """The versions of all registration keys in one format, indexed by service."""

    def __init__(self, format_name: str) -> None:
        super().__init__()
        self._form: Format = format_of(format_name, None)
        pattern = MARKS_SHUTDOWN.get(format_name)
        self._marks_shutdown = None if pattern is None else re.compile(pattern)
        self._records: dict[bytes, dict[int, Record]] = defaultdict(dict)
        """The parsed versions of each key, by revision. Other formats are left out."""
        self._keys: dict[str, set[bytes]] = defaultdict(set)
        """The keys of each service, by display name."""
        self._services: dict[bytes, str] = {}
        self._instances: dict[str, Sequence[KnownInstance]] = {}
        """A cache, invalidated per service."""

    def add_kv(self, kv: KeyValue) -> None:
        """Add a current or past version of a key."""
        self.add(kv.key, Version.of(kv))
        self._read(kv)

    def add_event(self, event: WatchEvent) -> None:
        super().add_event(event)
        for kv in (event.prev_kv, event.kv if event.type is EventType.PUT else None):
            if kv is not None:
                self._read(kv)
        if event.key in self._services:
            self._instances.pop(self._services[event.key], None)

    def _read(self, kv: KeyValue) -> None:
        if kv.mod_revision in self._records.get(kv.key, ()):
            return
        try:
            found = read_registration(self._form, kv)
        except Exception:  # other applications may have written anything here
            return
        if found is None:
            return
        registration, is_leaving = found
        record = Record(kv.mod_revision, registration, is_leaving, kv.lease)
        self._records[kv.key][kv.mod_revision] = record
        self._services[kv.key] = service = folder_name(bytes_of(registration.service))
        self._keys[service].add(kv.key)
        self._instances.pop(service, None)

    def keep(self, limit: int) -> int:
        forgotten = super().keep(limit)
        for key in [key for key in self._services if not self.of(key)]:
            service = self._services.pop(key)
            del self._records[key]
            self._keys[service].discard(key)
            if not self._keys[service]:
                del self._keys[service]
        for key, statements in self._records.items():
            known = {each.revision for each in self.of(key)}
            for revision in statements.keys() - known:
                del statements[revision]
        self._instances.clear()
        return forgotten

    @property
    def services(self) -> Collection[str]:
        """The names of all services that have or had an instance."""
        return self._keys.keys()

    def instances(self, service: str) -> Sequence[KnownInstance]:
        """Return a service's current and former instances, sorted by ID."""
        if service not in self._instances:
            self._instances[service] = self._instances_of(self._keys.get(service, ()))
        return self._instances[service]

    def _instances_of(self, keys: Collection[bytes]) -> list[KnownInstance]:
        by_id: dict[str, list[Life]] = defaultdict(list)
        for key in keys:
            marks_shutdown = self._marks_shutdown and self._marks_shutdown.search(text_of(key))
            on_delete: End = EXPIRED if marks_shutdown else "gone"
            for life in _lives(self.of(key), self._records[key], on_delete):
                by_id[life.statements[0].registration.instance.id].append(life)
        return [KnownInstance(name, _merged(lives)) for name, lives in sorted(by_id.items())]


def _lives(
    versions: Sequence[Version], statements: Mapping[int, Record], on_delete: End
) -> Iterator[Life]:
    """Yield the lifetimes of one key. ``on_delete`` is the meaning of a plain deletion."""
    came, last_end = 0, 0
    records: list[Record] = []
    for version in versions:
        record = statements.get(version.revision)
        if version.value is None or (record and record.is_leaving):
            if records:
                how: End = on_delete if version.value is None else "left"
                yield Life(came, version.revision, how, records)
            came, records, last_end = 0, [], version.revision
        elif record:
            came = came or (version.created if version.created > last_end else version.revision)
            records = [*records, record]
    if records:
        yield Life(came, 0, on_delete, records)


def _merged(lives: Sequence[Life]) -> Sequence[Life]:
    """Merge the overlapping lifetimes of processes that share an instance ID."""
    found: list[Life] = []
    for life in sorted(lives, key=lambda life: life.came):
        before = found[-1] if found else None
        if before is None or (before.gone and before.gone < life.came):
            found.append(life)
            continue
        records = sorted([*before.statements, *life.statements], key=lambda each: each.revision)
        last = max(before, life, key=lambda each: each.gone or float("inf"))
        found[-1] = replace(last, came=before.came, statements=records)
    return found
