"""The checks that keep an idle watch and a lease on a working member, on every route."""

import asyncio
from collections import Counter

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.channel.dns_name import HEALTHY_REFRESH_SECONDS
from etcd_pinwheel.client.runtime import events
from etcd_pinwheel.client.transport.http2.async_driver import Http2Stream
from tests.support.faults.kinds import PARTITION, PAUSE
from tests.support.faults.simulated import (
    PROMPT,
    WATCH_FAILOVER,
    assign_role,
    followers,
    inject,
    now,
    others,
    simulated,
    warm,
)
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated
routes = pytest.mark.parametrize(
    "via", ["direct", pytest.param("dns", marks=pytest.mark.slow), "load_balancer", "grpc_balancer"]
)

LAG_SECONDS = 30


class Route:
    """A route that leads only to one follower until ``widen`` is called."""

    def __init__(self, cluster, via="grpc_balancer"):
        self.member = followers(cluster)[0]
        self.requests = []
        """The RPC and the member of each request through a gRPC balancer, since ``widen``."""
        self._cluster, self._via, self._hosts = cluster, via, [self.member]
        self.endpoint = self.member.endpoint
        if via == "dns":
            self.endpoint = cluster.dns_name(hosts=self._hosts)
        elif via != "direct":
            proxy = self.proxy = getattr(cluster, via)()
            proxy.backends, self.endpoint = self._hosts, proxy.endpoint
            proxy._on_choice = lambda _, path, to: self.requests.append((path.split("/")[2], to))

    def widen(self, client):
        self._hosts += others(self._cluster, self.member)
        self.requests.clear()
        if self._via == "direct":
            client.set_endpoints(self._cluster.endpoints)

    def allowance(self, seconds, per_try=1.5):
        """Add the documented time for each new watch stream that has landed on the same member."""
        return seconds + per_try * self.requests.count(("Watch", self.member))

    def count(self):
        return Counter(rpc for rpc, _ in self.requests)


@pytest.fixture
def moves(monkeypatch):
    """The streams that have moved, except away from a DNS name that was split into addresses."""
    moved = []

    def record(rpc, endpoint, reason):
        if reason != "no longer an endpoint":
            moved.append((rpc, endpoint, reason))

    monkeypatch.setattr(events, "stream_moved", record)
    return moved


@pytest.mark.sampled(cases=1)
@routes
@pytest.mark.parametrize("fault", [PAUSE, PARTITION], ids=str)
@pytest.mark.parametrize("login", [{}, ALICE], ids=["anonymous", "password"])
async def test_streams_leave_a_faulted_follower_in_time(cluster, connect, via, fault, login):
    if login:
        await enable_auth(cluster)
    route, writer = Route(cluster, via), connect(cluster.leader().endpoint, **login)
    client = connect(route.endpoint, **login)
    async with client.namespace("a/").watch("k") as watch, client.lease(10) as lease:
        await asyncio.sleep(PROMPT)
        route.widen(client)
        await asyncio.sleep(cluster.random.uniform(1, 4))
        await inject(cluster, route.member, fault)
        started = now()
        await writer.put("a/k", "v")
        await watch.next_event(LAG_SECONDS)
        assert now() - started < route.allowance(WATCH_FAILOVER[fault])
        assert not await lease.lost.wait(12)
        route.member.resume()


async def test_a_watch_that_has_outlasted_a_goaway_leaves_a_hung_member(cluster, connect):
    route, writer = Route(cluster), connect(cluster.leader().endpoint)
    route.proxy.max_requests = 20
    client = connect(route.endpoint)
    async with client.watch("a") as watch:
        for _ in range(25):
            await client.get("k")
        route.proxy.backends = others(cluster, route.member)
        route.member.pause()
        await writer.put("a", "v")
        await watch.next_event(WATCH_FAILOVER[PAUSE] + PROMPT)


@pytest.mark.parametrize("login", [{}, ALICE], ids=["anonymous", "password"])
async def test_new_streams_do_not_fall_into_step_with_a_round_robin(cluster, connect, login):
    if login:
        await enable_auth(cluster)
    route, writer = Route(cluster), connect(cluster.leader().endpoint, **login)
    route.proxy.is_round_robin = True
    client = connect(route.endpoint, **login)
    async with client.watch("a") as watch:
        route.widen(client)
        await asyncio.sleep(cluster.random.uniform(1, 20))
        route.member.pause()
        await writer.put("a", "v")
        await watch.next_event(WATCH_FAILOVER[PAUSE] + 2)


@pytest.mark.sampled(cases=1)
@routes
def test_the_streams_of_a_blocking_client_leave_a_hung_follower_in_time(etcd_cluster, via):
    route = Route(etcd_cluster, via)
    with (
        Client(etcd_cluster.leader().endpoint) as writer,
        Client(route.endpoint) as client,
        client.watch("k") as watch,
        client.lease(10) as lease,
    ):
        etcd_cluster.sleep(PROMPT)
        route.widen(client)
        etcd_cluster.sleep(etcd_cluster.random.uniform(1, 4))
        route.member.pause()
        started = etcd_cluster.timeline.seconds
        writer.put("k", "v")
        watch.next_event(LAG_SECONDS)
        seconds = etcd_cluster.timeline.seconds - started
        assert seconds < route.allowance(WATCH_FAILOVER[PAUSE])
        assert not lease.lost.wait(12)
        route.member.resume()


