"""A single-file LMDB environment, with batched writes and consistent copies."""

import errno
import os
import tempfile
from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import takewhile
from pathlib import Path
from threading import Lock
from typing import Any, BinaryIO, Final

import lmdb

from ...base import environment
from ...base.files import move, sync_directory
from ..mvcc.backend import Bucket, Rows
from ..system import MAP_EXTENDS_FILE, allocate, lock_directory
from .directories import DIRECTORY_MODE, FILE_MODE
from .lmdb_pages import PageDamaged, check_pages, length_of_pages
from .write_buffer import Row, WriteBatch, first_of

_META_PAGES: Final = 2
_COPY_SUFFIX: Final = ".snap.db.tmp"
_GROWTH_BYTES: Final = 2**20
_FIRST_MAP_BYTES: Final = 32 * 2**20
_ROW_OVERHEAD_BYTES: Final = 64
_FULL: Final = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)


class BackendError(Exception):
    """The backend's file cannot be opened, read or written."""

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(f"backend {path}: {reason}")
        self.path = path
        self.reason = reason


class BackendDamaged(BackendError):
    """The backend's file is corrupt. The file was left unchanged."""


class CommittedRows:
    """The read operations of a backend within one LMDB transaction."""

    def __init__(self, reader: Any, databases: Mapping[Bucket, Any]) -> None:
        self._reader = reader
        self._databases = databases

    def get(self, bucket: Bucket, key: bytes) -> bytes | None:
        """Return the value of `key`, or None."""
        found: bytes | None = self._reader.get(key, None, self._databases[bucket])
        return found

    def range(
        self,
        bucket: Bucket,
        start: bytes,
        end: bytes | None = None,
        limit: int = 0,
        limit_bytes: int = 0,
    ) -> list[tuple[bytes, bytes]]:
        """Return pairs as described in :meth:`..mvcc.backend.Rows.range`."""
        with self._reader.cursor(self._databases[bucket]) as cursor:
            if not (cursor.set_range(start) if start else cursor.first()):
                return []
            rows = cursor.iternext()
            if end is None:
                return first_of(rows, limit, limit_bytes)
            return first_of(takewhile(lambda row: row[0] < end, rows), limit, limit_bytes)


