"""Adding and promoting members: in one process, in several, and with a real etcd."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_pinwheel.protos.rpcs import CLUSTER_MEMBER_REMOVE
from etcd_pinwheel.server_stub.local import CallFailed, membership
from tests.support.mixed_clusters import QUICK, ROOT, STEADY, enable_auth
from tests.support.server_stub.driving import CUT_OFF_SECONDS, Start, follower, has, has_itself, put
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


@pytest.mark.timing
def test_a_learner_joins_and_is_promoted(start: Start) -> None:
    cluster = start(partitions=True)
    put(cluster[0], b"before")
    learner = cluster.add_learner()
    assert cluster.members[-1] is learner
    assert learner.status().is_learner
    eventually(lambda: has_itself(learner, b"before"), 60, ignoring=CallFailed)
    leader = cluster.wait_for_leader()
    assert cluster.bytes_sent(leader, learner) > 0
    for each in (learner, other := follower(cluster)):  # a dead learner does not affect the quorum
        each.kill()
    assert cluster.leader() is leader
    other.restart()
    learner.restart()
    cluster.promote(learner)
    assert not learner.status().is_learner
    eventually(lambda: put(learner, b"after"), 60, ignoring=CallFailed)
    old = cluster[0]
    cluster.remove(old)
    assert not old.is_alive
    assert not old.data_dir.exists()
    assert [member.name for member in cluster] == ["m2", "m3", "m4"]
    eventually(lambda: has(learner, b"after"), 60, ignoring=CallFailed)


@pytest.mark.slow
def test_promote_waits_until_the_member_has_applied_it(start):
    cluster = start(partitions=True)
    learner = cluster.add_learner()
    leader = cluster.wait_for_leader()
    put(leader, b"before")
    eventually(lambda: has_itself(learner, b"before"), 60, ignoring=CallFailed)
    cluster.cut(leader, learner)

    def promote():
        cluster.promote(learner)
        return learner.status()

    with ThreadPoolExecutor() as pool:
        promoted = pool.submit(promote)
        time.sleep(0.3)
        cluster.heal()
        assert not promoted.result().is_learner


def test_a_voter_joins_a_cluster_of_one(start: Start) -> None:
    cluster = start(size=1)
    put(cluster[0], b"before")
    added = cluster.add_member()
    eventually(lambda: has(added, b"before"), 60, ignoring=CallFailed)
    assert len({member.status().leader_id for member in cluster}) == 1
    cluster[0].kill()
    with pytest.raises(CallFailed):
        put(added, b"without a quorum", timeout_seconds=CUT_OFF_SECONDS)
    assert cluster.leader() is None


@pytest.mark.slow
def test_a_rejected_change_raises(start: Start) -> None:
    cluster = start("--strict-reconfig-check=false")
    cluster.add_learner(start=False)
    assert not cluster[-1].is_alive
    with pytest.raises(CallFailed, match="too many learner members") as caught:
        cluster.add_learner()
    assert caught.value.code == "FAILED_PRECONDITION"
    assert len(cluster) == 4
    with pytest.raises(CallFailed, match="in sync with leader"):
        cluster.promote(cluster[-1], timeout_seconds=0.1)


def test_membership_changes_use_the_cluster_login(start):
    cluster = start("--bcrypt-cost=4", *STEADY, size=1)
    enable_auth(cluster[0])
    cluster.log_in(**ROOT)
    learner = cluster.add_learner()
    cluster.promote(learner)
    learner.log_in(**ROOT)
    eventually(lambda: not learner.status(20).is_learner, 60, ignoring=CallFailed)
    cluster.remove(learner)
    assert len(cluster) == 1


@pytest.mark.slow
def test_a_removal_succeeds_if_the_leader_exits_before_it_responds(start, monkeypatch):
    cluster = start(*QUICK, size=2)
    leaving = cluster.wait_for_leader()
    call_as = membership.call_as

    def lose_the_response(login, endpoint, rpc, *arguments):
        response = call_as(login, endpoint, rpc, *arguments)
        if rpc is CLUSTER_MEMBER_REMOVE:
            leaving.wait(60)
            raise CallFailed(endpoint, rpc.name, "UNAVAILABLE", "etcdserver: server stopped")
        return response

    monkeypatch.setattr(membership, "call_as", lose_the_response)
    cluster.remove(leaving)
    assert cluster.members == [cluster.wait_for_leader()]
