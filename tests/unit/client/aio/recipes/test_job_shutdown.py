"""The ways of leaving a job's block that use up an attempt, in virtual time."""

import asyncio
from datetime import timedelta

import pytest

from etcd_pinwheel import ClientClosed
from etcd_pinwheel.client.aio.recipes.job_claim import MAX_UNCOUNTED_ATTEMPTS
from etcd_pinwheel.protos.etcdserverpb import TxnRequest
from tests.support.client.queue_harness import BROKEN, HOUR, QueueHarness
from tests.support.client.store_streams import TTL

FAILED = ["failed.queue/jobs", "failed.queue/notes"]


@pytest.fixture
def harness():
    made = QueueHarness()
    made.put("x")
    return made


async def hang(queue, **how):
    async with queue.take(**how or {"ttl": TTL}):
        await asyncio.Event().wait()


def cancel(harness, task):
    task.cancel()
    harness.flow()
    assert task.cancelled()


def assert_unused(harness):
    """Check that the job is due now, has all of its attempts, and leaves nothing behind."""
    now, job = harness.loop.now, harness.take(harness.queue(1))
    assert (job.attempts, harness.loop.now) == (1, now)
    harness.leave(job)
    assert (harness.folders, harness.core.shared.claims) == ([], {})


@pytest.mark.parametrize("shares_lease", [False, True])
@pytest.mark.parametrize("max_attempts", [1, 5])
def test_cancellation_is_no_attempt(harness, max_attempts, shares_lease):
    how = {"lease": harness.lease()} if shares_lease else {}
    for _ in range(3):
        cancel(harness, harness.begin(hang(harness.queue(max_attempts, HOUR), **how)))
    assert_unused(harness)


@pytest.mark.parametrize(
    "error", [KeyboardInterrupt(), SystemExit(1), BaseExceptionGroup("", [SystemExit()])], ids=repr
)
def test_an_exit_is_no_attempt(harness, error):
    harness.leave(harness.take(harness.queue(1)), error)
    assert_unused(harness)


def test_a_failure_during_an_exit_is_an_attempt(harness):
    harness.leave(harness.take(harness.queue(1)), BaseExceptionGroup("", [SystemExit(), OSError()]))
    assert (harness.folders, harness.core.shared.claims) == (FAILED, {})


def test_earlier_attempts_still_count(harness):
    queue = harness.queue(5, lambda attempts: timedelta(minutes=attempts))
    harness.leave(harness.take(queue), OSError())
    harness.kill(harness.take(queue))
    harness.leave(harness.take(queue), SystemExit())
    assert (harness.take(queue).attempts, round(harness.loop.now)) == (3, 60)


async def timeout_inside(queue):
    async with queue.take(ttl=TTL), asyncio.timeout(1):
        await asyncio.Event().wait()


async def timeout_outside(queue):
    async with asyncio.timeout(1), queue.take(ttl=TTL):
        await asyncio.Event().wait()


def test_a_timeout_inside_the_block_is_an_attempt(harness):
    with pytest.raises(TimeoutError):
        harness.do(timeout_inside(harness.queue(1)))
    assert harness.folders == FAILED


def test_a_timeout_around_the_block_fails_the_job_in_the_end(harness):
    for _ in range(MAX_UNCOUNTED_ATTEMPTS + 1):
        assert harness.folders != FAILED
        with pytest.raises(TimeoutError):
            harness.do(timeout_outside(harness.queue(1)))
    assert harness.folders == FAILED


def test_awaiting_something_canceled_is_an_attempt(harness):
    async def work():
        async with harness.queue(1).take(ttl=TTL):
            future = harness.loop.create_future()
            future.cancel()
            await future

    assert harness.begin(work()).cancelled()
    assert harness.folders == FAILED


def test_a_job_that_is_always_canceled_fails_in_the_end(harness):
    for _ in range(MAX_UNCOUNTED_ATTEMPTS + 1):
        assert harness.folders != FAILED
        cancel(harness, harness.begin(hang(harness.queue(1))))
    assert harness.folders == FAILED


def test_a_job_that_always_exits_its_worker_fails_in_the_end(harness):
    for _ in range(MAX_UNCOUNTED_ATTEMPTS + 1):
        assert harness.folders != FAILED
        harness.leave(harness.take(harness.queue(1)), SystemExit(1))
    assert harness.folders == FAILED


def test_a_canceled_acknowledgment_is_no_attempt(harness):
    finishing = harness.loop.create_task(harness.take(harness.queue(1)).done())

    harness.on_next_txn(lambda _: finishing.cancel())
    harness.flow()
    job = harness.take(harness.queue())
    assert (job.attempts, finishing.cancelled()) == (1, True)


@pytest.mark.parametrize("lease_ended", [False, True])
def test_a_refund_is_applied_once(harness, lease_ended):
    job = harness.take(harness.queue(1))
    if lease_ended:
        harness.kill(job)
    harness.on_next_txn(lambda request: harness.core.answer(request, lost=BROKEN))
    harness.leave(job, SystemExit())
    refund = [each for each in harness.sent if isinstance(each, TxnRequest)][-1]
    harness.kill(harness.take(harness.queue(1)))
    harness.store.answer(refund)
    assert harness.take(harness.queue()).attempts == 2


def close(harness):
    """Close the streams and release the claims, as ``close()`` does before it revokes leases."""
    harness.core.close(ClientClosed("closed"))
    for claim in list(harness.core.shared.claims.values()):
        harness.do(claim.end_on_close(1))


def assert_one_refund(harness):
    assert harness.folders == ["jobs", "withdrawn"]
    assert [kv.version for kv in harness.store.keys.values()] == [2, 1]


def test_a_failure_caused_by_closing_is_no_attempt(harness):
    job = harness.take(harness.queue(1))
    harness.core.close(ClientClosed("closed"))
    harness.leave(job, OSError())
    close(harness)
    assert_one_refund(harness)


def test_closing_undoes_a_claim_whose_response_is_pending(harness):
    def withhold(request):
        harness.core.runtime.requests.remove(request)
        harness.store.answer(request.message)

    harness.on_next_txn(withhold)
    harness.begin(harness.queue(1).take(ttl=TTL).open())
    close(harness)
    assert_one_refund(harness)
