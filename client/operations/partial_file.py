"""Atomic file creation with a single writer."""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final, Self

from ...base import environment
from ...base.files import move, sync_directory
from ..errors import InvalidArgument
from ..platforms import OPEN_FILES_ARE_LOCKED, lock_file

_CREATE: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL
_OPEN_EXISTING: Final = os.O_WRONLY | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_NONBLOCK", 0)
"""Flags that open an existing file of any type without blocking or following symlinks."""


class PartialFile:
    """A file that is written as ``<path>.part`` and renamed to ``path`` when it is complete.

    Only the owner can read the file, except on Windows, where it inherits its directory's access
    rights. Use it in ``with``. Leaving the block without calling :meth:`commit` removes the file.

    The writer always holds a lock on the file, so an unlocked file was left by a writer that died.
    On a file system without locks, two writers can remove each other's file. Each writer compares
    inodes before it renames or removes the file, so it never mistakes the other's file for its own.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        """Create and lock the temporary file.

        Raises:
            InvalidArgument: ``path`` is not a valid file name.
            FileExistsError: Another writer is using the path, or it is not a regular file.
            OSError: The file cannot be created.
        """
        self._path = _check_path(path)
        if self._path.is_dir():
            raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(path))
        if self._path.exists() and not self._path.is_file():  # root would replace even /dev/null
            raise FileExistsError(errno.EEXIST, "not a regular file", str(path))
        self._part = self._path.with_name(self._path.name + ".part")
        descriptor = self._create()
        while descriptor is None:
            descriptor = self._create()
        self._stat = os.fstat(descriptor)
        self._file: BinaryIO = os.fdopen(descriptor, "wb")
        self._committed = False

    def write(self, data: bytes) -> None:
        """Append bytes. Raises OSError, for example if the disk is full."""
        with self._errors_with_filename():
            self._file.write(data)

    def commit(self) -> None:
        """Sync the file to disk and rename it, replacing any existing file."""
        with self._errors_with_filename():
            self._file.flush()
            environment.current().fsync(self._file.fileno())
            if not self._is_current(self._stat):
                raise FileNotFoundError(errno.ENOENT, "removed by another process", str(self._part))
            if OPEN_FILES_ARE_LOCKED:
                self._file.close()
            move(self._part, self._path)
            self._committed = True
            self._file.close()
        sync_directory(self._path.parent)

    def discard(self) -> None:
        """Remove the file, unless it was committed."""
        if OPEN_FILES_ARE_LOCKED:
            self._close()
        if not self._committed and self._is_current(self._stat):
            self._part.unlink(missing_ok=True)
        self._close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.discard()

    def _close(self) -> None:
        with suppress(OSError):  # the buffered data may not fit on a full disk
            self._file.close()

    def _create(self) -> int | None:
        """Create and lock the file. Return None if another file interfered, to request a retry."""
        try:
            descriptor = os.open(self._part, _CREATE, 0o600)
        except FileExistsError:
            self._remove_leftover()
            return None
        try:
            self._lock(descriptor)
            if self._is_current(os.fstat(descriptor)):  # not removed before it was locked
                return descriptor
        except BaseException:
            os.close(descriptor)
            raise
        os.close(descriptor)
        return None

    def _remove_leftover(self) -> None:
        """Remove a stale file. Raises FileExistsError if a writer still has it locked."""
        if OPEN_FILES_ARE_LOCKED:
            try:
                self._part.unlink(missing_ok=True)
            except PermissionError as held:
                raise self._in_use() from held
            return
        try:
            descriptor = os.open(self._part, _OPEN_EXISTING)
        except FileNotFoundError:
            return
        except OSError:  # not a file that a writer could have created
            self._part.unlink(missing_ok=True)
            return
        try:
            self._lock(descriptor)
            if self._is_current(os.fstat(descriptor)):
                self._part.unlink(missing_ok=True)
        finally:
            os.close(descriptor)

    def _lock(self, descriptor: int) -> None:
        """Lock the file until it is closed or the process dies."""
        try:
            lock_file(descriptor)
        except BlockingIOError as held:
            raise self._in_use() from held
        except OSError:  # not all file systems have locks
            return

    def _in_use(self) -> FileExistsError:
        problem = "another snapshot is being written to this path"
        return FileExistsError(errno.EEXIST, problem, str(self._part))

    def _is_current(self, file: os.stat_result) -> bool:
        """Return whether ``<path>.part`` still refers to this open file."""
        try:
            named = os.stat(self._part, follow_symlinks=False)
        except FileNotFoundError:
            return False
        return os.path.samestat(named, file)

    @contextmanager
    def _errors_with_filename(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            error.filename = error.filename or str(self._part)
            raise


def _check_path(path: str | os.PathLike[str]) -> Path:
    with suppress(TypeError, ValueError):
        named = Path(path)
        if named.name and b"\0" not in os.fsencode(named):
            return named
    raise InvalidArgument(f"path must be a valid file name; got {path!r}")
