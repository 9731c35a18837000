"""Closing a client never releases a lock, leadership or job while its holder is at work."""

import asyncio
import threading
from contextlib import AsyncExitStack, suppress

import pytest

from etcd_pinwheel import ClaimLost, Client, ClientClosed, LossReason, WaitTimedOut
from tests.support.faults.simulated import PROMPT, now, simulated

pytestmark = simulated(size=1)

TTL = 6
CLAIMS = {
    "lock": lambda etcd, **options: etcd.lock("door", **options),
    "leadership": lambda etcd, **options: etcd.election("door").campaign(**options),
    "job": lambda etcd, **options: etcd.queue("door").take(**options),
}
each_claim = pytest.mark.parametrize("kind", CLAIMS)
each_lease = pytest.mark.parametrize("is_shared", [False, True], ids=["ttl", "lease"])
SLACK = 0.5
"""Seconds for a few round trips between preempted threads."""


async def claim_of(kind, etcd, is_shared):
    await etcd.queue("door").put("work")
    options = {"lease": await etcd.lease(TTL).open()} if is_shared else {"ttl": TTL}
    return CLAIMS[kind](etcd, **options)


async def hold(claim, cleanup_seconds, ends):
    """Start a task that stays in the claim's block for a while after it is told to stop."""

    async def work():
        with suppress(ClientClosed):
            async with claim:
                await claim.lost.wait()
                await asyncio.sleep(cleanup_seconds)
                ends.append(claim.lost.reason)

    task = asyncio.create_task(work())
    await asyncio.sleep(PROMPT)
    return task


@pytest.mark.sampled(cases=9)
@each_claim
@each_lease
@pytest.mark.parametrize("cleanup_seconds", [0.5, 1.5, 3])
async def test_a_block_of_another_task_releases_when_it_ends(
    etcd, direct, kind, is_shared, cleanup_seconds
):
    ends = []
    holder, began = await hold(await claim_of(kind, etcd, is_shared), cleanup_seconds, ends), now()
    await etcd.close()
    assert now() - began <= min(cleanup_seconds, 2) + PROMPT
    async with CLAIMS[kind](direct, ttl=TTL) as successor:
        assert ends == [LossReason.CLOSED]
        assert now() - began <= cleanup_seconds + 2 * PROMPT
        assert kind != "job" or successor.attempts == 1
    await holder
    remaining = [await direct.leases.time_to_live(each) for each in await direct.leases.list()]
    assert TTL not in [lease.granted_ttl for lease in remaining]


@each_claim
@each_lease
async def test_the_claim_of_a_holder_that_does_not_stop_expires(etcd, direct, kind, is_shared):
    holder = await hold(await claim_of(kind, etcd, is_shared), 10 * TTL, [])
    began = now()
    await etcd.close()
    async with CLAIMS[kind](direct, ttl=TTL) as successor:
        assert TTL - PROMPT * 2 <= now() - began <= TTL + 2
        assert kind != "job" or successor.attempts == 1, "a shutdown uses no attempt"
    with suppress(ClaimLost):
        await holder


@each_claim
@each_lease
def test_a_thread_keeps_its_claim_until_it_gives_it_up(etcd_cluster, etcd_client, kind, is_shared):
    cluster, etcd, ends = etcd_cluster, Client(), []
    etcd.queue("door").put("work")
    options = {"lease": etcd.lease(TTL).open()} if is_shared else {"ttl": TTL}

    def work():
        claim = CLAIMS[kind](etcd, **options).open()
        claim.lost.wait()
        cluster.sleep(3)
        ends.append(True)
        getattr(claim, {"lock": "release", "leadership": "resign", "job": "nack"}[kind])()

    worker = cluster.submit(work)
    cluster.sleep(1)
    etcd.close()
    with CLAIMS[kind](etcd_client, ttl=TTL, timeout=1 + SLACK):
        assert ends
    worker.result()


@each_claim
async def test_closing_inside_the_block_releases_at_its_end(etcd, direct, kind):
    claim, began = await claim_of(kind, etcd, is_shared=False), now()
    with suppress(ClientClosed):
        async with claim:
            await etcd.close()
            assert now() - began <= PROMPT
            assert claim.lost
            with pytest.raises(WaitTimedOut):
                await CLAIMS[kind](direct, ttl=TTL, timeout=1).open()
    async with CLAIMS[kind](direct, ttl=TTL, timeout=PROMPT):
        pass


@each_claim
@pytest.mark.parametrize("opener", [lambda opening: opening, asyncio.ensure_future])
async def test_a_claim_of_the_caller_or_of_an_ended_task_is_released_at_once(
    etcd, direct, kind, opener
):
    await opener((await claim_of(kind, etcd, is_shared=False)).open())
    began = now()
    await etcd.close()
    async with CLAIMS[kind](direct, ttl=TTL):
        assert now() - began <= 2 * PROMPT


async def test_only_the_claims_in_use_stay_on_a_shared_lease(etcd, direct):
    lease = await etcd.lease(TTL).open()
    await etcd.lock("idle", lease=lease).open()
    holder = await hold(etcd.lock("door", lease=lease), 3, [])
    await etcd.close()
    assert [await direct.lock(name).locked() for name in ("idle", "door")] == [False, True]
    await holder


async def test_a_holder_that_closes_the_client_again_releases_on_one_connection(
    etcd_cluster, etcd, direct
):
    for number in range(20):
        await etcd.lock(f"door{number}").open()
    await asyncio.create_task(etcd.close())
    assert await direct.count("door", prefix=True) == 20
    before = etcd_cluster.received().connections
    await etcd.close()
    assert await direct.count("door", prefix=True) == 0
    assert etcd_cluster.received().connections == before + 1


