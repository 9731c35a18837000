"""The work that a fleet with default settings adds while no member responds in time."""

import asyncio
from contextlib import asynccontextmanager, suppress

import pytest

from etcd_pinwheel import Client, EtcdError, NotSent, Unauthenticated
from etcd_pinwheel.client.auth.login import RESPONSE_SECONDS
from etcd_pinwheel.server_stub.simulation import load_balancer
from etcd_pinwheel.testing import Capacity
from tests.support.faults.kinds import PAUSE
from tests.support.faults.simulated import (
    PROMPT,
    WATCH_FAILOVER,
    followers,
    settle,
    simulated,
    streaming,
    until,
    view_of,
    warm,
)
from tests.support.secured.simulated import ROOT, enable_auth

pytestmark = simulated
CLIENTS = 20
FIRST_TRIAL = 13.5
"""Seconds of total silence in which a quiet client tries a new connection and moves to it."""


class Fleet:
    """Clients that each hold a watch and a lease, and send a request every 2 s on average."""

    def __init__(self):
        self.leases, self.errors, self.tasks, self.calls = [], [], [], 0

    async def send(self, etcd, random):
        async def call(is_put):
            self.calls += 1
            try:
                await (etcd.put("k", "v") if is_put else etcd.get("k"))
            except EtcdError as error:
                self.errors.append(error)

        async with etcd, etcd.lease(ttl=30) as lease, etcd.watch("w"), asyncio.TaskGroup() as calls:
            self.leases.append(lease)
            while True:
                await asyncio.sleep(random.expovariate(0.5))
                calls.create_task(call(random.random() < 0.5))


@asynccontextmanager
async def running_fleet(cluster, connect, endpoints=None, **settings):
    fleet = Fleet()
    for _ in range(CLIENTS):
        etcd = connect(endpoints, **ROOT, **settings)
        fleet.tasks.append(asyncio.create_task(fleet.send(etcd, cluster.random)))
        await asyncio.sleep(0.12)
    await asyncio.sleep(4)
    try:
        yield fleet
        assert not any(each.lost.is_set() for each in fleet.leases)
    finally:
        for task in fleet.tasks:
            task.cancel()
        await asyncio.wait(fleet.tasks)


async def freeze(cluster, seconds):
    for member in cluster:
        member.pause()
    await asyncio.sleep(seconds)
    for member in cluster:
        member.resume()


def forget_token(etcd):
    session = etcd._caller.channel.login.session
    session.discard(session.token)


async def added_by_a_freeze(cluster, connect, **settings):
    async with running_fleet(cluster, connect, **settings):
        before = cluster.received()
        await freeze(cluster, 10)
        await asyncio.sleep(3)
        return cluster.received() - before


async def test_a_freeze_adds_few_connections_and_watch_streams(cluster, connect):
    await enable_auth(cluster)
    usual = await added_by_a_freeze(cluster, connect, balancer="round_robin")
    added = await added_by_a_freeze(cluster, connect)
    assert added.connections <= 1.5 * usual.connections
    assert added.rpcs["Watch"] <= 3 * CLIENTS


async def test_a_freeze_behind_one_address_adds_few_connections(cluster, connect):
    await enable_auth(cluster)
    added = await added_by_a_freeze(cluster, connect, endpoints=cluster.endpoints[:1])
    assert added.connections <= 10 * CLIENTS
    assert added.rpcs["Watch"] <= 3 * CLIENTS


