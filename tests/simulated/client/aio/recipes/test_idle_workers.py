"""Idle workers of one queue, each with its own client. test_growth.py counts their cost."""

import asyncio

import pytest

from etcd_pinwheel import AsyncClient, WaitTimedOut
from tests.support.faults.simulated import simulated

pytestmark = simulated(size=1)

FSYNC_SECONDS = 0.01
TTL = 60


async def start_workers(cluster, connect, count):
    """Return the workers' tasks, each of which takes one job."""
    cluster[0].slow_disk(FSYNC_SECONDS)
    tasks = [asyncio.create_task(connect().queue("q").take(ttl=TTL).open()) for _ in range(count)]
    await asyncio.sleep(2)
    return tasks


async def test_every_job_is_taken_promptly_while_the_earlier_winners_are_busy(
    cluster, connect, etcd
):
    idle = await start_workers(cluster, connect, 12)
    while idle:
        await etcd.queue("q").put("x")
        done, idle = await asyncio.wait(idle, timeout=20 * FSYNC_SECONDS)
        assert len(done) == 1


async def test_a_burst_of_jobs_reaches_all_idle_workers(cluster, connect, etcd):
    idle = await start_workers(cluster, connect, 12)
    await asyncio.gather(*(etcd.queue("q").put(str(number)) for number in range(12)))
    jobs = await asyncio.wait_for(asyncio.gather(*idle), 30 * FSYNC_SECONDS)
    assert sorted(int(job.text) for job in jobs) == list(range(12))


async def test_the_last_worker_takes_a_job_although_the_others_have_hung(cluster, connect, etcd):
    async def take_one():
        async with AsyncClient(cluster.endpoints) as client:
            await client.queue("q").take(ttl=TTL).open()

    (last,) = await start_workers(cluster, connect, 1)
    hung = cluster.add_host("hung")
    for _ in range(12):
        hung.create_task(take_one())
        await asyncio.sleep(0.1)
    hung.pause()
    await etcd.queue("q").put("x")
    assert (await asyncio.wait_for(last, 20 * FSYNC_SECONDS)).text == "x"


async def test_a_slow_disk_does_not_prolong_the_first_wait(cluster, etcd):
    async with etcd.lease(TTL) as lease:
        cluster[0].slow_disk(3)
        with pytest.raises(WaitTimedOut):
            await asyncio.wait_for(etcd.queue("q").take(lease=lease, timeout=0.2).open(), 0.4)
        cluster[0].slow_disk(0)
