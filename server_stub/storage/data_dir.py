"""The data directory: its layout, its locks and the checks that run before it is used.

    <data-dir>/member/snap/db                 the store
    <data-dir>/member/snap/<term>-<index>.snap
    <data-dir>/member/wal/<sequence>-<index>.wal
    <data-dir>/member/unconfirmed             exists until peers confirm that the member is new
    <data-dir>/member.restoring               exists until ``restore`` renames it to ``member``
    <data-dir>/fixtures                       self-signed certificates

The layout is etcd's, but the store's format is not. A directory that etcd wrote is rejected and
left unchanged. Unrelated files, such as a backup, are logged and otherwise left alone.
"""

import logging
import os
import struct
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, Self

from ...base.files import sync_directory
from ...base.text.escaping import shell_word
from ..bbolt.pages import MAGIC
from ..system import lock_directory
from .directories import DIRECTORY_MODE, FILE_MODE
from .segment import SegmentName, segments_of

log = logging.getLogger(__name__)

RESTORE_STAGING: Final = "member.restoring"
TEMPORARY_SEGMENTS: Final = frozenset({"0.tmp", "1.tmp"})
"""The names of WAL segments that are still being created. A crash can leave them behind."""

_BBOLT_MAGIC_OFFSETS: Final = (16, 4096 + 16)
_UNCONFIRMED: Final = "unconfirmed"
_TOP_LEVEL_NAMES: Final = frozenset({"member", "fixtures"})
_MEMBER_NAMES: Final = frozenset({"snap", "wal", "wal.tmp", _UNCONFIRMED})
"""``wal.tmp`` is where etcd creates a new WAL. A crash can leave it behind."""
_MAX_LOGGED_NAMES: Final = 10


class DataDirError(Exception):
    """An unusable data directory or WAL directory, with its ``path`` and the ``reason``."""

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(f"cannot use {path}: {reason}")
        self.path = path
        self.reason = reason


class DataDir:
    """A data directory and its WAL directory, locked by this process until ``close``.

    The locks end with the process. The WAL directory has its own lock, because it can be anywhere
    and a member with another data directory must not write to it.
    """

    def __init__(self, path: Path, wal_path: Path) -> None:
        """Lock the existing directory ``path``, or raise ``DataDirError``."""
        self.path = path
        self.wal_path = wal_path
        self._locks = ExitStack()
        self._log_is_locked = False
        self._keep_locked(path)

    @classmethod
    def open(cls, path: Path, wal_path: Path | None = None) -> Self:
        """Create or open a data directory, and lock it.

        Args:
            path: The data directory.
            wal_path: The WAL directory, by default ``member/wal`` in ``path``. It is locked here if
                it exists, and otherwise by :meth:`lock_log`.

        Raises:
            DataDirError: A directory is in use, is not writable, or fails :func:`check_contents`.
        """
        wal_path = wal_path if wal_path is not None else path / "member" / "wal"
        _create(path)
        directory = cls(path, wal_path)
        try:
            check_contents(path)
            check_wal_path(path, wal_path)
            if wal_path.is_dir():
                directory.lock_log()
            _create(path / "member")
            # The parent of an existing WAL directory may be read-only, as it is for a volume.
            wal_or_parent = wal_path if wal_path.is_dir() else wal_path.parent
            for written in (directory.snap_path, wal_or_parent):
                _create(written)
                _probe_writable(written)
            directory._log_unexpected_files()
        except BaseException:
            directory.close()
            raise
        return directory

    def lock_log(self) -> None:
        """Create the WAL directory if necessary and lock it, before the WAL is created or read.

        Raises:
            DataDirError: The directory cannot be created, or another process holds the lock.
        """
        if not self._log_is_locked:
            _create(self.wal_path)
            self._keep_locked(self.wal_path)
            self._log_is_locked = True

    def _keep_locked(self, path: Path) -> None:
        self._locks.enter_context(_lock(path))

    def _log_unexpected_files(self) -> None:
        for directory, known in (
            (self.path, _TOP_LEVEL_NAMES),
            (self.path / "member", _MEMBER_NAMES),
            (self.wal_path, TEMPORARY_SEGMENTS),
        ):
            expected = known | _names_toward(self.wal_path, directory)
            if names := _unexpected_names(directory, expected):
                fields = {"path": str(directory), "files": names[:_MAX_LOGGED_NAMES]}
                log.warning("ignoring unexpected files in the data directory", extra=fields)

    @property
    def snap_path(self) -> Path:
        """The directory that holds the store and the Raft snapshot files."""
        return self.path / "member" / "snap"

    @property
    def store_path(self) -> Path:
        """The store's file."""
        return self.snap_path / "db"

    @property
    def has_wal(self) -> bool:
        """Whether a WAL exists, which means that this is not the member's first start."""
        return self.wal_path.is_dir() and bool(segments_of(self.wal_path))

    @property
    def is_unconfirmed(self) -> bool:
        """Whether the member may have run before with a data directory that was lost."""
        return self._marker.exists()

    def mark_unconfirmed(self) -> None:
        """Record durably that the member may not be new."""
        self._marker.touch(FILE_MODE)
        sync_directory(self._marker.parent)

    def confirm(self) -> None:
        """Record durably that the member is new."""
        if self.is_unconfirmed:
            self._marker.unlink()
            sync_directory(self._marker.parent)

    @property
    def _marker(self) -> Path:
        return self.path / "member" / _UNCONFIRMED

    def close(self) -> None:
        """Release the locks. This is idempotent."""
        self._locks.close()


