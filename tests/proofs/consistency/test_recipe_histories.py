"""Recipes under faults: what they promise is true of the store's history.

Workers are processes, members too. Both are killed, members are also paused. Each seed is printed.
"""

import random
import re
import subprocess
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from urllib.request import urlopen

import pytest

from etcd_pinwheel import Client, EtcdError, EventType, WatchEvent
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WORKER = Path(__file__).parent / "recipe_worker.py"
FAST_ELECTIONS = ("--heartbeat-interval=50", "--election-timeout=500", "--unsafe-no-fsync")
WAIT_SECONDS = 60.0
FAULT_SECONDS = 1.0
"""Short enough for leases of 5 seconds to live on."""

SEEDS = (2, 3)
"""Together they inject every kind of fault. The processes interleave differently in every run."""
each_seed = pytest.mark.parametrize("seed", SEEDS)


@pytest.fixture
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(*FAST_ELECTIONS, size=3, processes=True) as cluster:
        cluster.wait_for_leader()
        yield cluster


@pytest.fixture
def etcd(cluster: LocalCluster) -> Iterator[Client]:
    with Client(cluster.endpoints, timeout=WAIT_SECONDS) as client:
        yield client


class Workers:
    """Worker processes; a killed one is replaced."""

    def __init__(self, kind: str, cluster: LocalCluster, count: int) -> None:
        self._command = [sys.executable, str(WORKER), kind, *cluster.endpoints]
        self.killed: set[str] = set()
        self._alive = [self._start() for _ in range(count)]

    def _start(self) -> subprocess.Popen[bytes]:
        return subprocess.Popen(self._command, stdin=subprocess.PIPE)

    def kill_one(self, rng: random.Random) -> None:
        victim = self._alive.pop(rng.randrange(len(self._alive)))
        self.killed.add(str(victim.pid))
        victim.kill()
        victim.communicate()
        self._alive.append(self._start())

    def __enter__(self) -> Workers:
        return self

    def __exit__(self, *_: object) -> None:
        for worker in self._alive:
            assert worker.stdin is not None
            worker.stdin.close()
        for worker in self._alive:
            worker.wait(WAIT_SECONDS)


def faults(
    cluster: LocalCluster, seed: int, count: int = 2, more: Callable[[], None] | None = None
) -> None:
    """Kill or pause a member, or do ``more``, a number of times."""
    rng = random.Random(seed)
    for _ in range(count):
        member = rng.choice([cluster.wait_for_leader(), *cluster.members])
        kind = rng.choice(["kill", "pause"] + ["more"] * (more is not None))
        print(f"seed {seed}: {kind} {member.name}")
        if kind == "more" and more is not None:
            more()
        elif kind == "kill":
            member.kill()
            time.sleep(FAULT_SECONDS)
            member.restart()
        else:
            member.pause()
            time.sleep(FAULT_SECONDS)
            member.resume()
        with Client([member.endpoint], timeout=WAIT_SECONDS) as client:
            client.get("anything")  # it has a leader: two faults at once would be an outage


@contextmanager
def in_parallel(work: Callable[[], None], count: int) -> Iterator[None]:
    """Do some work on several threads until the block ends; nothing may fail."""
    ended, errors = threading.Event(), []

    def repeat() -> None:
        try:
            while not ended.is_set():
                work()
        except Exception as error:
            errors.append(error)

    threads = [threading.Thread(target=repeat) for _ in range(count)]
    with ExitStack() as stack:
        for thread in threads:
            thread.start()
            stack.callback(thread.join)
        stack.callback(ended.set)
        yield
    assert errors == [], "\n".join(map(str, errors))


def history(etcd: Client, prefix: str) -> list[WatchEvent]:
    """Return all changes of the keys with a prefix."""
    until = etcd.put("end", "", retry="at_least_once").revision
    events = []
    with etcd.watch("", prefix=True, start_revision=1) as watch:
        for event in watch:
            if event.revision >= until:
                break
            if event.key.startswith(prefix.encode()):
                events.append(event)
    return events


def count_watchers(cluster: LocalCluster) -> int:
    """Return the number of watchers on all members."""
    total = 0
    for member in cluster:
        with urlopen(f"{member.client_url}/metrics", timeout=WAIT_SECONDS) as page:
            metrics = page.read().decode()
        (count,) = re.findall(r"^etcd_debugging_mvcc_watcher_total (\d+)", metrics, re.MULTILINE)
        total += int(count)
    return total


@each_seed
def test_a_lock_has_one_holder(cluster: LocalCluster, etcd: Client, seed: int) -> None:
    rng = random.Random(seed)
    with Workers("lock", cluster, 4) as workers, etcd.watch("history") as watch:
        faults(cluster, seed, more=lambda: workers.kill_one(rng))
        later: set[str] = set()
        while len(later) < 5:  # also after the last fault
            later.add(watch.next_event(WAIT_SECONDS).text.split()[0])
    written = [event.text.split() for event in history(etcd, "history")]
    fences = [int(fence) for fence, _ in written]
    assert fences == sorted(fences), "nobody writes after a later holder"
    holders = defaultdict(set)
    for fence, who in written:
        holders[fence].add(who)
    assert all(len(each) == 1 for each in holders.values())


