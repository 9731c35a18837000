"""Real processes with real faults: the histories of their clients are strictly serializable.

Each test runs eight clients and four watches against three members, injects a fault, and checks the
history: strict serializability of all answers, and all guarantees of the watches.
"""

import random
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

import pytest

from benchmarks.support.real_etcd import BUILT
from etcd_pinwheel import Client, OutcomeUnknown
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.consistency.workload import TIMEOUT_SECONDS, Workload
from tests.support.faults.torn_wal import tear
from tests.support.mixed_clusters import assert_alike, let_lead
from tests.support.real_etcds import ETCD, release

pytestmark = pytest.mark.process

CALM_SECONDS = 0.7
FAULT_SECONDS = 2.5
SHORT_LOG = ("--snapshot-count=100", "--snapshot-catchup-entries=20")
FAST_ELECTIONS = ("--heartbeat-interval=50", "--election-timeout=500")


class LoadedCluster:
    """A cluster under load, and its faults."""

    def __init__(self, cluster: LocalCluster, rng: random.Random) -> None:
        self.cluster = cluster
        self.rng = rng
        self.compacted = 0
        """The highest revision that may have been compacted."""

    @property
    def leader(self) -> AnyMember:
        return self.cluster.wait_for_leader()

    @property
    def follower(self) -> AnyMember:
        leader = self.leader
        return self.rng.choice([each for each in self.cluster if each is not leader])

    def run_for(self, seconds: float) -> None:
        """Keep the load running for about this long."""
        time.sleep(seconds * self.rng.uniform(0.7, 1.3))


def kill_the_leader(harness: LoadedCluster) -> None:
    for _ in range(2):
        leader = harness.leader
        leader.kill()
        harness.run_for(FAULT_SECONDS / 2)
        leader.restart()
        harness.run_for(CALM_SECONDS)


def kill_all(harness: LoadedCluster) -> None:
    """Kill all members at once; each restarts with a torn log."""
    for _ in range(2):
        for member in harness.cluster:
            member.kill()
        for member in harness.cluster:
            tear(member)
        harness.cluster.start()
        harness.run_for(FAULT_SECONDS)


def kill_a_follower_for_long(harness: LoadedCluster) -> None:
    """So long that it needs a snapshot afterwards, not just the log."""
    follower = harness.follower
    follower.kill()
    harness.run_for(2 * FAULT_SECONDS)
    follower.restart()
    harness.run_for(CALM_SECONDS)


def pause_the_leader(harness: LoadedCluster) -> None:
    """When it resumes, it still believes that it is the leader."""
    for _ in range(2):
        leader = harness.leader
        leader.pause()
        harness.run_for(FAULT_SECONDS)
        leader.resume()
        harness.run_for(CALM_SECONDS)


def pause_each_member(harness: LoadedCluster) -> None:
    for member in harness.cluster:
        member.pause()
        harness.run_for(0.3)
        member.resume()
        harness.run_for(0.2)


def isolate_the_leader(harness: LoadedCluster) -> None:
    for resets in (False, True):
        harness.cluster.isolate(harness.leader, resets=resets)
        harness.run_for(FAULT_SECONDS)
        harness.cluster.heal()
        harness.run_for(CALM_SECONDS)


def isolate_a_follower(harness: LoadedCluster) -> None:
    harness.cluster.isolate(harness.follower)
    harness.run_for(2 * FAULT_SECONDS)
    harness.cluster.heal()
    harness.run_for(CALM_SECONDS)


def block_messages_to_the_leader(harness: LoadedCluster) -> None:
    """The others get its messages, but it gets none: check-quorum must make it step down."""
    leader = harness.leader
    for member in harness.cluster:
        if member is not leader:
            harness.cluster.cut(member, leader)
    harness.run_for(FAULT_SECONDS)
    harness.cluster.heal()
    harness.run_for(CALM_SECONDS)


def cut_off_two_members_from_each_other(harness: LoadedCluster) -> None:
    """Two members cannot reach each other, but both reach the third."""
    one, other = harness.leader, harness.follower
    harness.cluster.cut(one, other)
    harness.cluster.cut(other, one)
    harness.run_for(2 * FAULT_SECONDS)
    harness.cluster.heal()
    harness.run_for(CALM_SECONDS)