@contextmanager
def locked_directory(path: Path) -> Iterator[None]:
    """Create a directory if necessary and lock it. On exit, remove it if it is new and empty.

    Raises:
        DataDirError: The directory cannot be created, or another process holds the lock.
    """
    is_new = not path.exists()
    _create(path)
    with _lock(path, remove_if_empty=is_new):
        yield


def _create(path: Path) -> None:
    try:
        if path.is_dir():
            return
        path.mkdir(parents=True, mode=DIRECTORY_MODE)
        sync_directory(path.parent)
    except FileExistsError as error:
        blocker = Path(error.filename)
        if blocker.is_symlink() and not blocker.exists():
            reason = f"it is a symlink to {blocker.readlink()}, which does not exist"
            raise DataDirError(blocker, reason) from None
        raise DataDirError(blocker, "it is not a directory") from None
    except NotADirectoryError:
        raise DataDirError(path, "a component of the path is not a directory") from None
    except OSError as error:
        raise DataDirError(path, f"cannot create it: {error.strerror}") from error


def _lock(path: Path, *, remove_if_empty: bool = False) -> ExitStack:
    try:
        return lock_directory(path, remove_if_empty=remove_if_empty)
    except BlockingIOError:
        raise DataDirError(path, "another process is using it") from None
    except OSError as error:
        raise DataDirError(path, f"cannot lock it: {error.strerror}") from error


def _probe_writable(path: Path) -> None:
    """Create a file as a test, because the mode bits do not reveal a read-only mount."""
    try:
        # Not with tempfile, whose absolute path needs permission for all directories above
        probe = path / f".probe-{os.urandom(4).hex()}"
        probe.touch(exist_ok=False)
        probe.unlink()
    except OSError as error:
        raise DataDirError(path, f"cannot write to it: {error.strerror}") from error


def check_wal_path(path: Path, wal_path: Path) -> None:
    """Raise ``DataDirError`` if the WAL would share a directory with the rest of the layout."""
    reserved = (path, path / "member", path / "member" / "snap")
    if os.path.realpath(wal_path) in map(os.path.realpath, reserved):
        raise DataDirError(wal_path, "the write-ahead log needs its own directory")


def check_contents(path: Path) -> None:
    """Check that starting in ``path`` neither damages nor overlooks existing data.

    The directory does not have to exist, and nothing is written.

    Raises:
        DataDirError: etcd wrote the directory, a restore into it did not finish, or ``path`` is the
            ``member`` directory of a data directory.
    """
    store = path / "member" / "snap" / "db"
    try:
        if store.is_file():
            _reject_bbolt(store)
        elif (path / RESTORE_STAGING).exists():
            raise DataDirError(path, "a restore into it has not finished; run the restore again")
        elif (path / "snap" / "db").is_file():
            raise DataDirError(
                path, "it is the member directory of a data directory; set --data-dir to its parent"
            )
    except OSError as error:
        raise DataDirError(path, f"cannot read it: {error.strerror}") from error


def _reject_bbolt(store: Path) -> None:
    if is_bbolt(store):
        raise DataDirError(
            store,
            "it is a bbolt file, so etcd itself wrote this directory. Keep it unchanged. To replace"
            " a member of a running cluster, use `pinwheel migrate`. To start a new cluster from a"
            f" copy, run: etcd-pinwheel-server restore {shell_word(str(store))} --skip-hash-check"
            " --data-dir NEW",
        )


def _names_toward(wal_path: Path, directory: Path) -> frozenset[str]:
    """Return the names in ``directory`` that lead to the WAL, if the WAL is below it."""
    names = set()
    for form in (os.path.abspath, os.path.realpath):  # with symlinks as given, and resolved
        wal, above = Path(form(wal_path)), Path(form(directory))
        if wal != above and wal.is_relative_to(above):
            names.add(wal.relative_to(above).parts[0])
    return frozenset(names)


def _unexpected_names(directory: Path, known: frozenset[str]) -> list[str]:
    """Return the entries that are not ``known``, hidden, ``lost+found`` or WAL segments."""
    try:
        names = set(os.listdir(directory)) - known - {"lost+found"}
    except OSError:  # it does not exist yet, or opening it will report the error
        return []
    return sorted(name for name in names if name[0] != "." and SegmentName.parse(name) is None)


def is_bbolt(path: Path) -> bool:
    """Return whether a file is a store in etcd's format. May raise ``OSError``."""
    with path.open("rb") as file:
        head = file.read(2 * 4096)
    magics = (head[offset : offset + 4] for offset in _BBOLT_MAGIC_OFFSETS)
    return any(struct.unpack("<I", each)[0] == MAGIC for each in magics if len(each) == 4)
