"""Recovery of a member's state from disk.

A restart needs only the data directory. The write-ahead log has the member ID and the cluster ID.
The backend records the last applied entry, and the Raft configuration at that entry. Later entries
are replayed if they are known to be committed. The leader decides about the rest.
"""

import logging
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from typing import Final

from google.protobuf.message import DecodeError

from ...base.files import move, sync_directory
from ...protos import raftpb
from ...protos.etcdserverpb import Metadata
from ..apply.applier import Applier
from ..apply.leases import recover_leases
from ..apply.membership import Membership
from ..apply.quota import Quota
from ..cluster.membership import BOOTSTRAP_TERM
from ..cluster.standalone import standalone
from ..config import Settings
from ..lease.lessor import Lessor
from ..mvcc.backend import Bucket
from ..mvcc.compaction import Compaction
from ..mvcc.watchable import WatchableStore
from ..raft.config import Config
from ..raft.core import Raft
from ..raft.log import Log
from ..replication.change_log import log_changes
from ..replication.replica import Replica
from ..replication.state_transfer import received_path, remove_received
from ..storage.backend import BackendDamaged, LmdbBackend, map_size_for
from ..storage.data_dir import DataDir, DataDirError
from ..storage.position import CONSISTENT_INDEX_KEY, position_of
from ..storage.wal import Wal, WalContents, WalEnd, read_whole_wal
from ..storage.wal_reader import WAL_RECOVERY
from .joining import FirstStart

log = logging.getLogger(__name__)

REPLAY_BATCH_ENTRIES: Final = 1024


@dataclass(frozen=True, slots=True)
class Booted:
    """The recovered stateful components of a member. The caller must close them."""

    cluster_id: int
    backend: LmdbBackend
    wal: Wal
    replica: Replica
    store: WatchableStore
    lessor: Lessor


def min_lease_ttl_seconds(election_timeout_ms: int) -> int:
    """Return the shortest TTL that outlives an election, as etcd computes it."""
    return ceil(3 * election_timeout_ms / 2 / 1000)


def boot(
    settings: Settings,
    data_dir: DataDir,
    first: FirstStart | None,
    *,
    clock: Callable[[], float],
    random: Callable[[int], int],
    on_compaction: Callable[[Compaction], None],
) -> Booted:
    """Open the data directory, and replay the entries that are known to be committed.

    ``first`` describes the member if the directory is empty, and is None otherwise. ``random(n)``
    returns an integer from 0 to n-1. Raises ``DataDirError``, ``BackendError``, ``WalCorrupt``,
    ``WalFailed`` or ``LogLost``.
    """
    with ExitStack() as cleanup:
        opened = found = None
        if first is not None:
            opened = _create_log(settings, data_dir, first)
            cleanup.callback(opened[0].close)
        else:
            data_dir.lock_log()
            found = read_whole_wal(data_dir.wal_path)
            finish_installation(data_dir.snap_path, found[0].committed_snapshots())
        is_complete = found is not None and found[0].has_all_entries and not _is_restored(found[0])
        with _with_recovery_advice(data_dir.store_path, is_complete):
            backend = LmdbBackend(
                data_dir.store_path,
                map_size_bytes=map_size_for(settings.quota_backend_bytes),
                batch_interval_s=settings.backend_batch_interval_seconds,
                batch_limit=settings.backend_batch_limit,
            )
        cleanup.callback(backend.close)
        if found is not None:
            opened = _open_log(settings, data_dir, backend, found)
        assert opened is not None
        wal, start, contents = opened
        cleanup.callback(wal.close)
        if contents.hard_state.term > BOOTSTRAP_TERM:
            data_dir.confirm()  # only a confirmed initial member reaches a later term
        metadata = Metadata.FromString(contents.metadata)
        with _with_recovery_advice(data_dir.store_path, is_complete):
            applier, store, lessor = _load_state(
                settings, backend, metadata.ClusterID, on_compaction
            )
        if settings.force_new_cluster:
            _force_new_cluster(metadata.NodeID, applier, wal, contents)
        raft_log = Log(contents.entries, compacted=start, stored=wal.large)
        raft = _create_raft(
            settings, metadata.NodeID, raft_log, contents.hard_state, applier, random
        )
        replica = Replica(
            raft,
            applier,
            snapshot_every=settings.snapshot_count,
            catch_up_entries=settings.snapshot_catchup_entries,
        )
        raft.snapshot = replica.snapshot
        while done := replica.apply(REPLAY_BATCH_ENTRIES, clock(), request_of=lambda _: None):
            log_changes(replica.raft.id, done)
            backend.start_commit_if_full()
        cleanup.pop_all()
    return Booted(metadata.ClusterID, backend, wal, replica, store, lessor)


def _is_restored(contents: WalContents) -> bool:
    """Return whether the log starts with a restore, whose data exists only in the store.

    ``restore`` records a snapshot before the first election. A new member does so only if its
    ``--snapshot-count`` is no larger than the cluster, and is then treated as restored too.
    """
    return any(term == BOOTSTRAP_TERM for _, term in contents.committed_snapshots())


@contextmanager
def _with_recovery_advice(store: Path, log_is_complete: bool) -> Iterator[None]:
    """Add recovery advice, which depends on the log, to the error for a damaged store."""
    try:
        yield
    except (BackendDamaged, DecodeError) as error:
        reason = error.reason if isinstance(error, BackendDamaged) else f"is damaged: {error}"
        if log_is_complete:
            advice = f"the log is complete: move {store} away and restart to rebuild the store"
        else:
            advice = (
                "the log is too short to rebuild the store: restore a snapshot, or remove this"
                " member from its cluster and add it again with an empty directory"
            )
        raise BackendDamaged(store, f"{reason}; {advice}") from error


