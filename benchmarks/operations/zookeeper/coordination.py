"""Reads, writes, locks, watches and queues on a single server."""

import statistics
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Final

from benchmarks.operations.zookeeper.systems import System
from benchmarks.support.report import counted
from etcd_pinwheel.benchmarks.reporting.tables import Table

TURN_SECONDS: Final = 1.0
CALLERS: Final = 32
WARM_UP_SECONDS: Final = 3.0
CONTENDERS: Final = 8
WATCHERS: Final = 100
JOBS: Final = 40
CHANGES: Final = 10


def measure(system: System) -> dict[str, float]:
    """Warm the server up and return the time per operation in milliseconds."""

    def write() -> None:
        system.put("value")

    def lock_and_unlock() -> None:
        with system.lock():
            pass

    time_per_call_ms(write, CALLERS, WARM_UP_SECONDS)
    calls: dict[str, Callable[[], object]] = {
        "Write": write,
        "Linearizable read": system.get_linearizable,
        "Serializable read": system.get_serializable,
    }
    found = {}
    for name, call in calls.items():
        found[name] = time_per_call_ms(call, 1)
        found[f"{name}, {CALLERS} threads"] = time_per_call_ms(call, CALLERS)
    found["Lock and unlock"] = time_per_call_ms(lock_and_unlock, 1)
    found[f"Lock and unlock, {CONTENDERS} contending threads"] = time_per_call_ms(
        lock_and_unlock, CONTENDERS
    )
    found[f"Notify {WATCHERS} watchers"] = _notify_seconds(system) * 1000
    found["Enqueue and process a job, 4 workers"] = _job_seconds(system) * 1000
    return found


def time_per_call_ms(
    call: Callable[[], object], threads: int, seconds: float = TURN_SECONDS
) -> float:
    """Run ``call`` in several threads; return the elapsed milliseconds per completed call."""
    since = time.perf_counter()

    def repeat() -> int:
        calls = 0
        while time.perf_counter() < since + seconds:
            call()
            calls += 1
        return calls

    with ThreadPoolExecutor(threads) as pool:
        futures = [pool.submit(repeat) for _ in range(threads)]
        calls = sum(each.result() for each in futures)
    return (time.perf_counter() - since) / calls * 1000


def _notify_seconds(system: System) -> float:
    received: list[str] = []
    all_received = threading.Event()

    def on_change(value: str) -> None:
        received.append(value)
        if received.count(value) == WATCHERS:
            all_received.set()

    times = []
    with ExitStack() as stack:
        for _ in range(WATCHERS):
            stack.enter_context(system.watch(on_change))
        for number in range(CHANGES):
            all_received.clear()
            since = time.perf_counter()
            system.put(f"value {number}")
            if not all_received.wait(30):
                raise SystemExit("a watcher was not notified within 30 s")
            times.append(time.perf_counter() - since)
    return statistics.median(times)


def _job_seconds(system: System) -> float:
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
    """Tabulate the medians; the last column compares the last system with the first."""
    first, *_, last = measured
    rows = []
    for name in measured[first][0]:
        times = {
            kind: statistics.median(run[name] for run in runs) for kind, runs in measured.items()
        }
        cells = (f"{each:.2f} ms" if each < 1 else f"{each:.1f} ms" for each in times.values())
        rows.append((name, *cells, f"{times[last] / times[first]:.2f}"))
    note = (
        f"Medians of {counted(len(measured[first]), 'round')}. With several threads, the value is "
        "the elapsed time divided by the number of operations, not the latency."
    )
    header = ("Operation", *measured, f"{last} / {first}")
    return Table("Time per operation, single server", header, rows, note)