@pytest.mark.sampled(cases=1)
@routes
@pytest.mark.parametrize("login", [{}, ALICE], ids=["anonymous", "password"])
async def test_a_watch_leaves_a_lagging_follower_in_time(cluster, connect, via, login):
    if login:
        await enable_auth(cluster)
    route, leader = Route(cluster, via), cluster.leader()
    client, writer = connect(route.endpoint, **login), connect(leader.endpoint, **login)
    async with client.watch("a") as watch:
        route.widen(client)
        if via == "dns":  # the next lookup moves the watch to any member
            await asyncio.sleep(HEALTHY_REFRESH_SECONDS + 1)
            ((_, view),) = client.endpoints.items()
            (route.member,) = (m for m in cluster if view.addresses[m.endpoint].streams)
            await assign_role(cluster, route.member, PAUSE)
            leader = cluster.leader()
            writer = connect(leader.endpoint, **login)
        started = now()
        while (seconds := now() - started) < route.allowance(LAG_SECONDS, per_try=6.5):
            cluster.delay(leader, route.member, min(seconds, 5))  # gradually, to keep its leader
            await writer.put("another", "v")
            await asyncio.sleep(0.5)
        await writer.put("a", "v")
        await watch.next_event(PROMPT)


async def test_a_watch_that_starts_in_the_future_is_checked_too(cluster, connect, direct):
    route, revision = Route(cluster), (await direct.put("k", "v")).header.revision
    client = connect(route.endpoint)
    async with client.watch("k", start_revision=revision + 2) as watch:
        route.widen(client)
        await asyncio.sleep(10)
        assert not route.count()["Watch"]
        route.member.pause()
        started = now()
        for _ in range(2):
            await direct.put("k", "v")
        assert (await watch.next_event(LAG_SECONDS)).kv.mod_revision == revision + 2
        assert now() - started < route.allowance(WATCH_FAILOVER[PAUSE])


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("interval", "checks"), [(None, range(2, 9)), (1, range(2, 9)), (0, [1])])
async def test_a_shorter_interval_causes_no_more_quorum_checks(cluster, connect, interval, checks):
    options = {} if interval is None else {"stream_check_interval": interval}
    route = Route(cluster)
    client = connect(route.endpoint, balancer_options=options)
    async with client.watch("k"):
        await asyncio.sleep(PROMPT)
        route.requests.clear()
        await asyncio.sleep(60)
        assert route.count()["Range"] in checks
        assert not route.count()["Watch"]


async def test_an_interval_of_zero_leaves_a_watch_on_a_hung_member(cluster, connect):
    route = Route(cluster)
    client = connect(route.endpoint, balancer_options={"stream_check_interval": 0})
    async with client.watch("k"):
        route.widen(client)
        route.member.pause()
        await asyncio.sleep(10)
        assert not route.count()["Watch"]


@simulated("--auth-token-ttl=3")
async def test_an_expired_token_passes_the_check(cluster, connect):
    await enable_auth(cluster)
    route = Route(cluster)
    async with connect(route.endpoint, **ROOT).watch("k", start_revision=100):
        route.requests.clear()
        await asyncio.sleep(12)
        assert not route.count()["Watch"]


async def test_a_slow_consumer_is_not_silence(cluster, connect, direct):
    route = Route(cluster)
    async with connect(route.endpoint).watch("k", buffer_events=10) as watch:
        for number in range(50):
            await direct.put("k", str(number))
        await asyncio.sleep(15)
        assert route.count()["Watch"] == 1
        assert [int((await watch.next_event(PROMPT)).value) for _ in range(50)] == [*range(50)]


@pytest.mark.parametrize("reports_progress", [True, False], ids=["http2", "as_with_grpcio"])
async def test_a_large_event_on_a_slow_link_arrives(
    cluster, etcd, direct, moves, monkeypatch, reports_progress
):
    if not reports_progress:
        monkeypatch.setattr(Http2Stream, "missing_bytes", 0)
    async with (await warm(etcd)).watch("large") as watch:
        for member in cluster:
            cluster.limit_bandwidth(cluster.app, member, 150_000)
        await direct.put("large", bytes(1_000_000))
        assert len((await watch.next_event(10 if reports_progress else 30)).value) == 1_000_000
        assert len(moves) <= (0 if reports_progress else 2)


@pytest.mark.sampled(cases=1)
@routes
async def test_a_slow_cluster_moves_no_stream(cluster, connect, moves, via):
    route = Route(cluster, via)
    client = connect(route.endpoint)
    async with client.watch("k"), client.lease(10) as lease:
        route.widen(client)
        await asyncio.sleep(1)
        for host in [*cluster, *cluster.hosts]:
            if host is not cluster.app:
                cluster.delay(cluster.app, host, 0.6)
        assert not await lease.lost.wait(30)
        assert not moves


async def test_a_stalled_process_moves_no_stream(cluster, connect, moves):
    host = cluster.add_host("stalled")
    client = host.call(connect)

    async def hold_streams():
        async with client.watch("k"), client.lease(30):
            await asyncio.sleep(30)

    holding = host.create_task(hold_streams())
    while not holding.done():
        await asyncio.sleep(cluster.random.uniform(0, 0.5))
        host.pause()
        await asyncio.sleep(2)
        host.resume()
    assert (holding.result(), moves) == (None, [])
