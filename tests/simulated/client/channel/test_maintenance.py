"""The default policy during planned maintenance, and at the end of an outage."""

import asyncio
from contextlib import suppress
from itertools import combinations

import pytest

from etcd_pinwheel import CallError
from tests.support.faults.simulated import PROMPT, Load, followers, simulated, streaming, warm
from tests.support.search.etcd_behavior import dropping_proposals

pytestmark = simulated


async def test_a_write_that_a_transfer_rejects_is_not_dropped_by_a_follower(cluster, etcd):
    for pair in combinations(cluster, 2):
        cluster.delay(*pair, 0.03)
    with dropping_proposals():
        async with Load(await warm(etcd), 0.02) as load:
            await load.progress(20)
            await cluster.move_leader(followers(cluster)[0])
            await load.progress(20)
    assert any(event.name == "call_retried" for event in cluster.timeline)
    assert [error for error in load.errors.values() if error.attempts > 1] == []


@pytest.mark.parametrize("is_direct", [True, False], ids=["direct", "load balancer"])
async def test_streams_do_not_delay_a_graceful_stop(cluster, connect, is_direct):
    front = cluster.load_balancer()
    front.backends = followers(cluster)[:1]
    client = await warm(connect(None if is_direct else front.endpoint))
    async with client.watch("w") as watch, client.lease(3) as lease:
        await asyncio.sleep(1.5)
        (member,) = streaming(cluster, client) if is_direct else front.backends
        front.backends = list(cluster)
        async with asyncio.timeout(1):
            await member.stop()
        await client.put("w", "v")
        assert (await watch.next_event(PROMPT)).value == b"v"
        assert not lease.lost.is_set()


@simulated(size=1)
@pytest.mark.parametrize("stall_seconds", [2, 7, 13, 42])
async def test_held_writes_resume_within_a_second_of_a_stall(cluster, etcd, stall_seconds):
    async def write_until_acknowledged():
        while True:
            with suppress(CallError):
                return await etcd.put("k", "v", timeout=1)

    await warm(etcd)
    (member,) = cluster
    member.slow_disk(stall_seconds)
    writer = asyncio.create_task(write_until_acknowledged())
    await asyncio.sleep(stall_seconds)
    assert not writer.done()
    member.slow_disk(0)
    await asyncio.wait_for(writer, 1)
    assert etcd.held_writes.total
