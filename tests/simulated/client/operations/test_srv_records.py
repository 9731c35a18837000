"""SRV records are followed like the client's other DNS names."""

import asyncio

import pytest

from etcd_pinwheel import SrvRecord
from etcd_pinwheel.client.channel.dns_name import DELISTED_SECONDS, HEALTHY_REFRESH_SECONDS
from tests.support.faults.simulated import RECONNECT, followers, others, simulated, until, warm

pytestmark = simulated


class Zone:
    """The plaintext records of a domain. None makes lookups fail."""

    def __init__(self, members):
        self.members, self.lookups = members, 0

    def __call__(self, name):
        if "-ssl" in name:
            return []
        self.lookups += 1
        if self.members is None:
            raise OSError("no name server")
        return [SrvRecord(*each.endpoint.split(":")) for each in self.members]

    async def lookups_in(self, seconds):
        before = self.lookups
        await asyncio.sleep(seconds)
        return self.lookups - before


def urls(members):
    return {f"http://{each.endpoint}" for each in members}


@pytest.fixture
def discover(connect):
    return lambda zone, **settings: warm(
        connect(discovery_srv="example.test", srv_resolver=zone, **settings)
    )


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("sync_interval", [None, 3600])
async def test_a_client_outlives_its_addresses(cluster, discover, policy, sync_interval):
    first = followers(cluster)[0]
    zone = Zone([first])
    client = await discover(zone, balancer=policy, sync_interval=sync_interval)
    async with client.watch("k") as watch:
        first.kill()
        await asyncio.sleep(30)
        zone.members = others(cluster, first)
        await client.put("k", "after", timeout=RECONNECT)
        assert (await watch.next_event(RECONNECT)).text == "after"
    assert set(client.endpoints) == urls(zone.members)


async def test_lookups_are_rare_until_members_fail_and_bounded_then(cluster, discover):
    zone = Zone(list(cluster))
    client = await discover(zone)
    async with client.watch("k"):
        assert await zone.lookups_in(60) in (4, 5)
        followers(cluster)[0].kill()
        assert 12 <= await zone.lookups_in(60) <= 16
        for member in cluster:
            member.kill()
        assert 26 <= await zone.lookups_in(60) <= 45


async def test_a_sync_interval_replaces_the_routine_lookups(cluster, discover):
    zone = Zone(list(cluster))
    await discover(zone, sync_interval=100)
    assert await zone.lookups_in(150) == 1


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("members", [None, []], ids=["failure", "no records"])
async def test_a_failed_lookup_keeps_the_endpoints(cluster, discover, members):
    zone = Zone(list(cluster))
    client = await discover(zone)
    zone.members = members
    assert await zone.lookups_in(2 * DELISTED_SECONDS) <= 10
    assert set(client.endpoints) == urls(cluster)


async def test_a_connected_member_outlasts_its_record(cluster, discover):
    zone = Zone(list(cluster))
    client = await discover(zone)
    zone.members = [cluster[0]]
    await asyncio.sleep(DELISTED_SECONDS - 1)
    assert set(client.endpoints) == urls(cluster)
    await asyncio.sleep(2 * HEALTHY_REFRESH_SECONDS + 1)
    assert set(client.endpoints) == urls([cluster[0]])


@pytest.mark.sampled(cases=1)
async def test_records_of_another_cluster_never_split_the_writes(cluster, discover, policy):
    zone = Zone([cluster[1], cluster[2]])
    await cluster.restore(await cluster.snapshot(), [cluster[0]], new_cluster_id=True)
    for member in zone.members:
        member.launch()
    client = await discover(zone, balancer=policy, timeout=20)
    zone.members, clusters = [cluster[0]], set()
    for _ in range(45):
        clusters.add((await client.put("k", "v")).header.cluster_id)
        await asyncio.sleep(2)
    assert len(clusters) == 1


async def test_endpoints_that_the_application_sets_stay_until_it_syncs(cluster, discover):
    zone = Zone([cluster[0]])
    client = await discover(zone)
    client.set_endpoints(cluster[1].endpoint)
    assert await zone.lookups_in(100) == 0
    await client.sync_endpoints()
    zone.members = list(cluster)
    await until(lambda: set(client.endpoints) == urls(cluster), HEALTHY_REFRESH_SECONDS + 1)