async def test_an_outage_delays_the_late_releases_only_once(etcd_cluster, etcd):
    async with AsyncExitStack() as stack:
        for number in range(10):
            await stack.enter_async_context(etcd.lock(f"door{number}"))
        await etcd.close()
        await etcd_cluster[0].stop()
        began = now()
    assert now() - began <= 2 + PROMPT


@each_claim
async def test_the_requests_of_a_late_release_share_its_time(etcd_cluster, etcd, kind):
    with suppress(ClientClosed):
        async with await claim_of(kind, etcd, is_shared=False):
            await etcd.close()
            etcd_cluster[0].slow_disk(1.5)
            began = now()
    assert now() - began <= 2 + PROMPT


@pytest.mark.parametrize("cleanup_seconds", [1, 3])
async def test_leaving_a_shared_lease_waits_for_its_holders(etcd, direct, cleanup_seconds):
    ends = []
    async with etcd.lease(TTL) as lease:
        holder, began = await hold(etcd.lock("door", lease=lease), cleanup_seconds, ends), now()
    async with direct.lock("door"):
        assert ends
        assert now() - began <= cleanup_seconds + 2 * PROMPT
    await holder
    assert not await direct.leases.list()


@pytest.mark.parametrize("seconds", [0.5, 1.5])
async def test_a_job_that_finishes_in_time_without_looking_is_done(etcd, direct, seconds):
    async def work():
        async with etcd.queue("door").take(ttl=TTL):
            await asyncio.sleep(PROMPT + seconds)

    await etcd.queue("door").put("work")
    worker = asyncio.create_task(work())
    await asyncio.sleep(PROMPT)
    await etcd.close()
    await worker
    assert await direct.count("door", prefix=True) == 0


async def test_a_closing_client_takes_no_further_job(etcd, direct):
    queue, lease, taken = etcd.queue("door"), await etcd.lease(TTL).open(), []

    async def work():
        while True:
            async with queue.take(lease=lease) as job:
                taken.append(job.text)
                await asyncio.sleep(1)

    for text in "abc":
        await queue.put(text)
    worker = asyncio.create_task(work())
    await asyncio.sleep(0.5)
    await etcd.close(timeout=10)
    with pytest.raises(ClientClosed):
        await worker
    assert (taken, await direct.queue("door").count()) == (["a"], 2)


async def test_a_participant_of_a_double_barrier_is_not_done_while_its_block_runs(etcd, direct):
    ends = []

    async def work():
        with suppress(ClientClosed):
            async with etcd.double_barrier("step", 2, ttl=TTL):
                await asyncio.sleep(4)
                ends.append(True)

    worker = asyncio.create_task(work())
    async with direct.double_barrier("step", 2, ttl=TTL):
        await asyncio.sleep(PROMPT)
        await etcd.close()
    assert ends
    await worker


@each_claim
async def test_a_holder_is_told_through_its_callback(etcd, kind):
    claim, told = await claim_of(kind, etcd, is_shared=False), asyncio.Event()

    async def work():
        with suppress(ClientClosed):
            async with claim:
                claim.lost.add_callback(lambda _: told.set())
                await told.wait()

    worker = asyncio.create_task(work())
    await asyncio.sleep(PROMPT)
    await etcd.close()
    assert worker.done()


async def test_running_jobs_are_discounted_while_closing_waits(etcd, direct):
    """A long timeout must help a client that has many jobs, or that is far from etcd."""
    holder = await hold(await claim_of("job", etcd, is_shared=False), 5, [])
    closing = asyncio.create_task(etcd.close(timeout=20))
    await asyncio.sleep(PROMPT)
    assert await direct.count("door.queue/withdrawn/", prefix=True) == 1
    await asyncio.gather(closing, holder)
    async with direct.queue("door").take(ttl=TTL) as job:
        assert job.attempts == 1


@each_claim
async def test_a_prompt_holder_does_not_outlast_closing_in_an_outage(etcd_cluster, etcd, kind):
    holder = await hold(await claim_of(kind, etcd, is_shared=False), 0, [])
    await etcd_cluster[0].stop()
    began = now()
    await asyncio.gather(etcd.close(), holder)
    assert now() - began <= 2 + PROMPT


async def test_a_claim_that_ended_with_its_lease_is_not_waited_for(etcd):
    lease = await etcd.lease(TTL).open()
    await etcd.lock("door", lease=lease).open()
    await lease.revoke()
    began = now()
    await asyncio.create_task(etcd.close())
    assert now() - began <= PROMPT


async def test_a_barrier_on_a_lease_stays_closed_while_its_holder_works(etcd, direct):
    ends = []

    async def migrate():
        async with etcd.lease(TTL) as lease:
            await etcd.barrier("migration").hold(lease=lease)
            await asyncio.sleep(3)
            ends.append(True)

    worker = asyncio.create_task(migrate())
    await asyncio.sleep(PROMPT)
    await etcd.close()
    await direct.barrier("migration").wait(timeout=1 + PROMPT)
    assert ends
    await worker


async def test_a_released_barrier_is_not_waited_for(etcd):
    await etcd.barrier("migration").hold(lease=await etcd.lease(TTL).open())
    await etcd.barrier("migration").release()
    began = now()
    await asyncio.create_task(etcd.close())
    assert now() - began <= PROMPT


def test_a_callback_does_not_run_on_the_closing_thread(etcd_cluster):
    """A signal handler may have interrupted that thread while it held the callback's mutex."""
    etcd, threads = Client(), []
    with etcd.lock("door") as lock:
        for _ in range(2):
            lock.lost.add_callback(lambda _: threads.append(threading.current_thread()))
        etcd.close()
        etcd_cluster.sleep(1)
    assert len(threads) == 2
    assert threading.current_thread() not in threads
