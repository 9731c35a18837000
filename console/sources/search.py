"""Keys whose names have some text in them."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from time import monotonic
from typing import Final

from ..key_range import KeyRange
from ..names import BadName, key_of, name_of
from ..notes import Notes
from ..reader import Reader
from .source import Source

PAGE_KEYS: Final = 5_000
FIRST_KEYS: Final = 100
MAX_FOUND: Final = 200
UNSEEN_SECONDS: Final = 1.5
"""A search that nobody has looked at for so long waits until somebody does again."""
FRESH_SECONDS: Final = 5.0
"""After so long the present keys are looked through again, if somebody asks."""


class Search(Source):
    """Looks through all names in pieces. What it has found so far can be shown at any time."""

    def __init__(
        self, etcd: Reader, notes: Notes, text: str, readable: Sequence[KeyRange], revision: int
    ) -> None:
        """``revision``: search the keys as of this one; 0: now."""
        super().__init__(etcd, notes)
        self._text = text
        self._readable = readable
        self._revision = revision
        self._found: dict[str, None] = {}
        self._looked_at = monotonic()
        self._is_seen = asyncio.Event()
        self._done_at = 0.0
        self.looked_through = 0
        self.count = 0
        """How many keys there are to look through."""
        self.is_done = False

    @property
    def found(self) -> Sequence[str]:
        """The keys, and the folders that have the text in their own names."""
        return list(self._found)[:MAX_FOUND]

    @property
    def is_full(self) -> bool:
        """Whether it has ended because there is so much."""
        return len(self._found) >= MAX_FOUND

    async def results(self, within_seconds: float) -> None:
        """Wait until it is done, or for so long. It goes on only while somebody asks for them."""
        deadline = monotonic() + within_seconds
        if self.is_done and not self._revision and monotonic() - self._done_at > FRESH_SECONDS:
            self.is_done = False
        while True:
            self._looked_at = monotonic()
            self._is_seen.set()
            if self.is_done or (left := deadline - monotonic()) <= 0:
                return
            await self.next_change(left)

    async def follow(self) -> None:
        while True:
            await self._search()
            while self.is_done:
                self._is_seen.clear()
                await self._is_seen.wait()

    async def _search(self) -> None:
        self._found, self.looked_through, self.count, self.is_done = {}, 0, 0, False
        for each in self._readable:
            self.count += await self.etcd.count(each.start, each.end, revision=self._revision)
        await self._look_at_beginnings()
        for each in self._readable:
            pages = self.etcd.pages(
                each.start, each.end, page_size=PAGE_KEYS, revision=self._revision, keys_only=True
            )
            async for page in pages:
                self._take(kv.key for kv in page)
                self.looked_through += len(page)
                if self.is_full:
                    break
                self.changed()
                await self._until_seen()
            if self.is_full:
                break
        else:
            self.count = self.looked_through  # some may have come or gone meanwhile
        self.is_done, self._done_at = True, monotonic()
        self.changed()

    async def _look_at_beginnings(self) -> None:
        """Find the keys that begin with the text at once, wherever they are."""
        with suppress(BadName):
            wanted = KeyRange.prefix(key_of(self._text))
            for part in filter(None, (each.part(wanted) for each in self._readable)):
                page = await self.etcd.range(
                    part.start,
                    part.end,
                    limit=FIRST_KEYS,
                    keys_only=True,
                    revision=self._revision,
                )
                self._take(kv.key for kv in page)
        self.changed()

    def _take(self, keys: Iterable[bytes]) -> None:
        for key in keys:
            if entry := entry_with(self._text, name_of(key)):
                self._found[entry] = None

    async def _until_seen(self) -> None:
        """Wait while nobody looks: who types has another search by now."""
        if monotonic() - self._looked_at > UNSEEN_SECONDS:
            self._is_seen.clear()
            await self._is_seen.wait()


def entry_with(text: str, name: str) -> str:
    """Return the outermost folder with a text in its name, or else the key; empty: it has none.

    So ``prices`` finds ``shop/prices/`` once, and not each key in it.
    """
    found = re.search(re.escape(text), name, re.IGNORECASE)
    if found is None:
        return ""
    slash = name.find("/", max(found.end() - 1, 0))
    return name if slash < 0 else name[: slash + 1]
