"""Workers on the bundled server's store, in virtual time; the test decides each request's fate."""

from collections.abc import Callable
from random import Random
from typing import Any

import pytest
from google.protobuf.message import Message

from etcd_pinwheel import AsyncJob, ClaimLost, InvalidArgument
from etcd_pinwheel.client.aio.lease import AsyncLease
from etcd_pinwheel.client.aio.recipes import job_search
from etcd_pinwheel.client.errors import RequestTooLarge, WaitTimedOut
from etcd_pinwheel.client.recipes.job_bid import Bid
from etcd_pinwheel.client.recipes.job_keys import MAX_BYTES_MOVED, FreeJob
from etcd_pinwheel.client.recipes.job_rules import GIVEN_BACK, WORKER_LOST
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    LeaseGrantRequest,
    RangeRequest,
    TxnRequest,
)
from etcd_pinwheel.server_stub.simulation.loop import EPOCH_SECONDS
from tests.support.client.queue_harness import BROKEN, HOUR, KEYS, QueueHarness
from tests.support.client.store_streams import TTL, Request
from tests.support.effort import scaled


@pytest.fixture
def harness() -> QueueHarness:
    return QueueHarness()


# Jobs that are due later


def test_a_worker_sleeps_without_requests_until_a_job_is_due(harness: QueueHarness) -> None:
    harness.put("last", delay=2 * HOUR)
    taking = harness.begin(harness.queue().take(ttl=TTL).open())
    harness.sent.clear()
    harness.put("first", delay=HOUR)
    harness.wait(0)
    harness.wait(HOUR - 0.01)
    assert (harness.sent, taking.done()) == ([], False)
    harness.wait(0.02)
    assert (taking.result().text, taking.result().attempts) == ("first", 1)
    assert harness.take(harness.queue()).text == "last"
    assert harness.loop.now == pytest.approx(2 * HOUR)


def test_a_worker_notices_that_its_clock_was_set(harness: QueueHarness) -> None:
    harness.put("x", delay=HOUR)
    taking = harness.begin(harness.queue().take(ttl=TTL).open())
    harness.loop.kernel.wall_time = lambda: EPOCH_SECONDS + HOUR
    harness.wait(job_search.CLOCK_SECONDS)
    assert taking.result().text == "x"


def test_a_timeout_ends_before_a_job_is_due(harness: QueueHarness) -> None:
    harness.put("x", delay=HOUR)
    with pytest.raises(WaitTimedOut):
        harness.do(harness.queue().take(ttl=TTL, timeout=25).open())
    assert (harness.loop.now, harness.folders) == (25, ["later"])


@pytest.mark.parametrize("scheduled", [0, 100])
def test_a_job_takes_four_requests_however_many_are_not_due(
    harness: QueueHarness, scheduled: int
) -> None:
    for _ in range(scheduled):
        harness.put("not due", delay=HOUR)
    harness.put("due")
    lease = harness.lease()
    harness.sent.clear()
    job = harness.take(harness.queue(), lease=lease)
    harness.leave(job)
    claims, head, _, _ = harness.sent
    assert isinstance(claims, RangeRequest)
    assert isinstance(head, RangeRequest)
    assert (job.text, claims.key, head.limit, head.keys_only) == ("due", KEYS.claims, 16, True)
    assert harness.do(harness.queue().count()) == scheduled


@pytest.mark.parametrize("backlog", [1, 20])
def test_priorities_hold_among_all_that_are_due(harness: QueueHarness, backlog: int) -> None:
    for _ in range(backlog):
        harness.put("waiting", priority=1)
    for _ in range(job_search.DUE_JOBS + 1):
        harness.put("bulk", delay=1, priority=1)
    harness.put("urgent", delay=2)
    harness.wait(2)
    jobs = [harness.take(harness.queue()) for _ in range(2)]
    assert [(job.text, job.attempts) for job in jobs] == [("urgent", 1), ("waiting", 1)]


def test_large_jobs_are_moved_one_by_one(harness: QueueHarness) -> None:
    for _ in range(3):
        harness.put("x" * MAX_BYTES_MOVED, delay=1)
    harness.take(harness.queue())
    assert harness.folders == ["claims", "jobs", "jobs", "jobs"]
    assert max(each.ByteSize() for each in harness.sent) < MAX_BYTES_MOVED + 1000


# Attempts


