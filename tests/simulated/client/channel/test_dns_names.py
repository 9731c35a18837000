"""One DNS name in front of the members."""

import asyncio
import socket
from dataclasses import replace

import pytest
from prometheus_client import CollectorRegistry

from etcd_pinwheel import (
    CallError,
    ConnectivityState,
    Endpoint,
    Interceptor,
    InvalidArgument,
    NotSent,
    Refused,
)
from etcd_pinwheel.balancers import HealthAware
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.dns_name import DEGRADED_REFRESH_SECONDS
from tests.support.faults.kinds import PARTITION, PAUSE, SILENT_FAULTS
from tests.support.faults.simulated import (
    PROMPT,
    WATCH_FAILOVER,
    Load,
    assign_role,
    followers,
    inject,
    others,
    simulated,
    until,
    warm,
)

pytestmark = simulated

URL = "http://etcd.test:2379"


class Dns:
    """The resolver of the test's name."""

    def __init__(self, cluster, real):
        self._real = real
        self.hosts = list(cluster)
        self.ipv6_hosts = []
        """Listed first and labeled as IPv6, because the simulated network has only IPv4."""
        self.fault = None
        self.lookups = 0

    async def getaddrinfo(self, host, port, **options):
        if host != "etcd.test":
            return await self._real(host, port, **options)
        self.lookups += 1
        await asyncio.sleep(1000 if self.fault == "hung" else 0.001)
        if self.fault == "failed":
            raise socket.gaierror("no such name")
        families = {socket.AF_INET6: self.ipv6_hosts, socket.AF_INET: self.hosts}
        found = [(f, 0, 0, "", (each.address, port)) for f in families for each in families[f]]
        return [] if self.fault == "empty" else found


@pytest.fixture
def dns(cluster, monkeypatch):
    resolver = Dns(cluster, cluster._loop.getaddrinfo)
    monkeypatch.setattr(cluster._loop, "getaddrinfo", resolver.getaddrinfo)
    return resolver


@pytest.fixture
def etcd(connect, dns):
    return connect(URL)


def view_of(client, member):
    return client.endpoints[URL].addresses[f"{member.address}:2379"]


def connected(client):
    views = client.endpoints[URL].addresses.items()
    return {key.split(":")[0] for key, view in views if view.state is ConnectivityState.READY}


def addresses(hosts):
    return {each.address for each in hosts}


def failures_logged(cluster):
    return [each for each in cluster.timeline if each.name == "endpoint_failing"]


@pytest.mark.parametrize("fault", SILENT_FAULTS, ids=str)
async def test_requests_and_watches_leave_a_silent_member(cluster, etcd, direct, fault):
    async with (await warm(etcd)).watch("k") as watch:
        (member,) = (each for each in cluster if view_of(etcd, each).streams)
        await assign_role(cluster, member, fault)
        await warm(direct)
        await watch.next_event(PROMPT)
        await inject(cluster, member, fault)
        await direct.put("k", "after")
        assert (await watch.next_event(WATCH_FAILOVER[fault])).text == "after"
    async with Load(etcd) as load:
        await load.progress(10)
    assert not load.errors
    assert etcd.endpoints[URL].status.eligible


async def test_the_other_addresses_outvote_a_stray_member(cluster, connect, dns, direct):
    await warm(direct)
    stray = followers(cluster)[0]
    stray.wipe(standalone=True)
    await stray.start()
    dns.hosts = [stray, *others(cluster, stray)]
    etcd = connect(URL)
    assert (await etcd.get("k")).text == "v"
    dns.hosts = [stray]  # as if only the stray passed its readiness probe
    await asyncio.sleep(12)
    assert (await etcd.get("k")).text == "v"
    assert "belongs to cluster" in view_of(etcd, stray).reason


async def test_views_errors_and_metrics_use_the_configured_url(cluster, connect, dns):
    registry = CollectorRegistry()
    etcd = await warm(connect(Endpoint(URL, zone="a"), metrics=registry))
    with pytest.raises(Refused) as caught:
        await etcd.get("k", revision=1000)
    assert caught.value.endpoint == URL
    ((url, view),) = etcd.endpoints.items()
    assert (url, view.url, view.calls, view.last_error) == (URL, URL, 2, "")
    assert [each.zone for each in (view, *view.addresses.values())] == ["a"] * 4
    samples = [sample for metric in registry.collect() for sample in metric.samples]
    assert {each.labels.get("endpoint") for each in samples} == {URL, None}
    cluster.isolate(cluster.app, resets=True)
    await asyncio.sleep(PROMPT)
    with pytest.raises(NotSent) as caught:
        await etcd.get("k", timeout=1)
    assert all(each in caught.value.reasons[URL] for each in addresses(cluster))


