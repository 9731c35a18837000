"""``restore``: makes a new cluster from a snapshot. Keys, revisions and leases stay.

Every member of the new cluster is restored from the same file, with the same ``--initial-cluster``
and its own name. All ids are new, so that no member of the old cluster can join the new one.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final

from ...protos import raftpb
from ..bbolt.reader import BboltDamaged
from ..cluster.membership import (
    FOUNDING_TERM,
    Cluster,
    ClusterMember,
    save_members,
)
from ..config.restore_command import RestoreRequest
from ..mvcc.backend import CLUSTER_KEYS, Backend, Bucket
from ..mvcc.restoring import bump_revision
from ..storage.backend import BackendError, LmdbBackend, map_size_for
from ..storage.data_dir import DataDirError, is_bbolt, locked_directory
from ..storage.directories import DIRECTORY_MODE, sync_directory
from ..storage.etcd_format import NameTooLong, load
from ..storage.lmdb_pages import PageDamaged, check_pages
from ..storage.position import CONF_STATE_KEY, CONSISTENT_INDEX_KEY, TERM_KEY
from ..storage.read_only import ReadOnlyBackend
from ..storage.snapshot import SnapshotFiles
from ..storage.snapshot_status import DIGEST_BYTES, PAGE_BYTES
from ..storage.wal import Wal, WalFailed
from .joining import JoinRefused, check_founding, resolve

_BLOCK_BYTES: Final = 1 << 20


class RestoreError(Exception):
    """The snapshot cannot be restored, or not to this directory."""


class _NoSnapshot(Exception):
    """A file that is damaged or has no store; the text continues "it"."""


def run(request: RestoreRequest) -> bool:
    """Run the command ``restore``: print the result; return whether it succeeded."""
    try:
        own = asyncio.run(restore(request))
    except (RestoreError, JoinRefused, BackendError, DataDirError, WalFailed, OSError) as error:
        print(f"restore: {error}", file=sys.stderr)
        return False
    cluster = Cluster.initial(request.settings)
    print(
        f"restored {request.file} to {request.settings.data_dir}"
        f" as member {own.id:x} of cluster {cluster.id:x}"
    )
    return True


async def restore(request: RestoreRequest) -> ClusterMember:
    """Make a data directory from a snapshot file; return its member.

    The directory appears whole or not at all. Another process that restores to the same one, or
    runs with the same log, is not harmed. Raises ``RestoreError``, ``JoinRefused`` (the flags
    contradict each other), ``BackendError``, ``DataDirError``, ``WalFailed``, ``OSError``.
    """
    settings = request.settings
    own = await check_founding(settings, resolve)
    beside = settings.data_dir.with_name(settings.data_dir.name + ".restoring")
    made_in = (beside,) if settings.wal_dir is None else (beside, settings.wal_dir)
    with ExitStack() as holds:
        for directory in made_in:
            holds.enter_context(locked_directory(directory))
        for directory in (settings.data_dir, settings.wal_path):
            _refuse_filled(directory)
        _empty(beside)
        try:
            _build(request, own, beside)
            with suppress(FileNotFoundError):
                settings.data_dir.rmdir()
            beside.rename(settings.data_dir)
        except BaseException:
            for directory in made_in:
                _empty(directory)
            raise
        sync_directory(settings.data_dir.parent)
    return own


def _empty(directory: Path) -> None:
    """Remove the contents of a directory, but not itself: it may be a mount, and it is locked."""
    with suppress(OSError):
        for inner in directory.iterdir():
            if inner.is_dir() and not inner.is_symlink():
                shutil.rmtree(inner, ignore_errors=True)
            else:
                inner.unlink(missing_ok=True)


def _refuse_filled(directory: Path) -> None:
    try:
        if not directory.exists() or not any(directory.iterdir()):
            return
    except OSError as error:
        raise RestoreError(f"cannot restore to {directory}: {error.strerror}") from error
    raise RestoreError(f"cannot restore to {directory}: it is not empty")


def _build(request: RestoreRequest, own: ClusterMember, data_dir: Path) -> None:
    settings = request.settings
    snap_path = data_dir / "member" / "snap"
    snap_path.mkdir(parents=True, mode=DIRECTORY_MODE)
    store = snap_path / "db"
    copy_checked(request.file, store, skip_hash_check=request.skip_hash_check)
    cluster = Cluster.initial(settings)
    try:
        backend = _load_from_etcd(store) if is_bbolt(store) else _open(store)
    except _NoSnapshot as error:
        raise RestoreError(f"{request.file} is no snapshot of a store: it {error}") from error
    except BboltDamaged as error:
        raise RestoreError(f"{request.file} is damaged: {error}") from error
    except NameTooLong as error:
        raise RestoreError(f"cannot restore {request.file}: it has {error}") from error
    try:
        refound(backend, cluster)
        if request.bump_revision:
            bump_revision(backend, request.bump_revision)
        backend.commit()
    finally:
        backend.close()
    wal_path = settings.wal_dir if settings.wal_dir is not None else data_dir / "member" / "wal"
    _write_log(wal_path, SnapshotFiles(snap_path), cluster, own)


def _open(store: Path) -> LmdbBackend:
    """Open a copy in the server's own format, which snapshots had up to version 0.2."""
    _refuse_foreign(store)
    return LmdbBackend(store, map_size_bytes=map_size_for(store.stat().st_size))


