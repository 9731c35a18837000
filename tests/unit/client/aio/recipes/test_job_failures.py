"""What a failed job does to the other jobs, and what it leaves behind. In virtual time."""

import pytest

from etcd_pinwheel import AsyncJobQueue
from etcd_pinwheel.client.aio.recipes.job_search import DUE_JOBS, FIRST_JOBS
from etcd_pinwheel.client.recipes.job_keys import new_job_id
from etcd_pinwheel.client.recipes.job_overdue import REMEMBERED_SECONDS, REREAD_KEYS_PER_SECOND
from etcd_pinwheel.protos.etcdserverpb import RangeRequest
from tests.support.client.queue_harness import KEYS, QueueHarness


@pytest.fixture
def harness() -> QueueHarness:
    return QueueHarness()


def put(harness: QueueHarness, value: str, count: int = 1, priority: int = 0) -> None:
    for _ in range(count):
        harness.do(harness.queue().put(value, priority=priority))


def run(harness: QueueHarness, queue: AsyncJobQueue) -> str:
    """Run a job for a minute, and return its value. It fails unless its value is "good"."""
    job = harness.take(queue)
    harness.wait(60)
    harness.leave(job, None if job.text == "good" else TimeoutError())
    return job.text


@pytest.mark.parametrize("priority", [0, 1])
@pytest.mark.parametrize("failing", [3, DUE_JOBS + 5])
def test_slow_failures_do_not_starve_a_new_job(
    harness: QueueHarness, failing: int, priority: int
) -> None:
    queue = harness.queue(retry_delay=1)
    put(harness, "bad", failing, priority)
    for _ in range(2):  # the second job arrives when there are only retries
        put(harness, "good", priority=priority)
        assert [run(harness, queue) for _ in range(failing + 1)] == ["bad"] * failing + ["good"]


def test_new_jobs_and_other_retries_do_not_starve_a_retry(harness: QueueHarness) -> None:
    queue, seen = harness.queue(retry_delay=1), []
    for value in "abcd":
        put(harness, value)
    for _ in range(30):
        put(harness, "good")
        seen.append(run(harness, queue))
    assert "".join(each for each in seen if each != "good").startswith("abcd" * 3)


def test_an_urgent_retry_overtakes_the_retries_that_wait(harness: QueueHarness) -> None:
    queue = harness.queue(retry_delay=1)
    put(harness, "bad", DUE_JOBS + 1, priority=1)
    put(harness, "good", FIRST_JOBS + 1, priority=1)
    for _ in range(DUE_JOBS + 1):
        run(harness, queue)
    put(harness, "urgent")
    assert run(harness, queue) == "urgent"
    harness.wait(2)
    assert run(harness, queue) == "urgent"


def test_a_job_that_is_returned_at_once_does_not_starve_a_retry(harness: QueueHarness) -> None:
    queue = harness.queue(retry_delay=1)
    for value in "bad", "returned", "good":
        put(harness, value)
    run(harness, queue)
    harness.do(harness.take(queue).nack(delay=0))
    harness.wait(2)
    assert harness.take(queue).text == "bad"


def test_a_job_that_was_attempted_is_not_starved_by_retries(harness: QueueHarness) -> None:
    queue = harness.queue(retry_delay=0.1)
    for value in "bad", "bad", "good":
        put(harness, value)
    first, second, returned = (harness.take(queue) for _ in range(3))
    harness.do(returned.nack(delay=0))
    for job in first, second:
        harness.do(job.nack())
    harness.wait(1)
    assert harness.take(queue).text == "good"


@pytest.mark.parametrize("priority", [0, 5])
def test_retries_that_wait_are_not_read_again(harness: QueueHarness, priority: int) -> None:
    queue = harness.queue(retry_delay=1)
    put(harness, "bad", DUE_JOBS + 5, priority)
    put(harness, "good", FIRST_JOBS + 5, priority)
    for _ in range(DUE_JOBS + 7):
        run(harness, queue)
    lease = harness.lease()
    harness.wait(REMEMBERED_SECONDS)
    harness.take(queue, lease=lease)
    harness.sent.clear()
    assert harness.take(queue, lease=lease).text == "good"
    reads = [each for each in harness.sent if isinstance(each, RangeRequest)]
    assert all(read.key != KEYS.later for read in reads)


def test_an_urgent_job_from_a_slow_clock_overtakes_the_retries_that_wait(
    harness: QueueHarness,
) -> None:
    queue = harness.queue(retry_delay=1)
    put(harness, "bad", priority=1)
    put(harness, "good", 3, priority=1)
    assert [run(harness, queue) for _ in range(3)] == ["bad", "good", "good"]
    harness.store.put(KEYS.key_of(new_job_id(0, 1), due=0), b"urgent")
    harness.wait(REMEMBERED_SECONDS)
    assert harness.take(queue).text == "urgent"


@pytest.mark.parametrize("retry_delay", [0, 30])
def test_dead_letters_have_the_retry_delay_of_their_queue(
    harness: QueueHarness, retry_delay: int
) -> None:
    queue = harness.queue(1, retry_delay)
    put(harness, "bad")
    harness.leave(harness.take(queue), OSError())
    harness.do(harness.take(queue.failed).nack())
    assert (harness.take(queue.failed).attempts, round(harness.loop.now)) == (2, retry_delay)


@pytest.mark.parametrize("is_grouped", [False, True])
def test_the_message_of_a_cause_is_not_stored(harness: QueueHarness, is_grouped: bool) -> None:
    queue = harness.queue(1)
    put(harness, "bad")
    error, cause = RuntimeError("no database"), ConnectionError("postgres://app:hunter2@db")
    error.__cause__ = ExceptionGroup("hunter2", [cause]) if is_grouped else cause
    harness.leave(harness.take(queue), error)
    stored = harness.take(queue.failed).last_error
    assert stored == "RuntimeError: no database; caused by ConnectionError"


def test_a_long_backlog_is_read_again_less_often(harness: QueueHarness) -> None:
    queue = harness.queue()
    put(harness, "good", 3)
    for _ in range(5 * REREAD_KEYS_PER_SECOND):
        harness.store.put(KEYS.key_of(new_job_id(1, 1), due=0), b"overdue")
    full_reads = []
    for seconds in 0, 2, 4:
        harness.wait(seconds)
        harness.sent.clear()
        assert harness.take(queue).text == "good"
        full_reads.append(sum(getattr(each, "key", b"") == KEYS.later for each in harness.sent))
    assert full_reads == [1, 0, 1]
