"""The ``timeout`` argument of each request overrides the client's timeout."""

import math
import threading

import pytest

from etcd_pinwheel import NotSent, Txn, put
from tests.support.contract import BRIEF, DEADLINE, TTL

REQUESTS = {
    "kv": [
        lambda etcd: etcd.get("k", timeout=BRIEF),
        lambda etcd: etcd.range("k", timeout=BRIEF),
        lambda etcd: etcd.get_prefix("k", timeout=BRIEF),
        lambda etcd: etcd.count("k", timeout=BRIEF),
        lambda etcd: list(etcd.pages("k", timeout=BRIEF)),
        lambda etcd: etcd.put("k", timeout=BRIEF),
        lambda etcd: etcd.delete("k", timeout=BRIEF),
        lambda etcd: etcd.delete_prefix("k", timeout=BRIEF),
        lambda etcd: etcd.compact(1, timeout=BRIEF),
        lambda etcd: etcd.commit(Txn().then(put("k")), timeout=BRIEF),
        lambda etcd: etcd.txn().then(put("k")).commit(timeout=BRIEF),
        lambda etcd: etcd.watch("k", timeout=BRIEF).open(),
    ],
    "leases": [
        lambda etcd: etcd.lease(TTL, timeout=BRIEF).open(),
        lambda etcd: etcd.leases.grant(TTL, timeout=BRIEF),
        lambda etcd: etcd.leases.revoke(1, timeout=BRIEF),
        lambda etcd: etcd.leases.time_to_live(1, timeout=BRIEF),
        lambda etcd: etcd.leases.list(timeout=BRIEF),
        lambda etcd: etcd.leases.keep_alive(1, timeout=BRIEF).open(),
        lambda etcd: etcd.leases.keep_alive_once(1, timeout=BRIEF),
    ],
    "members": [
        lambda etcd: etcd.members.list(timeout=BRIEF),
        lambda etcd: etcd.members.add(list(etcd.endpoints), timeout=BRIEF),
        lambda etcd: etcd.members.add_learner(list(etcd.endpoints), timeout=BRIEF),
        lambda etcd: etcd.members.update(1, list(etcd.endpoints), timeout=BRIEF),
        lambda etcd: etcd.members.promote(1, timeout=BRIEF),
        lambda etcd: etcd.members.remove(1, timeout=BRIEF),
        lambda etcd: etcd.sync_endpoints(timeout=BRIEF),
    ],
    "auth": [
        lambda etcd: etcd.auth.status(timeout=BRIEF),
        lambda etcd: etcd.auth.enable(timeout=BRIEF),
        lambda etcd: etcd.auth.disable(timeout=BRIEF),
        lambda etcd: etcd.auth.users(timeout=BRIEF),
        lambda etcd: etcd.auth.add_user("u", timeout=BRIEF),
        lambda etcd: etcd.auth.set_password("u", "p", timeout=BRIEF),
        lambda etcd: etcd.auth.remove_user("u", timeout=BRIEF),
        lambda etcd: etcd.auth.roles_of("u", timeout=BRIEF),
        lambda etcd: etcd.auth.grant_role("u", "r", timeout=BRIEF),
        lambda etcd: etcd.auth.revoke_role("u", "r", timeout=BRIEF),
        lambda etcd: etcd.auth.roles(timeout=BRIEF),
        lambda etcd: etcd.auth.add_role("r", timeout=BRIEF),
        lambda etcd: etcd.auth.remove_role("r", timeout=BRIEF),
        lambda etcd: etcd.auth.permissions_of("r", timeout=BRIEF),
        lambda etcd: etcd.auth.grant_permission("r", "k", timeout=BRIEF),
        lambda etcd: etcd.auth.revoke_permission("r", "k", timeout=BRIEF),
    ],
    "maintenance": [
        lambda etcd: etcd.maintenance.status(timeout=BRIEF),
        lambda etcd: etcd.maintenance.hash(timeout=BRIEF),
        lambda etcd: etcd.maintenance.hash_kv(timeout=BRIEF),
        lambda etcd: etcd.maintenance.defragment(*etcd.endpoints, timeout=BRIEF),
        lambda etcd: etcd.maintenance.alarms(timeout=BRIEF),
        lambda etcd: etcd.maintenance.disarm(timeout=BRIEF),
        lambda etcd: etcd.maintenance.move_leader(1, timeout=BRIEF),
        lambda etcd: etcd.maintenance.validate_downgrade("3.6", timeout=BRIEF),
        lambda etcd: etcd.maintenance.enable_downgrade("3.6", timeout=BRIEF),
        lambda etcd: etcd.maintenance.cancel_downgrade(timeout=BRIEF),
        lambda etcd: etcd.maintenance.snapshot("snapshot.db", timeout=BRIEF),
        lambda etcd: list(etcd.maintenance.snapshot_chunks(timeout=BRIEF)),
    ],
    "recipes": [
        lambda etcd: etcd.lock("l", ttl=TTL).holder(timeout=BRIEF),
        lambda etcd: etcd.lock("l", ttl=TTL).locked(timeout=BRIEF),
        lambda etcd: etcd.election("e").leader(timeout=BRIEF),
        lambda etcd: etcd.transact(lambda txn: txn.put("k", "v"), timeout=BRIEF),
        lambda etcd: etcd.update("k", bytes, timeout=BRIEF),
        lambda etcd: etcd.counter("c").add(timeout=BRIEF),
        lambda etcd: etcd.stop_mirror(timeout=BRIEF),
    ],
}


@pytest.fixture
def etcd(connect, proxy):
    """A client without a timeout. A watchdog closes it, so a call that hangs fails the test."""
    client = connect([proxy.endpoint], timeout=math.inf)
    watchdog = threading.Timer(DEADLINE, client.close)
    watchdog.start()
    yield client
    watchdog.cancel()
    client.close(timeout=0)


@pytest.mark.parametrize("group", REQUESTS)
def test_request_timeout(etcd, proxy, group, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    proxy.stall()
    for request in REQUESTS[group]:
        with pytest.raises((NotSent, TimeoutError)):
            request(etcd)


def test_timeout_of_open_objects(etcd, proxy):
    lease = etcd.lease(TTL).open()
    lock = etcd.lock("l", ttl=TTL).open()
    leadership = etcd.election("e").campaign(ttl=TTL).open()
    mirror = etcd.mirror("m/").open()
    proxy.stall()
    for request in (
        lambda: lease.time_to_live(timeout=BRIEF),
        lambda: lease.revoke(timeout=BRIEF),
        lambda: lock.release(timeout=BRIEF),
        lambda: leadership.proclaim("v", timeout=BRIEF),
        lambda: leadership.resign(timeout=BRIEF),
        lambda: mirror.sync(timeout=BRIEF),
    ):
        with pytest.raises((NotSent, TimeoutError)):
            request()
