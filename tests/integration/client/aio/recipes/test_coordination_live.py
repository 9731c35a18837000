"""Barriers, queues, semaphores, shared locks and parties of both clients."""

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Any

import pytest

from etcd_pinwheel import ClaimLost, Client, InvalidArgument, WaitTimedOut
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
SHORT = 0.1


@pytest.fixture
def in_background() -> Iterator[Callable[[Callable[[], Any]], Future[Any]]]:
    """Run a function on another thread, in parallel to the test."""
    with ThreadPoolExecutor(8) as pool:
        yield pool.submit


# Locks


def test_a_lock_reports_its_holder(etcd: Any, direct: Client) -> None:
    lock = etcd.lock("door", ttl=60, value="web-1")
    assert lock.holder() is None
    with lock:
        assert lock.holder().text == "web-1"
        with pytest.raises(WaitTimedOut, match="web-1"):
            direct.lock("door", ttl=60, timeout=SHORT).open()


def test_shared_locks_are_held_together(etcd: Any, direct: Client, in_background: Any) -> None:
    def shared() -> Any:
        return etcd.lock("door", ttl=60, shared=True, timeout=WAIT_SECONDS)

    with shared() as first, shared() as second:
        assert first.fence < second.fence
        writer = direct.lock("door", ttl=60, timeout=WAIT_SECONDS)
        writing = in_background(writer.open)
        eventually(lambda: direct.count("door/", prefix=True) == 3)
        late = etcd.lock("door", ttl=60, shared=True)
        reading = in_background(late.open)
        eventually(lambda: direct.count("door/", prefix=True) == 4)
        assert not writing.done()
        assert not reading.done(), "it came after the writer, which would starve otherwise"
    writing.result(WAIT_SECONDS)
    assert not reading.done()
    writer.release()
    reading.result(WAIT_SECONDS).release()


def test_a_semaphore_limits_its_holders(etcd: Any, direct: Client, in_background: Any) -> None:
    def place(**how: Any) -> Any:
        return etcd.semaphore("gpu", 2, ttl=60, **how)

    first, second = place(), place()
    first.open()
    second.open()
    with pytest.raises(WaitTimedOut):
        place(timeout=SHORT).open()
    waiting = [place(timeout=WAIT_SECONDS) for _ in range(2)]
    opening = []
    for number, each in enumerate(waiting, 3):
        opening.append(in_background(each.open))
        eventually(lambda number=number: direct.count("gpu/", prefix=True) == number)
    second.release()
    opening[0].result(WAIT_SECONDS)
    assert not opening[1].done(), "in order of arrival"
    first.release()
    opening[1].result(WAIT_SECONDS)
    for each in waiting:
        each.release()
    with pytest.raises(InvalidArgument, match="limit"):
        etcd.semaphore("gpu", 0, ttl=60)


# Elections


def test_a_leader_campaigns_again_after_losing_leadership(
    etcd: Any, direct: Client, work: Callable[[Any], Any]
) -> None:
    terms: list[int] = []

    def lead(leadership: Any) -> str:
        terms.append(leadership.fence)
        if len(terms) < 3:
            direct.delete(leadership.key)
            assert leadership.lost.wait(WAIT_SECONDS)
            return "too late"
        return "done"

    assert etcd.election("job").lead(work(lead), "me") == "done"
    assert len(terms) == 3
    assert terms == sorted(set(terms))
    assert direct.count("job/", prefix=True) == 0


