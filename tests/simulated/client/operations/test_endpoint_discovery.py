"""The return from discovered endpoints to the configured ones, and back."""

import asyncio

import pytest

from etcd_pinwheel import CallError, DiscoveryFailed
from etcd_pinwheel.client.operations.endpoint_discovery import MAX_TRY_DELAY_SECONDS
from tests.support.faults.simulated import followers, others, simulated, until, warm

pytestmark = simulated


def block_members(cluster, *, resets):
    """Make the advertised addresses unreachable for the test's host only."""
    cluster.partition([cluster.app], list(cluster), resets=resets)


async def discovered(cluster, client):
    await until(lambda: len(client.endpoints) == len(cluster.endpoints), 1)
    return await warm(client)


@pytest.mark.sampled(cases=2)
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


@pytest.mark.sampled(cases=1)
async def test_a_lost_quorum_keeps_the_discovered_endpoints(cluster, connect, policy):
    seed = followers(cluster)[0]
    client = await warm(connect(cluster.dns_name(hosts=[seed]), balancer=policy, sync_interval=600))
    async with (await discovered(cluster, client)).watch("k"):
        for member in others(cluster, seed):
            member.kill()
        await asyncio.sleep(60)
    assert sum(each.name == "endpoints_changed" for each in cluster.timeline) == 1


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("outage_seconds", [3, 200])
async def test_a_client_syncs_again_after_an_outage(cluster, connect, policy, outage_seconds):
    stable = cluster.load_balancer().endpoint
    client = await warm(connect(stable, balancer=policy, sync_interval=600))
    async with (await discovered(cluster, client)).watch("k"):
        block_members(cluster, resets=True)
        await until(lambda: len(client.endpoints) == 1, 3)
        for member in cluster:
            member.kill()
        cluster.heal()
        await asyncio.sleep(outage_seconds)
        for member in cluster:
            member.launch()
        await cluster.wait_for_leader()
        await until(lambda: len(client.endpoints) == 3, 10)


@pytest.mark.sampled(cases=1)
async def test_a_failed_first_sync_is_repeated_after_the_outage(cluster, connect, policy):
    seed = followers(cluster)[0]
    heal = cluster.partition([cluster.app], list(cluster), resets=True)
    client = connect(seed.endpoint, balancer=policy, sync_interval=600)
    with pytest.raises(CallError):
        await client.get("k", timeout=30)
    heal()
    await until(lambda: len(client.endpoints) == 3, 5)


async def on_the_stable_address(cluster, connect, **settings):
    """Return a client that has fallen back, and failed to sync, and its load balancer."""
    stable = cluster.load_balancer()
    client = await warm(connect(stable.endpoint, sync_interval=600, **settings))
    async with (await discovered(cluster, client)).watch("k"):
        block_members(cluster, resets=True)
        await asyncio.sleep(10)
    assert len(client.endpoints) == 1
    cluster.heal()
    return client, stable


async def test_a_sync_that_reached_no_member_is_repeated(cluster, connect):
    client, _ = await on_the_stable_address(cluster, connect)
    await until(lambda: len(client.endpoints) == 3, 10)


async def test_an_earlier_outage_does_not_delay_that_repetition(cluster, connect):
    stable = cluster.load_balancer()
    cluster.partition([cluster.app], [stable, *cluster], resets=True)
    client = connect(stable.endpoint, sync_interval=600)
    with pytest.raises(CallError):
        await client.get("k", timeout=100)
    cluster.heal()
    block_members(cluster, resets=True)
    await asyncio.sleep(10)
    cluster.heal()
    await until(lambda: len(client.endpoints) == 3, 10)


@simulated(size=1)
async def test_members_that_stay_unreachable_cost_few_extra_syncs(cluster, connect):
    stable = cluster.load_balancer()
    block_members(cluster, resets=True)
    # The default policy's spare connection would list the members too
    await warm(connect(stable.endpoint, balancer="round_robin", sync_interval=60))
    before = cluster.received()
    await asyncio.sleep(150)
    syncs = (cluster.received() - before).rpcs["MemberList"]
    assert 7 <= syncs <= 9  # after 1, 3, ..., 63 and 123 s, or up to twice as soon


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("fault", ["resets", "silent"])
async def test_the_discovered_endpoints_are_the_fallback_in_turn(cluster, connect, policy, fault):
    client, stable = await on_the_stable_address(cluster, connect, balancer=policy)
    async with client.watch("k") as watch, connect(cluster.endpoints) as writer:
        cluster.partition([cluster.app, *cluster], [stable], resets=fault == "resets")
        await writer.put("k", "after")
        assert (await watch.next_event(3 if fault == "resets" else 45)).text == "after"


async def test_set_endpoints_discards_the_discovered_endpoints(cluster, connect):
    client, stable = await on_the_stable_address(cluster, connect)
    client.set_endpoints(stable.endpoint)
    cluster.partition([cluster.app, *cluster], [stable], resets=True)
    with pytest.raises(CallError):
        await client.get("k")


async def test_a_client_that_reaches_only_a_minority_falls_back(cluster, connect):
    stable, (lonely, other) = cluster.load_balancer(), followers(cluster)
    client = await discovered(cluster, await warm(connect(stable.endpoint, sync_interval=600)))
    stable.backends = [cluster.leader(), other]
    cluster.partition([cluster.app, lonely], stable.backends, resets=True)
    await client.get("k", timeout=15)


async def test_failing_endpoints_cost_the_seed_few_connections(cluster, connect):
    stable = cluster.load_balancer()
    client = await discovered(cluster, await warm(connect(stable.endpoint, sync_interval=600)))
    async with client.watch("k"):
        for member in followers(cluster):
            member.kill()
        await asyncio.sleep(20 * MAX_TRY_DELAY_SECONDS)
    assert 20 <= sum(each.name == "forwarded" for each in cluster.timeline) <= 30
    assert len(client.endpoints) == 3
