"""The instances of all services, as they are and were."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from typing import Final

from ...client.recipes.discovery.formats import format_of
from ...client.streams.watch import WatchEvent
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from ..reading import pages
from .lives import Registry
from .past import HistorySource
from .source import Source

OWN: Final = "own"
OTHERS: Final = ("kratos", "skydns", "traefik")
"""go-zero's keys begin with nothing in particular, so nobody can look for them."""
MAX_REGISTRATIONS: Final = 30_000
LOOK_SECONDS: Final = 10.0


class Registrations(HistorySource):
    """All registrations in one format, and their history."""

    def __init__(self, etcd: Reader, notes: Notes, format_name: str, keys: KeyRange) -> None:
        """``keys``: those of the format that may be read."""
        super().__init__(etcd, notes, keys)
        self._format_name = format_name
        self.registry = Registry(format_name)
        self.is_cut = False
        """Whether there are so many that the last ones are left out."""

    async def follow(self) -> None:
        registry, revision = Registry(self._format_name), 0
        async for page in pages(self.etcd, self.keys, limit=MAX_REGISTRATIONS):
            revision = revision or page.revision
            for kv in page:
                registry.add_kv(kv)
            self.is_cut = registry.count >= MAX_REGISTRATIONS and page.more
            await asyncio.sleep(0)  # others have to be served, too
        self.versions = self.registry = registry
        await self.follow_from(revision)

    def take(self, events: Iterable[WatchEvent]) -> None:
        for event in events:
            self.registry.add_event(event)


class Formats(Source):
    """The formats in which services are registered, each with the keys that it may have.

    Those of other programs count from the first time that any of their keys is found.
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
            await asyncio.sleep(LOOK_SECONDS)


def _parts(name: str, readable: Sequence[KeyRange]) -> list[tuple[str, KeyRange]]:
    keys = KeyRange.prefix(format_of(name, None).prefix.encode())
    return [(name, part) for each in readable if (part := each.part(keys))]
