"""The routing of health_aware against real clusters, with both clients and both transports."""

import asyncio
import threading
import time
from contextlib import ExitStack
from dataclasses import replace

import pytest

from etcd_pinwheel import AsyncClient, Client, WrongCluster
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.server_stub.local import FaultProxy, LocalCluster
from tests.support.plugins.servers import QUICK
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0


@pytest.fixture(scope="module")
def stable():
    """A cluster that keeps its leader on a busy machine."""
    flags = QUICK, "--election-timeout=3000"
    with LocalCluster(*flags, binary=ETCD) as made:
        yield made


def url_of(member):
    return f"http://{member.endpoint}"


def followers(cluster):
    leader = cluster.wait_for_leader()
    return [member for member in cluster if member is not leader]


def connected(connect, endpoints, **settings):
    client = connect(endpoints, **settings)
    client.get("k")
    eventually(
        lambda: all(v.status.connected for v in client.endpoints.values()), message="connected"
    )
    return client


def known_leader(client):
    client.put("k", "v")
    return next((url for url, view in client.endpoints.items() if view.status.leader), None)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("user", [None, "app"])
def test_no_write_fails_after_the_leader_is_killed(connect, user):
    with LocalCluster(QUICK, "--bcrypt-cost=4", binary=ETCD) as cluster:
        login = {}
        if user:
            with Client(cluster.endpoints, timeout=WAIT_SECONDS) as root:
                root.auth.add_user("root", "secret")
                root.auth.grant_role("root", "root")
                root.auth.add_role(user)
                root.auth.grant_permission(user, "k")
                root.auth.add_user(user, "secret")
                root.auth.grant_role(user, user)
                root.auth.enable()
            cluster.log_in("root", "secret")
            login = {"username": user, "password": "secret"}
        client = connected(connect, cluster.endpoints, timeout=WAIT_SECONDS, **login)
        client.put("k", "v")
        leader = cluster.wait_for_leader()
        version = client.get("k").version
        leader.kill()
        eventually(lambda: not client.endpoints[url_of(leader)].status.connected, message="noticed")
        client.put("k", "v")
        assert client.get("k").version == version + 1


def test_writes_go_to_the_leader_or_around_it(stable, connect):
    with ExitStack() as stack:
        proxies = {each: stack.enter_context(FaultProxy(each.endpoint)) for each in stable}
        client = connected(
            connect, [each.endpoint for each in proxies.values()], timeout=WAIT_SECONDS
        )
        proxy = proxies[stable.wait_for_leader()]
        eventually(lambda: known_leader(client) == url_of(proxy), message="the leader is known")
        proxy.refuse()
        eventually(lambda: not client.endpoints[url_of(proxy)].status.connected, message="noticed")
        assert known_leader(client) is None


def test_a_hedge_serves_a_read_whose_member_never_responds(stable, connect):
    """The policy gives the first attempt all the time, so only a hedge can succeed."""
    near = followers(stable)[0]
    with FaultProxy(near.endpoint) as proxy:
        others = [each.endpoint for each in stable if each is not near]
        client = connected(
            connect,
            [{"url": proxy.endpoint, "zone": "here"}, *others],
            zone="here",
            timeout=WAIT_SECONDS,
            keepalive_time=None,
            balancer=replace(BUILT_IN["health_aware"], first_attempt_share=1.0),
            balancer_options={"hedge_ratio": 1},
        )
        client.put("k", "v")

        def stall_once():  # a busy blocking client with grpcio hedges only after a stall
            proxy.stall()
            healing = threading.Timer(0.3, proxy.heal)
            healing.start()
            client.get("k")
            healing.join()

        def is_near():
            calls = client.endpoints[url_of(proxy)].calls
            for _ in range(10):
                time.sleep(0.011)
                client.get("k")
            return client.endpoints[url_of(proxy)].calls == calls + 10

        eventually(is_near, message="reads stay in the zone")
        stall_once()
        eventually(is_near, message="reads are back in the zone")
        proxy.stall()
        assert client.get("k").value == b"v"
        assert client.endpoints[url_of(proxy)].failures == 0


def test_a_stranger_serves_only_calls_addressed_to_it(stable, server, connect):
    client = connect([server.endpoint, *stable.endpoints], timeout=WAIT_SECONDS)
    ours = client.put("k", "v").header.cluster_id
    eventually(lambda: "belongs to" in client.endpoints[url_of(server)].reason, message="excluded")
    assert {client.range("k").header.cluster_id for _ in range(20)} == {ours}
    theirs = client.maintenance.status(server.endpoint).header.cluster_id
    assert theirs != ours
    client.set_endpoints(server.endpoint)
    assert client.range("k").header.cluster_id == theirs
    with pytest.raises(WrongCluster):
        connect(server.endpoint, cluster_id=ours, timeout=WAIT_SECONDS).put("k", "v")


def test_a_write_does_not_reach_a_stranger_before_the_loss_is_reported(stable, server, transport):
    """A blocked event loop cannot report the loss, and grpcio would reconnect by itself."""
    leader = stable.wait_for_leader()

    async def write(proxy):
        endpoints = [proxy.endpoint, *(each.endpoint for each in followers(stable))]
        async with AsyncClient(endpoints, timeout=WAIT_SECONDS, retry="at_least_once") as client:
            while not client.endpoints or not client.endpoints[url_of(proxy)].status.leader:
                await client.put("k", "v")
            proxy._proxy.target_port = int(server.endpoint.rpartition(":")[2])
            proxy.cut()
            time.sleep(0.5)  # noqa: ASYNC251
            await client.put("astray", "v")

    with FaultProxy(leader.endpoint) as proxy, Client(server.endpoint) as stranger:
        asyncio.run(write(proxy))
        assert stranger.get("astray") is None
