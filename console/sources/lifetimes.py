"""Instance lifetimes, reconstructed from the versions of registration keys. No I/O."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal, TypeAlias

from ...client.keys import bytes_of, text_of
from ...client.recipes.discovery.catalog import Registration, read_registration
from ...client.recipes.discovery.formats import Format, format_of
from ...client.results import KeyValue
from ...client.watch.watch import EventType, WatchEvent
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
class Lifetime:
    """The time from an instance's registration to its removal."""

    start: int
    """The revision that registered the instance."""
    end: int
    """The revision that removed the instance, or 0 if it is still registered."""
    end_reason: End
    """How the lifetime ended. Meaningful only if ``end`` is set."""
    records: Sequence[Record]

    def holds(self, revision: int) -> bool:
        """Return whether the instance had not been removed by a revision (0 for the latest)."""
        return not self.end or 0 < revision < self.end

    def at(self, revision: int) -> Record:
        """Return the registration at a revision (0 for the latest)."""
        records = (each for each in reversed(self.records) if each.revision <= revision)
        return next(records, self.records[0]) if revision else self.records[-1]


@dataclass(frozen=True, slots=True)
class KnownInstance:
    """An instance ID with all of its lifetimes."""

    id: str
    lifetimes: Sequence[Lifetime]

    def at(self, revision: int) -> Lifetime | None:
        """Return the last lifetime that began by a revision (0 for the latest), if any."""
        if not revision:
            return self.lifetimes[-1]
        return next(
            (lifetime for lifetime in reversed(self.lifetimes) if lifetime.start <= revision), None
        )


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
        for key, by_revision in self._records.items():
            known = {each.revision for each in self.of(key)}
            for revision in by_revision.keys() - known:
                del by_revision[revision]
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
        by_id: dict[str, list[Lifetime]] = defaultdict(list)
        for key in keys:
            marks_shutdown = self._marks_shutdown and self._marks_shutdown.search(text_of(key))
            on_delete: End = EXPIRED if marks_shutdown else "gone"
            for lifetime in _lifetimes(self.of(key), self._records[key], on_delete):
                by_id[lifetime.records[0].registration.instance.id].append(lifetime)
        return [
            KnownInstance(name, _merged(lifetimes)) for name, lifetimes in sorted(by_id.items())
        ]


def _lifetimes(
    versions: Sequence[Version], by_revision: Mapping[int, Record], on_delete: End
) -> Iterator[Lifetime]:
    """Yield the lifetimes of one key. ``on_delete`` is the meaning of a plain deletion."""
    start, last_end = 0, 0
    records: list[Record] = []
    for version in versions:
        record = by_revision.get(version.revision)
        if version.value is None or (record and record.is_leaving):
            if records:
                end_reason: End = on_delete if version.value is None else "left"
                yield Lifetime(start, version.revision, end_reason, records)
            start, records, last_end = 0, [], version.revision
        elif record:
            start = start or (version.created if version.created > last_end else version.revision)
            records = [*records, record]
    if records:
        yield Lifetime(start, 0, on_delete, records)


def _merged(lifetimes: Sequence[Lifetime]) -> Sequence[Lifetime]:
    """Merge the overlapping lifetimes of processes that share an instance ID."""
    found: list[Lifetime] = []
    for lifetime in sorted(lifetimes, key=lambda lifetime: lifetime.start):
        before = found[-1] if found else None
        if before is None or (before.end and before.end < lifetime.start):
            found.append(lifetime)
            continue
        records = sorted([*before.records, *lifetime.records], key=lambda each: each.revision)
        last = max(before, lifetime, key=lambda each: each.end or float("inf"))
        found[-1] = replace(last, start=before.start, records=records)
    return found
