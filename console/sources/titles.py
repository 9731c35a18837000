"""What has a name of its own: applications with settings, and services."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from ...client.keys import prefix_end, text_of
from ...client.recipes.configuration.release import ROOT
from ...client.recipes.discovery.layouts import OwnLayout
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .source import Source

INTERVAL_SECONDS: Final = 10.0
MAX_NAMES: Final = 300
"""Each costs a short read."""


def application_of(rest: str) -> str:
    """Return the application and the environment that the rest of a settings key is for."""
    return "/".join(rest.split("/")[:2])


def service_of(rest: str) -> str:
    """Return the service of an instance, given the rest of its key: ``web/web-1/694d93c7``."""
    parts = rest.split("/")
    return "/".join(parts[: max(len(parts) - 2, 1)])


FOLDERS: Final[Mapping[str, tuple[str, Callable[[str], str]]]] = {
    "settings": (f"{ROOT}/", application_of),
    "services": (f"{OwnLayout().root}/", service_of),
}
"""By the screen that shows them: the folder that they are in, and what is a name there."""


class Titles(Source):
    """The names, by the screen that shows them."""

    def __init__(
        self, etcd: Reader, notes: Notes, readable: Sequence[KeyRange], revision: int
    ) -> None:
        """``revision``: the names as of this one; 0: now, and as they become."""
        super().__init__(etcd, notes)
        self._readable = readable
        self._revision = revision
        self.names: Mapping[str, Sequence[str]] = {}

    async def follow(self) -> None:
        while True:
            self.names = {
                screen: await self._names(folder.encode(), name_of)
                for screen, (folder, name_of) in FOLDERS.items()
            }
            self.changed()
            if self._revision:
                return
            await asyncio.sleep(INTERVAL_SECONDS)

    async def _names(self, folder: bytes, name_of: Callable[[str], str]) -> list[str]:
        """Read one key of each name, and jump over the others."""
        found: list[str] = []
        for part in self._parts(folder):
            position = part.start
            while position in part and len(found) < MAX_NAMES:
                page = await self.etcd.range(
                    position, part.end, limit=1, keys_only=True, revision=self._revision
                )
                if not page.kvs:
                    break
                found.append(name_of(text_of(page[0].key[len(folder) :])))
                own = page[0].key[: len(folder) + len(found[-1].encode(errors="surrogateescape"))]
                position = max(prefix_end(own + b"/"), page[0].key + b"\0")
        return list(dict.fromkeys(found))

    def _parts(self, folder: bytes) -> Iterable[KeyRange]:
        return filter(None, (each.part(KeyRange.prefix(folder)) for each in self._readable))
