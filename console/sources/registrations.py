"""The current and past instances of all services."""

import asyncio
from collections.abc import Iterable, Sequence
from typing import Final

from ...client.recipes.discovery.formats import format_of
from ...client.watch.watch import WatchEvent
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from ..reading import pages
from .history_source import HistorySource
from .lifetimes import Registry
from .source import Source

OWN: Final = "own"
OTHERS: Final = ("kratos", "skydns", "traefik")
"""go-zero is missing because its keys have no common prefix to scan."""
MAX_REGISTRATIONS: Final = 30_000
POLL_SECONDS: Final = 10.0


class Registrations(HistorySource):
    """All registrations in one format, with their history."""

    def __init__(self, etcd: Reader, notes: Notes, format_name: str, keys: KeyRange) -> None:
        """Follow ``keys``, the part of the format's prefix that the user may read."""
        super().__init__(etcd, notes, keys)
        self._format_name = format_name
        self.registry = Registry(format_name)
        self.is_cut = False
        """Whether there are more than ``MAX_REGISTRATIONS``, so that some are left out."""

    async def follow(self) -> None:
        registry, revision = Registry(self._format_name), 0
        async for page in pages(self.etcd, self.keys, limit=MAX_REGISTRATIONS):
            revision = revision or page.revision
            for kv in page:
                registry.add_kv(kv)
            self.is_cut = registry.count >= MAX_REGISTRATIONS and page.more
            await asyncio.sleep(0)  # let other requests run
        self.versions = self.registry = registry
        await self.follow_from(revision)

    def take(self, events: Iterable[WatchEvent]) -> None:
        for event in events:
            self.registry.add_event(event)


class Formats(Source):
    """The registration formats in use, each with its readable key range.

    A third-party format is added when the first key under its prefix is found.
    """

    def __init__(self, etcd: Reader, notes: Notes, readable: Sequence[KeyRange]) -> None:
        super().__init__(etcd, notes)
        self.used = _parts(OWN, readable)
        self._others = {part for name in OTHERS for part in _parts(name, readable)}

    async def follow(self) -> None:
        while True:
            for name, keys in sorted(self._others, key=str):
                if await self.etcd.range(keys.start, keys.end, limit=1, keys_only=True):
                    self._others.remove((name, keys))
                    self.used = [*self.used, (name, keys)]
            self.changed()
            await asyncio.sleep(POLL_SECONDS)


def _parts(name: str, readable: Sequence[KeyRange]) -> list[tuple[str, KeyRange]]:
    keys = KeyRange.prefix(format_of(name, None).prefix.encode())
    return [(name, part) for each in readable if (part := each.part(keys))]
