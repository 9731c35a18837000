"""The ``restore`` command, which creates a new cluster's data directory from a snapshot.

Keys, revisions and leases are preserved. Every member of the new cluster is restored from the same
file, with the same ``--initial-cluster`` and its own name. The member and cluster IDs are derived
from those flags, not from the snapshot, which keeps the old cluster's members out of the new one.

The data is staged in ``<data-dir>/member.restoring`` and then renamed to ``member``. The data
directory itself is never renamed, so it can be a mount point, a symlink or the child of a read-only
directory. The server does not start on a staged restore, and the next restore discards it.
"""

import asyncio
import hashlib
import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final

from ...base import environment
from ...base.files import create_private, move, sync_directory
from ...base.text.escaping import escape_line
from ...protos import raftpb
from ..bbolt.reader import BboltDamaged
from ..cluster.membership import (
    BOOTSTRAP_TERM,
    Cluster,
    ClusterMember,
    save_members,
)
from ..config.restore_command import RestoreRequest
from ..mvcc.backend import CLUSTER_KEYS, Backend, Bucket
from ..mvcc.restoring import bump_revision
from ..storage.backend import BackendError, LmdbBackend, map_size_for
from ..storage.data_dir import (
    RESTORE_STAGING,
    TEMPORARY_SEGMENTS,
    DataDirError,
    check_wal_path,
    is_bbolt,
    locked_directory,
)
from ..storage.directories import DIRECTORY_MODE
from ..storage.etcd_format import load
from ..storage.lmdb_pages import PageDamaged, check_pages
from ..storage.position import CONF_STATE_KEY, CONSISTENT_INDEX_KEY, TERM_KEY
from ..storage.read_only import ReadOnlyBackend
from ..storage.segment import segments_of
from ..storage.snapshot import SnapshotFiles
from ..storage.snapshot_status import DIGEST_BYTES, PAGE_BYTES
from ..storage.wal import Wal, WalCorrupt, WalFailed, read_whole_wal
from .joining import JoinRefused, check_bootstrap, resolve

_BLOCK_BYTES: Final = 1 << 20


class RestoreError(Exception):
    """An unusable snapshot, or a destination that already holds data."""


class _InvalidSnapshot(Exception):
    """A file that is damaged or holds no store. The message follows the word "it"."""


def run(request: RestoreRequest) -> bool:
    """Run the ``restore`` command, print its result, and return whether it succeeded."""
    try:
        own = restore_blocking(request)
    except KeyboardInterrupt:
        print("restore: interrupted", file=sys.stderr)
        return False
    except (RestoreError, JoinRefused, BackendError, DataDirError, WalFailed, OSError) as error:
        print(escape_line(f"restore: {error}"), file=sys.stderr)
        return False
    cluster = Cluster.initial(request.settings)
    paths = escape_line(f"{request.file} to {request.settings.data_dir}")
    print(f"restored {paths} as member {own.id:x} of cluster {cluster.id:x}")
    return True


def restore_blocking(request: RestoreRequest) -> ClusterMember:
    """Run :func:`restore` so that Ctrl-C stops it.

    ``asyncio.run`` would defer the signal until the next ``await``, and the copy has none.
    """
    with closing(asyncio.new_event_loop()) as loop:
        return loop.run_until_complete(restore(request))


async def restore(request: RestoreRequest) -> ClusterMember:
    """Create a member's data from a snapshot file, atomically.

    Existing data is never overwritten, and unrelated files are left alone. The directories are
    locked against a running member and against another restore.

    Returns:
        The member that will use the data directory.

    Raises:
        RestoreError: The snapshot is unusable, or a directory already holds a member's data.
        JoinRefused: The flags contradict each other.
        DataDirError: A directory cannot be created or is in use.
        BackendError: The store cannot be written.
        WalFailed: The WAL cannot be written.
    """
    settings = request.settings
    own = await check_bootstrap(settings, resolve)
    data_dir = settings.data_dir
    member, staging = data_dir / "member", data_dir / RESTORE_STAGING
    check_wal_path(data_dir, settings.wal_path)
    wal_path = _staged_wal_path(settings.wal_path, member, staging)
    with ExitStack() as stack:
        stack.enter_context(locked_directory(data_dir))
        stack.enter_context(_reporting("restore to", data_dir))
        _check_vacant(member)
        if not wal_path.is_relative_to(staging):
            stack.enter_context(locked_directory(wal_path))
            metadata = Cluster.initial(settings).metadata(own.id)
            if segments_of(wal_path) and not (staging.exists() and _is_unused(wal_path, metadata)):
                raise _occupied(wal_path, "--wal-dir")
        _discard(staging, wal_path)
        try:
            staging.mkdir(mode=DIRECTORY_MODE)
            sync_directory(data_dir)  # the server must see it before it can see an external WAL
            _build(request, own, staging, wal_path)
            sync_directory(staging)
            for empty, _, _ in os.walk(member, topdown=False):  # left by a failed first start
                os.rmdir(empty)
            move(staging, member)
        except BaseException:
            with suppress(OSError):  # the next restore discards what remains
                _discard(staging, wal_path)
            raise
        sync_directory(data_dir)
    return own


