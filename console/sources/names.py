"""The keys of a prefix that is too large for a history."""

import asyncio
from time import monotonic
from typing import Final

from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from ..reading import names_in
from .source import Source

INTERVAL_SECONDS: Final = 2.0
"""The interval between counts of the keys, which are reread when the count changes."""
MAX_COUNTS: Final = 30
"""The keys are reread after this many counts, in case one key has replaced another."""
MAX_DUTY_CYCLE: Final = 0.1
"""The largest fraction of the time that is spent reading."""


class Names(Source):
    """The keys of a large prefix, without their values."""

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange) -> None:
        super().__init__(etcd, notes)
        self._keys = keys
        self.names: set[bytes] = set()

    async def follow(self) -> None:
        while True:
            started = monotonic()
            self.names = await names_in(self.etcd, self._keys)
            self.changed()
            await asyncio.sleep((monotonic() - started) / MAX_DUTY_CYCLE)
            await self._wait_until_stale()

    async def _wait_until_stale(self) -> None:
        """Wait until the number of keys changes, or for ``MAX_COUNTS`` intervals."""
        for _ in range(MAX_COUNTS):
            await asyncio.sleep(INTERVAL_SECONDS)
            if await self.etcd.count(self._keys.start, self._keys.end) != len(self.names):
                return
