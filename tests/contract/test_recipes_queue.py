"""The job queue."""

from datetime import UTC, datetime, timedelta

import pytest

from etcd_pinwheel import WaitTimedOut
from tests.support.contract import DEADLINE, TTL, contents, granted_ttls

HOUR = 3600


def take(queue):
    return queue.take(ttl=TTL, timeout=DEADLINE)


def assert_nothing_is_due(queue):
    with pytest.raises(WaitTimedOut):
        queue.take(ttl=TTL, timeout=0).open()


def test_put_and_take(etcd):
    queue = etcd.queue("q")
    job_id = queue.put({"n": 1})
    with queue.take(ttl=TTL, worker="worker-7") as job:
        assert (job.id, job.json(), job.attempts) == (job_id, {"n": 1}, 1)
        assert granted_ttls(etcd, "q.queue/") == {TTL}
        assert any("worker-7" in value for value in contents(etcd, "q.queue/").values())
        assert etcd.txn().when(job.condition).commit().succeeded
        assert not job.lost.is_set()
        assert queue.count() == 1
        assert_nothing_is_due(queue)
    assert queue.count() == 0


def test_take_waits_for_a_job(etcd, background):
    queue = etcd.queue("q")
    with etcd.lease(TTL + 1) as lease:
        waiting = background(queue.take(lease=lease).open)
        queue.put(b"job")
        job = waiting.result(DEADLINE)
        assert job.value == b"job"
        assert granted_ttls(etcd, "q.queue/") == {TTL + 1}
        job.done()
        assert queue.count() == 0


def test_order_is_priority_then_arrival(etcd):
    queue = etcd.queue("q")
    queue.put("fourth", priority=2)
    queue.put_json("third", priority=1)
    queue.put("first")
    queue.put("second")
    for expected in ("first", "second", '"third"', "fourth"):
        with take(queue) as job:
            assert job.text == expected


def test_scheduled_jobs(etcd):
    queue, later = etcd.queue("q"), datetime.now(UTC) + timedelta(hours=1)
    for put in (queue.put, queue.put_json):
        put("delayed", delay=HOUR)
        put("scheduled", at=later)
    assert queue.count() == 4
    assert_nothing_is_due(queue)
    queue.put("soon", delay=0.05)
    with take(queue) as job:
        assert job.text == "soon"


@pytest.mark.parametrize(
    "retry_delay",
    [HOUR, lambda attempts: HOUR, timedelta(hours=1), lambda attempts: timedelta(hours=attempts)],
    ids=["seconds", "function", "timedelta", "timedelta function"],
)
def test_nack(etcd, retry_delay):
    queue = etcd.queue("q", retry_delay=retry_delay)
    queue.put("job")
    with take(queue) as job:
        fence = job.fence
        job.nack(delay=0)
    with take(queue) as job:
        assert job.attempts == 2
        assert job.fence > fence
        job.nack()
    assert queue.count() == 1
    assert_nothing_is_due(queue)


def test_job_returns_when_its_lease_ends(etcd):
    queue = etcd.queue("q")
    queue.put("job")
    with etcd.lease(TTL) as lease:
        abandoned = queue.take(lease=lease).open()
    with take(queue) as job:
        assert (job.id, job.attempts) == (abandoned.id, 2)


def test_max_attempts_and_requeue(etcd):
    queue = etcd.queue("q", max_attempts=2)
    job_id = queue.put("job")
    for _ in range(2):
        with pytest.raises(RuntimeError), take(queue):
            raise RuntimeError("out of paper")
    assert (queue.count(), queue.failed.count()) == (0, 1)
    with take(queue.failed) as job:
        assert job.failed_after == 2
        assert "out of paper" in job.last_error
        job.requeue()
    with take(queue) as job:
        assert (job.id, job.attempts) == (job_id, 1)


def test_fail(etcd):
    queue = etcd.queue("q")
    queue.put("job")
    with take(queue) as job:
        job.fail("bad input")
    with take(queue.failed) as job:
        assert job.last_error == "bad input"


def test_durations_may_be_timedeltas(etcd):
    queue, hour = etcd.queue("q"), timedelta(hours=1)
    queue.put("later", delay=hour)
    queue.put("now", delay=timedelta(0))
    with queue.take(ttl=timedelta(seconds=TTL), timeout=hour) as job:
        assert granted_ttls(etcd, "q.queue/claims/") == {TTL}
        job.nack(delay=hour)
    assert queue.count() == 2
    assert_nothing_is_due(queue)
