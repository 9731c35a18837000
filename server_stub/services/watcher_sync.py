"""Sends watchers that are behind what they missed, in the background."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from ..mvcc.watchable import WatchableStore

WATCH_SYNC_SECONDS: Final = 0.1
WATCH_GATHERING: Final = 10
"""After a pass over the history, watchers gather for this many times as long before the next."""


class WatcherSync:
    """Calls :meth:`.WatchableStore.sync_watchers` and ``retry_victims`` as often as is useful."""

    def __init__(self, store: WatchableStore, clock: Callable[[], float]) -> None:
        self._store = store
        self._clock = clock
        self._is_wanted = asyncio.Event()

    def soon(self) -> None:
        """Have watchers that are behind served soon, not with the next round."""
        self._is_wanted.set()

    async def sync(self) -> None:
        """Serve those behind every 100 ms; the first of them at once, the next ones together.

        After an outage thousands of watches come back one after the other. If each were served as
        it comes, each would read the history again.
        """
        store, clock = self._store, self._clock
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(WATCH_SYNC_SECONDS):
                    await self._is_wanted.wait()
            self._is_wanted.clear()
            began = clock()
            has_more = store.sync_watchers()
            pass_seconds = clock() - began
            while has_more:
                await asyncio.sleep(clock() - began)  # as long for all other work
                began = clock()
                has_more = store.sync_watchers()
                pass_seconds += clock() - began
            await asyncio.sleep(min(WATCH_GATHERING * pass_seconds, WATCH_SYNC_SECONDS))
