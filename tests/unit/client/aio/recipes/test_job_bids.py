"""Workers that compete for jobs, on the bundled server's store."""

import asyncio
from contextlib import suppress
from random import Random

import pytest

from etcd_pinwheel import LeaseNotFound, NoSpace, PermissionDenied, RequestTooLarge, WaitTimedOut
from etcd_pinwheel.client.recipes.job_bid import MAX_WIDTH, Bid
from etcd_pinwheel.client.recipes.job_contention import Contentions
from etcd_pinwheel.client.recipes.job_keys import FreeJob
from etcd_pinwheel.client.recipes.job_outlook import MAX_DELAYED
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import RangeRequest, TxnRequest
from tests.support.client import fake_store
from tests.support.client.queue_harness import BROKEN, HOUR, KEYS, QueueHarness
from tests.support.client.store_streams import TTL

RIVAL_LEASE = 999


@pytest.fixture
def harness():
    return QueueHarness()


@pytest.fixture
def contended(harness):
    """A harness with a backlog, whose client makes the widest bids."""
    for number in range(2 * MAX_WIDTH):
        harness.put(str(number))
    contentions = harness.core.shared.singletons[Contentions] = Contentions(Random(0))
    contentions.of(KEYS.prefix).width = MAX_WIDTH
    return harness


def claim_as_rival(harness, count):
    harness.store.grant(RIVAL_LEASE)
    jobs = [kv for key, kv in harness.store.keys.items() if key.startswith(KEYS.jobs)]
    for kv in jobs[:count]:
        job = FreeJob(kv.key.removeprefix(KEYS.jobs), kv.mod_revision)
        harness.store.answer(
            Bid(KEYS, (job,), 0, b"rival", RIVAL_LEASE, 0, None).txn().to_request()
        )


def before_next_txn(harness, action, **how):
    def fate(request):
        action()
        harness.core.answer(request, **how)

    harness.on_next_txn(fate)


def txns(harness):
    return [each for each in harness.sent if isinstance(each, TxnRequest)]


@pytest.mark.parametrize("passed", [0, 1, MAX_WIDTH - 1])
def test_one_write_claims_the_first_job_that_is_still_free(contended, passed):
    before_next_txn(contended, lambda: claim_as_rival(contended, passed))
    job = contended.take(contended.queue())
    assert (job.text, job.attempts, len(txns(contended))) == (str(passed), 1, 1)


def test_a_worker_that_loses_a_whole_bid_takes_the_next_job(contended):
    before_next_txn(contended, lambda: claim_as_rival(contended, MAX_WIDTH))
    assert contended.take(contended.queue()).text == str(MAX_WIDTH)


def test_a_later_job_of_a_bid_comes_with_its_attempts(contended):
    queue = contended.queue(retry_delay=0)
    first, second = contended.take(queue), contended.take(contended.queue())
    contended.do(second.nack(delay=0))  # this writes a note
    contended.do(first.nack())
    before_next_txn(contended, lambda: claim_as_rival(contended, 1))
    job = contended.take(queue)
    assert (job.text, job.attempts) == ("1", 2)
    contended.leave(job)
    assert "notes" not in contended.folders


def test_a_bid_whose_response_is_lost_claims_one_job(contended):
    before_next_txn(contended, lambda: claim_as_rival(contended, 3), lost=BROKEN)
    job = contended.take(contended.queue())
    assert (job.text, job.attempts, contended.folders.count("claims")) == ("3", 1, 4)


def test_a_copy_of_a_bid_claims_nothing_after_its_job_is_done(contended):
    contended.leave(contended.take(contended.queue(), lease=contended.lease()))
    contended.store.answer(txns(contended)[0])
    assert "claims" not in contended.folders


@pytest.fixture
def due_job(harness):
    harness.put("first", delay=-1)


def test_a_due_job_comes_before_the_jobs_of_a_wide_bid(due_job, contended):
    assert contended.take(contended.queue()).text == "first"
    assert "withdrawn" not in contended.folders


@pytest.mark.parametrize("has_own_lease", [False, True])
@pytest.mark.parametrize("arrives", ["before", "after"])
def test_a_canceled_wide_bid_uses_no_attempt(contended, arrives, has_own_lease):
    queue, bids = contended.queue(1), []
    job = queue.take(ttl=TTL) if has_own_lease else queue.take(lease=contended.lease())
    taking = contended.loop.create_task(job.open())

    def cancel(request):
        bids.append(request.message)
        claim_as_rival(contended, 2)
        if arrives == "before":
            contended.store.answer(request.message)
        taking.cancel()

    contended.on_next_txn(cancel)
    contended.flow()
    if arrives == "after":
        with suppress(LeaseNotFound):
            contended.store.answer(bids[0])
    job = contended.take(queue)
    assert (taking.cancelled(), job.text, job.attempts) == (True, "2", 1)


def test_withdrawing_a_wide_bid_after_its_lease_has_ended_is_no_failure(contended, logged):
    lease = contended.lease()
    taking = contended.loop.create_task(contended.queue().take(lease=lease).open())
    contended.on_next_txn(lambda _: (contended.store.revoke(lease.id), taking.cancel()))
    contended.flow()
    assert (taking.cancelled(), logged) == (True, [])


