"""Leases and keep-alive."""

import secrets
import threading
from contextlib import suppress

import pytest

from etcd_pinwheel import LeaseExists, LeaseLost, LeaseNotFound, LossReason
from etcd_pinwheel.protos.etcdserverpb import LeaseRevokeRequest
from etcd_pinwheel.protos.rpcs import LEASE_LEASE_REVOKE
from tests.support.client.lost_claims import ends_with_loss
from tests.support.contract import BRIEF, DEADLINE, TTL, one_api
from tests.support.waiting import eventually


@pytest.fixture
def lease_id():
    """An ID that no earlier test has left on the shared server."""
    return secrets.randbits(62) + 1


def test_grant_and_revoke(etcd, lease_id):
    grant = etcd.leases.grant(TTL, id=lease_id)
    assert (grant.id, grant.ttl) == (lease_id, TTL)
    assert lease_id in etcd.leases.list()
    with pytest.raises(LeaseExists):
        etcd.leases.grant(TTL, id=lease_id)
    etcd.put("k", "v", lease=grant)
    etcd.leases.revoke(grant)
    assert etcd.get("k") is None
    assert lease_id not in etcd.leases.list()
    for call in (etcd.leases.revoke, etcd.leases.time_to_live, etcd.leases.keep_alive_once):
        with pytest.raises(LeaseNotFound):
            call(lease_id)


def test_time_to_live(etcd):
    with etcd.lease(TTL) as lease:
        etcd.put("k", "v", lease=lease)
        for info in (lease.time_to_live(keys=True), etcd.leases.time_to_live(lease, keys=True)):
            assert (info.id, info.granted_ttl, info.keys) == (lease.id, TTL, (b"k",))
            assert 0 < info.ttl <= TTL
        assert lease.time_to_live().keys == etcd.leases.time_to_live(lease).keys == ()


def test_leaving_the_block_revokes(etcd, lease_id):
    with etcd.lease(TTL, id=lease_id) as lease:
        assert (lease.id, lease.ttl) == (lease_id, TTL)
        etcd.put("k", "v", lease=lease)
        lease.lost.check()
        assert not lease.lost.wait(BRIEF)
    assert etcd.get("k") is None


def test_revoke_and_close(etcd):
    revoked, closed = etcd.lease(TTL).open(), etcd.lease(TTL).open()
    revoked.revoke()
    closed.close()
    assert (revoked.lost.reason, closed.lost.reason) == (LossReason.REVOKED, LossReason.CLOSED)
    assert revoked.id not in etcd.leases.list()
    assert closed.id in etcd.leases.list()


@one_api
def test_renewal_and_expiry(etcd):
    """Covers all three kinds of renewal in one test, because each must wait for time to pass."""

    def remaining(lease):
        return etcd.leases.time_to_live(lease).ttl

    lowest = {}

    def was_renewed(lease):
        ttl = remaining(lease)
        lowest[lease.id] = min(ttl, lowest.get(lease.id, ttl))
        return ttl > lowest[lease.id]

    # On a busy machine, the lease can expire before the key is attached.
    eventually(
        lambda: etcd.put("expiring", "v", lease=etcd.leases.grant(2)), ignoring=LeaseNotFound
    )
    manual = etcd.leases.grant(TTL)
    with etcd.lease(9) as owned, etcd.leases.keep_alive(etcd.leases.grant(9)) as adopted:
        eventually(lambda: all([was_renewed(owned), was_renewed(adopted)]))
    assert adopted.id in etcd.leases.list()

    eventually(lambda: etcd.get("expiring") is None)
    eventually(lambda: remaining(manual) < TTL - 1)
    eventually(lambda: etcd.leases.keep_alive_once(manual) == TTL and remaining(manual) >= TTL - 1)


REVOCATIONS = {
    "object": lambda etcd, lease: etcd.leases.revoke(lease),
    "id": lambda etcd, lease: etcd.leases.revoke(lease.id),
    "view": lambda etcd, lease: etcd.with_options(timeout=DEADLINE).leases.revoke(lease),
    "other-object": lambda etcd, lease: etcd.leases.keep_alive(lease).open().revoke(),
    "rpc": lambda etcd, lease: etcd.call(LEASE_LEASE_REVOKE, LeaseRevokeRequest(ID=lease.id)),
}


@pytest.mark.parametrize("route", REVOCATIONS)
def test_a_lease_that_its_client_revokes_is_lost_at_once(etcd, route):
    threads = []
    with etcd.lease(600) as other, etcd.namespace("app/").lease(600) as lease:
        lease.lost.add_callback(lambda _: threads.append(threading.current_thread()))
        with ends_with_loss(), etcd.lock("lock", lease=lease) as lock:
            REVOCATIONS[route](etcd, lease)
            assert lease.lost.reason is LossReason.EXPIRED
            assert lock.lost.is_set()
            (thread,) = eventually(lambda: threads)
        assert thread is not threading.current_thread()
        assert not other.lost.is_set()


def test_a_revocation_that_finds_no_lease_reports_the_loss_at_once(etcd, direct):
    with etcd.lease(600) as lease:
        etcd.leases.keep_alive_once(lease)  # No renewal is in flight after this one.
        direct.leases.revoke(lease.id)
        with pytest.raises(LeaseNotFound):
            etcd.leases.revoke(lease)
        assert lease.lost.reason is LossReason.EXPIRED


def test_releasing_a_lock_ends_other_keep_alives_of_its_lease_at_once(etcd):
    with etcd.lock("lock", ttl=600) as lock:
        kept = etcd.leases.keep_alive(etcd.get(lock.key).lease).open()
        etcd.leases.keep_alive_once(kept)
    assert kept.lost.reason is LossReason.EXPIRED


def test_loss_is_reported(etcd, direct):
    reasons, removed = [], []
    lease = etcd.lease(3).open()  # The next renewal, a second from now, detects the loss.
    lease.lost.add_callback(removed.append)
    lease.lost.remove_callback(removed.append)
    lease.lost.add_callback(reasons.append)
    with suppress(LeaseNotFound):  # On a busy machine, it may have expired already.
        direct.leases.revoke(lease.id)
    assert lease.lost.wait(DEADLINE)
    assert lease.lost.is_set()
    assert lease.lost.reason in (LossReason.EXPIRED, LossReason.UNANSWERED)
    assert eventually(lambda: reasons) == [lease.lost.reason]
    assert removed == []
    with pytest.raises(LeaseLost):
        lease.lost.check()
