"""Reads, writes, locks, watches and queues, one server of each kind."""

from __future__ import annotations

import statistics
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Final

from benchmarks.zookeeper.systems import System
from etcd_pinwheel.benchmarks.reporting.tables import Table

TURN_SECONDS: Final = 1.0
CALLERS: Final = 32
WARM_UP_SECONDS: Final = 3.0
CONTENDERS: Final = 8
WATCHERS: Final = 100
JOBS: Final = 40
CHANGES: Final = 10


def measure(system: System) -> dict[str, float]:
    """Return each figure in milliseconds; the server is warm when they are taken."""

    def write() -> None:
        system.put("value")

    def take() -> None:
        with system.lock():
            pass

    together(write, CALLERS, WARM_UP_SECONDS)
    calls: dict[str, Callable[[], object]] = {
        "a write": write,
        "a read of the latest value": system.get_latest,
        "a read that may be old": system.get_local,
    }
    found = {}
    for name, call in calls.items():
        found[name] = together(call, 1)
        found[f"{name}, {CALLERS} threads"] = together(call, CALLERS)
    found["a lock, taken and released"] = together(take, 1)
    found[f"the same, {CONTENDERS} threads for one lock"] = together(take, CONTENDERS)
    found[f"a change reaches {WATCHERS} watchers"] = _notified(system) * 1000
    found["a job, put and done by one of 4 workers"] = _jobs(system) * 1000
    return found


def together(call: Callable[[], object], threads: int, seconds: float = TURN_SECONDS) -> float:
    """Let threads call for so long; return that time by the number of calls, in milliseconds."""
    since = time.perf_counter()

    def call_often() -> int:
        calls = 0
        while time.perf_counter() < since + seconds:
            call()
            calls += 1
        return calls

    with ThreadPoolExecutor(threads) as pool:
        each_made = [pool.submit(call_often) for _ in range(threads)]
        calls = sum(each.result() for each in each_made)
    return (time.perf_counter() - since) / calls * 1000


def _notified(system: System) -> float:
    told: list[str] = []
    all_told = threading.Event()

    def tell(value: str) -> None:
        told.append(value)
        if told.count(value) == WATCHERS:
            all_told.set()

    times = []
    with ExitStack() as stack:
        for _ in range(WATCHERS):
            stack.enter_context(system.watch(tell))
        for number in range(CHANGES):
            all_told.clear()
            since = time.perf_counter()
            system.put(f"value {number}")
            if not all_told.wait(30):
                raise SystemExit("a watcher was not told")
            times.append(time.perf_counter() - since)
    return statistics.median(times)


def _jobs(system: System) -> float:
    done: list[None] = []

    def work() -> None:
        while len(done) < JOBS:
            if system.do_job():
                done.append(None)

    since = time.perf_counter()
    with ThreadPoolExecutor(4) as pool:
        workers = [pool.submit(work) for _ in range(4)]
        for number in range(JOBS):
            system.add_job(number)
        for each in workers:
            each.result()
    return (time.perf_counter() - since) / JOBS


def table(measured: Mapping[str, Sequence[Mapping[str, float]]]) -> Table:
    """Lay out the medians; the last column compares the last system with the first."""
    first, *_, last = measured
    rows = []
    for name in measured[first][0]:
        times = {
            kind: statistics.median(run[name] for run in runs) for kind, runs in measured.items()
        }
        cells = (f"{each:.2f} ms" if each < 1 else f"{each:.1f} ms" for each in times.values())
        rows.append((name, *cells, f"{times[last] / times[first]:.2f}"))
    rounds = len(measured[first])
    note = (
        f"Rounds: {rounds}, of which the median. With several threads: the time by the number of "
        f"all calls. Ratio: {last} to {first}."
    )
    return Table("Coordination", ("one server", *measured, "ratio"), rows, note)