def test_attempts_are_counted_across_delays_until_the_job_fails(harness: QueueHarness) -> None:
    job_id, queue = harness.put("x"), harness.queue(3, lambda attempts: 10**attempts)
    seen = []
    for _ in range(3):
        job = harness.take(queue)
        seen.append((job.id, job.attempts, round(harness.loop.now)))
        harness.leave(job, OSError(f"number {job.attempts}"))
    assert seen == [(job_id, 1, 0), (job_id, 2, 10), (job_id, 3, 110)]
    assert harness.folders == ["failed.queue/jobs", "failed.queue/notes"]
    job = harness.take(queue.failed)
    harness.do(job.nack(delay=5))
    job = harness.take(queue.failed)
    assert (job.id, job.text, job.attempts) == (job_id, "x", 2)
    assert (job.failed_after, job.last_error) == (3, "OSError: number 3")
    harness.do(job.requeue())
    job = harness.take(queue)
    assert (job.id, job.attempts, job.failed_after, job.last_error) == (job_id, 1, 0, None)
    harness.leave(job)
    assert harness.folders == []


def test_a_job_that_kills_its_workers_fails(harness: QueueHarness) -> None:
    harness.put("poison")
    harness.put("next")
    queue = harness.queue(2)
    for _ in range(2):
        harness.kill(harness.take(queue))
    assert harness.take(queue).text == "next"
    job = harness.take(queue.failed)
    assert (job.text, job.failed_after, job.last_error) == ("poison", 2, WORKER_LOST)


@pytest.mark.parametrize("has_own_lease", [False, True])
@pytest.mark.parametrize("arrives", ["before", "after", "never"])
def test_a_canceled_take_does_not_count_as_an_attempt(
    harness: QueueHarness, arrives: str, has_own_lease: bool
) -> None:
    harness.put("x")
    queue, claims = harness.queue(1), []
    job = queue.take(ttl=TTL) if has_own_lease else queue.take(lease=harness.lease())
    taking = harness.loop.create_task(job.open())

    def cancel(request: Request) -> None:
        claims.append(request.message)
        if arrives == "before":
            harness.store.answer(request.message)
        taking.cancel()

    harness.on_next_txn(cancel)
    harness.flow()
    if arrives == "after":
        assert not harness.store.answer(claims[0]).succeeded  # type: ignore[attr-defined]
    job = harness.take(queue)
    assert (taking.cancelled(), job.attempts) == (True, 1)
    harness.leave(job)
    assert harness.folders == []


def test_a_worker_wakes_if_a_withdrawal_has_made_its_claim_fail(harness: QueueHarness) -> None:
    harness.put("x")

    def withdraw_another(request: Request) -> None:
        (kv,) = harness.store.keys.values()
        job = FreeJob(kv.key.removeprefix(KEYS.jobs), kv.mod_revision)
        harness.store.answer(Bid(KEYS, (job,), 0, b"other", 0, 0, None).withdrawal().to_request())
        harness.core.answer(request)

    harness.on_next_txn(withdraw_another)
    assert (harness.take(harness.queue()).attempts, harness.loop.now) == (1, 0)


def test_a_late_copy_of_a_claim_that_had_to_wait_takes_nothing(harness: QueueHarness) -> None:
    for _ in range(20):
        harness.put("waiting", priority=1)
    harness.put("urgent", delay=1)
    harness.wait(1)
    assert harness.take(harness.queue()).text == "urgent"
    harness.store.answer(next(each for each in harness.sent if isinstance(each, TxnRequest)))
    assert harness.folders.count("claims") == 1


# The end of an attempt

ENDS: dict[str, tuple[Callable[[AsyncJob], Any], list[str]]] = {
    "done": (lambda job: job.done(), []),
    "given back": (lambda job: job.nack(delay=0), ["jobs", "notes"]),
    "delayed": (lambda job: job.nack(), ["later", "notes"]),
    "failed": (lambda job: job.fail("no"), ["failed.queue/jobs", "failed.queue/notes"]),
}


@pytest.mark.parametrize("error", [None, OSError()])
@pytest.mark.parametrize("end", ENDS)
def test_leaving_the_block_does_nothing_after_ack_or_nack(
    harness: QueueHarness, end: str, error: Any
) -> None:
    harness.put("x")
    job = harness.take(harness.queue(5, HOUR), lease=harness.lease())
    decide, folders = ENDS[end]
    harness.on_next_txn(lambda request: harness.core.answer(request, lost=BROKEN))
    harness.do(decide(job))
    harness.sent.clear()
    harness.leave(job, error)
    assert (harness.sent, harness.folders) == ([], folders)


