"""Which applications have settings, which release is in force, and who uses it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from ...client.errors import SettingsError
from ...client.keys import prefix_end
from ...client.recipes.configuration.release import ROOT, Layer, Pointer, SettingsUser
from ...client.results import KeyValue
from ...client.streams.watch import EventType
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from ..reading import pages
from .source import Source, together

ALL_SETTINGS: Final = KeyRange.prefix(f"{ROOT}/".encode())
MAX_LAYERS: Final = 1_000
"""How many applications and environments are looked for."""


@dataclass(frozen=True, slots=True)
class Active:
    """Which releases are in force, as far as that can be read."""

    pointer: Pointer = field(default_factory=Pointer)
    trouble: str = ""
    """Why it cannot be read."""


class SettingsKeys:
    """What the keys under ``settings/`` say, apart from the releases themselves. No I/O."""

    def __init__(self) -> None:
        self.layers: dict[Layer, Active] = {}
        self.reports: dict[bytes, SettingsUser] = {}
        """What each running instance has said last, by its key."""

    def put(self, kv: KeyValue) -> None:
        """Take what a key says."""
        layer = layer_of(kv.key)
        if layer is None:
            return
        self.layers.setdefault(layer, Active())
        if kv.key == layer.pointer.encode():
            self.layers[layer] = _in_force(kv.value)
        elif kv.key.startswith(layer.instances.encode()):
            with suppress(SettingsError):
                self.reports[kv.key] = SettingsUser.from_json(kv.value)

    def delete(self, key: bytes) -> None:
        """Take that a key is gone."""
        self.reports.pop(key, None)
        layer = layer_of(key)
        if layer is not None and key == layer.pointer.encode():
            self.layers[layer] = Active()

    def instances(self) -> Mapping[Layer, Sequence[SettingsUser]]:
        """Return the running instances that use the settings of each application.

        They are its own ones, and those of other environments and applications that inherit them.
        """
        found: dict[Layer, list[SettingsUser]] = {}
        for key, user in self.reports.items():
            parts = {each for name in user.releases if (each := _layer_named(name)) is not None}
            own = layer_of(key)
            for layer in parts | ({own} if own else set()):
                found.setdefault(layer, []).append(user)
        return found

    def consumers_of(self, layer: Layer) -> Sequence[Layer]:
        """Return the applications and environments whose instances use these settings."""
        own = (layer_of(key) for key, user in self.reports.items() if str(layer) in user.releases)
        return [each for each in dict.fromkeys(own) if each is not None]


def layer_of(key: bytes) -> Layer | None:
    """Return whose settings a key belongs to; None: it belongs to none."""
    with suppress(UnicodeDecodeError):
        root, *names = key.decode().split("/", 3)
        if root == ROOT and len(names) == 3 and names[2].startswith(_KINDS):
            return Layer(names[0], names[1])
    return None


_KINDS: Final = ("current", "instances/", "releases/")


def _layer_named(name: str) -> Layer | None:
    app, slash, env = name.partition("/")
    return Layer(app, env) if slash else None


def _in_force(value: bytes) -> Active:
    try:
        return Active(Pointer.from_json(value))
    except SettingsError as error:
        return Active(trouble=str(error))


async def read_settings_keys(
    etcd: Reader, parts: Iterable[KeyRange], revision: int = 0
) -> tuple[SettingsKeys, int]:
    """Read the keys of all applications, as of one revision, and return that, too.

    It never reads a release, which may be large, and not more than a key of any other folder.
    """
    found = SettingsKeys()
    for part in parts:
        position, looks = part.start, 0
        while position < part.end and looks < MAX_LAYERS:
            looks += 1
            page = await etcd.range(position, part.end, limit=1, keys_only=True, revision=revision)
            revision = revision or page.revision
            if not page.kvs:
                break
            position = await _read_layer(etcd, found, page[0].key, part, revision)
    return found, revision


async def _read_layer(
    etcd: Reader, found: SettingsKeys, key: bytes, part: KeyRange, revision: int
) -> bytes:
    """Read the settings that a key belongs to, and return where the next ones may begin."""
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
    """Return where settings may begin after a key that belongs to none, or is in their folder."""
    folder = b"/".join(key.split(b"/")[:3]) + b"/"
    if not key.startswith(folder):
        return key + b"\0"
    places = (folder + kind.encode() for kind in _KINDS)
    return next((place for place in places if place > key), prefix_end(folder))


class Applications(Source):
    """The keys of all applications' settings that a person may read, as they become."""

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
        """Forget applications that have nothing left."""
        for layer in layers:
            prefix = layer.prefix.encode()
            if self.keys.layers.get(layer) == Active() and not await self.etcd.count(
                prefix, prefix_end(prefix)
            ):
                del self.keys.layers[layer]


def readable_settings(readable: Iterable[KeyRange]) -> Sequence[KeyRange]:
    """Return the settings among the keys that a person may read."""
    return [part for each in readable if (part := each.part(ALL_SETTINGS)) is not None]
