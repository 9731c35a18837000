"""The current and past versions of a range of keys."""

import asyncio
from typing import Final

from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from ..reading import pages
from .history_source import HistorySource
from .versions import Version, Versions

MAX_KEYS: Final = 2_000
"""The most keys in one history. In a larger prefix, only single keys have a history."""
MAX_BYTES: Final = 64 << 20
"""The limit on the total size of their values."""
COUNT_SECONDS: Final = 5.0


class History(HistorySource):
    """All versions of a range of keys, including keys without recent changes."""

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange) -> None:
        super().__init__(etcd, notes, keys)
        self.count = 0
        """The number of keys at the last count."""
        self.is_too_large = False
        """Whether the range exceeds the limits, so that only its key count is tracked."""

    async def follow(self) -> None:
        while True:
            self.versions = Versions()
            self.count = await self.etcd.count(self.keys.start, self.keys.end)
            if self.count > MAX_KEYS:
                await self._follow_count(until=MAX_KEYS)
            elif revision := await self._read_current():
                self.is_too_large = False
                return await self.follow_from(revision)
            else:
                await self._follow_count(until=self.count // 2)

    async def _read_current(self) -> int:
        """Read the current keys. Return the revision, or 0 if the values are too large."""
        revision = size = 0
        async for page in pages(self.etcd, self.keys):
            revision = revision or page.revision
            for kv in page:
                size += len(kv.value)
                self.versions.add(kv.key, Version.of(kv))
            if size > MAX_BYTES and page.more:
                return 0
        return revision

    async def _follow_count(self, until: int) -> None:
        self.is_too_large, self.progress = True, None
        while self.count > until:
            self.changed()
            await asyncio.sleep(COUNT_SECONDS)
            self.count = await self.etcd.count(self.keys.start, self.keys.end)