def test_an_error_of_the_leader_is_raised(etcd: Any, work: Callable[[Any], Any]) -> None:
    with pytest.raises(ZeroDivisionError):
        etcd.election("job").lead(work(lambda leadership: 1 // 0))
    assert etcd.election("job").leader() is None


# Barriers


def test_a_barrier_releases_all_waiters_at_once(
    etcd: Any, direct: Client, in_background: Any
) -> None:
    barrier = etcd.barrier("migration")
    barrier.wait(timeout=SHORT)
    assert barrier.hold()
    assert not direct.barrier("migration").hold()
    with pytest.raises(WaitTimedOut):
        barrier.wait(timeout=SHORT)
    waiting = [
        in_background(lambda: etcd.barrier("migration").wait(timeout=WAIT_SECONDS))
        for _ in range(3)
    ]
    assert not any(each.done() for each in waiting)
    barrier.release()
    for each in waiting:
        each.result(WAIT_SECONDS)
    barrier.release()


def test_a_barrier_opens_when_its_lease_ends(etcd: Any, in_background: Any) -> None:
    with etcd.lease(ttl=60) as lease:
        etcd.barrier("b").hold(lease=lease)
        waiting = in_background(lambda: etcd.barrier("b").wait(timeout=WAIT_SECONDS))
    waiting.result(WAIT_SECONDS)


def test_a_double_barrier_is_entered_and_left_together(etcd: Any, in_background: Any) -> None:
    inside, arrived = [], threading.Barrier(3)

    def take_part(number: int) -> None:
        for _ in range(2):  # the same barrier serves several rounds
            with etcd.double_barrier("phase", 3, timeout=WAIT_SECONDS):
                inside.append(number)
                arrived.wait(WAIT_SECONDS)
                assert len(inside) % 3 == 0, "all are inside"
                arrived.wait(WAIT_SECONDS)

    for each in [in_background(lambda number=number: take_part(number)) for number in range(3)]:
        each.result(WAIT_SECONDS)
    assert sorted(inside[:3]) == sorted(inside[3:]) == [0, 1, 2]


def test_a_double_barrier_times_out_without_enough_participants(etcd: Any, direct: Client) -> None:
    with pytest.raises(WaitTimedOut):
        etcd.double_barrier("phase", 2, timeout=SHORT).enter()
    assert direct.count("phase/arrived/", prefix=True) == 0


# Queues


def test_jobs_are_done_in_order(etcd: Any, direct: Client) -> None:
    queue = etcd.queue("jobs")
    ids = [queue.put(f"job {number}") for number in range(3)]
    queue.put("urgent", priority=0)
    queue.put("later", priority=1)
    direct.queue("jobs").put("last", priority=1)
    done = []
    with etcd.lease(ttl=60) as lease:
        for _ in range(6):
            with queue.take(lease=lease, timeout=WAIT_SECONDS) as job:
                done.append(job.text)
                assert job.attempts == 1
    assert done == ["job 0", "job 1", "job 2", "urgent", "later", "last"]
    assert ids == sorted(ids)
    assert queue.count() == direct.count("jobs/", prefix=True) == 0


def test_a_job_is_requeued_when_its_worker_fails(etcd: Any) -> None:
    queue = etcd.queue("jobs", retry_delay=0)
    queue.put('{"a": 1}')
    with pytest.raises(ZeroDivisionError), queue.take(ttl=60) as job:
        raise ZeroDivisionError
    with etcd.lease(ttl=60) as lease:
        with pytest.raises(ZeroDivisionError), queue.take(lease=lease, timeout=WAIT_SECONDS) as job:
            raise ZeroDivisionError
        with queue.take(lease=lease, timeout=WAIT_SECONDS) as job:
            assert (job.json(), job.attempts) == ({"a": 1}, 3)
    assert queue.count() == 0


def test_a_lost_job_cannot_be_completed_silently(etcd: Any, direct: Client) -> None:
    queue = etcd.queue("jobs")
    queue.put("x")
    first = queue.take(ttl=60)
    first.open()
    for lease in direct.leases.list():
        direct.leases.revoke(lease)
    with queue.take(ttl=60, timeout=WAIT_SECONDS) as second:
        assert second.fence > first.fence
        assert not etcd.txn().when(first.condition).commit().succeeded
        with pytest.raises(ClaimLost):
            first.done()
    assert queue.count() == 0


def test_a_worker_waits_for_a_job(etcd: Any, in_background: Any) -> None:
    queue = etcd.queue("jobs")
    with pytest.raises(WaitTimedOut):
        queue.take(ttl=60, timeout=SHORT).open()
    waiting = [in_background(queue.take(ttl=60, timeout=WAIT_SECONDS).open) for _ in range(3)]
    for number in range(3):
        queue.put(str(number))
    jobs = [each.result(WAIT_SECONDS) for each in waiting]
    assert sorted(job.text for job in jobs) == ["0", "1", "2"]
    for job in jobs:
        job.done()


def test_many_workers_do_each_job_once(etcd: Any, in_background: Any) -> None:
    queue, done = etcd.queue("jobs"), []
    for number in range(40):
        queue.put(str(number))

    def work_on() -> None:
        with etcd.lease(ttl=60) as lease:
            while len(done) < 40:
                with suppress(WaitTimedOut), queue.take(lease=lease, timeout=SHORT) as job:
                    done.append(job.text)

    for worker in [in_background(work_on) for _ in range(4)]:
        worker.result(WAIT_SECONDS)
    assert sorted(map(int, done)) == list(range(40))
    assert queue.count() == 0


def test_queue_misuse_is_rejected(etcd: Any) -> None:
    with pytest.raises(InvalidArgument, match="priority"):
        etcd.queue("jobs").put("x", priority=-1)
    with pytest.raises(InvalidArgument, match="either ttl"):
        etcd.queue("jobs").take()
    with pytest.raises(InvalidArgument, match="is not open"):
        _ = etcd.queue("jobs").take(ttl=60).value


# Parties


def test_a_party_lists_its_members(
    etcd: Any, connect: Callable[..., Any], server: LocalMember
) -> None:
    other = connect([server.endpoint])
    with etcd.party("workers", "one") as party:
        assert list(party.snapshot().values()) == ["one"]
        assert party.key in party
        with other.party("workers", "two") as others:
            assert sorted(others.snapshot().values()) == ["one", "two"]
            party.wait_for(lambda there: len(there) == 2, timeout=WAIT_SECONDS)
        party.wait_for(lambda there: len(there) == 1, timeout=WAIT_SECONDS)
