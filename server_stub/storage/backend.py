"""The member's backend: a B+tree on disk (LMDB), committed by a background thread."""

import asyncio
import logging
import time
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path
from typing import BinaryIO, Final

from ...base import environment
from ..latencies import DEFRAGMENT_BOUNDS_SECONDS, Latencies
from ..mvcc.backend import Bucket, Rows
from .lmdb_file import BackendDamaged, BackendError, LmdbFile
from .write_buffer import WriteBatch, empty_batch, first_of, merged, merged_batch

__all__ = ["MAX_KEY_BYTES", "BackendDamaged", "BackendError", "LmdbBackend", "map_size_for"]

log = logging.getLogger(__name__)

MAX_KEY_BYTES: Final = 511
"""LMDB's key size limit. User keys are stored in values, so it does not apply to them."""

_GIB: Final = 2**30
_UNLIMITED_MAP_BYTES: Final = 1024 * _GIB
_BATCH_BYTES: Final = 16 * 2**20
"""The total value size at which a batch is full. A batch stays in memory until it is written."""
_SCANNED_ROWS: Final = 1_000
"""A range counts as a scan if it returns this many rows or has a byte limit."""
_SCANNED_BYTES: Final = 32 * 2**20
_ABSENT: Final = b"<absent>"
"""A sentinel, compared by identity, for a key that a batch does not change."""


def map_size_for(quota_bytes: int) -> int:
    """Return the full LMDB map size for a quota. It uses address space, not disk or memory.

    Deletions and compactions copy pages before freeing any, and must work after the quota is
    reached, so the map is larger than the quota. A quota of 0 or less means no quota.
    """
    return 2 * quota_bytes + _GIB if quota_bytes > 0 else _UNLIMITED_MAP_BYTES