def _staged_wal_path(wal_path: Path, member: Path, staging: Path) -> Path:
    """Return where to write the WAL. If it belongs inside ``member``, it is staged too."""
    real, member = Path(os.path.realpath(wal_path)), Path(os.path.realpath(member))
    return staging / real.relative_to(member) if real.is_relative_to(member) else wal_path


def _check_vacant(member: Path) -> None:
    """Raise ``RestoreError`` unless the staging directory can take the place of ``member``."""
    if member.is_symlink() and not any(map(_has_files, member.glob("*"))):
        raise RestoreError(
            f"cannot restore to {member.parent}: {member} is a symlink; remove it, or set"
            " --data-dir to its target"
        )
    if _has_files(member):
        raise _occupied(member.parent, "--data-dir")


def _has_files(path: Path) -> bool:
    """Return whether ``path`` is, or contains, anything other than plain directories."""
    if path.is_symlink() or not path.is_dir():
        return os.path.lexists(path)
    return any(map(_has_files, path.iterdir()))


def _occupied(directory: Path, flag: str) -> RestoreError:
    return RestoreError(
        f"cannot restore to {directory}: it already holds a member's data; choose another {flag}"
    )


def _is_unused(wal_path: Path, metadata: bytes) -> bool:
    """Return whether a WAL is this member's and has seen no election, and therefore no writes."""
    try:
        contents, _ = read_whole_wal(wal_path)
    except WalCorrupt:
        return False
    return contents.metadata == metadata and contents.hard_state.term <= BOOTSTRAP_TERM


def _discard(staging: Path, wal_path: Path) -> None:
    """Delete an unfinished restore, if there is one.

    The staging directory goes last, because it marks the WAL as part of that restore.
    """
    if not staging.exists():
        return
    if wal_path.is_dir():
        for name in (*TEMPORARY_SEGMENTS, *(path.name for _, path in segments_of(wal_path))):
            (wal_path / name).unlink(missing_ok=True)
        sync_directory(wal_path)
    shutil.rmtree(staging)


def _build(request: RestoreRequest, own: ClusterMember, staging: Path, wal_path: Path) -> None:
    settings = request.settings
    snap_path = staging / "snap"
    snap_path.mkdir(mode=DIRECTORY_MODE)
    store = snap_path / "db"
    copy_checked(request.file, store, skip_hash_check=request.skip_hash_check)
    cluster = Cluster.initial(settings)
    try:
        backend = _load_from_etcd(store) if is_bbolt(store) else _open(store)
    except _InvalidSnapshot as error:
        raise RestoreError(f"{request.file} is not a valid snapshot: it {error}") from error
    except BboltDamaged as error:
        raise RestoreError(f"{request.file} is damaged: {error}") from error
    try:
        _rebootstrap(backend, cluster)
        if request.bump_revision:
            bump_revision(backend, request.bump_revision)
        backend.commit()
    finally:
        backend.close()
    _write_log(wal_path, SnapshotFiles(snap_path), cluster, own)


def _open(store: Path) -> LmdbBackend:
    """Open a store in LMDB format: a copy of ``member/snap/db``, or a 0.2 snapshot."""
    _check_lmdb(store)
    return LmdbBackend(store, map_size_bytes=map_size_for(store.stat().st_size))


def _load_from_etcd(store: Path) -> LmdbBackend:
    """Convert a store from etcd's format to LMDB, in place."""
    source = store.with_name("from-etcd")
    move(store, source)
    backend = LmdbBackend(store, map_size_bytes=map_size_for(source.stat().st_size))
    try:
        load(source, backend)
    except BaseException:
        backend.abandon()
        backend.close()
        raise
    source.unlink()
    return backend


def _check_lmdb(store: Path) -> None:
    """Raise ``_InvalidSnapshot`` for an LMDB file that is damaged or is not a member's store."""
    try:
        check_pages(store)
        with ReadOnlyBackend(store) as copy:
            if copy.get(Bucket.META, CONSISTENT_INDEX_KEY) is None:
                raise _InvalidSnapshot("holds no store")
    except PageDamaged as damaged:
        raise _InvalidSnapshot(f"is damaged: {damaged}") from damaged
    except BackendError as error:
        raise _InvalidSnapshot(error.reason) from error