@pytest.mark.parametrize("limit", ["operations", "bytes", "permissions"])
def test_bids_shrink_to_the_limits_of_the_server(contended, monkeypatch, limit):
    def reject_large(request):
        if request.message.ByteSize() < 2000:
            return contended.core.answer(request)
        return contended.core.fail(request, RequestTooLarge("large", code=Code.INVALID_ARGUMENT))

    def deny_cutoffs(request):
        if b"cutoffs/" not in request.message.SerializeToString():
            return contended.core.answer(request)
        return contended.core.fail(request, PermissionDenied("denied", code=Code.PERMISSION_DENIED))

    if limit != "operations":
        contended.fate = reject_large if limit == "bytes" else deny_cutoffs
    else:
        monkeypatch.setattr(fake_store, "MAX_TXN_OPS", 8)
    assert contended.take(contended.queue()).text == "0"
    contended.sent.clear()
    assert (contended.take(contended.queue()).text, len(txns(contended))) == ("1", 1)


def test_a_worker_that_may_not_dead_letter_a_job_leaves_no_claim(contended):
    def deny_dead_letters(request):
        if KEYS.failed.prefix not in request.message.SerializeToString():
            return contended.core.answer(request)
        return contended.core.fail(request, PermissionDenied("denied", code=Code.PERMISSION_DENIED))

    queue = contended.queue(1)
    contended.kill(contended.take(queue))
    contended.fate = deny_dead_letters
    with pytest.raises(PermissionDenied):
        contended.take(queue, lease=contended.lease())
    assert "claims" not in contended.folders


def test_a_worker_makes_narrow_bids_while_the_store_is_full(contended):
    full = NoSpace("full", code=Code.RESOURCE_EXHAUSTED, attempts=1)
    contended.on_next_txn(lambda request: contended.core.fail(request, full))
    assert contended.take(contended.queue()).text == "0"
    wide, narrow = txns(contended)
    assert wide.ByteSize() > 10 * narrow.ByteSize()


def test_bids_narrow_again_and_reuse_their_key_when_the_rivals_are_gone(contended):
    lease = contended.lease()
    for _ in range(MAX_WIDTH):
        contended.leave(contended.take(contended.queue(), lease=lease))
    assert not any(op.HasField("request_txn") for op in txns(contended)[-2].success)
    assert contended.folders.count("cutoffs") == 1
    contended.store.revoke(lease.id)
    assert set(contended.folders) == {"jobs"}


def test_workers_with_their_own_leases_keep_one_cutoff_each(contended):
    leases, queue = [contended.lease() for _ in range(4)], contended.queue()

    async def take_all():
        return await asyncio.gather(*(queue.take(lease=lease).open() for lease in leases))

    for _ in range(4):
        for job in contended.do(take_all()):
            contended.leave(job)
        leases.append(leases.pop(0))
    assert contended.folders.count("cutoffs") == len(leases)


def test_workers_on_one_lease_do_not_void_each_others_bids(contended):
    lease, queue = contended.lease(), contended.queue()

    async def take_all():
        return await asyncio.gather(*(queue.take(lease=lease).open() for _ in range(MAX_WIDTH)))

    assert sorted(int(job.text) for job in contended.do(take_all())) == list(range(MAX_WIDTH))
    assert len(txns(contended)) == MAX_WIDTH


# Idle workers


def test_a_lone_worker_claims_a_new_job_at_once(harness):
    lease = harness.lease()
    for _ in range(3):
        taking = harness.begin(harness.queue().take(lease=lease).open())
        assert harness.folders == []
        harness.sent.clear()
        harness.put("x")
        harness.flow()
        assert (taking.done(), len(harness.sent), harness.loop.now) == (True, 3, 0)
        harness.leave(taking.result())


def test_polling_an_empty_queue_writes_only_for_the_first_wait(harness):
    lease, writes = harness.lease(), []
    for timeout in 0, 1, 1:
        harness.sent.clear()
        with pytest.raises(WaitTimedOut):
            harness.do(harness.queue().take(lease=lease, timeout=timeout).open())
        writes.append(len(txns(harness)))
    assert (writes, harness.folders) == ([0, 2, 0], [])


def test_an_idle_worker_takes_an_urgent_job_that_its_watch_has_not_delivered_yet(harness):
    taking = harness.begin(harness.queue().take(ttl=TTL).open())
    harness.put("bulk", priority=1)
    (watch,) = harness.core.watches.watches.values()
    assert harness.core.watches.deliver(watch)
    harness.loop.run_for(0)
    harness.put("urgent")
    harness.flow()
    assert taking.result().text == "urgent"


def test_an_idle_worker_finds_a_delayed_job_that_it_could_not_keep_track_of(harness):
    taking = harness.begin(harness.queue().take(ttl=TTL).open())
    for number in range(MAX_DELAYED + 1):
        harness.put(str(number), delay=HOUR + number)
    harness.flow()
    harness.sent.clear()
    for key in list(harness.store.keys)[:-1]:
        harness.store.delete(key)
    harness.flow()
    assert [type(each) for each in harness.sent] == [RangeRequest] * 2
    harness.wait(HOUR + MAX_DELAYED + 0.01)
    assert taking.result().text == str(MAX_DELAYED)
