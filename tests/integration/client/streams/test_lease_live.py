"""Leases of both clients on both servers, with faults in the connections.

Tests that cite an issue check a problem that other clients had with leases:
python-etcd3's unless another repository is named.
"""

import asyncio
import threading
import time
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import (
    AsyncClient,
    Client,
    InvalidArgument,
    LeaseExists,
    LeaseLost,
    LeaseNotFound,
    LossReason,
    NotSent,
)
from etcd_pinwheel.client.process import reentrancy
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0
TTL = 5
"""A lease survives a stall of two thirds of its time to live."""


def outlive(seconds: float) -> None:
    """Wait for the server's clock, which no event reports."""
    time.sleep(seconds)


def test_a_lease_is_kept_alive_and_revoked_on_leaving(etcd: Any) -> None:
    """#1353, #2409: how do I keep a lease alive?"""
    with etcd.lease(ttl=TTL) as lease:
        etcd.put("l", "v", lease=lease)
        assert etcd.get("l").lease == lease.id
        outlive(TTL + 1)
        left = lease.time_to_live(keys=True)
        assert (left.granted_ttl, left.keys) == (TTL, (b"l",))
        assert not lease.lost.is_set()
        lease.lost.check()
    assert etcd.get("l") is None
    assert lease.lost.is_set()
    with pytest.raises(LeaseLost, match="revoked"):
        lease.lost.check()


def test_lease_rpcs_work(etcd: Any) -> None:
    granted = etcd.leases.grant(60, id=4711)
    assert (granted.id, granted.ttl) == (4711, 60)
    with pytest.raises(LeaseExists):
        etcd.leases.grant(60, id=4711)
    etcd.put("l", "v", lease=4711)
    assert 4711 in etcd.leases.list()
    left = etcd.leases.time_to_live(4711, keys=True)
    assert left.keys == (b"l",)
    assert 0 < left.ttl <= 60
    before = etcd.get("l").mod_revision
    assert etcd.leases.revoke(4711).revision == before + 1
    assert etcd.get("l") is None
    for call in (etcd.leases.revoke, etcd.leases.time_to_live, etcd.leases.keep_alive_once):
        with pytest.raises(LeaseNotFound, match="requested lease not found"):
            call(4711)
    with pytest.raises(InvalidArgument):
        etcd.leases.grant(0)
    with pytest.raises(InvalidArgument, match="open the lease first"):
        _ = etcd.lease(ttl=5).id


def test_a_lease_that_is_gone_is_lost_with_its_reason(etcd: Any) -> None:
    with etcd.lease(ttl=TTL) as lease:
        observed: list[LossReason] = []
        lease.lost.add_callback(observed.append)
        etcd.leases.revoke(lease.id)
        assert lease.lost.wait(WAIT_SECONDS)
        with pytest.raises(LeaseLost) as caught:
            lease.lost.check()
        assert caught.value.reason == "expired"
        eventually(lambda: bool(observed), WAIT_SECONDS)  # callbacks run after waiters are woken
        assert observed == [LossReason.EXPIRED]
        lease.lost.add_callback(observed.append)
        assert observed == [LossReason.EXPIRED] * 2


def test_revoking_calls_no_callback(etcd: Any) -> None:
    observed: list[LossReason] = []
    with etcd.lease(ttl=TTL) as lease:
        lease.lost.add_callback(observed.append)
    assert lease.lost.reason is LossReason.REVOKED
    lease.lost.add_callback(observed.append)
    assert observed == []


@pytest.mark.timing
def test_a_lease_is_lost_before_it_expires_on_the_server(
    proxy: FaultProxy, connect: Connect, direct: Client
) -> None:
    """microsoft/etcd3#110, #57: the loss was not detected on a half-open connection."""
    ttl = 4
    with connect([proxy.endpoint]).lease(ttl=ttl) as lease, direct.watch("l") as watch:
        direct.put("l", "v", lease=lease.id)
        proxy.stall()
        assert [watch.next_event(ttl + WAIT_SECONDS).type.value for _ in range(2)] == [
            "put",
            "delete",
        ]
        assert lease.lost.is_set(), "lost here no later than on the server"
        with pytest.raises(LeaseLost, match="unanswered"):
            lease.lost.check()
        proxy.heal()


def test_closing_lets_the_lease_expire(etcd: Any) -> None:
    lease = etcd.lease(ttl=TTL)
    lease.open()
    lease.close()
    assert lease.lost.is_set()
    assert lease.time_to_live().ttl >= 0


def test_a_lease_without_a_server_raises(connect: Connect) -> None:
    client = connect(["127.0.0.1:1"], timeout=0.3)
    with pytest.raises(NotSent):
        client.lease(ttl=5).open()
    with pytest.raises(NotSent):
        client.leases.keep_alive_once(1)


def test_opening_can_be_retried_after_a_failure(etcd: Any) -> None:
    """An application that starts before etcd depends on this."""
    granted = etcd.leases.grant(60)
    new = etcd.lease(ttl=60, id=granted.id)
    for _ in range(2):
        with pytest.raises(LeaseExists):
            new.open()
    etcd.leases.revoke(granted)
    kept = etcd.leases.keep_alive(granted)
    for _ in range(2):
        with pytest.raises(LeaseNotFound):
            kept.open()
    with new, kept:
        assert new.id == kept.id == granted.id
        for lease in (new, kept):
            with pytest.raises(InvalidArgument, match="opened once"):
                lease.open()


def test_leaving_the_block_during_an_outage_raises_nothing(
    proxy: FaultProxy, connect: Connect
) -> None:
    """The lease expires."""
    client = connect([proxy.endpoint], timeout=0.5)
    lease = client.lease(ttl=5, timeout=WAIT_SECONDS)

    def use() -> None:
        with lease:
            proxy.refuse()
            raise KeyError("the block's own")

    with pytest.raises(KeyError, match="the block's own"):
        use()


def test_a_revocation_from_a_finalizer_reports_the_loss(server):
    with Client(server.endpoint, timeout=WAIT_SECONDS) as client, client.lease(600) as lease:
        client.leases.keep_alive_once(lease)  # No renewal is in flight after this one.
        reentrancy.serve(lambda: client.leases.revoke(lease), 0)
        assert lease.lost.wait(WAIT_SECONDS)


def test_a_callback_may_use_the_client(server: LocalMember) -> None:
    """It is called without locks held (#187 in spirit)."""
    with Client([server.endpoint]) as client:
        lease = client.lease(ttl=TTL).open()
        done = threading.Event()

        def renew(_reason: LossReason) -> None:
            client.lease(ttl=TTL).open()
            client.close()
            done.set()

        lease.lost.add_callback(renew)
        client.leases.revoke(lease)
        assert done.wait(WAIT_SECONDS)


async def test_waiting_for_a_loss_in_asyncio(server: LocalMember) -> None:
    async with AsyncClient([server.endpoint]) as client, client.lease(ttl=TTL) as lease:
        assert not await lease.lost.wait(0.1)
        waiter = asyncio.ensure_future(lease.lost.wait())
        await client.leases.revoke(lease)
        assert await waiter
        assert lease.lost.reason is LossReason.EXPIRED