async def test_a_slow_cluster_gets_few_extra_requests(cluster, connect):
    async def rpcs_per_call(balancer):
        async with running_fleet(cluster, connect, balancer=balancer) as fleet:
            before, calls = cluster.received(), fleet.calls
            for _ in range(15):
                await freeze(cluster, 0.95)
                await asyncio.sleep(0.05)
            await asyncio.sleep(1)
            assert not fleet.errors
            return (cluster.received() - before).rpcs.total() / (fleet.calls - calls)

    await enable_auth(cluster)
    assert await rpcs_per_call("health_aware") <= 1.3 * await rpcs_per_call("round_robin")


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("is_behind_one_address", [False, True])
async def test_each_client_logs_in_once_after_all_tokens_are_lost(
    cluster, connect, policy, is_behind_one_address
):
    """The passwords keep every member busy for 10 s, which outlasts all calls."""
    await enable_auth(cluster)
    endpoints = cluster.load_balancer().endpoint if is_behind_one_address else None
    async with running_fleet(cluster, connect, endpoints, balancer=policy) as fleet:
        before = cluster.received()
        for member in cluster:
            member.kill()
            member.set_capacity(Capacity(cores=1, slowdown=2, login_seconds=15 / CLIENTS))
        await cluster.start()
        await asyncio.sleep(40)
        assert CLIENTS <= (cluster.received() - before).logins <= 1.5 * CLIENTS
        assert not any(isinstance(each, Unauthenticated) for each in fleet.errors)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("route", "settings"),
    [
        ("grpc_balancer", {}),
        ("grpc_balancer", {"balancer": "round_robin"}),
        ("grpc_balancer", {"balancer": "pinned_multi"}),
        (None, {"balancer": "pinned_single", "keepalive_time": None}),
    ],
    ids=["proxy", "proxy-historical", "proxy-pinned", "no pings"],
)
async def test_a_login_escapes_a_hung_member(cluster, connect, route, settings):
    async def first_response(etcd):
        while True:
            with suppress(EtcdError):
                return await etcd.get("k")

    await enable_auth(cluster)
    endpoints = getattr(cluster, route)().endpoint if route else None
    clients = [await warm(connect(endpoints, **ROOT, **settings)) for _ in range(8)]
    for etcd in clients:
        forget_token(etcd)
    (member := followers(cluster)[0]).pause()
    async with asyncio.timeout(RESPONSE_SECONDS / 2):
        await asyncio.gather(*map(first_response, clients))
    member.resume()


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize(("hung_logins", "round_trip"), [(1, 0), (2, 0), (3, 0), (1, 0.15)])
async def test_each_hung_login_behind_a_proxy_is_repeated_once(
    cluster, connect, monkeypatch, policy, hung_logins, round_trip
):
    async def choose(request):
        if is_login := request.path.endswith("/Authenticate"):
            logins.append(request)
        proxy.backends = [hung if is_login and len(logins) <= hung_logins else leader]
        await forward(request)

    await enable_auth(cluster)
    proxy, hung, leader = cluster.grpc_balancer(), followers(cluster)[0], cluster.leader()
    logins, forward = [], proxy._forward
    cluster.delay(cluster.app, proxy, round_trip / 2)
    forget_token(etcd := await warm(connect(proxy.endpoint, **ROOT, balancer=policy)))
    monkeypatch.setattr(proxy, "_forward", choose)
    hung.pause()
    each_seconds = 1.65 if policy == "health_aware" else 2.15
    await etcd.get("k", timeout=each_seconds * hung_logins + 4 * round_trip + PROMPT)
    assert len(logins) == hung_logins + 1


@pytest.mark.parametrize("round_trip", [0, 0.06])
async def test_a_login_that_an_election_has_dropped_is_repeated(cluster, connect, round_trip):
    await enable_auth(cluster)
    for member in cluster:
        cluster.delay(cluster.app, member, round_trip / 2)
    clients = [await warm(connect(each.endpoint, **ROOT)) for each in followers(cluster)]
    for etcd in clients:
        forget_token(etcd)
    cluster.leader().kill()
    await asyncio.gather(*(etcd.get("k") for etcd in clients))


def test_a_blocking_client_waits_for_its_login(etcd_cluster):
    with Client(balancer="round_robin") as etcd:
        etcd.auth.add_user(*ROOT.values())
        etcd.auth.grant_role("root", "root")
        etcd.auth.enable()
    for member in etcd_cluster:
        member.set_capacity(Capacity(cores=1, slowdown=100, login_seconds=0.12))
    with Client(**ROOT) as etcd:
        for _ in range(2):
            with pytest.raises(NotSent, match="no token"):
                etcd.get("k")
        assert etcd.get("k") is None
    assert etcd_cluster.received().logins == 1


# Handshakes and pings


