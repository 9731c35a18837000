"""A holder whose lease is renewed, but whose watch reports nothing."""

import asyncio
from unittest.mock import patch

import pytest

from etcd_pinwheel import ClaimLost, InvalidArgument, LeaseLost, LossReason, NotSent
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.protos import rpcs
from tests.support.client.interceptors import interceptor
from tests.support.faults.simulated import PROMPT, followers, now, simulated

pytestmark = simulated(size=1)

TTL = 6


def failing(*failing_rpcs, when=lambda: True):
    def fail(call):
        if call.rpc in failing_rpcs and when():
            raise AttemptFailed(Code.UNAVAILABLE, "injected", Delivery.NOT_SENT)

    return interceptor(before=fail, on_stream=fail)


async def test_a_read_finds_the_deletion(connect, direct):
    etcd = connect(interceptors=[failing(rpcs.WATCH_WATCH)]).namespace("app/")
    lock = await etcd.lock("door", ttl=TTL).open()
    async with etcd.lock("gate", ttl=TTL) as other:
        await asyncio.sleep(3 * TTL)
        assert not lock.lost
        await direct.delete(b"app/" + lock.key)
        assert await lock.lost.wait(TTL / 3 + PROMPT)
        assert (lock.lost.reason, other.lost.reason) == (LossReason.DELETED, None)


async def test_a_claim_that_cannot_be_read_is_lost_after_one_ttl(connect):
    is_open = False
    etcd = connect(interceptors=[failing(rpcs.KV_RANGE, when=lambda: is_open)])
    async with etcd.lease(TTL) as lease, etcd.election("e").campaign(lease=lease) as leadership:
        is_open, started = True, now()
        await leadership.lost.wait()
        assert now() - started == pytest.approx(TTL, abs=0.01)
        assert (leadership.lost.reason, lease.lost.reason) == (LossReason.UNANSWERED, None)
        assert isinstance(leadership.lost.cause, NotSent)
        with pytest.raises(InvalidArgument, match="already has a claim"):  # the key still exists
            await etcd.election("e").campaign(lease=lease).open()


@pytest.mark.sampled(cases=1)
@simulated(size=3)
async def test_a_hung_member_costs_no_lock(cluster, connect, policy):
    async with connect(balancer=policy).lock("door", ttl=TTL) as lock:
        followers(cluster)[0].pause()
        await asyncio.sleep(5 * TTL)
        assert not lock.lost


@simulated("--max-txn-ops=4", size=1)
async def test_claims_share_their_reads_within_the_servers_limit(etcd):
    locks = [await etcd.lock(f"door{number}", ttl=TTL).open() for number in range(8)]
    with patch.object(Caller, "invoke", autospec=True, side_effect=Caller.invoke) as invoke:
        await asyncio.sleep(TTL / 3 + PROMPT)
    requests = [call.args[2] for call in invoke.call_args_list]
    assert [len(request.compare) for request in requests] == [8, 4, 4]
    # Reading a key could crash an old etcd, and a transaction without reads is serializable
    assert [op.request_range.count_only for each in requests for op in each.success] == [True] * 3
    await asyncio.sleep(2 * TTL)
    assert not any(lock.lost for lock in locks)


async def test_a_shared_check_finds_the_one_claim_that_is_gone(etcd, direct):
    queue, jobs = etcd.queue("q"), []
    for _ in range(7):
        await queue.put("job")
        jobs.append(await queue.take(ttl=TTL).open())
    await direct.delete(jobs[3].lost._claim_check.full_key)
    await asyncio.sleep(TTL / 3 + PROMPT)
    assert [job for job in jobs if job.lost] == [jobs[3]]


async def test_a_brief_lock_costs_only_the_read_at_the_end_of_its_block(connect):
    calls = []
    etcd = connect(interceptors=[interceptor(before=calls.append)])
    async with etcd.lock("door", ttl=TTL):
        await asyncio.sleep(TTL / 6 - PROMPT)
        assert rpcs.KV_RANGE not in [call.rpc for call in calls]
    await asyncio.sleep(TTL)
    assert [call.rpc for call in calls].count(rpcs.KV_RANGE) == 1


async def test_a_worker_learns_that_its_claim_is_gone_although_its_lease_is_alive(etcd, direct):
    queue, reasons = etcd.queue("q"), []
    await queue.put("job")
    async with etcd.lease(TTL) as lease:
        job = await queue.take(lease=lease).open()
        job.lost.add_callback(reasons.append)
        assert not await job.lost.wait(3 * TTL)
        for key in (await direct.leases.time_to_live(lease.id, keys=True)).keys:
            await direct.delete(key)
        assert await job.lost.wait(TTL / 3 + PROMPT)
        assert (reasons, lease.lost.reason) == ([LossReason.DELETED], None)
        with pytest.raises(ClaimLost) as caught:
            job.lost.check()
        assert isinstance(caught.value, LeaseLost)
        assert caught.value.lease_id == lease.id


async def test_a_jobs_signal_follows_its_lease(etcd, direct):
    queue, reasons = etcd.queue("q"), []
    await queue.put("job")
    async with etcd.lease(TTL) as lease:
        job = await queue.take(lease=lease).open()
        job.lost.add_callback(reasons.append)
        await etcd.leases.revoke(lease.id)
        assert await job.lost.wait(PROMPT)
        await asyncio.sleep(PROMPT)
        assert reasons == [LossReason.EXPIRED]
        with pytest.raises(LeaseLost):
            job.lost.check()


async def test_a_finished_job_is_neither_read_nor_lost(connect):
    calls = []
    etcd = connect(interceptors=[interceptor(before=calls.append)])
    await etcd.queue("q").put("job")
    async with etcd.lease(TTL) as lease:
        async with etcd.queue("q").take(lease=lease) as job:
            pass
        calls.clear()
        assert not await job.lost.wait(3 * TTL)
        assert not calls


async def test_a_claim_survives_failed_reads_until_just_before_its_deadline(connect):
    is_open = False
    etcd = connect(interceptors=[failing(rpcs.KV_RANGE, when=lambda: is_open)])
    async with etcd.lock("door", ttl=TTL) as lock:
        is_open = True
        await asyncio.sleep(TTL - 2 * PROMPT)
        is_open = False
        assert not await lock.lost.wait(2 * TTL)