async def test_interceptors_see_the_configured_url(connect, dns):
    seen = []

    class Recording(Interceptor):
        per_attempt = True

        def before(self, call):
            seen.append(call.endpoint)

        on_stream = before

    etcd = await warm(connect(URL, interceptors=[Recording()]))
    await etcd.maintenance.status(URL)
    async with etcd.watch("k"):
        assert set(seen) == {URL}


async def test_a_targeted_call_reaches_one_working_member_or_a_chosen_address(cluster, etcd):
    async def member_at(target):
        return (await etcd.maintenance.status(target, timeout=1)).header.member_id

    heal = cluster.cut(cluster.app, cluster[0], two_way=True)
    first = await member_at("etcd.test")
    heal()
    await until(lambda: connected(etcd) == addresses(cluster), 5)
    assert await member_at(URL) == first != cluster[0].id
    for member in cluster:
        assert await member_at(view_of(etcd, member).url) == member.id
    with pytest.raises(InvalidArgument, match="not among"):
        await member_at(f"{URL}#unknown")


async def test_a_targeted_call_tries_every_address_again(cluster, etcd):
    heal = cluster.isolate(cluster.app, resets=True)
    with pytest.raises(NotSent):
        await etcd.maintenance.status(URL, timeout=1)
    await asyncio.sleep(4)
    cluster[0].kill()
    heal()
    await etcd.maintenance.status(URL, timeout=0.5)


async def test_move_leader_finds_the_leader_among_the_addresses(cluster, connect, dns):
    for successor in followers(cluster):
        await connect(URL).maintenance.move_leader(successor.id)
        assert await cluster.wait_for_leader() is successor


async def test_a_name_with_one_address_needs_one_lookup_and_can_grow(cluster, etcd, dns):
    dns.hosts = [cluster[0]]
    async with (await warm(etcd)).watch("k") as watch:
        dns.hosts = list(cluster)
        await asyncio.sleep(10)
        before = etcd.endpoints[URL]
        assert (dns.lookups, before.addresses) == (1, {})
        await asyncio.sleep(5)
        assert connected(etcd) == addresses(cluster)
        assert etcd.endpoints[URL].calls >= before.calls
        await etcd.put("k", "after")
        assert (await watch.next_event(PROMPT)).text == "after"


async def test_a_new_address_ends_the_attempt_on_a_silent_one(cluster, etcd, dns):
    dns.hosts = [cluster[0]]
    cluster.cut(cluster.app, cluster[0], two_way=True)
    with pytest.raises(NotSent):
        await etcd.get("k", timeout=PROMPT)
    dns.hosts = [cluster[1]]
    await etcd.get("k", timeout=0.5)


async def test_a_watch_follows_the_only_record_away_from_a_hung_member(cluster, etcd, dns, direct):
    dns.hosts = followers(cluster)[:1]
    await warm(direct)
    async with etcd.watch("k") as watch:
        dns.hosts[0].pause()
        dns.hosts = [cluster.leader()]
        await direct.put("k", "after")
        # A late heartbeat causes the lookup, and a trial then reaches the new address
        assert (await watch.next_event(4.5)).text == "after"


@pytest.mark.parametrize("replaced_after", range(1, 7))
async def test_a_watch_follows_a_record_that_changes_later(
    cluster, etcd, dns, direct, replaced_after
):
    dns.hosts = followers(cluster)[:1]
    await warm(direct)
    async with etcd.watch("k") as watch:
        await asyncio.sleep(2)
        dns.hosts[0].pause()
        await asyncio.sleep(replaced_after)
        dns.hosts = [cluster.leader()]
        await direct.put("k", "after")
        assert (await watch.next_event(6)).text == "after"


async def test_a_watch_on_a_hung_member_soon_causes_few_lookups(cluster, etcd, dns):
    dns.hosts = followers(cluster)[:1]
    async with etcd.watch("k"):
        dns.hosts[0].pause()
        await asyncio.sleep(15)
        dns.lookups = 0
        await asyncio.sleep(30)
        assert dns.lookups <= 12


@pytest.mark.parametrize("fault", [PAUSE, PARTITION], ids=str)
@pytest.mark.parametrize("added_after", [3, 17])
async def test_held_writes_find_a_new_address(cluster, etcd, dns, fault, added_after):
    dns.hosts = followers(cluster)[:1]
    await warm(etcd)
    await inject(cluster, dns.hosts[0], fault)
    with pytest.raises(CallError):
        await etcd.put("k", "unanswered", timeout=1)
    write = asyncio.create_task(etcd.put("k", "held", timeout=added_after + 10))
    await asyncio.sleep(added_after)
    dns.hosts = list(cluster)
    await asyncio.wait_for(write, DEGRADED_REFRESH_SECONDS + 1)
    assert dns.lookups <= 4 + added_after / 2  # a quarter of the highest rate


async def test_a_replaced_pod_is_found_while_the_others_work(cluster, etcd, dns):
    dns.hosts[0] = cluster.add_host("deleted-pod")
    await warm(etcd)
    dns.hosts = list(cluster)
    await until(lambda: connected(etcd) == addresses(cluster), 5)
    assert (len(etcd.endpoints[URL].addresses), dns.lookups) == (3, 2)


