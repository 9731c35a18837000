"""Jobs with a dedup key, under concurrency, lost responses and workers of an older release."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from etcd_pinwheel import ClaimLost, Interceptor
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.client.recipes.job_rules import MAX_DEDUP_KEY_BYTES, MAX_SCHEDULED_BYTES

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
HOUR = 3600


def take(queue):
    return queue.take(ttl=60, timeout=WAIT_SECONDS).open()


def take_as_68782b6(queue):
    """Take a job and ignore its dedup key, which yields the transactions of that release."""
    job = take(queue)
    taken = job._claim.taken
    job._claim.taken = replace(taken, note=replace(taken.note, dedup_key=None, due=None))
    return job


class Race(Interceptor):
    """Runs an action just before the first transaction that uses the dedup key ``k``."""

    per_attempt = True

    def __init__(self, action):
        self.action, self.has_run = action, False

    def run(self):
        self.has_run = True
        with ThreadPoolExecutor(1) as pool:  # recipes cannot be used from inside a blocking call
            pool.submit(self.action).result()

    def is_next(self, call):
        is_txn = call.rpc.path.endswith("Txn")
        return is_txn and not self.has_run and b"dedup/k" in call.request.SerializeToString()

    def before(self, call):
        if self.is_next(call):
            self.run()


class LostResponse(Race):
    """Runs the action just after that transaction, and then drops the response."""

    def before(self, call):
        pass

    def after(self, call, response, error):
        if self.is_next(call):
            self.run()
            raise AttemptFailed(Code.UNAVAILABLE, "injected", Delivery.UNKNOWN)


def test_concurrent_producers_add_one_job(etcd):
    queue = etcd.namespace("shop/").queue("q")
    with ThreadPoolExecutor(8) as pool:
        ids = set(pool.map(lambda number: queue.put(str(number), dedup_key="k"), range(16)))
    assert (len(ids), queue.count()) == (1, 1)


def test_a_producer_that_loses_the_race_returns_the_winner(server, connect, direct):
    winner = []
    race = Race(lambda: winner.append(direct.queue("q").put("won", dedup_key="k")))
    queue = connect([server.endpoint], interceptors=[race]).queue("q")
    assert [queue.put("lost", dedup_key="k")] == winner
    assert queue.count() == 1


def test_a_retried_put_does_not_repeat_a_finished_job(server, connect, direct):
    taken = []

    def finish():
        with direct.queue("q").take(ttl=60, timeout=WAIT_SECONDS) as job:
            taken.append(job.id)

    queue = connect([server.endpoint], interceptors=[LostResponse(finish)]).queue("q")
    assert [queue.put("x", dedup_key="k")] == taken
    assert direct.count("q.queue/", prefix=True) == 0


def test_a_retried_requeue_moves_the_job_once(server, connect, direct):
    queue, loss = direct.queue("q"), LostResponse(lambda: None)
    job_id = queue.put("x", dedup_key="k")
    take(queue).fail("no")
    take(connect([server.endpoint], interceptors=[loss]).queue("q").failed).requeue()
    assert (loss.has_run, queue.count(), queue.failed.count()) == (True, 1, 0)
    assert queue.put("x", dedup_key="k") == job_id


def test_requeueing_loses_a_race_with_a_producer(server, connect, direct):
    queue = direct.queue("q")
    queue.put("failed", dedup_key="k")
    take(queue).fail("no")
    race = Race(lambda: queue.put("new", dedup_key="k"))
    take(connect([server.endpoint], interceptors=[race]).queue("q").failed).requeue()
    assert (queue.count(), queue.failed.count(), take(queue).text) == (1, 0, "new")


def test_requeueing_a_lost_job_changes_nothing(etcd, direct):
    queue = etcd.queue("q")
    queue.put("x", dedup_key="k")
    take(queue).fail("no")
    job = take(queue.failed)
    direct.delete("q.queue/failed.queue/claims/", prefix=True)
    with pytest.raises(ClaimLost):
        job.requeue()
    assert (queue.count(), queue.failed.count()) == (0, 1)


@pytest.mark.parametrize(
    "end", [lambda job: job.done(), lambda job: job.fail("no")], ids=["done", "fail"]
)
def test_an_older_worker_frees_the_key(etcd, end):
    queue = etcd.queue("q")
    first = queue.put("x", dedup_key="k")
    job = take_as_68782b6(queue)
    end(job)
    second = queue.put("x", dedup_key="k")
    assert first != second == queue.put("x", dedup_key="k")


def test_a_job_that_an_older_worker_postponed_keeps_its_key(etcd):
    queue = etcd.queue("q")
    job_id = queue.put("x", dedup_key="k")
    take_as_68782b6(queue).nack(delay=HOUR)
    assert (queue.put("x", dedup_key="k"), queue.count()) == (job_id, 1)


def test_the_largest_job_moves_with_the_longest_key(etcd):
    queue, key = etcd.queue("q"), b"\xff" * MAX_DEDUP_KEY_BYTES
    job_id = queue.put(b"x" * MAX_SCHEDULED_BYTES, delay=0.01, dedup_key=key)
    take(queue).fail("😀" * 5000)
    take(queue.failed).requeue()
    assert queue.put("x", dedup_key=key) == job_id
