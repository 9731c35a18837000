"""The simulation, which uses the built-in HTTP/2 transport on every operating system."""

import asyncio

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.testing import simulate


async def scenario(cluster):
    async with AsyncClient(cluster.dns_name()) as etcd:
        await etcd.put("color", "blue")
        await etcd.put("session", "x", ttl=5)
        await cluster.restore(await cluster.snapshot())
        (await cluster.wait_for_leader()).kill()
        await cluster.start()
        await asyncio.sleep(10)
        assert [kv.key for kv in await etcd.get_prefix("")] == [b"color"]
    return cluster.timeline.digest


def test_a_seed_repeats_a_restore_a_kill_and_an_expiry(default_transport):
    assert simulate(scenario, seed=7) == simulate(scenario, seed=7)
