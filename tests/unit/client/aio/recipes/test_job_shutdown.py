"""The ways of leaving a job's block that use up an attempt, in virtual time."""

import asyncio
from datetime import timedelta

import pytest

from etcd_pinwheel import ClientClosed
from etcd_pinwheel.client.aio.recipes.job_claim import MAX_UNCOUNTED_ATTEMPTS
from etcd_pinwheel.protos.etcdserverpb import TxnRequest
from tests.support.client.job_scene import BROKEN, HOUR, Scene
from tests.support.client.store_streams import TTL

FAILED = ["failed.queue/jobs", "failed.queue/notes"]


@pytest.fixture
def scene():
    made = Scene()
    made.put("x")
    return made


async def hang(queue, **how):
    async with queue.take(**how or {"ttl": TTL}):
        await asyncio.Event().wait()


def cancel(scene, task):
    task.cancel()
    scene.flow()
    assert task.cancelled()


def assert_unused(scene):
    """Check that the job is due now, has all of its attempts, and leaves nothing behind."""
    now, job = scene.loop.now, scene.take(scene.queue(1))
    assert (job.attempts, scene.loop.now) == (1, now)
    scene.leave(job)
    assert (scene.folders, scene.core.claims) == ([], {})


@pytest.mark.parametrize("shares_lease", [False, True])
@pytest.mark.parametrize("max_attempts", [1, 5])
def test_cancellation_is_no_attempt(scene, max_attempts, shares_lease):
    how = {"lease": scene.lease()} if shares_lease else {}
    for _ in range(3):
        cancel(scene, scene.begin(hang(scene.queue(max_attempts, HOUR), **how)))
    assert_unused(scene)


@pytest.mark.parametrize(
    "error", [KeyboardInterrupt(), SystemExit(1), BaseExceptionGroup("", [SystemExit()])], ids=repr
)
def test_an_exit_is_no_attempt(scene, error):
    scene.leave(scene.take(scene.queue(1)), error)
    assert_unused(scene)


def test_a_failure_during_an_exit_is_an_attempt(scene):
    scene.leave(scene.take(scene.queue(1)), BaseExceptionGroup("", [SystemExit(), OSError()]))
    assert (scene.folders, scene.core.claims) == (FAILED, {})


def test_earlier_attempts_still_count(scene):
    queue = scene.queue(5, lambda attempts: timedelta(minutes=attempts))
    scene.leave(scene.take(queue), OSError())
    scene.kill(scene.take(queue))
    scene.leave(scene.take(queue), SystemExit())
    assert (scene.take(queue).attempts, round(scene.loop.now)) == (3, 60)


async def timeout_inside(queue):
    async with queue.take(ttl=TTL), asyncio.timeout(1):
        await asyncio.Event().wait()


async def timeout_outside(queue):
    async with asyncio.timeout(1), queue.take(ttl=TTL):
        await asyncio.Event().wait()


async def timeout_in_a_caller(queue):
    async with asyncio.timeout(HOUR), asyncio.timeout(1):
        await hang(queue)


@pytest.mark.parametrize("work", [timeout_inside, timeout_outside, timeout_in_a_caller])
def test_a_timeout_is_an_attempt(scene, work):
    with pytest.raises(TimeoutError):
        scene.do(work(scene.queue(1)))
    assert scene.folders == FAILED


def test_cancellation_within_a_pending_timeout_is_no_attempt(scene):
    cancel(scene, scene.begin(timeout_outside(scene.queue(1))))
    assert_unused(scene)


def test_awaiting_something_canceled_is_an_attempt(scene):
    async def work():
        async with scene.queue(1).take(ttl=TTL):
            future = scene.loop.create_future()
            future.cancel()
            await future

    assert scene.begin(work()).cancelled()
    assert scene.folders == FAILED


def test_a_job_that_is_always_canceled_fails_in_the_end(scene):
    for _ in range(MAX_UNCOUNTED_ATTEMPTS + 1):
        assert scene.folders != FAILED
        cancel(scene, scene.begin(hang(scene.queue(1))))
    assert scene.folders == FAILED


def test_a_job_that_always_exits_its_worker_fails_in_the_end(scene):
    for _ in range(MAX_UNCOUNTED_ATTEMPTS + 1):
        assert scene.folders != FAILED
        scene.leave(scene.take(scene.queue(1)), SystemExit(1))
    assert scene.folders == FAILED


def test_a_canceled_acknowledgment_is_no_attempt(scene):
    finishing = scene.loop.create_task(scene.take(scene.queue(1)).done())

    scene.on_next_txn(lambda _: finishing.cancel())
    scene.flow()
    job = scene.take(scene.queue())
    assert (job.attempts, finishing.cancelled()) == (1, True)


@pytest.mark.parametrize("lease_ended", [False, True])
def test_a_refund_is_applied_once(scene, lease_ended):
    job = scene.take(scene.queue(1))
    if lease_ended:
        scene.kill(job)
    scene.on_next_txn(lambda request: scene.core.answer(request, lost=BROKEN))
    scene.leave(job, SystemExit())
    refund = [each for each in scene.sent if isinstance(each, TxnRequest)][-1]
    scene.kill(scene.take(scene.queue(1)))
    scene.store.answer(refund)
    assert scene.take(scene.queue()).attempts == 2


def close(scene):
    """Close the streams and release the claims, as ``close()`` does before it revokes leases."""
    scene.core.close(ClientClosed("closed"))
    for claim in list(scene.core.claims.values()):
        scene.do(claim._end_on_close(1))


def assert_one_refund(scene):
    assert scene.folders == ["jobs", "withdrawn"]
    assert [kv.version for kv in scene.store.keys.values()] == [2, 1]


def test_a_failure_caused_by_closing_is_no_attempt(scene):
    job = scene.take(scene.queue(1))
    scene.core.close(ClientClosed("closed"))
    scene.leave(job, OSError())
    close(scene)
    assert_one_refund(scene)


def test_closing_undoes_a_claim_whose_response_is_pending(scene):
    def withhold(request):
        scene.core.runtime.requests.remove(request)
        scene.store.answer(request.message)

    scene.on_next_txn(withhold)
    scene.begin(scene.queue(1).take(ttl=TTL).open())
    close(scene)
    assert_one_refund(scene)
