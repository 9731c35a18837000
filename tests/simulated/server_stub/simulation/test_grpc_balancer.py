"""The simulated proxy that balances each request, as a client without failover sees it."""

import asyncio

import pytest

from etcd_pinwheel import AsyncClient, NotEtcd, TimedOut
from etcd_pinwheel.client.streams.stream import StreamMachine
from tests.support.faults.simulated import followers, simulated

pytestmark = simulated


def client_of(proxy):
    return AsyncClient(proxy.endpoint, balancer="round_robin", timeout=0.5)


async def responders(client):
    return {(await client.put("k", "v")).header.member_id for _ in range(40)}


async def test_one_connection_reaches_every_member_that_accepts_connections(etcd_cluster):
    async with client_of(etcd_cluster.grpc_balancer()) as client:
        assert await responders(client) == {each.id for each in etcd_cluster}
        (dead := followers(etcd_cluster)[0]).kill()
        await asyncio.sleep(0.1)
        assert await responders(client) == {each.id for each in etcd_cluster} - {dead.id}


async def test_only_a_health_check_avoids_a_hung_member(etcd_cluster):
    unchecked = etcd_cluster.grpc_balancer()
    checked = etcd_cluster.grpc_balancer("checked", health_check_seconds=1)
    followers(etcd_cluster)[0].pause()
    await asyncio.sleep(5)
    async with client_of(checked) as lucky, client_of(unchecked) as unlucky:
        assert len(await responders(lucky)) == 2
        with pytest.raises(TimedOut):
            await responders(unlucky)


async def test_an_error_page_has_the_chosen_status(etcd_cluster):
    proxy = etcd_cluster.grpc_balancer()
    proxy.error_status = 403
    async with client_of(proxy) as client:
        with pytest.raises(NotEtcd, match="403"):
            await client.get("k")


@pytest.mark.parametrize(
    ("limit", "value", "ends"), [("max_requests", 5, 0), ("stream_timeout_seconds", 2.0, 2)]
)
async def test_a_stream_survives_goaway_but_not_its_timeout(
    etcd_cluster, monkeypatch, limit, value, ends
):
    setattr(proxy := etcd_cluster.grpc_balancer(), limit, value)
    seen, on_end = [], StreamMachine.on_stream_end
    monkeypatch.setattr(StreamMachine, "on_stream_end", lambda *a: seen.append(a) or on_end(*a))
    async with client_of(proxy) as client, client.watch("w"):
        await responders(client)
        await asyncio.sleep(5)
        assert len(seen) == ends
        connections = len(etcd_cluster.app._process.sockets())
        assert (connections > 1) is (limit == "max_requests")


async def test_a_large_response_passes_a_slow_link(etcd_cluster):
    proxy = etcd_cluster.grpc_balancer()
    async with client_of(proxy) as client:
        await client.put("k", value := etcd_cluster.random.randbytes(1_000_000))
        etcd_cluster.limit_bandwidth(etcd_cluster.app, proxy, 500_000)
        assert (await client.get("k", timeout=5)).value == value