@each_seed
def test_no_job_is_lost_or_done_twice(cluster: LocalCluster, etcd: Client, seed: int) -> None:
    rng = random.Random(seed)
    queue = etcd.queue("jobs")
    with Workers("queue", cluster, 4) as workers:
        ids = []

        def put_jobs() -> None:
            ids.extend(queue.put(str(number)) for number in range(100))

        producer = threading.Thread(target=put_jobs)
        producer.start()
        faults(cluster, seed, more=lambda: workers.kill_one(rng))
        workers.kill_one(rng)
        producer.join()
        eventually(lambda: queue.count() == 0, WAIT_SECONDS, interval_seconds=0.1)
    changes = history(etcd, "jobs.queue/")
    done = [e.key for e in changes if e.type is EventType.DELETE and b"/jobs/" in e.key]
    assert sorted(done) == [f"jobs.queue/jobs/{each}".encode() for each in ids], (
        "each once, none lost"
    )
    claims = defaultdict(list)
    for event in changes:
        if event.is_create and b"/claims/" in event.key:
            claims[event.key.rpartition(b"/")[2].decode()].append(event.text.split()[0])
    assert list(claims) == ids, "first come, first served"
    for job, takers in claims.items():
        assert set(takers[:-1]) <= workers.killed, f"{job} was taken from a worker that lives"
    effects = [event.key.split(b"/")[1].decode() for event in history(etcd, "effects/")]
    assert set(effects) == set(ids)


@each_seed
def test_transfers_keep_the_sum(cluster: LocalCluster, etcd: Client, seed: int) -> None:
    accounts = [f"accounts/{number}" for number in range(4)]
    for name in accounts:
        etcd.put(name, "100", retry="exactly_once")
    rng, moved = random.Random(seed), []

    def transfer() -> None:
        source, target = rng.sample(accounts, 2)

        def move(tx: object) -> None:
            tx.put(source, str(int(tx.get(source)) - 1))  # type: ignore[attr-defined]
            tx.put(target, str(int(tx.get(target)) + 1))  # type: ignore[attr-defined]

        etcd.transact(move, timeout=WAIT_SECONDS)
        moved.append(etcd.counter("transfers").add(timeout=WAIT_SECONDS))

    with etcd.mirror("accounts/", int) as mirror, in_parallel(transfer, 4):
        faults(cluster, seed)
        assert sum(mirror.snapshot().values()) == 400, "at every revision"
        eventually(lambda: len(moved) > 10, WAIT_SECONDS, message="also after the last fault")
    assert sum(int(kv.text) for kv in etcd.get_prefix("accounts/")) == 400
    assert sorted(moved) == list(range(1, len(moved) + 1)), "each was counted once"


@each_seed
def test_a_watch_cache_reports_every_change_in_order(
    cluster: LocalCluster, etcd: Client, seed: int
) -> None:
    numbers = iter(range(10**9))
    lock = threading.Lock()

    def write() -> None:
        with lock:
            etcd.put("m/n", str(next(numbers)), retry="exactly_once", timeout=WAIT_SECONDS)

    steps: list[tuple[int | None, int | None]] = []
    with (
        Client(cluster.endpoints, timeout=WAIT_SECONDS) as reader,
        reader.mirror("m/", int) as mirror,
    ):
        mirror.add_callback(lambda change: steps.append((change.previous, change.value)))
        with in_parallel(write, 1):
            faults(cluster, seed)
            eventually(lambda: len(steps) > 10, WAIT_SECONDS, message="also after the last fault")
        mirror.sync(timeout=WAIT_SECONDS)
        last = mirror["m/n"]
        assert last == int(etcd.get_prefix("m/")[0].text)
        eventually(lambda: steps[-1][1] == last, WAIT_SECONDS)
    values = [after for _, after in steps]
    assert [before for before, _ in steps] == [None, *values[:-1]]
    assert values == sorted(values), "it never goes back"


@each_seed
def test_a_barrier_releases_all_waiters_at_once(
    cluster: LocalCluster, etcd: Client, seed: int
) -> None:
    barrier, passed = etcd.barrier("b"), []
    barrier.hold()
    threads = [
        threading.Thread(target=lambda: passed.append(barrier.wait(timeout=WAIT_SECONDS)))
        for _ in range(5)
    ]
    for thread in threads:
        thread.start()
    eventually(
        lambda: count_watchers(cluster) >= 5, WAIT_SECONDS, message="all have seen it closed"
    )
    faults(cluster, seed, count=2)
    assert passed == [], "nobody has released it"
    barrier.release()
    assert barrier.hold(), "and it is closed again at once"
    for thread in threads:
        thread.join()
    assert len(passed) == 5


@pytest.mark.timing
@each_seed
def test_views_are_never_empty(cluster: LocalCluster, etcd: Client, seed: int) -> None:
    addresses = {f"10.0.0.{number}:80" for number in range(5)}
    sizes = []
    with ExitStack() as stack:
        for address in addresses:
            stack.enter_context(etcd.register("web", address, ttl=3, drain=0))
        view = stack.enter_context(etcd.services("web"))
        view.wait_for(lambda there: there.keys() == addresses, timeout=WAIT_SECONDS)
        view.add_callback(lambda _: sizes.append(len(view)))
        faults(cluster, seed)
        for member in cluster:
            member.kill()
        time.sleep(4)  # longer than the leases
        assert view.pick().address in addresses
        cluster.start()
        view.wait_for(
            lambda there: there.keys() == addresses and not any(i.stale for i in there.values()),
            timeout=WAIT_SECONDS,
        )
    assert not sizes or min(sizes) > 0


def test_the_checks_can_fail() -> None:
    has_begun = threading.Event()

    def fail() -> None:
        has_begun.set()
        raise ZeroDivisionError

    with pytest.raises(AssertionError), in_parallel(fail, 1):
        has_begun.wait(WAIT_SECONDS)
    assert issubclass(EtcdError, Exception)
