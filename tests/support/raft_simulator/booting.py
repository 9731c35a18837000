"""Startup of a simulated member from its disk, following the server's boot sequence.

These crash recovery cases are easy to break in the WAL and the startup code:

- A member that is killed during a save can read back data that is not on disk yet. A later power
  failure would lose a vote or an acknowledged entry, so the WAL is synced when it is opened.
- The commit index that is saved with a received snapshot must cover that snapshot.
- A restart can lose the commit index, and the member must not campaign with a configuration that is
  two changes old. A second membership change in the log therefore counts as proof that the first is
  committed.
- A log can be truncated at a snapshot, among entries that a later leader replaced. It must still
  open, and must not return those entries.
- A hard state that is saved late must not lower the commit index in the WAL, because the next start
  would treat that as corruption.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.apply.applier import CONSISTENT_INDEX_KEY, Applier
from etcd_pinwheel.server_stub.apply.leases import recover_leases
from etcd_pinwheel.server_stub.apply.membership import Membership
from etcd_pinwheel.server_stub.apply.quota import Quota
from etcd_pinwheel.server_stub.cluster.membership import Cluster, ClusterMember
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.member.joining import (
    JoinRefused,
    reject_second_bootstrap,
    take_identity,
)
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.mvcc.compaction import Compaction
from etcd_pinwheel.server_stub.mvcc.watchable import WatchableStore
from etcd_pinwheel.server_stub.raft.config import Config
from etcd_pinwheel.server_stub.raft.core import Raft
from etcd_pinwheel.server_stub.raft.log import Log
from etcd_pinwheel.server_stub.replication.replica import Replica
from etcd_pinwheel.server_stub.storage.wal import Wal, WalContents, read_whole_wal

from .disk import Disk

if TYPE_CHECKING:
    from .world import RaftCluster

CLUSTER_ID = 0xC1
LEASE_TTL_SECONDS = 1
MAX_LEARNERS = 2


class StartRefused(Exception):
    """The member must not start. The message gives the reason."""


@dataclass(slots=True)
class Parts:
    """The components of a running member."""

    wal: Wal
    contents: WalContents
    raft: Raft
    replica: Replica
    applier: Applier
    store: WatchableStore
    lessor: Lessor
    membership: Membership
    compactions: list[Compaction]


def member_of(member_id: int, *, is_learner: bool = False) -> ClusterMember:
    """Return a member's entry in the member list."""
    return ClusterMember(member_id, (f"http://m{member_id}:2380",), is_learner=is_learner)


def boot(world: RaftCluster, member_id: int, disk: Disk) -> Parts:
    """Start from a disk, which is formatted first if the member is new.

    Raises :class:`StartRefused`, or the WAL's error for damage that no crash can cause.
    """
    directory = disk.path / "wal"
    bootstrapping = initial_cluster(world.initial_members)
    if not directory.exists():
        _check_first_start(world, member_id, bootstrapping)
        disk.path.mkdir(exist_ok=True)
        metadata = bootstrapping.metadata(member_id)
        options = {"segment_bytes": world.profile.segment_bytes, "segment_type": disk.segment_type}
        Wal.create(directory, metadata, **options).close()  # type: ignore[arg-type]
    wal, contents, start = _open_log(world, disk)
    if not contents.entries and start == (0, 0) and member_id in world.initial_members:
        contents.entries = bootstrapping.bootstrap_entries()
        contents.hard_state = raftpb.HardState(term=1, commit=len(contents.entries))
        world.rules.durable[member_id].may_save(contents.entries)
        wal.save(contents.hard_state, contents.entries)
    return _assemble(world, member_id, disk, wal, contents, start)


def _check_first_start(world: RaftCluster, member_id: int, bootstrapping: Cluster) -> None:
    """Raise :class:`StartRefused` if the peers say that a member with an empty disk is not new."""
    infos = world.cluster_infos(member_id)
    try:
        if member_id in world.initial_members:
            for info in infos:
                reject_second_bootstrap(bootstrapping, member_of(member_id), info)
        else:
            if not infos:
                raise StartRefused("no member can be asked about the cluster")
            newest = max(infos, key=lambda info: max(each.id for each in info.members))
            urls = {url: url for info in infos for each in info.members for url in each.peer_urls}
            there = Cluster(CLUSTER_ID, newest.members)
            take_identity(there, member_of(member_id), infos, urls)
    except JoinRefused as refused:
        raise StartRefused(str(refused)) from refused


def initial_cluster(initial_members: tuple[int, ...]) -> Cluster:
    """Return the initial cluster."""
    return Cluster(CLUSTER_ID, tuple(member_of(each) for each in initial_members))


def _open_log(world: RaftCluster, disk: Disk) -> tuple[Wal, WalContents, tuple[int, int]]:
    directory = disk.path / "wal"
    found = read_whole_wal(directory)
    _finish_install(disk, found[0].committed_snapshots())
    stored = disk.backend.get(Bucket.META, CONSISTENT_INDEX_KEY) or b""
    in_store = int.from_bytes(stored, "big")
    covered = [each for each in found[0].committed_snapshots() if each[0] <= in_store]
    start = max(covered, default=(0, 0))
    wal, contents = Wal.open(
        directory,
        start,
        found=found,
        segment_bytes=world.profile.segment_bytes,
        segment_type=disk.segment_type,
    )
    return wal, contents, start


def _finish_install(disk: Disk, snapshots: list[tuple[int, int]]) -> None:
    """Finish installing a received snapshot, if a crash interrupted the installation."""
    stored = disk.backend.get(Bucket.META, CONSISTENT_INDEX_KEY) or b""
    for index, term in reversed(snapshots):
        state = disk.arrived.get((index, term))
        if index > int.from_bytes(stored, "big") and state is not None:
            disk.backend.become(state)
            break
    disk.arrived.clear()


def _assemble(
    world: RaftCluster,
    member_id: int,
    disk: Disk,
    wal: Wal,
    contents: WalContents,
    start: tuple[int, int],
) -> Parts:
    backend, profile = disk.backend, world.profile
    lessor = Lessor(LEASE_TTL_SECONDS, retry_seconds=1.0)
    recover_leases(backend, lessor)
    store = WatchableStore(backend, lessor)
    compactions: list[Compaction] = []
    if store.unfinished_compaction is not None:
        compactions.append(store.unfinished_compaction)
    membership = Membership(backend, CLUSTER_ID, MAX_LEARNERS)
    quota = Quota(backend, 1 << 40)
    applier = Applier(backend, store, lessor, membership, quota, compactions.append)
    log = Log(contents.entries, compacted=start, stored=contents.large)
    log.committed = log.applying = log.applied = max(applier.index, start[0])
    config = Config(
        id=member_id,
        election_ticks=profile.election_ticks,
        pre_vote=profile.pre_vote,
        max_message_bytes=profile.max_message_bytes,
        max_inflight_messages=profile.max_inflight_messages,
    )
    replicas: list[Replica] = []
    raft = Raft(
        config,
        log,
        contents.hard_state,
        applier.conf_state or raftpb.ConfState(),
        world.random.randrange,
        lambda: replicas[0].snapshot(),
    )
    replica = Replica(
        raft,
        applier,
        snapshot_every=profile.snapshot_every,
        catch_up_entries=profile.catch_up_entries,
    )
    replicas.append(replica)
    return Parts(wal, contents, raft, replica, applier, store, lessor, membership, compactions)
