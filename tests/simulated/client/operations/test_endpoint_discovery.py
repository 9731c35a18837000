"""The return from discovered endpoints to the configured ones."""

import asyncio

import pytest

from etcd_pinwheel import CallError, DiscoveryFailed
from tests.support.faults.simulated import followers, simulated, until, warm

pytestmark = simulated


def block_members(cluster, *, resets):
    """Make the advertised addresses unreachable for the test's host only."""
    cluster.partition([cluster.app], list(cluster), resets=resets)


async def discovered(cluster, client):
    await until(lambda: len(client.endpoints) == len(cluster.endpoints), 1)
    return await warm(client)


@pytest.mark.parametrize("resets", [True, False], ids=["refused", "silent"])
async def test_a_client_returns_to_its_stable_address(cluster, connect, policy, resets):
    stable = cluster.load_balancer().endpoint
    client = await warm(connect(stable, balancer=policy, sync_interval=600 if resets else 10))
    async with (await discovered(cluster, client)).watch("k") as watch:
        block_members(cluster, resets=resets)
        async with connect(stable) as writer:
            await writer.put("k", "after")
        assert (await watch.next_event(3 if resets else 45)).text == "after"
        assert list(client.endpoints) == [f"http://{stable}"]


async def test_a_manual_sync_returns_too(cluster, connect):
    stable = cluster.load_balancer().endpoint
    client = connect(stable)
    await client.sync_endpoints()
    await discovered(cluster, client)
    block_members(cluster, resets=True)
    await asyncio.sleep(0.5)
    with pytest.raises(DiscoveryFailed, match="no member is reachable"):
        await client.sync_endpoints()
    assert (await client.get("k")).text == "v"


async def test_an_outage_keeps_the_discovered_endpoints(cluster, connect):
    seed = followers(cluster)[0]
    client = await discovered(
        cluster, await warm(connect(cluster.dns_name(hosts=[seed]), sync_interval=600))
    )
    for member in cluster:
        member.kill()
    with pytest.raises(CallError):
        await client.get("k")
    for member in cluster:
        if member is not seed:
            member.launch()
    assert (await client.get("k", timeout=10)).text == "v"