class LmdbFile:
    """An LMDB file with a member's buckets, locked against other processes.

    :meth:`write` may run in one other thread, and the copy methods in any thread. Call everything
    else from the owner's thread.
    """

    def __init__(self, path: Path, map_size_bytes: int) -> None:
        """Open or create the file at `path`, including its parent directories.

        The map grows beyond `map_size_bytes` for a large file (see :func:`_map_for`). Raises
        :class:`BackendError`.
        """
        self.path = path
        self._min_map_bytes = self._map_size_bytes = map_size_bytes
        self._copying = Lock()
        """Held while another thread reads the environment, and while the environment is closed."""
        with self._convert_errors("cannot be opened"):
            path.parent.mkdir(DIRECTORY_MODE, parents=True, exist_ok=True)
            try:
                self._lock = lock_directory(path.parent)
            except BlockingIOError as error:
                raise BackendError(path, "is in use by another process") from error
            try:
                self._remove_leftovers()
                _check_usable(path)
                self._open()
            except BaseException:
                self._lock.close()
                raise

    @property
    def _defragmented(self) -> Path:
        """The path of the defragmented copy."""
        return self.path.with_name(self.path.name + ".defragmented")

    def _remove_leftovers(self) -> None:
        """Delete copies that a crash left next to the file."""
        self._defragmented.unlink(missing_ok=True)
        for copy in self.path.parent.glob("*" + _COPY_SUFFIX):
            copy.unlink()

    def _open(self, wanted_bytes: int = 0) -> None:
        """Open the environment and its buckets. :meth:`make_room` sets `wanted_bytes`."""
        used_bytes = length_of_pages(self.path) if self.path.exists() else 0
        self._map_size_bytes = self._max_map_bytes = _map_for(used_bytes, self._min_map_bytes)
        if MAP_EXTENDS_FILE:
            wanted_bytes = wanted_bytes or max(4 * used_bytes, _FIRST_MAP_BYTES)
            self._map_size_bytes = min(wanted_bytes, self._max_map_bytes)
        self._env: Any = lmdb.open(
            str(self.path),
            map_size=self._map_size_bytes,
            subdir=False,
            max_dbs=len(Bucket),
            mode=FILE_MODE,
            readahead=False,
            sync=not environment.current().is_simulated,
        )
        try:
            with self._env.begin(write=True) as txn:  # one transaction costs only one fsync
                self._databases = {
                    bucket: self._env.open_db(bucket.encode(), txn=txn) for bucket in Bucket
                }
            self._reader: Any = self._env.begin()
        except BaseException:
            self._env.close()
            raise

    def get(self, bucket: Bucket, key: bytes) -> bytes | None:
        """Return the committed value of `key`, as of the last :meth:`renew`."""
        try:
            found: bytes | None = self._reader.get(key, None, self._databases[bucket])
        except lmdb.BadValsizeError:
            return None  # such a key cannot exist: it is empty or too long
        return found

    def rows(self, bucket: Bucket, start: bytes, end: bytes | None) -> Iterator[Row]:
        """Yield the committed rows with start <= key < end, as of the last :meth:`renew`."""
        with self._reader.cursor(self._databases[bucket]) as cursor:
            if not (cursor.set_range(start) if start else cursor.first()):
                return
            for row in cursor.iternext():
                if end is not None and row[0] >= end:
                    return
                yield row

    def renew(self) -> None:
        """Make the latest commit visible to reads, and release the pages of older commits."""
        self._reader.abort()
        self._reader = self._env.begin()

    def unmap_pages(self) -> None:
        """Unmap the pages read so far, unless a copy is running. Never call this during a write.

        The pages stay in the page cache but no longer count as this process's resident memory.
        """
        if self._copying.acquire(blocking=False):
            try:
                with self._convert_errors("cannot be opened again"):
                    self._close_environment()
                    self._open()
            finally:
                self._copying.release()

    def make_room(self, batch: WriteBatch) -> None:
        """Grow the map so that `batch` fits. Never call this during a write.

        A map starts below its full size only where it would occupy disk space. It cannot change
        during a copy, so it grows early, and waits for the copy only if the batch might not fit.
        Raises :class:`BackendError`.
        """
        if self._map_size_bytes == self._max_map_bytes:
            return
        with self._convert_errors("cannot grow"):
            needed = _max_bytes_after(self.size_bytes, batch)
            is_due, is_urgent = 1.5 * needed > self._map_size_bytes, needed > self._map_size_bytes
            if is_due and self._copying.acquire(blocking=is_urgent):
                try:
                    self._remap(2 * needed)
                finally:
                    self._copying.release()

    def _remap(self, wanted_bytes: int) -> None:
        before = self._map_size_bytes
        self._close_environment()
        try:
            self._open(wanted_bytes)
        except lmdb.Error:  # reads must continue on a full disk
            self._open(before)
            raise

    def write(self, batch: WriteBatch) -> None:
        """Commit `batch`, durably and atomically. Raises :class:`BackendError`."""
        with self._convert_errors("cannot be written"), self._env.begin(write=True) as txn:
            for bucket, changes in batch.items():
                if changes:
                    _write_bucket(txn, self._databases[bucket], changes)

    def copy_to(self, directory: Path) -> Path:
        """Write a consistent, defragmented copy of the committed data to a new file.

        Returns its path. May run in any thread. Raises :class:`BackendError`.
        """
        return self._copy(directory, lambda file: self._env.copyfd(file.fileno(), compact=True))

    def write_to(self, directory: Path, write: Callable[[Rows, BinaryIO], None]) -> Path:
        """Export the committed data to a new file, in the format that `write` produces.

        Returns the file's path. May run in any thread. Raises :class:`BackendError`.
        """

        def copy(file: BinaryIO) -> None:
            with self._env.begin() as reader:
                write(CommittedRows(reader, self._databases), file)

        return self._copy(directory, copy)

    def _copy(self, directory: Path, write: Callable[[BinaryIO], None]) -> Path:
        with self._convert_errors(f"cannot be copied to {directory}"), self._copying:
            # Not with tempfile, whose absolute path needs permission for all directories above
            path = directory / f"tmp{os.urandom(8).hex()}{_COPY_SUFFIX}"
            path.touch(0o600, exist_ok=False)
            try:
                with open(path, "r+b") as file:
                    write(file)
            except BaseException:
                path.unlink()
                raise
            return path

    def copy_pages_in_use(self) -> None:
        """Write a defragmented copy next to the file, for :meth:`use_copy`.

        Writes after this call are missing from the copy, so do not write until it is in use or
        discarded. May run in any thread. Raises :class:`BackendError`.
        """
        copy = self._defragmented
        with self._convert_errors("cannot be defragmented"), self._copying:
            copy.unlink(missing_ok=True)
            try:
                handle = os.open(copy, os.O_WRONLY | os.O_CREAT | os.O_EXCL, FILE_MODE)
                with open(handle, "wb") as file:
                    self._env.copyfd(file.fileno(), compact=True)
                    environment.current().fsync(file.fileno())
            except BaseException:
                copy.unlink(missing_ok=True)
                raise

    def use_copy(self) -> None:
        """Replace the file with its defragmented copy. See :meth:`replace_by`."""
        self.replace_by(self._defragmented)

    def replace_by(self, path: Path) -> None:
        """Replace this file with the file at `path`, which must be in the same directory.

        The replacement is atomic, and durable on return. Raises :class:`BackendError`.
        """
        with self._convert_errors(f"cannot be replaced by {path}"), self._copying:
            self._close_environment()
            try:
                move(path, self.path)
                sync_directory(self.path.parent)
            finally:
                self._open()

    def close(self) -> None:
        """Close the file and release its lock."""
        with self._copying, self._lock:
            self._close_environment()
            if MAP_EXTENDS_FILE:
                with suppress(OSError):  # the unused space is harmless
                    os.truncate(self.path, length_of_pages(self.path))

    @property
    def size_bytes(self) -> int:
        """The size of all allocated pages, including free ones."""
        return _allocated_bytes(self._env)

    @property
    def size_in_use_bytes(self) -> int:
        """The size of all pages that contain data."""
        statistics = [self._env.stat()]
        statistics += [self._reader.stat(database) for database in self._databases.values()]
        pages = sum(
            one["branch_pages"] + one["leaf_pages"] + one["overflow_pages"] for one in statistics
        )
        return int((pages + _META_PAGES) * statistics[0]["psize"])

    @property
    def open_reads(self) -> int:
        """The number of open read transactions, which is at least one."""
        return len(self._env.readers().splitlines()) - 1  # the first line is the heading

    def _close_environment(self) -> None:
        self._reader.abort()
        self._env.close()

    @contextmanager
    def _convert_errors(self, what: str) -> Iterator[None]:
        """Convert LMDB and operating system errors to :class:`BackendError`."""
        try:
            yield
        except lmdb.MapFullError as error:
            reason = f"{what}: the map of {self._map_size_bytes} bytes is full"
            raise BackendError(self.path, reason) from error
        except lmdb.InvalidError as error:
            raise BackendError(self.path, f"{what}: not a bundled server's database") from error
        except (lmdb.Error, OSError) as error:
            reason = _why_full(self.path) or str(error)
            raise BackendError(self.path, f"{what}: {reason}") from error