@pytest.mark.parametrize("end", ["given back", "delayed", "failed"])
def test_a_lost_job_cannot_be_completed_in_any_state(harness: QueueHarness, end: str) -> None:
    harness.put("x")
    queue, (decide, folders) = harness.queue(5, HOUR), ENDS[end]
    paused = harness.take(queue)
    harness.kill(paused)
    harness.do(decide(harness.take(queue)))
    with pytest.raises(ClaimLost):
        harness.leave(paused)
    assert harness.folders == folders


def test_nacking_the_last_attempt_fails_the_job(harness: QueueHarness) -> None:
    harness.put("x")
    queue = harness.queue(1)
    harness.do(harness.take(queue).nack(delay=5))
    assert harness.take(queue.failed).last_error == GIVEN_BACK


def test_a_delay_is_kept_through_an_outage(harness: QueueHarness) -> None:
    harness.put("x")
    job = harness.take(harness.queue(5, HOUR))
    harness.fate = lambda request: harness.core.fail(request, BROKEN)
    harness.leave(job, OSError())
    assert harness.folders == ["claims", "jobs"]
    harness.fate = harness.core.answer
    harness.wait(60)
    assert (harness.folders, bool(job.lost)) == (["later", "notes"], True)


@pytest.mark.parametrize(
    ("delay", "error"), [(lambda _: 1 / 0, ZeroDivisionError), (lambda _: "1", InvalidArgument)]
)
def test_the_default_delay_replaces_a_failing_delay_function(
    harness: QueueHarness, delay: Any, error: Any
) -> None:
    harness.put("x")
    queue = harness.queue(5, delay)
    with pytest.raises(error):
        harness.leave(harness.take(queue), OSError())
    for _ in range(2):
        harness.kill(harness.take(queue))
    assert (harness.take(queue).attempts, round(harness.loop.now)) == (4, 1 + 4)


def test_a_nack_in_an_exception_handler_records_the_exception(harness: QueueHarness) -> None:
    async def work() -> None:
        async with queue.take(ttl=TTL) as job:
            try:
                int(job.text)
            except ValueError:
                await job.nack()

    harness.put("x")
    queue = harness.queue(1)
    harness.do(work())
    assert str(harness.take(queue.failed).last_error).startswith("ValueError: invalid literal")


# Jobs that must not block the others


@pytest.mark.parametrize("error", [None, OSError()])
def test_a_failing_job_waits_longer_each_time(harness: QueueHarness, error: Any) -> None:
    harness.put("bad")
    harness.put("good")
    queue, seen = harness.queue(), []
    for _ in range(5):
        job = harness.take(queue)
        seen.append((job.text, round(harness.loop.now)))
        if job.text == "good":
            harness.leave(job)
        else:
            harness.leave(job, error) if error else harness.do(job.nack())
    assert seen == [("bad", 0), ("good", 0), ("bad", 1), ("bad", 3), ("bad", 7)]


def test_a_job_waits_after_two_crashes_in_a_row(harness: QueueHarness) -> None:
    harness.put("poison")
    harness.put("good")
    queue, seen = harness.queue(), []
    for _ in range(6):
        job = harness.take(queue)
        seen.append((job.text, job.attempts, round(harness.loop.now)))
        harness.leave(job) if job.text == "good" else harness.kill(job)
    assert seen[2] == ("good", 1, 0)
    del seen[2]
    assert [each[1:] for each in seen] == [(1, 0), (2, 0), (3, 2), (4, 2), (5, 10)]


@pytest.mark.parametrize("retry_delay", [0, HOUR])
def test_a_retry_without_a_delay_is_no_crash(harness: QueueHarness, retry_delay: float) -> None:
    harness.put("x")
    queue = harness.queue(None, retry_delay)
    for _ in range(3):
        harness.do(harness.take(queue).nack(delay=0))
    harness.kill(harness.take(queue))
    assert (harness.take(queue).attempts, harness.loop.now) == (5, 0)


LARGE = "x" * 5000


def limit_requests(harness: QueueHarness) -> None:
    def refuse_large(request: Request) -> None:
        if request.message.ByteSize() < len(LARGE):
            return harness.core.answer(request)
        return harness.core.fail(request, RequestTooLarge("too large", code=Code.INVALID_ARGUMENT))

    harness.fate = refuse_large