def _load_from_etcd(store: Path) -> LmdbBackend:
    """Replace a copy in etcd's format by a store with the same contents."""
    source = store.with_name("from-etcd")
    store.rename(source)
    backend = LmdbBackend(store, map_size_bytes=map_size_for(source.stat().st_size))
    try:
        load(source, backend)
    except BaseException:
        backend.abandon()
        backend.close()
        raise
    source.unlink()
    return backend


def _refuse_foreign(store: Path) -> None:
    """Raise ``_NoSnapshot`` for a damaged file, and for one that no member has written."""
    try:
        check_pages(store)
        with ReadOnlyBackend(store) as copy:
            if copy.get(Bucket.META, CONSISTENT_INDEX_KEY) is None:
                raise _NoSnapshot("holds no store")
    except PageDamaged as damaged:
        raise _NoSnapshot(f"is damaged: {damaged}") from damaged
    except BackendError as error:
        raise _NoSnapshot(error.reason) from error


def copy_checked(source: Path, target: Path, *, skip_hash_check: bool = False) -> None:
    """Copy a snapshot without the SHA-256 at its end, and check the copy against that.

    A store is a whole number of pages, so 32 extra bytes are a digest. The copy is durable on
    return. Raises ``RestoreError``.
    """
    with _explained("read", source):
        file = source.open("rb")
    with file, _explained("write", target), target.open("xb") as copy:
        size_bytes = os.fstat(file.fileno()).st_size
        has_digest = _has_digest(source, size_bytes, skip_hash_check)
        found = _copy(file, copy, size_bytes - DIGEST_BYTES * has_digest)
        expected = file.read()
        os.fsync(copy.fileno())
    if has_digest and found != expected and not skip_hash_check:
        text = f"expected sha256 {expected.hex()}, got {found.hex()}"
        raise RestoreError(f"{source} is damaged: {text}")


@contextmanager
def _explained(what: str, path: Path) -> Iterator[None]:
    """Convert errors of the system to ``RestoreError``."""
    try:
        yield
    except OSError as error:
        raise RestoreError(f"cannot {what} {path}: {error.strerror}") from error


def _has_digest(source: Path, size_bytes: int, skip_hash_check: bool) -> bool:
    past_pages = size_bytes % PAGE_BYTES
    if past_pages not in (0, DIGEST_BYTES) or size_bytes < PAGE_BYTES:
        raise RestoreError(
            f"{source} is cut short, or no snapshot: {size_bytes} bytes are not whole pages"
        )
    if past_pages == 0 and not skip_hash_check:
        raise RestoreError(
            f"{source} has no digest at its end: it was not made by a snapshot, or is cut short."
            " If it is a copy of member/snap/db of a stopped member, give --skip-hash-check"
        )
    return past_pages == DIGEST_BYTES


def _copy(file: BinaryIO, copy: BinaryIO, left_bytes: int) -> bytes:
    """Copy this many bytes; return their SHA-256."""
    digest = hashlib.sha256()
    while left_bytes:
        with _explained("read", Path(file.name)):
            block = file.read(min(_BLOCK_BYTES, left_bytes))
        if not block:
            raise RestoreError(f"{file.name} became shorter while it was read")
        digest.update(block)
        copy.write(block)
        left_bytes -= len(block)
    copy.flush()
    return digest.digest()


def refound(backend: Backend, cluster: Cluster) -> None:
    """Turn a store into that of a new cluster, at its first start.

    It gets what applying ``cluster.bootstrap_entries()`` writes. The old members and the ids of
    removed ones are deleted: they mean nothing in the new cluster.
    """
    for bucket in (Bucket.MEMBERS, Bucket.MEMBERS_REMOVED):
        for key, _ in backend.range(bucket, b"", None):
            backend.delete(bucket, key)
    for key in CLUSTER_KEYS:
        backend.delete(Bucket.CLUSTER, key)
    save_members(backend, cluster.members)
    index = len(cluster.members)
    backend.put(Bucket.META, CONSISTENT_INDEX_KEY, index.to_bytes(8, "big"))
    backend.put(Bucket.META, TERM_KEY, FOUNDING_TERM.to_bytes(8, "big"))
    backend.put(Bucket.META, CONF_STATE_KEY, cluster.conf_state().SerializeToString())


def _write_log(
    wal_path: Path, snapshots: SnapshotFiles, cluster: Cluster, own: ClusterMember
) -> None:
    """Write the log that leads to the store, and the snapshot of it."""
    entries = cluster.bootstrap_entries()
    metadata = raftpb.SnapshotMetadata(
        conf_state=cluster.conf_state(), index=len(entries), term=FOUNDING_TERM
    )
    wal = Wal.create(wal_path, cluster.metadata(own.id))
    try:
        wal.save(raftpb.HardState(term=FOUNDING_TERM), entries)
        wal.save_commit(metadata.index)
        snapshots.save(raftpb.Snapshot(metadata=metadata))
        wal.save_snapshot(metadata.index, metadata.term, metadata.conf_state)
    finally:
        wal.close()