def copy_checked(source: Path, target: Path, *, skip_hash_check: bool = False) -> None:
    """Copy a snapshot durably, without its trailing SHA-256, and verify the copy against it.

    A store is a whole number of pages, so 32 extra bytes are a checksum.

    Raises:
        RestoreError: The snapshot is truncated or damaged, or a file cannot be read or written.
    """
    with _reporting("read", source):
        file = source.open("rb")
    with file, _reporting("write", target), open(target, "xb", opener=create_private) as copy:
        size_bytes = os.fstat(file.fileno()).st_size
        has_digest = _has_digest(source, size_bytes, skip_hash_check)
        found = _copy(file, copy, size_bytes - DIGEST_BYTES * has_digest)
        expected = file.read()
        environment.current().fsync(copy.fileno())
    if has_digest and found != expected and not skip_hash_check:
        text = f"expected sha256 {expected.hex()}, got {found.hex()}"
        raise RestoreError(f"{source} is damaged: {text}")


@contextmanager
def _reporting(action: str, path: Path) -> Iterator[None]:
    """Convert an ``OSError`` to a ``RestoreError`` that names the operation and the path."""
    try:
        yield
    except OSError as error:
        raise RestoreError(f"cannot {action} {path}: {error.strerror or error}") from error


def _has_digest(source: Path, size_bytes: int, skip_hash_check: bool) -> bool:
    past_pages = size_bytes % PAGE_BYTES
    if past_pages not in (0, DIGEST_BYTES) or size_bytes < PAGE_BYTES:
        raise RestoreError(
            f"{source} is truncated or not a snapshot: its size ({size_bytes} bytes) is not a whole"
            " number of pages"
        )
    if past_pages == 0 and not skip_hash_check:
        raise RestoreError(
            f"{source} has no checksum, so it is truncated or was not saved as a snapshot."
            " If it is a copy of a stopped member's member/snap/db, pass --skip-hash-check"
        )
    return past_pages == DIGEST_BYTES


def _copy(file: BinaryIO, copy: BinaryIO, left_bytes: int) -> bytes:
    """Copy ``left_bytes`` bytes and return their SHA-256."""
    digest = hashlib.sha256()
    while left_bytes:
        with _reporting("read", Path(file.name)):
            block = file.read(min(_BLOCK_BYTES, left_bytes))
        if not block:
            raise RestoreError(f"{file.name} was truncated while it was being read")
        digest.update(block)
        copy.write(block)
        left_bytes -= len(block)
    copy.flush()
    return digest.digest()


def _rebootstrap(backend: Backend, cluster: Cluster) -> None:
    """Rewrite a store's membership and log position for the first start of ``cluster``.

    The result is the same as applying ``cluster.bootstrap_entries()``. The old members and the IDs
    of removed members are deleted, because they have no meaning in the new cluster.
    """
    for bucket in (Bucket.MEMBERS, Bucket.MEMBERS_REMOVED):
        for key, _ in backend.range(bucket, b"", None):
            backend.delete(bucket, key)
    for key in CLUSTER_KEYS:
        backend.delete(Bucket.CLUSTER, key)
    save_members(backend, cluster.members)
    index = len(cluster.members)
    backend.put(Bucket.META, CONSISTENT_INDEX_KEY, index.to_bytes(8, "big"))
    backend.put(Bucket.META, TERM_KEY, BOOTSTRAP_TERM.to_bytes(8, "big"))
    backend.put(Bucket.META, CONF_STATE_KEY, cluster.conf_state().SerializeToString())


def _write_log(
    wal_path: Path, snapshots: SnapshotFiles, cluster: Cluster, own: ClusterMember
) -> None:
    """Write the bootstrap entries to a new WAL, and a Raft snapshot that covers them."""
    entries = cluster.bootstrap_entries()
    metadata = raftpb.SnapshotMetadata(
        conf_state=cluster.conf_state(), index=len(entries), term=BOOTSTRAP_TERM
    )
    wal = Wal.create(wal_path, cluster.metadata(own.id))
    try:
        wal.save(raftpb.HardState(term=BOOTSTRAP_TERM), entries)
        wal.save_commit(metadata.index)
        snapshots.save(raftpb.Snapshot(metadata=metadata))
        wal.save_snapshot(metadata.index, metadata.term, metadata.conf_state)
    finally:
        wal.close()