@pytest.mark.parametrize("shares_lease", [False, True])
@pytest.mark.parametrize(
    ("max_attempts", "crashes", "ttl"), [(None, 0, 30), (1, 0, 1), (None, 2, 30)]
)
def test_a_job_that_is_too_large_to_move_waits_in_place(
    harness: QueueHarness,
    logged: list[dict[str, Any]],
    shares_lease: bool,
    max_attempts: int | None,
    crashes: int,
    ttl: int,
) -> None:
    large_id, _ = harness.put(LARGE), harness.put("small")
    limit_requests(harness)
    queue = harness.queue(max_attempts, 30)
    how = {"lease": harness.lease()} if shares_lease else {}
    for _ in range(crashes):
        harness.kill(harness.take(queue))
    if not crashes:
        harness.leave(harness.take(queue, **how), OSError())
    assert harness.take(queue, **how).text == "small"
    assert ttl in [each.TTL for each in harness.sent if isinstance(each, LeaseGrantRequest)]
    assert [line["event"] for line in logged] == ["recipe_failing"]

    harness.store.revoke(harness.store.keys[KEYS.claims + large_id.encode()].lease)
    job = harness.take(queue, **how)
    assert (job.text, job.attempts) == (LARGE, (crashes or 1) + 1)


def test_due_jobs_that_are_too_large_to_move_are_skipped(
    harness: QueueHarness, logged: list[dict[str, Any]]
) -> None:
    for _ in range(job_search.FIRST_JOBS + 1):
        harness.put(LARGE, delay=1)
    harness.put("small", delay=HOUR / 2)
    limit_requests(harness)
    assert harness.take(harness.queue()).text == "small"
    assert len(harness.sent) < 300, "the worker does not poll"
    assert "--max-request-bytes" in logged[0]["reason"]


# Combined faults


@pytest.mark.scaled
@pytest.mark.parametrize("seed", range(scaled(3, 60)))
def test_no_job_is_lost_or_duplicated_by_lost_and_late_requests(
    harness: QueueHarness, seed: int
) -> None:
    rng, queue = Random(seed), harness.queue(3, lambda attempts: attempts - 1)
    ids = [harness.put("x", rng.choice([None, 1, 5])) for _ in range(20)]
    attempts: dict[str, list[int]] = {job_id: [] for job_id in ids}
    done: list[str] = []
    late: list[Message] = []

    def fate(request: Request) -> None:
        if late and rng.random() < 0.2:
            harness.store.answer(late.pop(rng.randrange(len(late))))
        if not isinstance(request.message, TxnRequest) or rng.random() < 0.7:
            return harness.core.answer(request)
        late.append(request.message)
        if rng.random() < 0.5:
            return harness.core.answer(request, lost=BROKEN)
        return harness.core.fail(request, BROKEN)

    async def work(lease: AsyncLease) -> None:
        while True:
            async with queue.take(lease=lease) as job:
                attempts[job.id].append(job.attempts)
                if rng.random() < 0.6:
                    await job.nack()
                else:
                    done.append(job.id)

    leases = [harness.lease() for _ in range(3)]
    harness.fate = fate
    workers = [harness.loop.create_task(work(lease)) for lease in leases]
    while set(harness.folders) & {"jobs", "later"}:
        assert harness.loop.now < HOUR
        workers = [  # a worker exits if responses are lost for longer than the client's timeout
            harness.loop.create_task(work(lease)) if each.done() and each.exception() else each
            for each, lease in zip(workers, leases, strict=True)
        ]
        harness.wait(1)
    for request in late:
        harness.store.answer(request)
    assert "claims" not in harness.folders
    for lease in leases:
        harness.store.revoke(lease.id)
    failed = [
        key.removeprefix(KEYS.failed.jobs).decode()
        for key in harness.store.keys
        if key.startswith(KEYS.failed.jobs)
    ]
    assert sorted(done + failed) == ids
    assert all(seen == [1, 2, 3][: len(seen)] for seen in attempts.values())
    assert all(len(attempts[job_id]) == 3 for job_id in failed)
    dead_letters = ["failed.queue/jobs", "failed.queue/notes"] * len(failed)  # there may be none
    assert sorted(harness.folders) == sorted(dead_letters)
