"""Find's catalog of applications, settings, services and instances."""

import asyncio
import json
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Protocol

from ...client.errors import SettingsError
from ...client.keys import bytes_of
from ...client.recipes.configuration.masking import mask
from ...client.recipes.configuration.redaction import looks_secret
from ...client.recipes.configuration.release import Layer, Release
from ...client.recipes.discovery.catalog import Registration, read_registration
from ...client.recipes.discovery.formats import Format, format_of
from ...client.results import KeyValue
from ..key_range import KeyRange
from ..matching import Attribute, Entry
from ..names import folder_name
from ..notes import Notes
from ..reader import Reader
from ..reading import pages
from .applications import Active, Report, read_settings_keys, readable_settings
from .registrations import MAX_REGISTRATIONS, OTHERS, OWN
from .scan import Scan

MAX_SETTINGS: Final = 50_000
MAX_RELEASE_BYTES: Final = 32 << 20
"""The total size of releases after which no more are read."""


class SettingsIndexer(Protocol):
    """A source of entries for settings, with the titles and secrets that models declare."""

    def layers(self, stored: Iterable[Layer]) -> Sequence[Layer]:
        """Return the stored layers, and one for each application that only has a model."""
        ...

    def entries(self, layer: Layer, active: int, releases: Sequence[Release]) -> Sequence[Entry]:
        """Return the settings of a layer. The releases other than ``active`` are canaries."""
        ...


@dataclass(slots=True)
class Section:
    """One part of the catalog, with a record of how much it covers."""

    entries: list[Entry] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)
    """The number of entries of each kind, of ``unreadable`` keys, and of ``bytes`` read."""
    is_done: bool = False
    is_truncated: bool = False

    def add(self, entries: Sequence[Entry]) -> None:
        self.entries += entries
        self.counts.update(each.kind for each in entries)


class Catalog(Scan):
    """The entries that do not depend on the query, read once for all queries of a dialog."""

    def __init__(
        self,
        etcd: Reader,
        notes: Notes,
        readable: Sequence[KeyRange],
        revision: int,
        indexer: SettingsIndexer,
    ) -> None:
        super().__init__(etcd, notes, readable, revision)
        self._indexer = indexer
        self.settings, self.services = Section(), Section()

    async def steps(self) -> AsyncIterator[None]:
        self.settings, self.services = Section(), Section()
        async for _ in self._read_settings():
            yield
        self.settings.is_done = True
        async for _ in self._read_services():
            yield
        self.services.is_done = True

    async def _read_settings(self) -> AsyncIterator[None]:
        section, counts = self.settings, self.settings.counts
        parts = readable_settings(self.readable)
        keys, revision = await read_settings_keys(self.etcd, parts, self.revision)
        layers = self._indexer.layers(keys.layers)
        section.is_truncated = keys.is_truncated
        section.add([Entry("application", str(layer), str(layer)) for layer in layers])
        section.add([_report_entry(each) for each in keys.reports.values()])
        for layer in layers:
            if counts["setting"] >= MAX_SETTINGS or counts["bytes"] >= MAX_RELEASE_BYTES:
                section.is_truncated = True
                return
            active = keys.layers.get(layer, Active())
            releases = await self._releases(layer, active, revision)
            number = active.pointer.release
            section.add(await asyncio.to_thread(self._indexer.entries, layer, number, releases))
            yield

    async def _releases(self, layer: Layer, active: Active, revision: int) -> Sequence[Release]:
        """Read the active release and the canaries, and count those that cannot be read."""
        counts, releases = self.settings.counts, list[Release]()
        counts["unreadable"] += bool(active.error)
        numbers = [active.pointer.release, *(each.release for each in active.pointer.trials)]
        for number in filter(None, dict.fromkeys(numbers)):
            key = layer.release(number).encode()
            is_readable = KeyRange.one(key).is_within(self.readable)
            kv = await self.etcd.get(key, revision=revision) if is_readable else None
            data = kv.value if kv else b""
            counts["bytes"] += len(data)
            try:
                releases.append(Release.from_json(number, data))
            except SettingsError:
                counts["unreadable"] += 1
        return releases

    async def _read_services(self) -> AsyncIterator[None]:
        section, seen = self.services, set[tuple[str, str, str]]()
        for form in (format_of(name, None) for name in (OWN, *OTHERS)):
            left = MAX_REGISTRATIONS  # The Services screen has the same limit for each format.
            for part in self.readable_parts(KeyRange.prefix(form.prefix.encode())):
                async for page in pages(self.etcd, part, revision=self.revision, limit=left):
                    left -= len(page)
                    for entry in self._service_entries(form, page):
                        # Processes that share an instance ID count as one instance.
                        if (identity := (entry.kind, entry.thing, entry.name)) not in seen:
                            seen.add(identity)
                            section.add([entry])
                    if left <= 0 and page.more:
                        section.is_truncated = True
                    yield
                if left <= 0:
                    break

    def _service_entries(self, form: Format, kvs: Iterable[KeyValue]) -> Iterator[Entry]:
        for kv in kvs:
            try:
                found = read_registration(form, kv)
            except Exception:  # Other applications may have written anything here.
                self.services.counts["unreadable"] += 1
                continue
            if found is not None:
                yield from _registration_entries(found[0])


def _registration_entries(registration: Registration) -> Iterator[Entry]:
    service, instance = folder_name(bytes_of(registration.service)), registration.instance
    version = {"version": registration.version} if registration.version else {}
    attributes: list[tuple[Attribute, str]] = [("address", mask("", instance.address))]
    attributes += _labels({**version, **registration.labels})
    yield Entry("service", service, service)
    address, options = attributes[0][1], {"instance": instance.id}
    yield Entry("instance", instance.id, service, attributes, address, options)


def _report_entry(report: Report) -> Entry:
    labels = _labels(report.labels or {})
    options = {"instances": "all", "filter": report.instance}
    return Entry("settings-instance", report.instance, str(report.layer), labels, options=options)


def _labels(labels: Mapping[str, Any]) -> list[tuple[Attribute, str]]:
    """Return each label as ``name=value``, or only its name if the value looks like a secret."""
    return [
        ("label", name if looks_secret(name, value) else f"{name}={value_text(value)}")
        for name, value in labels.items()
    ]


def value_text(value: object) -> str:
    """Return a string unchanged, and any other value as JSON."""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
