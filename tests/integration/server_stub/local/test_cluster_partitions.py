"""Partitions between members: in one process, in several, and with a real etcd."""

import sys
import time
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import CallFailed, LocalCluster, LocalMemberError
from tests.support.plugins.skips import not_applicable
from tests.support.server_stub.driving import CUT_OFF_SECONDS, Start, follower, has, has_itself, put
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("resets", [False, True], ids=["stall", "reset"])
def test_an_isolated_leader_is_replaced(start: Start, resets: bool) -> None:
    cluster = start(partitions=True)
    leader = cluster.wait_for_leader()
    cluster.isolate(leader, resets=resets)
    successor = cluster.wait_for_leader(other_than=leader)
    eventually(lambda: put(successor, b"k"), 60, ignoring=CallFailed)
    with pytest.raises(CallFailed):
        put(leader, b"lost", timeout_seconds=CUT_OFF_SECONDS)
    assert not has_itself(leader, b"k")
    cluster.heal()
    eventually(lambda: has(leader, b"k"), 60, ignoring=CallFailed)
    assert leader.status().leader_id == cluster.wait_for_leader().status().member_id


@pytest.mark.timing
def test_latency_between_members_is_applied(start: Start) -> None:
    cluster = start(partitions=True)
    leader = cluster.wait_for_leader()
    for other in cluster:
        if other is not leader:
            cluster.delay(leader, other, 0.05)
    begun = time.monotonic()
    eventually(lambda: put(leader, b"k"), 60, ignoring=CallFailed)
    assert time.monotonic() >= begun + 0.1, "a round trip"
    with pytest.raises(LocalMemberError, match="number of seconds"):
        cluster.delay(leader, leader, -1)


def test_latency_can_be_set_before_members_start() -> None:
    cluster = LocalCluster(size=2, partitions=True)
    cluster.delay(*cluster, 0.05)
    with cluster:
        leader = cluster.wait_for_leader()
        begun = time.monotonic()
        eventually(lambda: put(leader, b"k"), 60, ignoring=CallFailed)
        assert time.monotonic() >= begun + 0.1, "a round trip"


def test_only_a_majority_accepts_writes(start: Start) -> None:
    cluster = start(partitions=True)
    first, second, third = cluster
    cluster.partition([first], [second, third])
    eventually(lambda: cluster.leader() in (second, third), 60, ignoring=CallFailed)
    eventually(lambda: put(second, b"majority"), 60, ignoring=CallFailed)
    cluster.partition([second])
    with pytest.raises(CallFailed):
        put(third, b"nobody", timeout_seconds=CUT_OFF_SECONDS)
    eventually(lambda: cluster.leader() is None, 60, ignoring=CallFailed)
    cluster.heal()
    cluster.wait_for_leader()
    eventually(lambda: has(first, b"majority"), 60, ignoring=CallFailed)


def test_one_direction_can_be_partitioned(start: Start) -> None:
    """A follower receives nothing, but its messages still arrive."""
    cluster = start(partitions=True)
    leader = cluster.wait_for_leader()
    deaf = follower(cluster)
    other = next(each for each in cluster if each not in (leader, deaf))
    for each in (leader, other):
        cluster.cut(each, deaf)
    time_before = cluster.bytes_sent(leader, deaf)
    eventually(lambda: deaf.status().leader_id == 0, 60, ignoring=CallFailed)
    eventually(lambda: put(cluster.wait_for_leader(), b"k"), 60, ignoring=CallFailed)
    assert not has_itself(deaf, b"k")
    assert cluster.bytes_sent(leader, deaf) == time_before
    cluster.heal()
    eventually(lambda: has(deaf, b"k"), 60, ignoring=CallFailed)


def test_partitions_need_the_option(start: Start) -> None:
    cluster = start(size=1)
    with pytest.raises(LocalMemberError, match="partitions=True"):
        cluster.isolate(cluster[0])


@pytest.mark.slow
@pytest.mark.real_etcd
@not_applicable(sys.platform != "linux", "only Linux tells whose a connection is")
def test_members_with_tls_can_be_partitioned(etcd_binary: Path) -> None:
    with LocalCluster(
        "--peer-auto-tls", binary=etcd_binary, partitions=True, peer_scheme="https"
    ) as cluster:
        leader = cluster.wait_for_leader()
        cluster.isolate(leader)
        successor = cluster.wait_for_leader(other_than=leader)
        eventually(lambda: put(successor, b"k"), 60, ignoring=CallFailed)
        assert not has_itself(leader, b"k")
        cluster.heal()
        eventually(lambda: has(leader, b"k"), 60, ignoring=CallFailed)


@pytest.mark.slow
def test_healing_one_partition_leaves_the_other_in_place(start: Start) -> None:
    cluster = start(partitions=True)
    with cluster.isolated(cluster[0]):
        cluster.isolate(cluster[1])
    eventually(lambda: put(cluster[0], b"k"), 60, ignoring=CallFailed)
    with pytest.raises(CallFailed):
        put(cluster[1], b"lost", timeout_seconds=CUT_OFF_SECONDS)
