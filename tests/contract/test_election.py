"""Leader election."""

import gc
import weakref

import pytest

from etcd_pinwheel import ClaimLost, Client, WaitTimedOut, put
from tests.support.contract import BRIEF, DEADLINE, TTL, granted_ttls
from tests.support.waiting import eventually


def test_campaign_and_proclaim(etcd):
    election = etcd.election("e")
    assert election.leader() is None
    with election.campaign("first", ttl=TTL) as leadership:
        assert (election.leader().key, election.leader().value) == (leadership.key, b"first")
        assert granted_ttls(etcd, "e/") == {TTL}
        leadership.proclaim("second")
        assert election.leader().value == b"second"
        with pytest.raises(WaitTimedOut):
            election.campaign("rival", ttl=TTL, timeout=0).open()
    assert election.leader() is None


def test_resign_hands_over(etcd, background):
    election = etcd.election("e")
    with etcd.lease(TTL) as lease, election.campaign("first", ttl=TTL) as first:
        waiting = background(election.campaign("second", lease=lease).open)
        eventually(lambda: etcd.count("e/", prefix=True) == 2)
        assert not waiting.done()
        first.resign()
        assert waiting.result(DEADLINE).fence > first.fence
        assert (election.leader().value, election.leader().lease) == (b"second", lease.id)


def test_deposed_leader_cannot_write(etcd):
    with etcd.election("e").campaign(ttl=TTL) as leadership:
        write = etcd.txn().when(leadership.condition).then(put("k", "v"))
        assert write.commit().succeeded
        etcd.delete(leadership.key)
        assert not write.commit().succeeded
        assert leadership.lost.wait(DEADLINE)
        with pytest.raises(ClaimLost):
            leadership.proclaim("late")


def test_observe(etcd):
    election = etcd.election("e")
    observer = election.observe().open()
    assert observer.next_leader(DEADLINE) is None
    with pytest.raises(WaitTimedOut):
        observer.next_leader(BRIEF)
    with election.campaign("first", ttl=TTL) as leadership:
        assert observer.next_leader(DEADLINE).value == b"first"
        leadership.proclaim("second")
        assert next(iter(observer)).value == observer.leader.value == b"second"
    assert observer.next_leader(DEADLINE) is None
    observer.close()
    assert list(observer) == []


def test_lead(etcd, direct, work):
    def report(leadership):
        return direct.get(leadership.key).value, granted_ttls(direct, "e/")

    assert etcd.election("e").lead(work(report), "me", ttl=TTL) == (b"me", {TTL})
    assert etcd.election("e").leader() is None


def test_run_hands_over_when_the_leader_closes(etcd, work):
    election, fences = etcd.election("e"), []
    lead = work(lambda leadership: fences.append(leadership.fence) or leadership.lost.wait())
    with election.run(lead, "first", ttl=TTL) as first:
        second = election.run(lead, "second", ttl=TTL).open()
        assert (first.is_leader, second.is_leader) == (True, False)
        assert granted_ttls(etcd, "e/") == {TTL}
        eventually(lambda: fences, DEADLINE)
    eventually(lambda: len(fences) == 2, DEADLINE)
    assert (first.is_leader, second.is_leader) == (False, True)
    assert (election.leader().value, second.last_error) == (b"second", "")
    second.close()
    assert election.leader() is None


def test_a_task_keeps_its_client_from_being_collected(server):
    etcd = Client(server.endpoint)
    task = etcd.election("e").run(lambda leadership: leadership.lost.wait(), ttl=TTL).open()
    reference = weakref.ref(etcd)
    del etcd
    gc.collect()
    with reference():
        assert task.is_leader
