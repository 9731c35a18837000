"""The applications that have settings, their active releases and their running instances."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from ...client.errors import SettingsError
from ...client.keys import prefix_end
from ...client.recipes.configuration.release import ROOT, Layer, Pointer
from ...client.recipes.configuration.reports import Report as Report
from ...client.results import KeyValue
from ...client.watch.watch import EventType
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from ..reading import pages
from .source import Source, together

ALL_SETTINGS: Final = KeyRange.prefix(f"{ROOT}/".encode())
MAX_LAYERS: Final = 1_000
"""The maximum number of application and environment pairs to scan for."""


@dataclass(frozen=True, slots=True)
class Active:
    """A layer's active release and canaries."""

    pointer: Pointer = field(default_factory=Pointer)
    error: str = ""
    """The error, if the pointer key cannot be read."""
    revision: int = field(default=0, compare=False)
    """The revision that wrote the pointer."""


class SettingsKeys:
    """The pointers and instance reports under ``settings/``, without the releases. No I/O."""

    def __init__(self) -> None:
        self.layers: dict[Layer, Active] = {}
        self.reports: dict[bytes, Report] = {}
        """The latest report of each running instance, by key."""
        self.unreadable: set[bytes] = set()
        """The keys of the reports that cannot be parsed."""
        self.is_truncated = False
        """Whether the scan left out layers, for example beyond :data:`MAX_LAYERS`."""

    def put(self, kv: KeyValue) -> None:
        """Apply a put."""
        layer = layer_of(kv.key)
        if layer is None:
            return
        self.layers.setdefault(layer, Active())
        if kv.key == layer.pointer.encode():
            self.layers[layer] = _parse_pointer(kv)
        elif kv.key.startswith(layer.instances.encode()):
            try:
                self.reports[kv.key] = Report.from_json(kv.value, layer=layer)
                self.unreadable.discard(kv.key)
            except SettingsError:
                self.reports.pop(kv.key, None)
                self.unreadable.add(kv.key)

    def delete(self, key: bytes) -> None:
        """Apply a deletion."""
        self.reports.pop(key, None)
        self.unreadable.discard(key)
        layer = layer_of(key)
        if layer is not None and key == layer.pointer.encode():
            self.layers[layer] = Active()

    def instances(self) -> Mapping[Layer, Sequence[Report]]:
        """Return the running instances that use each layer, including those that inherit it."""
        found: dict[Layer, list[Report]] = {}
        for report in self.reports.values():
            for layer in report.known_layers():
                found.setdefault(layer, []).append(report)
        return found

    def consumers_of(self, layer: Layer) -> Sequence[Layer]:
        """Return the applications and environments whose instances use these settings."""
        reports = (each for each in self.reports.values() if layer in each.known_layers())
        return list(dict.fromkeys(report.layer for report in reports))


def layer_of(key: bytes) -> Layer | None:
    """Return the layer that a key belongs to, if any."""
    with suppress(UnicodeDecodeError):
        root, *names = key.decode().split("/", 3)
        if root == ROOT and len(names) == 3 and names[2].startswith(_KINDS):
            return Layer(names[0], names[1])
    return None


_KINDS: Final = ("current", "instances/", "releases/")


def _parse_pointer(kv: KeyValue) -> Active:
    try:
        return Active(Pointer.from_json(kv.value), revision=kv.mod_revision)
    except SettingsError as error:
        return Active(error=str(error))


async def read_settings_keys(
    etcd: Reader, parts: Iterable[KeyRange], revision: int = 0
) -> tuple[SettingsKeys, int]:
    """Read all pointers and reports at one revision, and return them with that revision.

    The scan skips releases, which may be large, and reads only one key of each unrelated prefix.
    """
    found = SettingsKeys()
    for part in parts:
        position, requests = part.start, 0
        while position < part.end:
            requests += 1
            page = await etcd.range(position, part.end, limit=1, keys_only=True, revision=revision)
            revision = revision or page.revision
            if not page.kvs:
                break
            if requests > MAX_LAYERS:
                found.is_truncated = True
                break
            position = await _read_layer(etcd, found, page[0].key, part, revision)
    return found, revision


async def _read_layer(
    etcd: Reader, found: SettingsKeys, key: bytes, part: KeyRange, revision: int
) -> bytes:
    """Read the layer that a key belongs to, and return the key at which the scan continues."""
    layer = layer_of(key)
    if layer is None:
        return _after_foreign(key)
    found.layers.setdefault(layer, Active())
    before_releases = KeyRange(layer.prefix.encode(), layer.releases.encode()).part(part)
    if before_releases is not None:
        async for page in pages(etcd, before_releases, revision=revision):
            for kv in page:
                found.put(kv)
    return prefix_end(layer.prefix.encode())


def _after_foreign(key: bytes) -> bytes:
    """Return the first possible settings key after an unrelated key."""
    prefix = b"/".join(key.split(b"/")[:3]) + b"/"
    if not key.startswith(prefix):
        return key + b"\0"
    starts = (prefix + kind.encode() for kind in _KINDS)
    return next((start for start in starts if start > key), prefix_end(prefix))


class Applications(Source):
    """A live copy of the pointers and instance reports that the user may read."""

    def __init__(self, etcd: Reader, notes: Notes, readable: Sequence[KeyRange]) -> None:
        super().__init__(etcd, notes)
        self.parts = readable_settings(readable)
        self.keys = SettingsKeys()

    async def follow(self) -> None:
        self.keys, revision = await read_settings_keys(self.etcd, self.parts)
        self.changed()
        await together(*(self._follow_part(part, revision + 1) for part in self.parts))

    async def _follow_part(self, part: KeyRange, start_revision: int) -> None:
        async with self.etcd.watch(part.start, part.end, start_revision=start_revision) as watch:
            async for batch in watch.batches():
                deleted = [each.key for each in batch.events if each.type is not EventType.PUT]
                for event in batch.events:
                    if event.type is EventType.PUT:
                        self.keys.put(event.kv)
                    else:
                        self.keys.delete(event.key)
                await self._forget_empty(filter(None, set(map(layer_of, deleted))))
                if batch.events:
                    self.changed()

    async def _forget_empty(self, layers: Iterable[Layer]) -> None:
        """Remove the layers that have no keys left."""
        for layer in layers:
            prefix = layer.prefix.encode()
            if self.keys.layers.get(layer) == Active() and not await self.etcd.count(
                prefix, prefix_end(prefix)
            ):
                del self.keys.layers[layer]


def readable_settings(readable: Iterable[KeyRange]) -> Sequence[KeyRange]:
    """Return the parts of the readable ranges that lie under ``settings/``."""
    return [part for each in readable if (part := each.part(ALL_SETTINGS)) is not None]
