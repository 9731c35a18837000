"""Recipes wait out an alarm wherever they wait out an outage."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from etcd_pinwheel import Corrupt, NoSpace
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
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

ALARM_SECONDS = 60
RESUME_SECONDS = 10 + PROMPT
"""The longest backoff of a recipe."""


@pytest.fixture(params=["NOSPACE", "CORRUPT"])
def alarm(request, cluster, direct):
    """Provide a block that raises an alarm, and keeps it for a while after the block's body."""

    @asynccontextmanager
    async def active():
        await raise_alarm(direct, request.param)
        yield
        before = writes(cluster)
        await asyncio.sleep(ALARM_SECONDS)
        assert writes(cluster) - before < 2 * ALARM_SECONDS
        await direct.maintenance.disarm()
        reasons = [e.fields["reason"] for e in cluster.timeline if e.name == "recipe_failing"]
        assert [request.param in reason for reason in reasons] == [True], reasons

    return active


async def raise_alarm(etcd, name):
    (member,) = await etcd.members.list()
    request = pb.AlarmRequest(action="ACTIVATE", memberID=member.id, alarm=name)
    await etcd.call(rpcs.MAINTENANCE_ALARM, request)


def writes(cluster):
    rpcs = cluster.received(cluster.app).rpcs
    return sum(rpcs[name] for name in ("Put", "Txn", "LeaseGrant", "LeaseRevoke"))


@pytest.mark.sampled(cases=1)
async def test_a_job_that_ends_during_an_alarm_is_not_repeated(connect, alarm):
    runs, may_end = [], asyncio.Event()

    async def job(_):
        runs.append(1)
        await may_end.wait()

    machines = asyncio.gather(*(connect().once("report", job, ttl=600) for _ in range(3)))
    await asyncio.sleep(1)
    async with alarm():
        may_end.set()
    assert (sorted(await machines), runs) == ([False, False, True], [1])


async def test_lead_starts_after_the_alarm_although_plain_calls_raise(etcd, alarm):
    async with alarm():
        with raises_after(0, (NoSpace, Corrupt)):
            await etcd.put("key", "value")
        with raises_after(0, (NoSpace, Corrupt)):
            await etcd.lock("door").open()
        leading = asyncio.create_task(etcd.election("job").lead(lambda _: "led"))
    assert await asyncio.wait_for(leading, RESUME_SECONDS) == "led"


async def test_a_leader_task_starts_after_the_alarm(etcd, alarm):
    async with alarm():
        task = await etcd.election("job").run(lambda own: own.lost.wait()).open()
        assert task.last_error
    await until(lambda: task.is_leader, RESUME_SECONDS)


async def test_an_instance_registers_after_the_alarm(etcd, alarm):
    async with alarm():
        registration = await etcd.register("web", "10.0.0.9:80").open()
    await until(lambda: registration.registered, RESUME_SECONDS)


@pytest.mark.sampled(cases=1)
async def test_a_waiting_worker_takes_its_job_after_the_alarm(etcd, direct, alarm):
    await direct.queue("jobs").put("x", delay=2)
    taking = asyncio.create_task(etcd.queue("jobs").take(ttl=600).open())
    await asyncio.sleep(1)
    async with alarm():
        pass
    job = await asyncio.wait_for(taking, RESUME_SECONDS)
    assert (job.text, job.attempts) == ("x", 1)


async def test_a_job_that_fails_during_an_alarm_is_dead_lettered_afterward(etcd, alarm):
    jobs = etcd.queue("jobs", max_attempts=1)
    await jobs.put("x")
    job = await jobs.take(ttl=600).open()
    async with alarm():
        await job.nack()
    await until(jobs.failed.count, RESUME_SECONDS)


@pytest.mark.sampled(cases=1)
async def test_polling_during_an_alarm_leaves_no_work_for_later(cluster, etcd, alarm):
    await etcd.queue("jobs").put("x")
    async with etcd.lease(600) as lease:
        async with alarm():
            with pytest.raises((NoSpace, Corrupt)):
                await etcd.queue("jobs").take(lease=lease, timeout=1).open()
            for _ in range(50):
                with pytest.raises((NoSpace, Corrupt)):
                    await etcd.queue("jobs").take(lease=lease, timeout=0).open()
            before = writes(cluster)
        await asyncio.sleep(RESUME_SECONDS)
        assert writes(cluster) == before
        assert (await etcd.queue("jobs").take(lease=lease).open()).attempts == 1


async def test_a_finished_job_is_not_repeated_if_all_leases_expire_in_the_alarm(
    cluster, connect, direct
):
    runs, may_end = [], asyncio.Event()

    async def job(_):
        runs.append(1)
        await may_end.wait()

    machines = asyncio.gather(*(connect().once("report", job, ttl=3) for _ in range(30)))
    await asyncio.sleep(1)
    await raise_alarm(direct, "NOSPACE")
    may_end.set()
    with outage(cluster):
        await asyncio.sleep(6)
    await asyncio.sleep(10)
    await direct.maintenance.disarm()
    assert (sum(await machines), runs) == (1, [1])


async def test_blocked_jobs_delay_neither_other_releases_nor_closing(cluster, etcd, direct):
    queue, jobs = etcd.queue("jobs", retry_delay=5), []
    for _ in range(20):
        await queue.put("x")
        jobs.append(await queue.take(ttl=600).open())
    async with AsyncExitStack() as held:
        await held.enter_async_context(etcd.lock("door", ttl=600))
        await raise_alarm(direct, "NOSPACE")
        for job in jobs:
            await job.nack()
        await asyncio.sleep(1)
        with outage(cluster):
            await held.aclose()
    await until(lambda: is_free(direct.lock("door")), RECONNECT + 1)
    began = now()
    await etcd.close()
    assert now() - began < 0.5


async def is_free(lock):
    return not await lock.locked()
