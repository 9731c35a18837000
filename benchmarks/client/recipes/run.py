"""The rows of the benchmark, and the measurement of one row with etcd's metrics."""

import re
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final
from urllib.request import urlopen

from benchmarks.client.throughput import servers
from benchmarks.client.throughput.contenders import Contender, Worker, working
from benchmarks.client.throughput.turn import rotated
from etcd_pinwheel import Client, LeaseNotFound

OURS: Final = Contender("pinwheel-aio", "AsyncClient", script=Path(__file__).with_name("worker.py"))
GO: Final = Contender("clientv3", "Go", script=Path(__file__).with_name("clientv3_recipes.go"))
MAX_STEP_SECONDS: Final = 120.0
TRAILING_SECONDS: Final = 0.1
"""The wait for requests that no operation waits for, such as the cancellation of a watch."""
METRICS: Final = {
    "writes": "etcd_server_proposals_committed_total",
    "events": "etcd_debugging_mvcc_events_total",
    "messages": "grpc_server_msg_received_total",
}


@dataclass(frozen=True, slots=True)
class Row:
    """A workload of ``worker.py``, with one client per participant unless they share one."""

    title: str
    workload: str
    has_go: bool = True
    shares_client: bool = False

    @property
    def contenders(self) -> tuple[Contender, ...]:
        return (OURS, GO) if self.has_go else (OURS,)


ROWS: Final = {
    "lock": Row("Lock", "lock"),
    "rw-lock": Row("Read-write lock", "rw_lock"),
    "semaphore": Row("Semaphore", "semaphore", has_go=False),
    "election": Row("Election", "election"),
    "once": Row("Scheduled job", "once", has_go=False),
    "counter-shared": Row("Counter, shared client", "counter", shares_client=True),
    "counter": Row("Counter", "counter"),
    "update-shared": Row("Update, shared client", "update", shares_client=True),
    "transact": Row("Transaction", "transact"),
    "queue-backlog": Row("Queue with a backlog", "queue_backlog"),
    "queue-idle": Row("Queue with idle workers", "queue_idle"),
    "barrier": Row("Barrier", "barrier"),
    "double-barrier": Row("Double barrier", "double_barrier"),
    "discovery": Row("Service discovery", "discovery"),
    "party": Row("Group membership", "party", has_go=False),
    "watch-cache": Row("Watch cache", "watch_cache", has_go=False),
    "settings": Row("Dynamic configuration", "settings", has_go=False),
}
"""The rows by their name on the command line."""


@dataclass(frozen=True, slots=True)
class Sample:
    """One run. The fields after ``rate`` are per operation."""

    row: str
    participants: int
    contender: str
    operations: int
    rate: float
    writes: float
    events: float
    messages: float
    client_cpu_ms: float
    etcd_cpu_ms: float


def counters(server: servers.Server) -> dict[str, float]:
    """Read etcd's totals, by the name of their field in ``Sample``."""
    with urlopen(f"http://{server.target}/metrics", timeout=30) as response:
        text = response.read().decode()
    totals = {"etcd_cpu_ms": server.cpu_seconds() * 1000}
    for field, metric in METRICS.items():
        values = re.findall(rf"^{metric}(?:{{.*}})? (\S+)$", text, re.M)
        if not values:
            raise LookupError(f"etcd does not report the metric {metric}")
        totals[field] = sum(map(float, values))
    return totals


def clear(server: servers.Server) -> None:
    """Remove what a run left, because a lease that expires later would count as a write."""
    with Client(server.target, timeout=60) as etcd:
        for lease in etcd.leases.list():
            with suppress(LeaseNotFound):
                etcd.leases.revoke(lease)
        etcd.delete(b"\0", from_key=True)


@dataclass(frozen=True, slots=True)
class Effort:
    """The limits of the runs of one row at one size."""

    seconds: float
    """The time after which a run starts no operation."""
    rounds: int
    budget_seconds: float
    """A further round starts only if it is expected to end within this total time."""

    def round_numbers(self) -> Iterator[int]:
        began = time.monotonic()
        for done in range(self.rounds):
            if done and (time.monotonic() - began) * (done + 1) / done > self.budget_seconds:
                return
            yield done


def run_once(
    server: servers.Server, worker: Worker, row: Row, participants: int, seconds: float
) -> Sample:
    """Prepare, measure and check one run. Raises WorkerFailed if its result is wrong."""
    worker.turn(
        "prepare",
        participants,
        MAX_STEP_SECONDS,
        workload=row.workload,
        name=f"benchmark/{time.monotonic_ns()}",
        connections=1 if row.shares_client else participants,
        duration=seconds,
    )
    before = counters(server)
    tally = worker.turn("measure", participants, MAX_STEP_SECONDS)
    time.sleep(TRAILING_SECONDS)
    after = counters(server)
    worker.turn("finish", participants, MAX_STEP_SECONDS)
    clear(server)
    operations = tally["operations"]
    return Sample(
        row.title,
        participants,
        worker.contender.title,
        operations,
        rate=operations / tally["seconds"],
        client_cpu_ms=tally["cpu_seconds"] * 1000 / operations,
        **{field: (after[field] - before[field]) / operations for field in before},
    )


def measure(rows: Sequence[Row], sizes: Sequence[int], effort: Effort) -> Iterator[Sample]:
    """Run the contenders of each row in turns. Raises WorkerFailed, PeerUnavailable."""
    with servers.etcd() as server, ExitStack() as stack:
        contenders = dict.fromkeys(each for row in rows for each in row.contenders)
        workers = {each: stack.enter_context(working(each, server.target)) for each in contenders}
        for row in rows:
            run_once(server, workers[OURS], row, 2, 0)  # the first use imports the recipe
            for size in sizes:
                for number in effort.round_numbers():
                    for contender in rotated(row.contenders, number):
                        yield run_once(server, workers[contender], row, size, effort.seconds)
