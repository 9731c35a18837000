"""Locks, shared locks and semaphores."""

import pytest

from etcd_pinwheel import ClaimLost, LossReason, WaitTimedOut, put
from tests.support.client.lost_claims import ends_with_loss
from tests.support.contract import BRIEF, DEADLINE, TTL, granted_ttls
from tests.support.waiting import eventually


def test_mutual_exclusion(etcd):
    rival = etcd.lock("l", ttl=TTL)
    with etcd.lock("l", ttl=TTL, value="me") as lock:
        assert rival.locked()
        assert (rival.holder().key, rival.holder().value) == (lock.key, b"me")
        assert granted_ttls(etcd, "l/") == {TTL}
        assert not rival.acquire(blocking=False)
        assert not rival.acquire(timeout=BRIEF)
        with pytest.raises(WaitTimedOut):
            etcd.lock("l", ttl=TTL, timeout=0).open()
        assert not etcd.lock("other", ttl=TTL).locked()
    assert not rival.locked()
    assert rival.acquire(blocking=False)
    rival.release()
    assert rival.holder() is None


def test_default_ttl(etcd):
    assert etcd.lock("l").holder() is None
    with etcd.lock("l", value="me"), etcd.semaphore("s", 2), etcd.election("e").campaign():
        assert etcd.lock("l").holder().value == b"me"
        assert granted_ttls(etcd, "") == {60}


def test_waiters_acquire_in_arrival_order(etcd, background):
    def wait_for_turn(name):
        with etcd.lock("l", ttl=TTL) as lock:
            order.append(name)
            return lock.fence

    order = []
    with etcd.lock("l", ttl=TTL) as lock:
        fence = lock.fence
        first = background(wait_for_turn, "first")
        eventually(lambda: etcd.count("l/", prefix=True) == 2)
        second = background(wait_for_turn, "second")
        eventually(lambda: etcd.count("l/", prefix=True) == 3)
        assert order == []
    assert fence < first.result(DEADLINE) < second.result(DEADLINE)
    assert order == ["first", "second"]


def test_lock_on_an_existing_lease(etcd):
    with etcd.lease(TTL) as lease:
        with etcd.lock("l", lease=lease) as lock:
            assert lock.holder().lease == lease.id
        assert etcd.count("l/", prefix=True) == 0
        assert lease.id in etcd.leases.list()


def test_lost_lock_cannot_write(etcd):
    with ends_with_loss("deleted"), etcd.lock("l", ttl=TTL) as lock:
        write = etcd.txn().when(lock.condition).then(put("k", "v"))
        assert write.commit().succeeded
        assert not lock.lost.is_set()
        etcd.delete(lock.key)
        assert not write.commit().succeeded
        assert lock.lost.wait(DEADLINE)
        assert lock.lost.reason == LossReason.DELETED
        with pytest.raises(ClaimLost):
            lock.lost.check()


def test_shared_lock(etcd):
    def is_free(**options):
        lock = etcd.lock("l", ttl=TTL, **options)
        acquired = lock.acquire(blocking=False)
        if acquired:
            lock.release()
        return acquired

    with etcd.lock("l", ttl=TTL, shared=True):
        assert is_free(shared=True)
        assert not is_free()
    with etcd.lock("l", ttl=TTL):
        assert not is_free(shared=True)


def test_semaphore(etcd):
    third = etcd.semaphore("s", 2, ttl=TTL, timeout=0)
    with etcd.lease(TTL + 1) as lease, etcd.semaphore("s", 2, lease=lease, value="me") as first:
        assert etcd.get(first.key).value == b"me"
        with etcd.semaphore("s", 2, ttl=TTL, timeout=0):
            assert granted_ttls(etcd, "s/") == {TTL, TTL + 1}
            assert not third.acquire()
        assert third.acquire()
