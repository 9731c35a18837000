"""The work that a fleet with default settings adds while no member responds in time."""

import asyncio
import pickle
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from etcd_pinwheel import Client, Config, EtcdError, NotSent, Unauthenticated
from etcd_pinwheel.client.config import is_omitted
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

pytestmark = [
    simulated,
    pytest.mark.filterwarnings("ignore::etcd_pinwheel.InsecurePasswordWarning"),
]
CLIENTS = 20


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
    [({}, 1), ({"connect_timeout": 3.0}, 5), ({"balancer": "round_robin"}, 5)],
    ids=["default", "explicit", "historical"],
)
async def test_only_the_default_waits_for_a_handshake(cluster, connect, settings, connections):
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
        ({}, 2),
        ({"keepalive_timeout": 5.0}, 0),
        ({"keepalive_time": 10.0}, 0),
        ({"balancer": "round_robin"}, 0),
    ],
    ids=["default", "timeout", "time", "historical"],
)
async def test_only_the_default_keeps_connections_while_nobody_responds(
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


def test_omitted_time_limits_stay_omitted_in_copies():
    for config in (pickle.loads(pickle.dumps(Config())), replace(Config(), timeout=1)):
        assert config == replace(Config(), timeout=config.timeout)
        assert is_omitted(config, "connect_timeout")
    explicit = pickle.loads(pickle.dumps(Config(connect_timeout=3.0)))
    assert not is_omitted(explicit, "connect_timeout")


async def test_a_nat_that_drops_every_connection_is_noticed_with_the_first_ping(
    cluster, connect, monkeypatch
):
    def record(relay, other):
        relays.append(relay)
        forward_to(relay, other)

    relays, forward_to = [], load_balancer._Relay.forward_to
    monkeypatch.setattr(load_balancer._Relay, "forward_to", record)
    fronts = [cluster.load_balancer(f"nat-{each.name}") for each in cluster]
    for front, member in zip(fronts, cluster, strict=True):
        front.backends = [member]
    etcd = await warm(connect([each.endpoint for each in fronts]))
    async with etcd.watch("k") as watch:
        for relay in relays:
            relay.data_received = lambda _: None
        before = cluster.received().connections
        put = asyncio.create_task(etcd.put("k", "new", retry="at_least_once", timeout=8))
        await until(lambda: cluster.received().connections > before, 5.25 + PROMPT)
        await put
        assert (await watch.next_event(3)).text == "new"


async def test_failover_is_as_fast_after_a_freeze_as_before(cluster, connect, direct):
    etcd = await warm(connect())
    async with etcd.watch("k") as watch:
        await freeze(cluster, 12)
        await settle(cluster)
        await asyncio.sleep(10)
        (member,) = streaming(cluster, etcd)
        if member is cluster.leader():
            await cluster.move_leader(followers(cluster)[0])
        await warm(direct)
        await watch.next_event(PROMPT)
        member.pause()
        await direct.put("k", "after")
        assert (await watch.next_event(WATCH_FAILOVER[PAUSE])).text == "after"
        member.resume()