@pytest.mark.parametrize(
    ("settings", "connections"),
    [({}, 1), ({"connect_timeout": 3.0}, 1), ({"balancer": "round_robin"}, 5)],
    ids=["default", "explicit", "historical"],
)
async def test_only_health_aware_waits_for_a_handshake(cluster, connect, settings, connections):
    (member := followers(cluster)[0]).pause()
    before = member.received(cluster.app)
    etcd = await warm(connect(**settings))
    await asyncio.sleep(5)
    assert "sent no HTTP/2 settings within 3 s" in view_of(etcd, member).reason
    await asyncio.sleep(9.5)
    member.resume()
    await until(lambda: view_of(etcd, member).status.connected, PROMPT)
    assert (member.received(cluster.app) - before).connections == connections


@pytest.mark.parametrize(
    ("settings", "kept"),
    [
        ({}, 3),
        ({"keepalive_timeout": 5.0}, 3),
        ({"keepalive_time": 10.0}, 3),
        ({"balancer": "round_robin"}, 0),
    ],
    ids=["default", "timeout", "time", "historical"],
)
async def test_only_health_aware_keeps_connections_while_nobody_responds(
    cluster, connect, settings, kept
):
    etcd = await warm(connect(**settings))
    for member in cluster:
        member.pause()
    calls = asyncio.gather(
        *(etcd.maintenance.status(url, timeout=20) for url in cluster.endpoints),
        return_exceptions=True,
    )
    await asyncio.sleep(15.5)
    assert sum(each.status.connected for each in etcd.endpoints.values()) == kept
    for member in cluster:
        member.resume()
    await calls


@pytest.fixture
def relays(monkeypatch):
    """Both directions of each connection through a simulated load balancer."""

    def record(relay, other):
        found.append(relay)
        forward_to(relay, other)

    found, forward_to = [], load_balancer._Relay.forward_to
    monkeypatch.setattr(load_balancer._Relay, "forward_to", record)
    return found


def behind_nat(cluster):
    fronts = [cluster.load_balancer(f"nat-{each.name}") for each in cluster]
    for front, member in zip(fronts, cluster, strict=True):
        front.backends = [member]
    return [each.endpoint for each in fronts]


def drop_all(relays):
    for relay in relays:
        relay.data_received = lambda _: None


async def test_a_nat_that_drops_every_connection_is_noticed_with_the_first_trial(
    cluster, connect, relays
):
    etcd = await warm(connect(behind_nat(cluster)))
    async with etcd.watch("k") as watch:
        drop_all(relays)
        await etcd.put("k", "new", retry="at_least_once", timeout=FIRST_TRIAL)
        assert (await watch.next_event(3)).text == "new"


async def test_an_idle_watch_notices_that_nat_with_its_first_trial(
    cluster, connect, direct, relays
):
    etcd = await warm(connect(behind_nat(cluster)))
    async with etcd.watch("k") as watch:
        await asyncio.sleep(5)
        drop_all(relays)
        await direct.put("k", "new")
        assert (await watch.next_event(WATCH_FAILOVER[PAUSE] + FIRST_TRIAL)).text == "new"


@pytest.mark.parametrize(("seconds", "limit_seconds"), [(3, 5), (5, 14), (12, 14)])
async def test_failover_right_after_a_freeze_is_slower_but_bounded(
    cluster, connect, direct, seconds, limit_seconds
):
    etcd = await warm(connect())
    async with etcd.watch("k") as watch:
        await freeze(cluster, seconds)
        await settle(cluster)
        await asyncio.sleep(1)
        (member,) = streaming(cluster, etcd)
        if member is cluster.leader():
            await cluster.move_leader(followers(cluster)[0])
        await warm(direct)
        await watch.next_event(PROMPT)
        member.pause()
        await direct.put("k", "after")
        assert (await watch.next_event(limit_seconds)).text == "after"
        member.resume()


async def test_a_lease_survives_a_dropped_connection_soon_after_a_freeze(cluster, connect, relays):
    etcd = connect(cluster.load_balancer().endpoint)
    async with etcd.lease(ttl=10) as lease:
        await asyncio.sleep(2)
        await freeze(cluster, 6)
        await asyncio.sleep(3)
        drop_all(relays)
        await asyncio.sleep(15)
        assert not lease.lost.is_set()