def _create_log(
    settings: Settings, data_dir: DataDir, first: FirstStart
) -> tuple[Wal, tuple[int, int], WalContents]:
    """Create the log. An initial member's log adds all initial members; any other's is empty."""
    if data_dir.store_path.exists():
        raise DataDirError(
            data_dir.wal_path,
            "the log is missing, and the store alone may be incomplete. Check --wal-dir."
            f" {WAL_RECOVERY}",
        )
    data_dir.lock_log()
    if data_dir.has_wal:
        raise DataDirError(data_dir.wal_path, "another process has created a log there")
    metadata = first.cluster.metadata(first.own_id)
    entries = first.cluster.bootstrap_entries() if first.is_bootstrapping else []
    if len(entries) > 1:
        data_dir.mark_unconfirmed()
    wal = Wal.create(data_dir.wal_path, metadata, entries, fsync=not settings.unsafe_no_fsync)
    return wal, (0, 0), WalContents(metadata, wal.hard_state, entries)


def finish_installation(snap_path: Path, marks: list[tuple[int, int]]) -> None:
    """Finish installing a received snapshot, if a crash came after the log had recorded it.

    ``marks`` has the index and term of each snapshot in the log. Raises ``BackendError`` or
    ``OSError``.
    """
    if not marks:
        return
    newest, _ = max(marks)
    received = received_path(snap_path, newest)
    if received.exists() and position_of(received).index == newest:
        move(received, snap_path / "db")
        sync_directory(snap_path)
        log.info("finished installing a snapshot from another member", extra={"index": newest})
    remove_received(snap_path, newest)


def _open_log(
    settings: Settings,
    data_dir: DataDir,
    backend: LmdbBackend,
    found: tuple[WalContents, WalEnd],
) -> tuple[Wal, tuple[int, int], WalContents]:
    """Open the log after the newest snapshot that the store covers. Also return that snapshot."""
    applied_index = int.from_bytes(backend.get(Bucket.META, CONSISTENT_INDEX_KEY) or b"", "big")
    if not applied_index and _is_restored(found[0]):
        raise DataDirError(
            data_dir.path,
            f"the restored store is missing, and the log cannot rebuild it. {WAL_RECOVERY}",
        )
    start = max(
        (each for each in found[0].committed_snapshots() if each[0] <= applied_index),
        default=(0, 0),
    )
    wal, contents = Wal.open(
        data_dir.wal_path, start, found=found, fsync=not settings.unsafe_no_fsync
    )
    if contents.torn is not None:
        log.warning(
            "truncated a torn write at the end of the write-ahead log",
            extra={"path": contents.torn.path, "offset": contents.torn.offset},
        )
    first_index = contents.entries[0].Index if contents.entries else start[0] + 1
    last_index = contents.entries[-1].Index if contents.entries else start[0]
    if not first_index <= applied_index + 1 <= last_index + 1:
        wal.close()
        raise DataDirError(
            data_dir.path,
            f"the store is at index {applied_index}, but the log covers"
            f" {first_index} to {last_index}. {WAL_RECOVERY}",
        )
    return wal, start, contents


def _load_state(
    settings: Settings,
    backend: LmdbBackend,
    cluster_id: int,
    on_compaction: Callable[[Compaction], None],
) -> tuple[Applier, WatchableStore, Lessor]:
    """Load the applier, the store and the lessor from the backend."""
    lessor = Lessor(
        min_lease_ttl_seconds(settings.election_timeout_ms),
        retry_seconds=settings.request_timeout_seconds,
        checkpoints=settings.lease_checkpoints,
    )
    recover_leases(backend, lessor)
    store = WatchableStore(backend, lessor)
    if store.unfinished_compaction is not None:
        on_compaction(store.unfinished_compaction)
    membership = Membership(backend, cluster_id, settings.max_learners)
    quota = Quota(backend, settings.quota_backend_bytes)
    applier = Applier(
        backend,
        store,
        lessor,
        membership,
        quota,
        on_compaction,
        token_ttl_seconds=settings.auth_token_ttl_seconds,
    )
    return applier, store, lessor


def _force_new_cluster(own_id: int, applier: Applier, wal: Wal, contents: WalContents) -> None:
    """Append entries that remove all other members. Raises ``NotAMember`` or ``WalFailed``."""
    conf_state = applier.conf_state or applier.membership.cluster.conf_state()
    alone = standalone(own_id, conf_state, applier.index, contents.entries, contents.hard_state)
    log.warning(
        "forced a new cluster: removed all other members and dropped uncommitted entries",
        extra={
            "member": f"{own_id:x}",
            "given-up": len(contents.entries) - len(alone.kept),
            "removed": [
                f"{raftpb.ConfChange.FromString(each.Data).node_id:x}" for each in alone.added
            ],
        },
    )
    wal.save(None, alone.added)
    wal.save(alone.hard_state)
    contents.entries = [*alone.kept, *alone.added]
    contents.hard_state = alone.hard_state


def _create_raft(
    settings: Settings,
    own_id: int,
    entries: Log,
    hard_state: raftpb.HardState,
    applier: Applier,
    random: Callable[[int], int],
) -> Raft:
    """Create the Raft node from the log, with the configuration at the last applied entry."""
    entries.committed = entries.applying = entries.applied = applier.index
    hard_state.commit = max(hard_state.commit, applier.index)
    conf_state = applier.conf_state or applier.membership.cluster.conf_state()
    ticks = settings.election_timeout_ms // settings.heartbeat_interval_ms
    config = Config(id=own_id, election_ticks=ticks, pre_vote=settings.pre_vote)
    return Raft(config, entries, hard_state, conf_state, random)