@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.parametrize("fault", ["failed", "empty", "hung"], ids=str)
async def test_a_bad_lookup_keeps_the_known_addresses(cluster, etcd, dns, fault, size):
    del dns.hosts[size:]
    await warm(etcd)
    dns.fault = fault
    heal = cluster.isolate(cluster.app, resets=True)
    await asyncio.sleep(2)
    heal()
    await etcd.get("k", timeout=1)
    assert dns.lookups in ([2] if fault == "hung" else range(4, 8))
    await asyncio.wait_for(etcd.close(), PROMPT)


@pytest.mark.parametrize("fault", ["failed", "empty", "hung"], ids=str)
async def test_an_unresolved_name_is_the_reason_for_a_failed_call(etcd, dns, fault):
    dns.fault = fault
    for call in (etcd.get, etcd.maintenance.status):
        with pytest.raises(NotSent, match=r"the name 'etcd\.test' .* resolved"):
            await call(URL, timeout=0.5)
    if fault != "hung":
        dns.fault = None
        await etcd.get("k", timeout=1)


async def test_closing_does_not_wait_for_a_lookup_that_has_yet_to_start(etcd, dns):
    dns.fault = "hung"
    async with asyncio.timeout(PROMPT), etcd:
        pass


@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.parametrize("is_silent", [False, True])
async def test_a_dead_ip_family_causes_no_warning_or_reconnect(cluster, etcd, dns, is_silent, size):
    del dns.hosts[size:]
    dns.ipv6_hosts = [cluster.add_host(f"ipv6-{number}") for number in range(size)]
    for host in dns.ipv6_hosts if is_silent else ():
        cluster.cut(cluster.app, host, two_way=True)
    await etcd.maintenance.status(URL, timeout=PROMPT + 0.25 * is_silent)
    await asyncio.sleep(6)
    assert len(etcd.endpoints[URL].addresses) == len(connected(etcd)) == (0 if size == 1 else 3)
    assert (failures_logged(cluster), dns.lookups) == ([], 1)


async def test_a_name_that_fails_in_both_families_is_logged(cluster, etcd, dns):
    dns.ipv6_hosts = [cluster.add_host(f"ipv6-{number}") for number in range(3)]
    cluster.isolate(cluster.app, resets=True)
    with pytest.raises(NotSent):
        await etcd.get("k", timeout=1)
    assert failures_logged(cluster)


async def test_endpoints_can_change_to_and_from_a_name(cluster, etcd, dns):
    await etcd.sync_endpoints()
    assert set(etcd.endpoints) == {each.client_url for each in cluster}
    etcd.set_endpoints(URL)
    await warm(etcd)
    assert connected(etcd) == addresses(cluster)


class Pinning(HealthAware):
    def pick(self, need, now, tried=()):
        return super().pick(need, now, tried) and URL


class Wrapper:
    def __init__(self, random):
        self._inner = HealthAware(random)

    def __getattr__(self, name):
        return getattr(self._inner, name)


class OptedIn(HealthAware):
    balances_addresses = True

    def pick(self, need, now, tried=()):
        return super().pick(need, now, tried)


def custom(balancer):
    return replace(BUILT_IN["health_aware"], balancer=lambda random, _: balancer(random))


@pytest.mark.parametrize(
    ("balancer", "count"),
    [("round_robin", 0), (custom(Pinning), 0), (custom(Wrapper), 0), (custom(OptedIn), 3)],
    ids=["round_robin", "subclass", "wrapper", "opted in"],
)
async def test_other_balancers_see_addresses_only_if_they_opt_in(connect, dns, balancer, count):
    etcd = await warm(connect(URL, balancer=balancer))
    assert len(etcd.endpoints[URL].addresses) == count


async def test_a_client_with_a_proxy_does_not_resolve_the_name(cluster, connect, dns):
    cluster.add_host("proxy")
    with pytest.raises(NotSent):
        await connect(URL, proxy="http://proxy:3128").get("k", timeout=PROMPT)
    assert dns.lookups == 0


async def test_logs_have_the_configured_url_and_the_address(cluster, connect, logged):
    etcd = await warm(connect(cluster.dns_name()))
    ((url, view),) = etcd.endpoints.items()
    events = [each for each in logged if each["event"] == "endpoint_connected"]
    seen = {(each["endpoint"], each["endpoint_address"]) for each in events}
    assert seen == {(url, address) for address in view.addresses}
    assert len(seen) == 3


@pytest.mark.parametrize(("balancer", "is_logged"), [(Pinning, True), (OptedIn, False)])
async def test_a_subclass_that_gets_no_addresses_is_logged(cluster, connect, balancer, is_logged):
    connect(URL, balancer=custom(balancer))
    assert any(each.name == "addresses_not_balanced" for each in cluster.timeline) is is_logged
