"""The background task that sends missed events to unsynced watchers."""

import asyncio
from collections.abc import Callable
from typing import Final

from ..mvcc.watchable import WatchableStore

WATCH_SYNC_SECONDS: Final = 0.1
WATCH_BATCHING_FACTOR: Final = 10
"""The delay after a pass over the history, as a multiple of the duration of that pass."""


class WatcherSync:
    """The scheduler for :meth:`.WatchableStore.sync_watchers`."""

    def __init__(self, store: WatchableStore, clock: Callable[[], float]) -> None:
        self._store = store
        self._clock = clock
        self._is_wanted = asyncio.Event()

    def soon(self) -> None:
        """Request a pass without waiting for the next interval."""
        self._is_wanted.set()

    async def sync(self) -> None:
        """Serve unsynced watchers every 100 ms, or sooner on request.

        The first request is served immediately, and later requests are batched. After an outage,
        thousands of watches resume in quick succession, and serving each on arrival would reread
        the history each time.
        """
        store, clock, loop = self._store, self._clock, asyncio.get_running_loop()
        while True:
            timer = loop.call_later(WATCH_SYNC_SECONDS, self.soon)
            try:
                await self._is_wanted.wait()
            finally:
                timer.cancel()
            self._is_wanted.clear()
            began = clock()
            has_more = store.sync_watchers()
            pass_seconds = clock() - began
            while has_more:
                await asyncio.sleep(clock() - began)  # give other work equal time
                began = clock()
                has_more = store.sync_watchers()
                pass_seconds += clock() - began
            await asyncio.sleep(min(WATCH_BATCHING_FACTOR * pass_seconds, WATCH_SYNC_SECONDS))
