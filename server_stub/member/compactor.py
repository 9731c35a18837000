"""The background task that deletes compacted revisions."""

import asyncio
import logging
from collections import deque

from ...base import environment
from ..latencies import COMPACTION_BOUNDS_MS, COMPACTION_PAUSE_BOUNDS_MS, Latencies
from ..mvcc.compaction import Compaction
from ..storage.backend import LmdbBackend

log = logging.getLogger(__name__)


class Compactor:
    """A queue that runs compactions in order, with a delay between batches."""

    def __init__(self, pause_seconds: float) -> None:
        self._pause_seconds = pause_seconds
        self._queue: deque[tuple[Compaction, asyncio.Event]] = deque()
        self._has_work = asyncio.Event()
        self.durations_ms = Latencies(COMPACTION_BOUNDS_MS)
        self.pauses_ms = Latencies(COMPACTION_PAUSE_BOUNDS_MS)
        """How long each batch blocked the event loop."""
        self.deleted = 0
        """The number of revisions that compactions have deleted."""
        self.last_at = 0.0
        """The Unix time at which the last compaction finished; 0 if there was none."""

    def add(self, compaction: Compaction) -> None:
        """Queue a compaction."""
        self._queue.append((compaction, asyncio.Event()))
        self._has_work.set()

    async def finished(self) -> None:
        """Wait until every compaction that is queued now has finished and is committed."""
        if self._queue:
            await self._queue[-1][1].wait()

    async def run(self, backend: LmdbBackend) -> None:
        """Run compactions forever, committing each batch so that deletions never accumulate."""
        while True:
            await self._has_work.wait()
            compaction, is_finished = self._queue[0]
            began = environment.monotonic()
            while self._step(compaction):
                await backend.commit_async()
                await asyncio.sleep(self._pause_seconds)
            await backend.commit_async()
            self._queue.popleft()
            is_finished.set()
            seconds = environment.monotonic() - began
            self.durations_ms.observe(seconds * 1000)
            self.deleted += compaction.deleted
            self.last_at = environment.wall_time()
            log.info(
                "finished scheduled compaction",
                extra={"compact-revision": compaction.revision, "took": f"{seconds:.6f}s"},
            )
            if not self._queue:
                self._has_work.clear()

    def _step(self, compaction: Compaction) -> bool:
        began = environment.monotonic()
        has_more = compaction.step()
        self.pauses_ms.observe((environment.monotonic() - began) * 1000)
        return has_more
