"""Restoring a member's state from its disk.

A restart needs only the data directory. The log has the ids of the member and its cluster; the
backend says up to which entry it has the log, and with which configuration. The log from there on
is applied again as far as it is known to be committed; the rest is up to the leader.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from typing import Final

from google.protobuf.message import DecodeError

from ...protos import raftpb
from ...protos.etcdserverpb import Metadata
from ..apply.applier import Applier
from ..apply.leases import recover_leases
from ..apply.membership import Membership
from ..apply.quota import Quota
from ..cluster.membership import FOUNDING_TERM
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
from ..storage.directories import sync_directory
from ..storage.position import CONSISTENT_INDEX_KEY, position_of
from ..storage.wal import Wal, WalContents, WalEnd, read_whole_wal
from .joining import FirstStart

log = logging.getLogger(__name__)

REPLAYED_AT_ONCE: Final = 1024


@dataclass(frozen=True, slots=True)
class Booted:
    """The parts of a member that have state, as they were; the caller closes them."""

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
    """Open the disk, and apply the entries that are known to be committed.

    ``first`` describes the member if the directory is empty, else it is None. ``random(n)`` draws
    from 0..n-1. Raises ``DataDirError``, ``BackendError``, ``WalCorrupt``, ``WalFailed``,
    ``LogLost``.
    """
    with ExitStack() as undoing:
        opened = found = None
        if first is not None:
            opened = _make_log(settings, data_dir, first)
            undoing.callback(opened[0].close)
        else:
            data_dir.lock_log()
            found = read_whole_wal(data_dir.wal_path)
            finish_installation(data_dir.snap_path, found[0].committed_snapshots())
        is_whole = found is not None and found[0].has_all_entries
        with _explaining_damage(data_dir.store_path, is_whole):
            backend = LmdbBackend(
                data_dir.store_path,
                map_size_bytes=map_size_for(settings.quota_backend_bytes),
                batch_interval_s=settings.backend_batch_interval_seconds,
                batch_limit=settings.backend_batch_limit,
            )
        undoing.callback(backend.close)
        if found is not None:
            opened = _open_log(settings, data_dir, backend, found)
        assert opened is not None
        wal, start, contents = opened
        undoing.callback(wal.close)
        if contents.hard_state.term > FOUNDING_TERM:
            data_dir.confirm()  # only a confirmed founder takes part, and this one has
        metadata = Metadata.FromString(contents.metadata)
        with _explaining_damage(data_dir.store_path, is_whole):
            applier, store, lessor = _state(settings, backend, metadata.ClusterID, on_compaction)
        if settings.force_new_cluster:
            _go_on_alone(metadata.NodeID, applier, wal, contents)
        log_so_far = Log(contents.entries, compacted=start, stored=wal.large)
        raft = _raft(settings, metadata.NodeID, log_so_far, contents.hard_state, applier, random)
        replica = Replica(
            raft,
            applier,
            snapshot_every=settings.snapshot_count,
            catch_up_entries=settings.snapshot_catchup_entries,
        )
        raft.snapshot = replica.snapshot
        while done := replica.apply(REPLAYED_AT_ONCE, clock(), request_of=lambda _: None):
            log_changes(replica.raft.id, done)
            backend.start_commit_if_full()
        undoing.pop_all()
    return Booted(metadata.ClusterID, backend, wal, replica, store, lessor)


@contextmanager
def _explaining_damage(store: Path, log_is_whole: bool) -> Iterator[None]:
    """Add to the error for a damaged store how to recover, which depends on the log."""
    try:
        yield
    except (BackendDamaged, DecodeError) as error:
        reason = error.reason if isinstance(error, BackendDamaged) else f"is damaged: {error}"
        if log_is_whole:
            way_out = f"the log is whole: move {store} away and start again, to have it rebuilt"
        else:
            way_out = (
                "the log does not go back to its beginning: restore a snapshot, or remove this"
                " member from its cluster and add it again with an empty directory"
            )
        raise BackendDamaged(store, f"{reason}; {way_out}") from error


def _make_log(
    settings: Settings, data_dir: DataDir, first: FirstStart
) -> tuple[Wal, tuple[int, int], WalContents]:
    """Make the log of a first start: a founder's begins with all founders, a joiner's is empty."""
    if data_dir.store_path.exists():
        raise DataDirError(data_dir.wal_path, "the log is missing; the store alone is not it")
    data_dir.lock_log()
    if data_dir.has_wal:
        raise DataDirError(data_dir.wal_path, "another process has made a log there")
    metadata = first.cluster.metadata(first.own_id)
    entries = first.cluster.bootstrap_entries() if first.is_founding else []
    if len(entries) > 1:
        data_dir.mark_unconfirmed()
    wal = Wal.create(data_dir.wal_path, metadata, entries, fsync=not settings.unsafe_no_fsync)
    return wal, (0, 0), WalContents(metadata, wal.hard_state, entries)


def finish_installation(snap_path: Path, marks: list[tuple[int, int]]) -> None:
    """Finish installing a received state that the log already starts with, after a crash.

    ``marks`` are the snapshots in the log, as (index, term). Raises ``BackendError``, ``OSError``.
    """
    if not marks:
        return
    newest, _ = max(marks)
    received = received_path(snap_path, newest)
    if received.exists() and position_of(received).index == newest:
        received.replace(snap_path / "db")
        sync_directory(snap_path)
        log.info("finished installing the state of another member", extra={"index": newest})
    remove_received(snap_path, newest)


def _open_log(
    settings: Settings,
    data_dir: DataDir,
    backend: LmdbBackend,
    found: tuple[WalContents, WalEnd],
) -> tuple[Wal, tuple[int, int], WalContents]:
    """Open the log after the newest snapshot that the store covers; return that snapshot, too."""
    in_store = int.from_bytes(backend.get(Bucket.META, CONSISTENT_INDEX_KEY) or b"", "big")
    start = max(
        (each for each in found[0].committed_snapshots() if each[0] <= in_store), default=(0, 0)
    )
    wal, contents = Wal.open(
        data_dir.wal_path, start, found=found, fsync=not settings.unsafe_no_fsync
    )
    if contents.torn is not None:
        log.warning(
            "cut an unfinished write off the write-ahead log",
            extra={"path": contents.torn.path, "offset": contents.torn.offset},
        )
    first_index = contents.entries[0].Index if contents.entries else start[0] + 1
    last_index = contents.entries[-1].Index if contents.entries else start[0]
    if not first_index <= in_store + 1 <= last_index + 1:
        wal.close()
        raise DataDirError(
            data_dir.path,
            f"the store has entry {in_store} but the log has {first_index} to {last_index}",
        )
    return wal, start, contents


def _state(
    settings: Settings,
    backend: LmdbBackend,
    cluster_id: int,
    on_compaction: Callable[[Compaction], None],
) -> tuple[Applier, WatchableStore, Lessor]:
    """Restore what is stored in the backend."""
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


def _go_on_alone(own_id: int, applier: Applier, wal: Wal, contents: WalContents) -> None:
    """Remove all other members, in the log. Raises ``NotAMember``, ``WalFailed``."""
    conf_state = applier.conf_state or applier.membership.cluster.conf_state()
    alone = standalone(own_id, conf_state, applier.index, contents.entries, contents.hard_state)
    log.warning(
        "going on alone: removed all other members, dropped uncommitted entries",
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


def _raft(
    settings: Settings,
    own_id: int,
    entries: Log,
    hard_state: raftpb.HardState,
    applier: Applier,
    random: Callable[[int], int],
) -> Raft:
    """Make Raft with the log, and with the configuration as of the last applied entry."""
    entries.committed = entries.applying = entries.applied = applier.index
    hard_state.commit = max(hard_state.commit, applier.index)
    conf_state = applier.conf_state or applier.membership.cluster.conf_state()
    ticks = settings.election_timeout_ms // settings.heartbeat_interval_ms
    config = Config(id=own_id, election_ticks=ticks, pre_vote=settings.pre_vote)
    return Raft(config, entries, hard_state, conf_state, random)
