"""A snapshot every ``--snapshot-count`` entries, which bounds the log size and startup time."""

import asyncio
import logging
from concurrent.futures import Executor
from functools import partial
from pathlib import Path

from ...protos import raftpb
from ..latencies import DISK_BOUNDS_SECONDS, Latencies
from ..storage.backend import LmdbBackend
from ..storage.snapshot import SnapshotFiles
from ..storage.wal import Wal
from .replica import Replica

log = logging.getLogger(__name__)


class PeriodicSnapshots:
    """The task that commits the backend, records a snapshot and purges the older log files."""

    def __init__(
        self,
        replica: Replica,
        backend: LmdbBackend,
        wal: Wal,
        log_thread: Executor,
        directory: Path,
        *,
        max_snapshots: int,
        max_wals: int,
    ) -> None:
        """Keep ``max_snapshots`` snapshot files and ``max_wals`` WAL files. 0 keeps all."""
        self._replica = replica
        self._backend = backend
        self._wal = wal
        self._log_thread = log_thread
        self._files = SnapshotFiles(directory)
        self._max_snapshots = max_snapshots
        self._max_wals = max_wals
        self._is_due = asyncio.Event()
        self.durations = Latencies(DISK_BOUNDS_SECONDS)

    def applied(self) -> None:
        """Check whether a snapshot is due. Call this after each batch of applied entries."""
        if self._replica.is_snapshot_due:
            self._is_due.set()

    async def run(self) -> None:
        """Take snapshots when they are due, forever."""
        loop = asyncio.get_running_loop()
        while True:
            await self._is_due.wait()
            self._is_due.clear()
            snapshot = self._replica.due_snapshot()
            if snapshot is not None:
                await self._backend.commit_async()
                await loop.run_in_executor(self._log_thread, partial(self._record, snapshot))
                self._replica.snapshot_saved(snapshot)

    def _record(self, snapshot: raftpb.Snapshot) -> None:
        """Record a snapshot and purge the files that it replaces. Runs on the WAL thread."""
        wal, metadata = self._wal, snapshot.metadata
        with self.durations.timed():
            self._files.save(snapshot)
        wal.save_commit(metadata.index)
        wal.save_snapshot(metadata.index, metadata.term, metadata.conf_state)
        try:
            if self._max_wals:
                wal.release_to(metadata.index, self._max_wals)
            self._files.release(self._max_snapshots)
        except PermissionError as error:  # Windows cannot delete a file that a backup is reading
            log.warning("cannot purge an old file; retrying after the next snapshot: %s", error)
        fields = {"snapshot-index": metadata.index, "term": metadata.term}
        log.info("saved snapshot to disk", extra=fields)