def change_the_members(harness: LoadedCluster) -> None:
    """A learner joins, is promoted, and is removed after a failure of the leader."""
    learner = harness.cluster.add_learner()
    harness.run_for(CALM_SECONDS)
    harness.cluster.promote(learner)
    harness.run_for(CALM_SECONDS)
    victim = harness.leader
    victim.kill()
    harness.run_for(FAULT_SECONDS)
    victim.restart()
    harness.run_for(CALM_SECONDS)
    harness.cluster.remove(learner)


def compact_under_partitions(harness: LoadedCluster) -> None:
    follower = harness.follower
    harness.cluster.isolate(follower)
    leader = harness.cluster.wait_for_leader(other_than=follower)
    with Client([leader.endpoint], timeout=TIMEOUT_SECONDS) as client:
        for _ in range(5):
            harness.run_for(0.4)
            revision = max(client.range("compacted").revision - 50, 1)
            if revision > harness.compacted:  # on a slow machine there may be few new revisions
                with suppress(OutcomeUnknown):  # if either of the two stalls, there is an election
                    client.compact(revision)
                harness.compacted = revision
    harness.cluster.heal()
    harness.run_for(CALM_SECONDS)


FAULTS: dict[str, tuple[Callable[[LoadedCluster], None], tuple[str, ...]]] = {
    "kill the leader": (kill_the_leader, ()),
    "kill all, tear their logs": (kill_all, ()),
    "kill a follower for long": (kill_a_follower_for_long, SHORT_LOG),
    "pause the leader": (pause_the_leader, ()),
    "pause one after the other": (
        pause_each_member,
        ("--election-timeout=250", "--heartbeat-interval=25"),
    ),
    "isolate the leader": (isolate_the_leader, ()),
    "isolate a follower": (isolate_a_follower, SHORT_LOG),
    "block messages to the leader": (block_messages_to_the_leader, ()),
    "cut off two from each other": (cut_off_two_members_from_each_other, ()),
    "change the members": (change_the_members, ("--strict-reconfig-check=false",)),
    "compact under partitions": (compact_under_partitions, SHORT_LOG),
}


def run_with_fault(fault: str, binaries: Sequence[Path | None], leader: int | None = None) -> None:
    """``leader``: which member leads at first."""
    seed = random.randrange(2**32)
    print(f"seed {seed}")
    inject, flags = FAULTS[fault]
    with LocalCluster(*FAST_ELECTIONS, *flags, binaries=binaries, partitions=True) as cluster:
        if leader is not None:
            let_lead(cluster, cluster[leader])
        workload = Workload(cluster.endpoints, seed=seed)
        with workload:
            harness = LoadedCluster(cluster, random.Random(seed))
            harness.run_for(CALM_SECONDS)
            inject(harness)
            workload.wait_for_enough_operations()
        timeline = workload.check(harness.compacted)
        assert_alike(cluster)
    print(f"{workload.known} of {len(workload.operations)} known, up to revision {timeline.last}")


@pytest.mark.parametrize("fault", FAULTS)
def test_histories_are_strictly_serializable(fault: str) -> None:
    run_with_fault(fault, [None] * 3)


@pytest.mark.real_etcd
@pytest.mark.parametrize("fault", ["kill the leader", "isolate the leader"])
def test_histories_of_etcd_are_strictly_serializable(fault: str) -> None:
    """The checker accepts etcd's histories, too."""
    run_with_fault(fault, [ETCD] * 3)


@pytest.mark.real_etcd
@pytest.mark.parametrize(
    ("fault", "minor", "leader"),
    [
        ("kill the leader", "3.7", "bundled"),
        ("kill the leader", "3.7", "etcd"),
        ("pause the leader", "3.7", "bundled"),
        ("pause the leader", "3.6", "etcd"),
        ("isolate the leader", "3.5", "bundled"),
        ("isolate the leader", "3.7", "etcd"),
        ("block messages to the leader", "3.5", "etcd"),
        ("compact under partitions", "3.6", "bundled"),
        ("kill a follower for long", "3.7", "etcd"),
        ("change the members", "3.7", "bundled"),
    ],
)
def test_histories_of_mixed_clusters_are_strictly_serializable(
    fault: str, minor: str, leader: str
) -> None:
    """The first leader is alone of its kind, so the other kind takes over, and it follows then."""
    etcd = release(BUILT[minor]).etcd
    run_with_fault(
        fault, [None, etcd, etcd] if leader == "bundled" else [etcd, None, None], leader=0
    )
