"""Jobs with a dedup key."""

import pytest

from etcd_pinwheel import InvalidArgument
from tests.support.contract import DEADLINE, TTL, contents

HOUR = 3600


def take(queue):
    return queue.take(ttl=TTL, timeout=DEADLINE)


def test_a_duplicate_returns_the_id_of_the_unfinished_job(etcd):
    queue = etcd.queue("q")
    job_id = queue.put("first", dedup_key="k")
    assert queue.put_json("waiting", dedup_key=b"k", priority=1, delay=HOUR) == job_id
    with take(queue) as job:
        assert (job.id, job.text) == (job_id, "first")
        assert queue.put("running", dedup_key="k") == job_id
    assert contents(etcd, "q.queue/") == {}
    assert queue.put("again", dedup_key="k") != job_id


def test_the_id_has_the_usual_form_and_order(etcd):
    queue = etcd.queue("q")
    ids = [queue.put("x", dedup_key=key) for key in ("z", None, b"\xff/", "a")]
    assert ids == sorted(set(ids))
    assert {len(job_id) for job_id in ids} == {30}
    for _ in ids:
        take(queue).open().done()
    assert contents(etcd, "q.queue/") == {}


def test_a_delayed_or_retried_job_keeps_its_key(etcd):
    queue = etcd.queue("q", retry_delay=HOUR)
    retried, delayed = queue.put("x", dedup_key="r"), queue.put("x", dedup_key="d", delay=HOUR)
    take(queue).open().nack()
    assert [queue.put("x", dedup_key=key) for key in "rd"] == [retried, delayed]


def test_a_dead_letter_frees_its_key_until_it_is_requeued(etcd):
    queue = etcd.queue("q", max_attempts=1)
    first = queue.put("x", dedup_key="k")
    take(queue).open().nack()
    second = queue.put("x", dedup_key="k")
    assert second != first
    take(queue).open().fail("no")
    take(queue.failed).open().requeue()
    assert queue.put("x", dedup_key="k") == first
    take(queue.failed).open().requeue()  # a duplicate by now
    with take(queue) as job:
        assert job.id == first
    assert contents(etcd, "q.queue/") == {}


@pytest.mark.parametrize("delay", [None, HOUR])
def test_deleting_a_job_frees_its_key(etcd, delay):
    queue = etcd.queue("q")
    deleted = queue.put("x", dedup_key="k", delay=delay)
    etcd.delete("q.queue/later/" if delay else "q.queue/jobs/", prefix=True)
    assert queue.put("x", dedup_key="k") != deleted
    assert queue.count() == 1


def test_invalid_arguments(etcd):
    queue = etcd.queue("q")
    for key in ("", "x" * 1025, 7):
        with pytest.raises(InvalidArgument, match="dedup_key"):
            queue.put("x", dedup_key=key)
    queue.put("x", dedup_key="k")
    with pytest.raises(InvalidArgument, match="priority"):
        queue.put("x", dedup_key="k", priority=-1)
