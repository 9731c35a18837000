"""Lease renewal and expiry. A bare issue number refers to python-etcd3."""

import asyncio

import pytest

from etcd_pinwheel import LeaseLost, LeaseNotFound
from tests.support.faults.simulated import PROMPT, outage, simulated, view_of

pytestmark = simulated(size=1)

TTL = 6


async def test_a_lease_is_lost_before_it_expires_on_the_server(cluster, etcd, direct):
    """microsoft/etcd3#110, #57: the loss was not detected on a half-open connection."""
    async with etcd.lease(TTL) as lease:
        await direct.put("k", "v", lease=lease.id)
        async with direct.watch("k") as watch:
            with outage(cluster, resets=False):
                assert not await lease.lost.wait(TTL - PROMPT)
                assert (await watch.next_event(1)).type.value == "delete"
                assert lease.lost.is_set()
                with pytest.raises(LeaseLost, match="unanswered"):
                    lease.lost.check()


async def test_renewals_leave_a_stalled_endpoint_in_time(cluster, connect, direct):
    proxies = [cluster.load_balancer(name) for name in ("a", "b")]
    async with connect([each.endpoint for each in proxies]).lease(TTL) as lease:
        for proxy in proxies:
            heal = cluster.isolate(proxy)
            assert not await lease.lost.wait(TTL + 1)
            heal()
        assert (await direct.leases.time_to_live(lease.id)).ttl >= TTL / 2


async def test_a_lease_survives_a_round_trip_of_a_quarter_of_its_ttl(cluster, etcd):
    async with etcd.lease(TTL) as lease:
        await asyncio.sleep(1)
        cluster.delay(cluster.app, cluster[0], TTL / 8)
        assert not await lease.lost.wait(5 * TTL)


@pytest.mark.parametrize("round_trip", [1.9, 2.4])
async def test_a_lease_survives_while_renewals_succeed_in_time(
    cluster, connect, policy, round_trip
):
    async with connect(balancer=policy).lease(5) as lease:
        await asyncio.sleep(1)
        cluster.delay(cluster.app, cluster[0], round_trip / 2)
        assert not await lease.lost.wait(30)


async def test_a_lease_survives_connection_resets_and_a_restart(cluster, etcd):
    async with etcd.lease(TTL) as lease:
        await etcd.put("k", "v", lease=lease)
        for _ in range(5):
            cluster.reset_connections(cluster.app)
            assert not await lease.lost.wait(0.1)
        cluster[0].kill()
        await cluster.start()
        assert not await lease.lost.wait(3 * TTL)
        assert (await etcd.get("k")).lease == lease.id


async def test_all_leases_and_refreshes_share_one_stream(cluster, etcd):
    """martyanov/aetcd#33: each refresh opened a stream. #560: half-closed streams were canceled."""
    leases = [await etcd.lease(TTL).open() for _ in range(20)]
    for lease in leases[:3] * 10:
        assert await etcd.leases.keep_alive_once(lease.id) == TTL
    for _ in range(2 * TTL):
        assert view_of(etcd, cluster[0]).streams == 1
        await asyncio.sleep(1)
    assert not any(lease.lost.is_set() for lease in leases)


async def test_another_clients_lease_is_kept_alive_but_not_revoked(etcd, direct):
    """#2409: a lease could not be kept alive by its ID."""
    granted = await direct.leases.grant(TTL)
    async with etcd.leases.keep_alive(granted.id) as lease:
        assert (lease.id, lease.ttl) == (granted.id, TTL)
        assert not await lease.lost.wait(3 * TTL)
    assert (await direct.leases.time_to_live(granted.id)).ttl >= TTL / 2
    await direct.leases.revoke(granted.id)
    with pytest.raises(LeaseNotFound):
        await etcd.leases.keep_alive(granted.id).open()


async def test_the_clients_timeout_does_not_end_renewals(connect):
    """microsoft/etcd3#133: leases inherited the deadline of calls."""
    async with connect(timeout=0.5).lease(TTL) as lease:
        assert not await lease.lost.wait(3 * TTL)