class LmdbBackend:
    """An implementation of :class:`..mvcc.backend.Backend` on one LMDB file.

    Writes are buffered. After :meth:`start`, a writer thread commits them every `batch_interval_s`,
    every `batch_limit` writes or every 16 MiB. Until then, the owner decides when to commit. Reads
    check the current batch, then the batch being committed, then the file.

    The event loop hands over a batch only between callbacks, so the writes of one callback stay
    together. The loop blocks if the disk falls a whole batch behind.

    Only :meth:`snapshot` and :meth:`write_to` may be called from other threads.

    Invariant: every batch is either in the file or in a layer that reads check.
    """

    def __init__(
        self,
        path: Path,
        *,
        map_size_bytes: int = 5 * _GIB,
        batch_interval_s: float = 0.1,
        batch_limit: int = 10_000,
    ) -> None:
        """Open or create the file `path` (see :func:`map_size_for`). Raises ``BackendError``."""
        self._file = LmdbFile(path, map_size_bytes)
        self._batch_interval_s = batch_interval_s
        self._batch_limit = batch_limit
        self._writer = environment.current().new_executor(1, "backend-writer")
        self._current: WriteBatch = empty_batch()
        self._writes: int = 0
        """The number of writes in the current batch."""
        self._written_bytes: int = 0
        """The total value size of the writes in the current batch."""
        self._committing: WriteBatch = empty_batch()
        self._commit: Future[BackendError | None] | None = None
        """The writer's current job, until :meth:`_finish_commit` has consumed its result."""
        self._not_held = asyncio.Event()
        """Cleared while the current batch is held, because its last writes are incomplete."""
        self._not_held.set()
        self.defragment_durations = Latencies(DEFRAGMENT_BOUNDS_SECONDS)
        self._is_copying = False
        """Whether the writer is copying the file to defragment it, instead of committing."""
        self._is_written = False
        """Set by the writer thread when its job has succeeded or failed."""
        self.failure: BackendError | None = None
        """The error of the last commit, kept until ``commit`` retries it successfully."""
        self._loop: asyncio.AbstractEventLoop | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._is_closed = False
        self._is_abandoned = False
        self.on_commit: Callable[[float], None] = lambda _seconds: None
        """Called in the writer thread with the duration of each commit, in seconds."""
        self._scanned_bytes: int = 0
        """The bytes that scans have read since the pages were last unmapped."""

    def start(self) -> None:
        """Start committing in the background. Call this on the running event loop."""
        self._loop = asyncio.get_running_loop()
        if self._writes:
            self._set_timer()

    def abandon(self) -> None:
        """Stop committing, even on close. Reads continue to work.

        Call this after a failure between two writes that belong together, which may leave the
        current batch incomplete. A batch that the writer already has is complete.
        """
        self._is_abandoned = True
        self._stop_timer()
        self._loop = None

    def close(self) -> None:
        """Commit, stop the writer and close the file, even if the commit raises. Idempotent."""
        if self._is_closed:
            return
        self._is_closed = True
        self._stop_timer()
        self._loop = None
        try:
            if not self._is_abandoned and self._not_held.is_set():
                self.commit()
        finally:
            self._writer.shutdown()
            self._file.close()

    def get(self, bucket: Bucket, key: bytes) -> bytes | None:
        """Return the value of `key`, or None."""
        if self._is_written:
            self._finish_commit()
        value = self._current[bucket].get(key, _ABSENT)
        if value is not _ABSENT:
            return value
        value = self._committing[bucket].get(key, _ABSENT)
        if value is not _ABSENT:
            return value
        return self._file.get(bucket, key)

    def range(
        self,
        bucket: Bucket,
        start: bytes,
        end: bytes | None = None,
        limit: int = 0,
        limit_bytes: int = 0,
    ) -> list[tuple[bytes, bytes]]:
        """Return pairs as described in :meth:`..mvcc.backend.Rows.range`."""
        if self._is_written:
            self._finish_commit()
        rows = self._file.rows(bucket, start, end)
        for layer in (self._committing, self._current):
            rows = merged(rows, layer[bucket].between(start, end))
        found = first_of(rows, limit, limit_bytes)
        if limit_bytes or len(found) >= _SCANNED_ROWS:
            self._note_scan(found)
        return found

    def put(self, bucket: Bucket, key: bytes, value: bytes) -> None:
        """Set `key` (1 to 511 bytes) to `value`. Raises ``BackendError`` if a commit failed."""
        if not 0 < len(key) <= MAX_KEY_BYTES:
            raise ValueError(
                f"a key in bucket {bucket} must have 1 to {MAX_KEY_BYTES} bytes; got {len(key)}"
            )
        self._note_write(len(value))
        self._current[bucket][key] = value

    def delete(self, bucket: Bucket, key: bytes) -> None:
        """Remove `key` if it exists. Raises ``BackendError`` if a commit failed."""
        if 0 < len(key) <= MAX_KEY_BYTES:
            self._note_write()
            self._current[bucket][key] = None

    def hold(self) -> None:
        """Do not commit the current batch before :meth:`release`."""
        self._not_held.clear()

    def release(self) -> None:
        """Allow the held batch to be committed.

        The batch counts as a single write, so its size does not make the loop block on the writer.
        """
        if not self._not_held.is_set():
            self._not_held.set()
            self._writes, self._written_bytes = 1, 0
            self._set_timer()

    def commit(self) -> None:
        """Block until every earlier write is durable.

        Raises ``BackendError`` on failure. The writes are kept, and the next ``commit`` retries
        them.
        """
        self._finish_commit()
        self._restore_failed_batch()
        self.start_commit()
        self._finish_commit()
        self._raise_failure()

    async def commit_async(self) -> None:
        """Commit like :meth:`commit` without blocking the loop, after any hold is released."""
        while self._is_busy or not self._not_held.is_set():
            await (self._writer_done() if self._is_busy else self._not_held.wait())
        self._finish_commit()
        self._restore_failed_batch()
        self.start_commit()
        started = self._commit
        while started is not None and started is self._commit and self._is_busy:
            await self._writer_done()
        self._finish_commit()
        self._raise_failure()

    def start_commit(self) -> None:
        """Hand the current batch to the writer, after waiting for the previous batch.

        The event loop calls this periodically. Without a loop, the owner calls it between
        transactions. The next write or ``commit`` raises any failure.
        """
        self._finish_commit()
        self._stop_timer()
        if self._writes and self.failure is None and not self._is_abandoned:
            self._committing, self._current = self._current, empty_batch()
            self._writes = self._written_bytes = 0
            try:
                self._file.make_room(self._committing)
                self._commit = self._writer.submit(self._run, self._write, self._committing)
            except BackendError as error:
                self.failure = error
            except RuntimeError as error:  # at interpreter exit, which stops threads first
                self.failure = BackendError(self._file.path, f"cannot commit: {error}")

    def start_commit_if_full(self) -> None:
        """Hand the current batch to the writer if it is full.

        Call this between transactions during a bulk load before :meth:`start`.
        """
        if self._is_full(1):
            self.start_commit()

    def snapshot(self, directory: Path) -> Path:
        """Write a consistent copy of the committed data to a new file in `directory`.

        The caller must delete the file, whose size is a multiple of 512. The call blocks. It may
        run in any thread, but not while the backend is being closed or defragmented. Raises
        ``BackendError``.
        """
        return self._file.copy_to(directory)

    def write_to(self, directory: Path, write: Callable[[Rows, BinaryIO], None]) -> Path:
        """Export the committed data to a new file with `write`. See :meth:`snapshot`."""
        return self._file.write_to(directory, write)

    async def defragment(self) -> None:
        """Return free pages to the file system.

        The writer copies the pages in use, while reads continue and writes are buffered. On
        failure, this raises ``BackendError`` and the old file stays in use.
        """
        await self.commit_async()
        self._log_size("defragmenting")
        began = time.perf_counter()
        copying = self._commit = self._writer.submit(self._run, self._file.copy_pages_in_use)
        self._is_copying = True
        await asyncio.wait([asyncio.wrap_future(copying)])
        self._finish_commit()
        self.defragment_durations.observe(time.perf_counter() - began)
        failure = copying.result()
        if failure is not None:
            raise failure
        self._log_size("finished defragmenting directory")

    def _log_size(self, text: str) -> None:
        sizes = {
            "current-db-size-bytes": self.size_bytes,
            "current-db-size-in-use-bytes": self.size_in_use_bytes,
        }
        log.info(text, extra={"path": str(self._file.path), **sizes})

    def replace_by(self, path: Path) -> None:
        """Replace the contents by moving the file at `path` into place.

        Blocks, and waits for a running :meth:`snapshot`. Raises ``BackendError``.
        """
        self._finish_commit()
        self._stop_timer()
        self._current, self._committing = empty_batch(), empty_batch()
        self._writes = self._written_bytes = 0
        self.failure = None
        self._file.replace_by(path)

    @property
    def is_defragmenting(self) -> bool:
        """Whether :meth:`defragment` is in progress."""
        return self._is_copying

    @property
    def size_bytes(self) -> int:
        """The size of the file at the last commit, including free pages."""
        return self._file.size_bytes

    @property
    def size_in_use_bytes(self) -> int:
        """The size of the file at the last commit, excluding free pages."""
        return self._file.size_in_use_bytes

    @property
    def open_reads(self) -> int:
        """The number of open read transactions."""
        return self._file.open_reads

    def _note_scan(self, rows: list[tuple[bytes, bytes]]) -> None:
        """Unmap pages after long scans, so that the whole file does not become resident memory."""
        self._scanned_bytes += sum(len(value) for _, value in rows)
        if self._scanned_bytes >= _SCANNED_BYTES and self._commit is None:
            self._scanned_bytes = 0
            self._file.unmap_pages()

    def _write(self, batch: WriteBatch) -> None:
        """Commit `batch`. Runs in the writer thread."""
        began = time.perf_counter()
        self._file.write(batch)
        self.on_commit(time.perf_counter() - began)

    def _run(self, work: Callable[..., None], *arguments: WriteBatch) -> BackendError | None:
        """Run a job in the writer thread; return its error, if any."""
        try:
            work(*arguments)
        except BackendError as error:
            return error
        finally:
            self._is_written = True
        return None

    @property
    def _is_busy(self) -> bool:
        """Whether the writer is busy."""
        return self._commit is not None and not self._is_written

    async def _writer_done(self) -> None:
        """Wait for the writer."""
        assert self._commit is not None
        await asyncio.wait([asyncio.wrap_future(self._commit)])

    def _finish_commit(self) -> None:
        """Wait for the current commit, if there is one, and handle its result."""
        if self._commit is None:
            return
        failure = self._commit.result()
        self._commit, self._is_written = None, False
        if self._is_copying:
            self._is_copying = False
            if failure is None:
                self._file.use_copy()
            return
        self.failure = failure
        if self.failure is None:
            self._committing = empty_batch()
            self._file.renew()

    def _restore_failed_batch(self) -> None:
        """Merge a failed batch into the current one."""
        if self.failure is not None:
            self._current = merged_batch(self._committing, self._current)
            self._committing = empty_batch()
            self._writes += 1
            self.failure = None

    def _note_write(self, size_bytes: int = 0) -> None:
        """Count a write and schedule its commit."""
        if self._is_written:
            self._finish_commit()
        self._raise_failure()
        self._writes += 1
        self._written_bytes += size_bytes
        if self._loop is None:
            return
        if self._writes == 1:
            self._set_timer()
        if self._writes % self._batch_limit == 0 or (
            size_bytes and self._written_bytes % _BATCH_BYTES < size_bytes
        ):
            self._loop.call_soon(self._commit_if_due)

    def _commit_if_due(self) -> None:
        """Commit the current batch; wait for a busy writer only if it is a whole batch behind."""
        if self._is_busy and (self._is_copying or not self._is_full(2)):
            self._set_timer()
        elif self._not_held.is_set():
            self.start_commit()

    def _is_full(self, batches: int) -> bool:
        """Whether the current batch has the size of `batches` full ones."""
        return (
            self._writes >= batches * self._batch_limit
            or self._written_bytes >= batches * _BATCH_BYTES
        )

    def _set_timer(self) -> None:
        self._stop_timer()
        if self._loop is not None:
            self._timer = self._loop.call_later(self._batch_interval_s, self._commit_if_due)

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _raise_failure(self) -> None:
        if self._is_abandoned:
            raise BackendError(self._file.path, "cannot commit: abandoned after an earlier failure")
        if self.failure is not None:
            raise BackendError(self.failure.path, self.failure.reason) from self.failure
