"""Work that has lost its claim does not end like a success."""

import asyncio
from contextlib import suppress
from unittest.mock import patch

import pytest

from etcd_pinwheel import ClaimLost, ClientClosed, LossReason
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.protos import rpcs
from tests.support.client.interceptors import interceptor
from tests.support.client.lost_claims import ends_with_loss
from tests.support.faults.simulated import PROMPT, simulated

pytestmark = simulated(size=1)

TTL = 6
each_lease = pytest.mark.parametrize("is_shared", [False, True], ids=["ttl", "lease"])


async def lock_of(etcd, is_shared):
    options = {"lease": await etcd.lease(TTL).open()} if is_shared else {"ttl": TTL}
    return etcd.lock("door", **options)


@each_lease
@pytest.mark.parametrize("revokes", [False, True])
async def test_a_loss_that_the_holder_has_not_heard_of_is_raised(
    connect, direct, is_shared, revokes
):
    def hide_deletions(call):
        if call.rpc is rpcs.WATCH_WATCH:
            raise AttemptFailed(Code.UNAVAILABLE, "injected", Delivery.NOT_SENT)

    lock = await lock_of(connect(interceptors=[interceptor(on_stream=hide_deletions)]), is_shared)
    with ends_with_loss("deleted"):
        async with lock:
            held = await lock.holder()
            await (direct.leases.revoke(held.lease) if revokes else direct.delete(held.key))
            assert not lock.lost
    async with connect().lock("door", timeout=0):
        pass


@each_lease
async def test_a_claim_that_turns_out_to_be_intact_ends_normally(etcd_cluster, etcd, is_shared):
    async with await lock_of(etcd, is_shared) as lock:
        await etcd_cluster[0].stop()
        await lock.lost.wait()
        await etcd_cluster[0].start()  # which gives every lease its full TTL again
        await etcd.get("is it back?")
    assert lock.lost.reason is LossReason.UNANSWERED
    assert not await lock.locked()


@each_lease
async def test_a_loss_that_cannot_be_disproved_is_raised(etcd_cluster, etcd, is_shared):
    with ends_with_loss("unanswered"):
        async with await lock_of(etcd, is_shared) as lock:
            await etcd_cluster[0].stop()
            await lock.lost.wait()


async def test_an_outage_at_the_end_of_a_protected_block_is_no_loss(etcd_cluster, etcd):
    async with etcd.lock("door", ttl=TTL) as lock:
        await etcd_cluster[0].stop()
    await etcd_cluster[0].start()
    await asyncio.sleep(TTL / 2)
    assert not await lock.locked()


async def test_a_block_that_outlives_its_closed_client_by_a_ttl_raises(etcd):
    with ends_with_loss():
        async with etcd.lock("door", ttl=TTL):
            await etcd.close()
            await asyncio.sleep(TTL + 1)


async def test_another_exception_is_not_replaced(etcd, direct):
    with pytest.raises(KeyError):  # noqa: PT012 (the end of the block raises)
        async with etcd.lock("door") as lock:
            await direct.delete(lock.key)
            await lock.lost.wait()
            raise KeyError


async def test_a_release_inside_the_block_and_a_lost_leadership_end_normally(etcd, direct):
    async with etcd.lock("door") as lock:
        await lock.release()
    async with etcd.election("door").campaign() as leadership:
        await direct.delete(leadership.key)
        assert await leadership.lost.wait(PROMPT)


@pytest.mark.parametrize("looks", [False, True])
async def test_a_job_that_has_seen_its_loss_is_not_done(etcd_cluster, etcd, looks):
    async def work():
        async with queue.take(ttl=TTL) as job:
            await etcd_cluster[0].stop()
            await (job.lost.wait() if looks else asyncio.sleep(TTL + 1))
            await etcd_cluster[0].start()
            await etcd.get("is it back?")

    queue = etcd.queue("mail")
    await queue.put("invoice")
    (outcome,) = await asyncio.gather(work(), return_exceptions=True)
    assert (isinstance(outcome, ClaimLost), await queue.count()) == (looks, looks)


