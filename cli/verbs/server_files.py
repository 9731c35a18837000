"""Offline operations on snapshots and on the bundled server's data directories.

These need the ``server`` extra, so each function imports its dependencies lazily.
"""

from collections.abc import Sequence
from pathlib import Path

from ...base.text.escaping import shell_word
from ..exits import BadArguments, Failure
from ..server_code import server_code
lazy from ...server_stub.storage.snapshot_status import SnapshotStatus


def status_of(path: Path) -> SnapshotStatus:
    """Return the status of a snapshot file, or raise Failure."""
    with server_code():
        from ...server_stub.bbolt.reader import BboltDamaged
        from ...server_stub.storage.snapshot_status import read_status
    try:
        return read_status(path)
    except BboltDamaged as error:
        raise Failure(f"{path} is damaged or is not a snapshot: {error}") from error


def restore(arguments: Sequence[str]) -> str:
    """Restore a snapshot into a data directory and return a summary, or raise Failure."""
    with server_code():
        from ...server_stub.config import FlagError
        from ...server_stub.config.restore_command import parse_restore
        from ...server_stub.member import restore as restoring
        from ...server_stub.member.joining import JoinRefused
        from ...server_stub.storage.backend import BackendError
        from ...server_stub.storage.data_dir import DataDirError
        from ...server_stub.storage.wal import WalFailed
    try:
        request = parse_restore(arguments)
    except FlagError as error:
        raise BadArguments(str(error)) from error
    try:
        member = restoring.restore_blocking(request)
    except (restoring.RestoreError, JoinRefused, BackendError, DataDirError, WalFailed) as error:
        raise Failure(str(error)) from error
    return f"Restored {request.file} to {request.settings.data_dir} as member {member.id:x}"


def defragment(data_dir: Path) -> tuple[int, int]:
    """Defragment a stopped server's database, and return its size in bytes before and after.

    Raises:
        Failure: The directory is not a bundled server's, is in use or cannot be rewritten.
    """
    store = data_dir / "member" / "snap" / "db"
    if not store.is_file():
        raise Failure(f"{data_dir} is not a data directory: {store} does not exist")
    with server_code():
        from ...server_stub.storage.backend import BackendError, map_size_for
        from ...server_stub.storage.data_dir import is_bbolt
        from ...server_stub.storage.lmdb_file import LmdbFile
    if is_bbolt(store):
        command = f"etcdutl defrag --data-dir {shell_word(str(data_dir))}"
        raise Failure(f"{data_dir} was written by etcd; run {command}")
    try:
        before = store.stat().st_size
        file = LmdbFile(store, map_size_for(before))
        try:
            file.copy_pages_in_use()
            file.use_copy()
        finally:
            file.close()
    except BackendError as error:
        raise Failure(str(error)) from error
    return before, store.stat().st_size