def _why_full(path: Path) -> str:
    """Return the reason why `path` cannot grow, or an empty string if it can.

    LMDB reports every short write as an I/O error. To find the real cause, try to allocate the
    space in a temporary file in the same directory.
    """
    try:
        with tempfile.TemporaryFile(dir=path.parent) as probe:
            allocate(probe.fileno(), path.stat().st_size, _GROWTH_BYTES)
    except OSError as error:
        return os.strerror(error.errno) if error.errno in _FULL else ""
    return ""


def _check_usable(path: Path) -> None:
    """Raise if `path` is not a regular file, or would make LMDB abort the process."""
    if not path.exists():
        return
    if not path.is_file():
        raise BackendError(path, "is not a regular file")
    try:
        check_pages(path)
    except PageDamaged as damaged:
        raise BackendDamaged(path, f"is damaged: {damaged}") from damaged


def _map_for(used_bytes: int, min_bytes: int) -> int:
    """Return the map size for a file, which is at least twice the size of its pages.

    The file may have grown under a larger quota, on this member or another. Even deletions need
    free space in the map, so without it the member could neither start nor compact.
    """
    return max(min_bytes, 2 * used_bytes)


def _max_bytes_after(used_bytes: int, batch: WriteBatch) -> int:
    """Return an upper bound for the size of all pages after committing `batch`, in whole MiB.

    At worst, the commit copies every existing page and fills only a quarter of each new one.
    """
    rows = (row for changes in batch.values() for row in changes.items())
    new_bytes = sum(len(key) + len(value or b"") + _ROW_OVERHEAD_BYTES for key, value in rows)
    return ((2 * used_bytes + 4 * new_bytes) // _GROWTH_BYTES + 2) * _GROWTH_BYTES


def _allocated_bytes(environment: Any) -> int:
    """Return the size of all allocated pages, including free ones."""
    return int((environment.info()["last_pgno"] + 1) * environment.stat()["psize"])


def _write_bucket(txn: Any, database: Any, changes: dict[bytes, bytes | None]) -> None:
    """Apply `changes` to one database.

    Keys that sort after all existing keys, as most revisions do, are appended. LMDB then fills its
    pages instead of splitting each one in half.
    """
    puts = sorted((key, value) for key, value in changes.items() if value is not None)
    for key, value in changes.items():
        if value is None:
            txn.delete(key, db=database)
    with txn.cursor(database) as cursor:
        newest = cursor.key() if cursor.last() else b""
        first_new = bisect_right(puts, newest, key=lambda row: row[0])
        cursor.putmulti(puts[:first_new])
        cursor.putmulti(puts[first_new:], append=True)
