"""Workers on the bundled server's store, in virtual time; the test decides each request's fate."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Any

import pytest
from google.protobuf.message import Message

from etcd_pinwheel import AsyncJob, ClaimLost, InvalidArgument
from etcd_pinwheel.client import results
from etcd_pinwheel.client.aio.lease import AsyncLease
from etcd_pinwheel.client.aio.recipes import job_claim
from etcd_pinwheel.client.errors import RequestTooLarge, WaitTimedOut
from etcd_pinwheel.client.recipes.job_keys import MAX_BYTES_MOVED
from etcd_pinwheel.client.recipes.job_rules import GIVEN_BACK, WORKER_LOST
from etcd_pinwheel.client.runtime.events import THROTTLE_SECONDS
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    RangeRequest,
    TxnRequest,
)
from etcd_pinwheel.server_stub.simulation.loop import EPOCH_SECONDS
from tests.support.client.job_scene import BROKEN, HOUR, KEYS, Scene
from tests.support.client.store_streams import TTL, Request
from tests.support.effort import scaled


@pytest.fixture
def scene() -> Scene:
    return Scene()


# Jobs that are due later


def test_a_worker_wakes_when_a_job_is_due_and_asks_nothing_before(scene: Scene) -> None:
    scene.put("last", delay=2 * HOUR)
    taking = scene.begin(scene.queue().take(ttl=TTL).open())
    scene.sent.clear()
    scene.put("first", delay=HOUR)
    scene.wait(0)
    scene.wait(HOUR - 0.01)
    assert (scene.sent, taking.done()) == ([], False)
    scene.wait(0.02)
    assert (taking.result().text, taking.result().attempts) == ("first", 1)
    assert scene.take(scene.queue()).text == "last"
    assert scene.loop.now == pytest.approx(2 * HOUR)


def test_a_worker_notices_that_its_clock_was_set(scene: Scene) -> None:
    scene.put("x", delay=HOUR)
    taking = scene.begin(scene.queue().take(ttl=TTL).open())
    scene.loop.kernel.wall_time = lambda: EPOCH_SECONDS + HOUR
    scene.wait(job_claim.CLOCK_SECONDS)
    assert taking.result().text == "x"


def test_a_timeout_ends_before_a_job_is_due(scene: Scene) -> None:
    scene.put("x", delay=HOUR)
    with pytest.raises(WaitTimedOut):
        scene.do(scene.queue().take(ttl=TTL, timeout=25).open())
    assert (scene.loop.now, scene.folders) == (25, ["later"])


@pytest.mark.parametrize("scheduled", [0, 100])
def test_a_job_takes_four_requests_however_many_are_not_due(scene: Scene, scheduled: int) -> None:
    for _ in range(scheduled):
        scene.put("not due", delay=HOUR)
    scene.put("due")
    lease = scene.lease()
    scene.sent.clear()
    job = scene.take(scene.queue(), lease=lease)
    scene.leave(job)
    claims, head, _, _ = scene.sent
    assert isinstance(claims, RangeRequest)
    assert isinstance(head, RangeRequest)
    assert (job.text, claims.key, head.limit, head.keys_only) == ("due", KEYS.claims, 16, True)
    assert scene.do(scene.queue().count()) == scheduled


@pytest.mark.parametrize("backlog", [1, 20])
def test_priorities_hold_among_all_that_are_due(scene: Scene, backlog: int) -> None:
    for _ in range(backlog):
        scene.put("waiting", priority=1)
    for _ in range(job_claim.DUE_JOBS + 1):
        scene.put("bulk", delay=1, priority=1)
    scene.put("urgent", delay=2)
    scene.wait(2)
    jobs = [scene.take(scene.queue()) for _ in range(2)]
    assert [(job.text, job.attempts) for job in jobs] == [("urgent", 1), ("waiting", 1)]


def test_large_jobs_are_moved_one_by_one(scene: Scene) -> None:
    for _ in range(3):
        scene.put("x" * MAX_BYTES_MOVED, delay=1)
    scene.take(scene.queue())
    assert scene.folders == ["claims", "jobs", "jobs", "jobs"]
    assert max(each.ByteSize() for each in scene.sent) < MAX_BYTES_MOVED + 1000


# Attempts


def test_attempts_go_on_across_delays_until_the_job_fails(scene: Scene) -> None:
    job_id, queue = scene.put("x"), scene.queue(3, lambda attempts: 10**attempts)
    seen = []
    for _ in range(3):
        job = scene.take(queue)
        seen.append((job.id, job.attempts, round(scene.loop.now)))
        scene.leave(job, OSError(f"number {job.attempts}"))
    assert seen == [(job_id, 1, 0), (job_id, 2, 10), (job_id, 3, 110)]
    assert scene.folders == ["failed.queue/jobs", "failed.queue/notes"]
    job = scene.take(queue.failed)
    scene.do(job.nack(delay=5))
    job = scene.take(queue.failed)
    assert (job.id, job.text, job.attempts) == (job_id, "x", 2)
    assert (job.failed_after, job.last_error) == (3, "OSError: number 3")
    scene.do(job.requeue())
    job = scene.take(queue)
    assert (job.id, job.attempts, job.failed_after, job.last_error) == (job_id, 1, 0, None)
    scene.leave(job)
    assert scene.folders == []


def test_a_job_that_kills_its_workers_fails(scene: Scene) -> None:
    scene.put("poison")
    scene.put("next")
    queue = scene.queue(2)
    for _ in range(2):
        scene.kill(scene.take(queue))
    assert scene.take(queue).text == "next"
    job = scene.take(queue.failed)
    assert (job.text, job.failed_after, job.last_error) == ("poison", 2, WORKER_LOST)


@pytest.mark.parametrize("has_own_lease", [False, True])
@pytest.mark.parametrize("arrives", ["before", "after", "never"])
def test_a_cancelled_take_is_no_attempt(scene: Scene, arrives: str, has_own_lease: bool) -> None:
    scene.put("x")
    queue, claims = scene.queue(1), []
    job = queue.take(ttl=TTL) if has_own_lease else queue.take(lease=scene.lease())
    taking = scene.loop.create_task(job.open())

    def cancel(request: Request) -> None:
        claims.append(request.message)
        if arrives == "before":
            scene.store.answer(request.message)
        taking.cancel()

    scene.on_next_txn(cancel)
    scene.flow()
    if arrives == "after":
        assert not scene.store.answer(claims[0]).succeeded  # type: ignore[attr-defined]
    job = scene.take(queue)
    assert (taking.cancelled(), job.attempts) == (True, 1)
    scene.leave(job)
    assert scene.folders == []


def test_a_worker_wakes_if_a_withdrawal_has_made_its_claim_fail(scene: Scene) -> None:
    scene.put("x")

    def withdraw_another(request: Request) -> None:
        (kv,) = scene.store.keys.values()
        scene.store.answer(KEYS.withdraw(results.KeyValue.of(kv), b"other").to_request())
        scene.core.answer(request)

    scene.on_next_txn(withdraw_another)
    assert (scene.take(scene.queue()).attempts, scene.loop.now) == (1, 0)


def test_a_late_copy_of_a_claim_that_had_to_wait_takes_nothing(scene: Scene) -> None:
    for _ in range(20):
        scene.put("waiting", priority=1)
    scene.put("urgent", delay=1)
    scene.wait(1)
    assert scene.take(scene.queue()).text == "urgent"
    scene.store.answer(next(each for each in scene.sent if isinstance(each, TxnRequest)))
    assert scene.folders.count("claims") == 1


# The end of an attempt

ENDS: dict[str, tuple[Callable[[AsyncJob], Any], list[str]]] = {
    "done": (lambda job: job.done(), []),
    "given back": (lambda job: job.nack(delay=0), ["jobs"]),
    "delayed": (lambda job: job.nack(), ["later", "notes"]),
    "failed": (lambda job: job.fail("no"), ["failed.queue/jobs", "failed.queue/notes"]),
}


@pytest.mark.parametrize("error", [None, OSError()])
@pytest.mark.parametrize("end", ENDS)
def test_leaving_does_nothing_after_a_decision(scene: Scene, end: str, error: Any) -> None:
    scene.put("x")
    job = scene.take(scene.queue(5, HOUR), lease=scene.lease())
    decide, folders = ENDS[end]
    scene.on_next_txn(lambda request: scene.core.answer(request, lost=BROKEN))
    scene.do(decide(job))
    scene.sent.clear()
    scene.leave(job, error)
    assert (scene.sent, scene.folders) == ([], folders)


@pytest.mark.parametrize("end", ["given back", "delayed", "failed"])
def test_a_lost_job_is_not_done_wherever_it_is_now(scene: Scene, end: str) -> None:
    scene.put("x")
    queue, (decide, folders) = scene.queue(5, HOUR), ENDS[end]
    paused = scene.take(queue)
    scene.kill(paused)
    scene.do(decide(scene.take(queue)))
    with pytest.raises(ClaimLost):
        scene.leave(paused)
    assert scene.folders == folders


def test_giving_back_the_last_attempt_fails_the_job(scene: Scene) -> None:
    scene.put("x")
    queue = scene.queue(1)
    scene.do(scene.take(queue).nack(delay=5))
    assert scene.take(queue.failed).last_error == GIVEN_BACK


def test_a_delay_is_kept_through_an_outage(scene: Scene) -> None:
    scene.put("x")
    job = scene.take(scene.queue(5, HOUR))
    scene.fate = lambda request: scene.core.fail(request, BROKEN)
    scene.leave(job, OSError())
    assert scene.folders == ["claims", "jobs"]
    scene.fate = scene.core.answer
    scene.wait(60)
    assert (scene.folders, bool(job.lost)) == (["later", "notes"], True)


@pytest.mark.parametrize(
    ("delay", "error"), [(lambda _: 1 / 0, ZeroDivisionError), (lambda _: "1", InvalidArgument)]
)
def test_a_wrong_function_for_the_delay_keeps_no_job(scene: Scene, delay: Any, error: Any) -> None:
    scene.put("x")
    job = scene.take(scene.queue(5, delay))
    with pytest.raises(error):
        scene.leave(job, OSError())
    assert scene.folders == ["jobs"]


def test_a_job_that_cannot_be_moved_stays(scene: Scene, logged: list[dict[str, Any]]) -> None:
    def refuse_large(request: Request) -> None:
        if request.message.ByteSize() < 5000:
            return scene.core.answer(request)
        return scene.core.fail(request, RequestTooLarge("too large", code=Code.INVALID_ARGUMENT))

    scene.put("x" * 5000)
    scene.fate, queue = refuse_large, scene.queue(1)
    scene.leave(scene.take(queue, lease=scene.lease()), OSError())
    scene.wait(THROTTLE_SECONDS)
    assert scene.take(queue).attempts == 2
    assert [line["event"] for line in logged] == ["recipe_failing"] * 2


# Combined faults


@pytest.mark.scaled
@pytest.mark.parametrize("seed", range(scaled(3, 60)))
def test_no_job_is_lost_or_doubled_by_lost_and_late_requests(scene: Scene, seed: int) -> None:
    rng, queue = Random(seed), scene.queue(3, lambda attempts: attempts - 1)
    ids = [scene.put("x", rng.choice([None, 1, 5])) for _ in range(20)]
    attempts: dict[str, list[int]] = {job_id: [] for job_id in ids}
    done: list[str] = []
    late: list[Message] = []

    def fate(request: Request) -> None:
        if late and rng.random() < 0.2:
            scene.store.answer(late.pop(rng.randrange(len(late))))
        if not isinstance(request.message, TxnRequest) or rng.random() < 0.7:
            return scene.core.answer(request)
        late.append(request.message)
        if rng.random() < 0.5:
            return scene.core.answer(request, lost=BROKEN)
        return scene.core.fail(request, BROKEN)

    async def work(lease: AsyncLease) -> None:
        while True:
            async with queue.take(lease=lease) as job:
                attempts[job.id].append(job.attempts)
                if rng.random() < 0.6:
                    await job.nack()
                else:
                    done.append(job.id)

    leases = [scene.lease() for _ in range(3)]
    scene.fate = fate
    workers = [scene.loop.create_task(work(lease)) for lease in leases]
    while set(scene.folders) & {"jobs", "later"}:
        assert scene.loop.now < HOUR
        workers = [  # a worker exits if responses are lost for longer than the client's timeout
            scene.loop.create_task(work(lease)) if each.done() and each.exception() else each
            for each, lease in zip(workers, leases, strict=True)
        ]
        scene.wait(1)
    for request in late:
        scene.store.answer(request)
    failed = [
        key.removeprefix(KEYS.failed.jobs).decode()
        for key in scene.store.keys
        if key.startswith(KEYS.failed.jobs)
    ]
    assert sorted(done + failed) == ids
    assert all(seen == [1, 2, 3][: len(seen)] for seen in attempts.values())
    assert all(len(attempts[job_id]) == 3 for job_id in failed)
    dead_letters = ["failed.queue/jobs", "failed.queue/notes"] * len(failed)  # there may be none
    assert sorted(scene.folders) == sorted(dead_letters)