LOOKS = {
    "bool": bool,
    "is_set": lambda lost: lost.is_set(),
    "reason": lambda lost: lost.reason,
    "wait": lambda lost: lost.wait(0),
    "callback": lambda lost: lost.add_callback(print),
    "never": None,
}


@pytest.mark.parametrize("look", LOOKS)
def test_once_records_a_function_unless_it_has_seen_its_loss(etcd_cluster, etcd_client, look):
    etcd, runs = etcd_client, []

    def work(leadership):
        runs.append(etcd.count("job.once/done/", prefix=True))
        if len(runs) == 1:
            etcd.delete(leadership.key)
            etcd_cluster.sleep(1)
            if LOOKS[look]:
                LOOKS[look](leadership.lost)

    assert etcd.once("job", work, period="2027-01")
    assert runs == ([0] if look == "never" else [0, 0])
    assert etcd.get("job.once/done/2027-01").lease == 0


async def test_once_does_not_record_a_coroutine_that_ignores_its_cancellation(etcd):
    runs = []

    async def work(leadership):
        runs.append(await etcd.count("job.once/done/", prefix=True))
        if len(runs) == 1:
            with suppress(asyncio.CancelledError):
                await etcd.delete(leadership.key)
                await asyncio.sleep(TTL)

    assert await etcd.once("job", work)
    assert runs == [0, 0]


@pytest.mark.parametrize("fence", ["condition", "fence"])
@pytest.mark.parametrize("is_lost", [False, True])
def test_once_records_a_fenced_function_only_if_it_still_leads(etcd_client, fence, is_lost):
    etcd, runs = etcd_client.namespace("app/"), []

    def work(leadership):
        runs.append(getattr(leadership, fence))
        if is_lost and len(runs) == 1:
            etcd.delete(leadership.key)

    assert etcd.once("job", work)
    assert len(runs) == 1 + is_lost


def test_once_does_not_repeat_a_function_that_resigns(etcd_client):
    def work(leadership):
        assert etcd_client.txn().when(leadership.condition).commit().succeeded
        leadership.resign()

    with pytest.raises(ClaimLost, match="resigned"):
        etcd_client.once("job", work)


def test_a_resignation_does_not_hide_the_error_of_a_job(etcd_client):
    def work(leadership):
        leadership.resign()
        raise KeyError("report")

    with pytest.raises(KeyError, match="report"):
        etcd_client.once("job", work)


async def test_once_does_not_repeat_a_coroutine_that_resigns(etcd):
    with pytest.raises(ClaimLost, match="resigned"):
        await etcd.once("job", lambda leadership: leadership.resign())


async def test_once_does_not_record_a_coroutine_whose_own_task_was_canceled(etcd):
    async def work(_):
        asyncio.current_task().cancel()
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(TTL)

    with pytest.raises(asyncio.CancelledError):
        await etcd.once("job", work)
    assert await etcd.count("job.once/", prefix=True) == 0


async def test_once_does_not_record_a_job_that_ends_during_the_drain(etcd, direct):
    with patch("etcd_pinwheel.client.aio.client.close_on_signal") as install:
        etcd.close_on_signal(drain=5)
    await etcd.register("web", "10.0.0.7:80").open()
    job = asyncio.create_task(etcd.once("job", lambda _: asyncio.sleep(2)))
    await asyncio.sleep(1)
    await install.call_args.args[0]()
    with pytest.raises(ClientClosed):
        await job
    assert await direct.count("job.once/done/", prefix=True) == 0


async def test_a_lost_participant_of_a_double_barrier_raises(etcd, direct):
    with ends_with_loss("expired"):
        async with etcd.double_barrier("step", 1, ttl=TTL):
            (lease_id,) = await direct.leases.list()
            await direct.leases.revoke(lease_id)
