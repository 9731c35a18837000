"""Job queues and ``once`` across outages and lost leases."""

import asyncio

from etcd_pinwheel import AsyncClient, LeaseLost, NotSent
from tests.support.faults.simulated import (
    PROMPT,
    RECONNECT,
    now,
    outage,
    raises_after,
    simulated,
    until,
)

pytestmark = simulated(size=1)

TTL = 6


async def test_each_take_during_an_outage_reports_the_outage(cluster, etcd):
    cluster[0].kill()
    jobs = etcd.queue("jobs")
    for _ in range(2):
        with raises_after(5, NotSent, match="no endpoint could be reached"):
            await jobs.take(ttl=TTL).open()


async def test_a_worker_keeps_waiting_through_an_outage_that_ends_its_lease(cluster, connect):
    job = connect(timeout=0.5).queue("jobs").take(ttl=TTL)
    taking = asyncio.create_task(job.open())
    await asyncio.sleep(PROMPT)
    cluster[0].kill()
    assert await job._claim.lease.lost.wait(TTL)
    await asyncio.sleep(2)
    await cluster.start()
    await connect().queue("jobs").put("x")
    assert (await asyncio.wait_for(taking, RECONNECT)).text == "x"
    await job.done()


async def test_a_waiting_worker_replaces_its_revoked_lease(etcd, direct):
    taking = asyncio.create_task(etcd.queue("jobs").take(ttl=60).open())
    (lease_id,) = await until(direct.leases.list, PROMPT)
    await direct.leases.revoke(lease_id)
    await direct.queue("jobs").put("x")
    job = await asyncio.wait_for(taking, 1)
    assert job.text == "x"
    await job.done()


async def test_take_raises_if_the_callers_lease_is_lost(etcd, direct):
    async with etcd.lease(TTL) as lease:
        await direct.leases.revoke(lease.id)
        assert await lease.lost.wait(TTL / 3 + PROMPT)
        with raises_after(0, LeaseLost):
            await etcd.queue("jobs").take(lease=lease).open()


async def test_a_nack_during_an_outage_returns_the_job_afterward(cluster, etcd, direct):
    await direct.queue("jobs").put("x")
    async with etcd.lease(60) as lease:
        job = await etcd.queue("jobs").take(lease=lease).open()
        with outage(cluster):
            await job.nack()
        async with direct.queue("jobs").take(ttl=60, timeout=RECONNECT) as job:
            assert job.attempts == 2


async def test_once_runs_on_another_host_when_the_killed_hosts_lease_expires(cluster, connect):
    started = asyncio.Event()

    async def never_finish(_):
        started.set()
        await asyncio.Event().wait()

    async def run():
        async with AsyncClient(cluster.endpoints) as client:
            await client.once("report", never_finish, ttl=TTL)

    host = cluster.add_host("first")
    host.create_task(run())
    await started.wait()
    host.kill()
    killed_at = now()
    assert await connect().once("report", lambda _: None)
    assert TTL - PROMPT < now() - killed_at < TTL + 1


async def test_once_does_not_repeat_work_that_ends_during_an_outage(cluster, connect):
    runs = []

    async def report(leadership):
        runs.append(leadership)
        cluster[0].kill()

    first = asyncio.create_task(connect(timeout=1).once("report", report))
    await until(lambda: runs, PROMPT)
    second = asyncio.create_task(connect(timeout=1).once("report", report))
    await asyncio.sleep(2)  # longer than the clients' timeout
    await cluster.start()
    assert (await first, await second) == (True, False)
    assert len(runs) == 1
