"""Startup of a simulated member, with the server's own recovery code and wiring.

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

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import TYPE_CHECKING
from unittest.mock import patch

from etcd_pinwheel.server_stub.apply import leases
from etcd_pinwheel.server_stub.cluster.membership import Cluster, ClusterMember
from etcd_pinwheel.server_stub.config import Settings
from etcd_pinwheel.server_stub.member import boot
from etcd_pinwheel.server_stub.member import member as wiring
from etcd_pinwheel.server_stub.member.compactor import Compactor
from etcd_pinwheel.server_stub.member.joining import (
    FirstStart,
    JoinRefused,
    reject_second_bootstrap,
    take_identity,
)
from etcd_pinwheel.server_stub.member.publishing import publish
from etcd_pinwheel.server_stub.mvcc import index
from etcd_pinwheel.server_stub.raft.config import Config
from etcd_pinwheel.server_stub.replication import consensus
from etcd_pinwheel.server_stub.services import reads
from etcd_pinwheel.server_stub.storage.data_dir import DataDir
from etcd_pinwheel.server_stub.tls import PeerTls

from .peers import VirtualPeers
from .probes import ProbedReplica, ProbedWal
from .profile import Profile

if TYPE_CHECKING:
    from .member import Member
    from .world import RaftCluster

CLUSTER_ID = 0xC1


class StartRefused(Exception):
    """The member must not start. The message gives the reason."""


class _Settings(Settings):
    request_timeout_seconds = 1.5
    """Short enough for requests to time out within a run."""


@contextmanager
def simulated_server(profile: Profile) -> Iterator[None]:
    """Make the server create the probes and the virtual transport, and set its fixed limits."""
    config = partial(
        Config,
        max_message_bytes=profile.max_message_bytes,
        max_inflight_messages=profile.max_inflight_messages,
    )
    with ExitStack() as stack:
        for module, name, value in (
            (boot, "Wal", ProbedWal),
            (boot, "Replica", ProbedReplica),
            (wiring, "Peers", VirtualPeers),
            (boot, "Config", config),
            (reads, "ReadQueue", partial(reads.ReadQueue, retry_seconds=0.15)),
            (consensus, "_CLOCK_RESOLUTION", 1e-9),  # it depends on the machine
            (index, "KEYS_PER_SLICE", 1),  # an entry with several keys takes several slices
            (leases, "KEYS_PER_SLICE", 1),
        ):
            stack.enter_context(patch.object(module, name, value))
        yield


def start_server(member: Member) -> wiring.Member:
    """Recover a member from its disk and start it, or raise :class:`StartRefused`."""
    world, settings = member.world, _settings_of(member)
    compactor = Compactor(settings.compaction_sleep_interval_seconds)
    with ExitStack() as cleanup:
        data_dir = DataDir.open(settings.data_dir)
        cleanup.callback(data_dir.close)
        booted = boot.boot(
            settings,
            data_dir,
            None if data_dir.has_wal else _first_start(world, member.id),
            clock=member.process.monotonic,
            random=world.random.randrange,
            on_compaction=compactor.add,
        )
        cleanup.pop_all()
    server = wiring.Member(settings, data_dir, booted, compactor, PeerTls())
    server.backend.start()
    server.peers.start(server.peer_messages)
    server.consensus.start(server.raft_events)
    for task in (
        server.proposals.run_expiry(),
        server.lease_expiry.run(),
        server.watcher_sync.sync(),
        server.snapshots.run(),
        compactor.run(server.backend),
        publish(server.id, settings, server.proposals),
    ):
        server.background.start(task)
    return server


def _settings_of(member: Member) -> Settings:
    profile = member.world.profile
    tick_ms = round(profile.tick_seconds * 1000)
    return _Settings(
        name=member.name,
        data_dir=member.disk.path,
        advertise_client_urls=(f"http://{member.name}:2379",),
        heartbeat_interval_ms=tick_ms,
        election_timeout_ms=profile.election_ticks * tick_ms,
        pre_vote=profile.pre_vote,
        snapshot_count=profile.snapshot_every,
        snapshot_catchup_entries=profile.catch_up_entries,
        backend_batch_interval_seconds=profile.backend_commit_seconds,
        max_wals=2,
        max_learners=2,
    )


def _first_start(world: RaftCluster, member_id: int) -> FirstStart:
    """Return the identity of a member with an empty disk, unless its peers say it is not new."""
    infos, cluster = world.cluster_infos(member_id), initial_cluster(world.initial_members)
    is_bootstrapping = member_id in world.initial_members
    try:
        if is_bootstrapping:
            for info in infos:
                reject_second_bootstrap(cluster, member_of(member_id), info)
        else:
            if not infos:
                raise StartRefused("no member can be asked about the cluster")
            newest = max(infos, key=lambda info: max(each.id for each in info.members))
            urls = {url: url for info in infos for each in info.members for url in each.peer_urls}
            cluster = Cluster(CLUSTER_ID, newest.members)
            take_identity(cluster, member_of(member_id), infos, urls)
    except JoinRefused as refused:
        raise StartRefused(str(refused)) from refused
    return FirstStart(member_id, cluster, is_bootstrapping)


def member_of(member_id: int, *, is_learner: bool = False) -> ClusterMember:
    """Return a member's entry in the member list."""
    return ClusterMember(member_id, (f"http://m{member_id}:2380",), is_learner=is_learner)


def initial_cluster(initial_members: tuple[int, ...]) -> Cluster:
    """Return the initial cluster."""
    return Cluster(CLUSTER_ID, tuple(member_of(each) for each in initial_members))
