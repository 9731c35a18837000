"""Adding, promoting and losing members, with the options for automatic promotion."""

import time

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 60.0
"""A generous timeout, which only failing tests reach."""
PROMPT = ("--learner-promote-healthy=1s",)


def voters(etcd: Client) -> set[str]:
    """Return the names of the voters."""
    return {member.name for member in etcd.members.list() if not member.learner}


def learners(etcd: Client) -> set[str]:
    return {member.name for member in etcd.members.list() if member.learner}


def value(etcd: Client, key: str) -> bytes | None:
    found = etcd.get(key)
    return found.value if found is not None else None


def follower(cluster: LocalCluster) -> AnyMember:
    leader = cluster.wait_for_leader()
    return next(member for member in cluster if member is not leader)


def test_a_learner_joins_is_promoted_and_leads() -> None:
    with LocalCluster("--strict-reconfig-check=false", size=1) as cluster:
        with Client(cluster[0].endpoint) as etcd:
            etcd.put("before", "1")
            learner = cluster.add_learner()
            assert (voters(etcd), learners(etcd)) == ({"m1"}, {"m2"})
            etcd.put("between", "2")
            cluster.promote(learner)
            assert voters(etcd) == {"m1", "m2"}
            etcd.maintenance.move_leader(learner.status().member_id)
        with Client(learner.endpoint) as etcd:
            assert value(etcd, "between") == b"2"
            cluster.remove(cluster[0])
            assert voters(etcd) == {"m2"}
            etcd.put("after", "3")
            assert value(etcd, "before") == b"1"


def test_learner_by_default() -> None:
    flags = ("--strict-reconfig-check=false", "--learner-by-default")
    with LocalCluster(*flags, size=1) as cluster, Client(cluster[0].endpoint) as etcd:
        cluster.add_member()
        assert (voters(etcd), learners(etcd)) == ({"m1"}, {"m2"})


def test_learner_auto_promote() -> None:
    flags = ("--strict-reconfig-check=false", "--learner-auto-promote", *PROMPT)
    with LocalCluster(*flags, size=1) as cluster, Client(cluster[0].endpoint) as etcd:
        began = time.monotonic()
        learner = cluster.add_learner()
        eventually(lambda: voters(etcd) == {"m1", "m2"}, WAIT_SECONDS)
        assert time.monotonic() - began >= 1.0
        cluster.add_learner(start=False)  # a learner that never starts is not promoted
        time.sleep(2.0)
        assert voters(etcd) == {"m1", "m2"}
        assert not learner.status().is_learner


@pytest.mark.timing
def test_standby_failover_replaces_a_dead_voter() -> None:
    """So another voter may fail, and the dead one returns as a learner in reserve."""
    flags = ("--strict-reconfig-check=false", "--standby-failover=2s", *PROMPT)
    with LocalCluster(*flags, size=3) as cluster:
        standby = cluster.add_learner()
        dead = follower(cluster)
        leader = cluster.wait_for_leader()
        with Client(leader.endpoint) as etcd:
            time.sleep(3.0)
            assert learners(etcd) == {standby.name}, "no voter is dead"
            dead.kill()
            eventually(lambda: learners(etcd) == {dead.name}, WAIT_SECONDS)
            assert voters(etcd) == {member.name for member in cluster} - {dead.name}
        second = next(each for each in cluster if each not in (dead, leader, standby))
        second.kill()
        with Client(standby.endpoint, timeout=WAIT_SECONDS) as etcd:
            etcd.put("still", "there")
            dead.launch()  # ready when it has learned that it is a learner now
            dead.wait_until_ready()
            eventually(lambda: learners(etcd) == {second.name}, WAIT_SECONDS)
            assert dead.name in voters(etcd), "it was the next in reserve"


@pytest.mark.timing
def test_standby_failover_needs_a_quorum() -> None:
    flags = ("--strict-reconfig-check=false", "--standby-failover=2s", *PROMPT)
    with LocalCluster(*flags, size=2) as cluster:
        standby = cluster.add_learner()
        leader = cluster.wait_for_leader()
        dead = follower(cluster)
        time.sleep(1.5)
        dead.kill()
        time.sleep(4.0)
        assert standby.status().is_learner
        assert leader.is_alive
        dead.start()
        with Client(leader.endpoint, timeout=WAIT_SECONDS) as etcd:
            assert learners(etcd) == {standby.name}, "nothing had been proposed either"


def test_force_new_cluster_continues_with_one_member() -> None:
    with LocalCluster(size=3) as cluster:
        with Client(cluster[0].endpoint) as etcd:
            etcd.put("kept", "1")
            cluster_id = etcd.maintenance.status(cluster[0].endpoint).header.cluster_id
        survivor, *lost = cluster
        for member in lost:
            member.kill()
        survivor.stop()  # killed at once, it might not know later that the write was committed
        flags, survivor.flags = survivor.flags, (*survivor.flags, "--force-new-cluster")
        survivor.start()
        with Client(survivor.endpoint) as etcd:
            assert voters(etcd) == {survivor.name}
            assert value(etcd, "kept") == b"1"
            etcd.put("more", "2")
            status = etcd.maintenance.status(survivor.endpoint)
            assert status.header.cluster_id == cluster_id
        survivor.flags = flags
        survivor.restart()
        cluster.members[1:] = []
        with Client(survivor.endpoint) as etcd:
            assert value(etcd, "more") == b"2"
            cluster.promote(cluster.add_learner())
            assert len(voters(etcd)) == 2
        for member in lost:
            member.close()


@pytest.mark.timing
@pytest.mark.slow
def test_voters_that_hang_are_replaced() -> None:
    """A follower, then the leader: each returns as a learner, without an election."""
    flags = ("--strict-reconfig-check=false", "--standby-failover=6s", *PROMPT)
    timing = ("--heartbeat-interval=300", "--election-timeout=3000")  # outlasts a descheduling
    with LocalCluster(*flags, *timing, size=3, processes=True) as cluster:
        cluster.add_learner()
        time.sleep(1.5)
        for hangs in (follower(cluster), cluster.wait_for_leader()):
            hangs.pause()
            leader = cluster.wait_for_leader(other_than=hangs)
            with Client(leader.endpoint, timeout=WAIT_SECONDS) as etcd:
                until_only_learner(etcd, hangs)
                term = leader.status(WAIT_SECONDS).term
                hangs.resume()
                until_learned(hangs)
                time.sleep(4.5)  # more than an election timeout
                assert leader.status(WAIT_SECONDS).term == term
                assert len(voters(etcd)) == 3


def until_only_learner(etcd: Client, member: AnyMember) -> None:
    eventually(lambda: learners(etcd) == {member.name}, WAIT_SECONDS)


def until_learned(member: AnyMember) -> None:
    """Wait until a member knows that it is a learner."""
    eventually(lambda: member.status(WAIT_SECONDS).is_learner, WAIT_SECONDS)
