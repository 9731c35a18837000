"""Starting, killing and restarting: in one process, in several, and with a real etcd."""

import os
import signal
import socket
import threading

import pytest

from etcd_pinwheel.server_stub.local import (
    CallFailed,
    LocalCluster,
    LocalMember,
    LocalMemberError,
    ReservedPorts,
)
from tests.support.server_stub.driving import Start, assert_nothing_is_left, follower, has, put
from tests.support.server_stub.local_fixtures import cluster_of
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


def test_all_members_accept_writes_and_agree(start: Start) -> None:
    cluster = start("--election-timeout=3000")  # the leader must stay the same
    assert len(cluster) == len(set(cluster.endpoints)) == 3
    for member in cluster:
        assert put(member, member.name.encode())
    for member in cluster:
        assert all(has(member, other.name.encode()) for other in cluster)
    statuses = cluster.statuses(20)
    assert set(statuses) == {"m1", "m2", "m3"}
    assert len({status.member_id for status in statuses.values()}) == 3
    assert len({status.cluster_id for status in statuses.values()}) == 1
    leader = cluster.leader(20)
    assert leader is not None
    assert [name for name, status in statuses.items() if status.is_leader] == [leader.name]
    assert leader.status(20).is_leader


def test_members_listen_on_the_given_ports() -> None:
    free = ReservedPorts(1)
    free.release()
    (port,) = free.numbers
    with LocalCluster(size=2, client_ports=[port]) as cluster:
        assert cluster[0].endpoint == f"127.0.0.1:{port}"
        assert put(cluster[1], b"k")
        with pytest.raises(LocalMemberError, match=f"cannot bind port {port}: .*in use"):
            LocalCluster(size=1, client_ports=[port])
    with pytest.raises(LocalMemberError, match="got 2 for a cluster of 1"):
        LocalCluster(size=1, client_ports=[port, port + 1])


def test_a_killed_leader_is_replaced_and_rejoins(start: Start) -> None:
    cluster = start()
    leader = cluster.wait_for_leader()
    put(leader, b"before")
    leader.kill()
    assert not leader.is_alive
    with pytest.raises(CallFailed, match="UNAVAILABLE"):
        leader.status()
    successor = cluster.wait_for_leader()
    assert successor is not leader
    eventually(lambda: put(successor, b"meanwhile"), 60, ignoring=CallFailed)
    leader.restart()
    assert leader.is_alive
    eventually(
        lambda: has(leader, b"before") and has(leader, b"meanwhile"), 60, ignoring=CallFailed
    )


def test_a_member_stops_and_starts_again(start: Start) -> None:
    cluster = start()
    member = follower(cluster)
    endpoint = member.endpoint
    member.stop()
    assert not member.is_alive
    eventually(lambda: put(cluster.wait_for_leader(), b"meanwhile"), 60, ignoring=CallFailed)
    member.restart()
    assert member.endpoint == endpoint
    eventually(lambda: has(member, b"meanwhile"), 60, ignoring=CallFailed)
    with pytest.raises(LocalMemberError, match="is already running"):
        member.launch()


@pytest.mark.slow
def test_a_whole_cluster_restarts(start: Start) -> None:
    cluster = start()
    put(cluster[0], b"k")
    for member in cluster:
        member.kill()
    assert cluster.statuses() == {}
    assert cluster.leader() is None
    cluster.start()
    eventually(lambda: has(cluster[1], b"k"), 60, ignoring=CallFailed)


def test_a_paused_leader_is_replaced(start: Start, member_kind: str) -> None:
    cluster = start()
    leader = cluster.wait_for_leader()
    if member_kind == "one process":
        with pytest.raises(LocalMemberError, match="cannot be paused"):
            leader.pause()
        return
    leader.pause()
    assert leader.is_alive
    assert cluster.wait_for_leader(other_than=leader) is not leader
    with pytest.raises(CallFailed, match="DEADLINE"):
        leader.status(timeout_seconds=0.5)
    leader.resume()
    eventually(lambda: put(leader, b"k"), 60, ignoring=CallFailed)


@pytest.mark.slow
def test_an_exception_in_the_with_block_leaves_nothing(member_kind: str) -> None:
    threads = set(threading.enumerate())
    cluster = cluster_of(member_kind, size=2, partitions=True)
    with pytest.raises(KeyboardInterrupt), cluster:
        signal.raise_signal(signal.SIGINT)
    assert_nothing_is_left(cluster)
    assert set(threading.enumerate()) <= threads


def test_a_failed_start_leaves_nothing_and_gives_the_reason(member_kind: str) -> None:
    threads = set(threading.enumerate())
    cluster = cluster_of(member_kind, "--bogus", size=2, partitions=True)
    with pytest.raises(LocalMemberError, match="bogus"), cluster:
        pass
    assert_nothing_is_left(cluster)
    assert set(threading.enumerate()) <= threads


def test_the_member_that_blocks_the_others_is_reported(member_kind: str) -> None:
    """m2's port is in use, and m1 waits for a quorum without it."""
    cluster = cluster_of(member_kind, size=2, partitions=True)
    taken = socket.create_server(("127.0.0.1", cluster[1].client_port))
    said = r"member m2 (?s:.*)(?i:address already in use)"
    with taken, pytest.raises(LocalMemberError, match=said), cluster:
        pass
    assert_nothing_is_left(cluster)


def test_an_interrupted_start_leaves_nothing(member_kind: str) -> None:
    """Two of three members are missing, so the start still waits when Ctrl-C is pressed."""
    cluster = cluster_of(member_kind, size=3)
    cluster[1].launch()
    timer = threading.Timer(0.5, os.kill, (os.getpid(), signal.SIGINT))
    with pytest.raises(KeyboardInterrupt):  # noqa: PT012 (the signal may precede the wait)
        timer.start()
        cluster[1].wait_until_ready()
    timer.join()
    cluster.close()
    assert_nothing_is_left(cluster)


def test_only_process_members_have_a_pid(start: Start, member_kind: str) -> None:
    cluster = start(size=1)
    assert isinstance(cluster[0], LocalMember) is (member_kind != "one process")
