"""Compare the bulk operations with a loop of single calls and with Go's clientv3.

Each round puts, gets and deletes keys in one etcd member, with every contender in turn. Each ratio
compares two measurements from the same round. The exit status is 1 if a target is missed.
"""

import argparse
import asyncio
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from functools import partial
from itertools import product
from statistics import median
from typing import Any, Final, TypeAlias

from benchmarks.client.throughput import servers
from benchmarks.client.throughput.contenders import GO, Worker, WorkerFailed, working
from benchmarks.client.throughput.turn import rotated
from benchmarks.client.throughput.worker import KEYS, VALUE
from benchmarks.support import pages, report
from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.benchmarks.reporting.tables import Table

OPERATIONS: Final = ("put", "get", "delete")
"""The order matters: gets and deletes need the keys that the puts created."""
CLIENTS: Final = ("Client", "AsyncClient")
GOROUTINES: Final = 32
LOOP_SHARE: Final = 50
"""A loop gets ``1 / LOOP_SHARE`` of the keys of a bulk call, so that both take similar time."""
TIMEOUT_SECONDS: Final = 30.0
MIN_SPEEDUP: Final = 15.0
MAX_CPU_RATIO: Final = 0.5


@dataclass(frozen=True, slots=True)
class Sample:
    """One contender's measurement of one operation."""

    keys: int
    seconds: float
    cpu_seconds: float
    """The user and system time of the client's process, on all threads."""

    @property
    def keys_per_second(self) -> float:
        return self.keys / self.seconds

    @property
    def cpu_us(self) -> float:
        return self.cpu_seconds / self.keys * 1e6


Samples: TypeAlias = dict[str, Sample]
"""The measurements of one contender, by operation."""
Round: TypeAlias = dict[str, Samples]
"""The measurements of one round, by contender."""


@contextmanager
def timed(samples: Samples, operation: str, keys: Sequence[bytes]) -> Iterator[None]:
    began, cpu_began = time.perf_counter(), time.process_time()
    yield
    seconds, cpu_seconds = time.perf_counter() - began, time.process_time() - cpu_began
    samples[operation] = Sample(len(keys), seconds, cpu_seconds)


def run_client(target: str, keys: Sequence[bytes], *, in_bulk: bool) -> Samples:
    """Measure the blocking client with default settings."""
    samples: Samples = {}
    with Client(target, timeout=TIMEOUT_SECONDS) as etcd:
        etcd.get(keys[0])  # connects
        with timed(samples, "put", keys):
            if in_bulk:
                etcd.put_many((key, VALUE) for key in keys)
            else:
                for key in keys:
                    etcd.put(key, VALUE)
        with timed(samples, "get", keys):
            found = len(etcd.get_many(keys)) if in_bulk else sum(bool(etcd.get(k)) for k in keys)
        with timed(samples, "delete", keys):
            results = [etcd.delete_many(keys)] if in_bulk else [etcd.delete(k) for k in keys]
    assert found == sum(result.deleted for result in results) == len(keys)
    return samples


async def run_async_client(target: str, keys: Sequence[bytes], *, in_bulk: bool) -> Samples:
    """Measure the asyncio client with default settings."""
    samples: Samples = {}
    async with AsyncClient(target, timeout=TIMEOUT_SECONDS) as etcd:
        await etcd.get(keys[0])  # connects
        with timed(samples, "put", keys):
            if in_bulk:
                await etcd.put_many((key, VALUE) for key in keys)
            else:
                for key in keys:
                    await etcd.put(key, VALUE)
        with timed(samples, "get", keys):
            if in_bulk:
                found = len(await etcd.get_many(keys))
            else:
                found = sum([bool(await etcd.get(key)) for key in keys])
        with timed(samples, "delete", keys):
            if in_bulk:
                deleted = (await etcd.delete_many(keys)).deleted
            else:
                deleted = sum([(await etcd.delete(key)).deleted for key in keys])
    assert found == deleted == len(keys)
    return samples


def run_go(worker: Worker, target: str, seconds: float) -> Samples:
    """Measure clientv3. It cycles through 1,000 keys, so most of its deletions find nothing."""
    with Client(target, timeout=TIMEOUT_SECONDS) as etcd:
        etcd.put_many(dict.fromkeys(KEYS, VALUE))
    samples: Samples = {}
    for operation in OPERATIONS:
        tally = worker.turn(operation, GOROUTINES, seconds)
        if tally["failed"]:
            raise WorkerFailed(f"{GO.name}: {tally['error']}")
        samples[operation] = Sample(tally["calls"], tally["seconds"], tally["cpu_seconds"])
    return samples


def measure(target: str, worker: Worker, rounds: int, count: int, seconds: float) -> list[Round]:
    """Run a warm-up round and then the measured rounds."""
    keys = [b"benchmark/bulk/%010d" % number for number in range(count)]
    few = keys[: max(1, count // LOOP_SHARE)]
    contenders: dict[str, Callable[[], Samples]] = {
        "Client": partial(run_client, target, keys, in_bulk=True),
        "Client loop": partial(run_client, target, few, in_bulk=False),
        "AsyncClient": lambda: asyncio.run(run_async_client(target, keys, in_bulk=True)),
        "AsyncClient loop": lambda: asyncio.run(run_async_client(target, few, in_bulk=False)),
        GO.name: partial(run_go, worker, target, seconds),
    }
    measured = []
    for number in range(rounds + 1):
        measured.append({name: contenders[name]() for name in rotated(list(contenders), number)})
        with Client(target, timeout=TIMEOUT_SECONDS) as etcd:  # every round starts without history
            etcd.compact(etcd.put("benchmark/round").revision, physical=True)
    return measured[1:]


def speedup(rounds: Sequence[Round], client: str, operation: str) -> float:
    """Return the throughput as a multiple of the same client's in a loop."""
    pairs = ((each[client][operation], each[f"{client} loop"][operation]) for each in rounds)
    return median(bulk.keys_per_second / loop.keys_per_second for bulk, loop in pairs)


def cpu_ratio(rounds: Sequence[Round], client: str, operation: str) -> float:
    """Return the CPU time per key as a multiple of clientv3's."""
    pairs = ((each[client][operation], each[GO.name][operation]) for each in rounds)
    return median(bulk.cpu_us / go.cpu_us for bulk, go in pairs)


def table(rounds: Sequence[Round], count: int) -> Table:
    """Tabulate the medians, with one row per operation."""

    def cells(client: str, operation: str) -> list[str]:
        samples = [each[client][operation] for each in rounds]
        return [
            f"{median(sample.keys_per_second for sample in samples):,.0f}",
            f"{speedup(rounds, client, operation):.0f}",
            f"{median(sample.cpu_us for sample in samples):.1f}",
            f"{cpu_ratio(rounds, client, operation):.2f}",
        ]

    columns = ("keys per second", "vs. loop", "CPU per key (µs)", "CPU vs. Go")
    header = ("Method", *(f"{client}: {column}" for client, column in product(CLIENTS, columns)))
    rows = [
        [f"{operation}_many", *(cell for client in CLIENTS for cell in cells(client, operation))]
        for operation in OPERATIONS
    ]
    note = (
        f"Medians of {report.counted(len(rounds), 'round')} of {count:,} keys. "
        f"{GO.title} makes single calls from {GOROUTINES} goroutines."
    )
    return Table("Throughput and client CPU time", header, rows, note)


def excerpt(full: Table) -> Table:
    """Select the columns that the manual shows."""
    return pages.excerpt(full, *(name for name in full.header[1:] if "CPU per key" not in name))


def missed_targets(rounds: Sequence[Round]) -> Iterator[str]:
    """Describe each target that was missed."""
    for client, operation in product(CLIENTS, OPERATIONS):
        if speedup(rounds, client, operation) < MIN_SPEEDUP:
            yield f"{client}.{operation}_many: below {MIN_SPEEDUP:g} times the loop's throughput"
        if cpu_ratio(rounds, client, operation) >= MAX_CPU_RATIO:
            yield f"{client}.{operation}_many: not below {MAX_CPU_RATIO:.0%} of clientv3's CPU time"


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks bulk", description=__doc__)
    parser.add_argument("--rounds", type=int, default=7, help="measurements per contender")
    parser.add_argument("--keys", type=int, default=50_000, help="keys per bulk call")
    parser.add_argument(
        "--seconds", type=float, default=0.6, help="duration of each clientv3 measurement"
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/client.md"
    )
    options = parser.parse_args(argv)
    facts = report.machine_with_etcd()
    with servers.etcd() as server, working(GO, server.target) as worker:
        facts |= worker.releases
        rounds = measure(server.target, worker, options.rounds, options.keys, options.seconds)
    console, found = report.console(), table(rounds, options.keys)
    report.show(console, [found])
    raw: list[Any] = [
        {name: {op: asdict(sample) for op, sample in each.items()} for name, each in one.items()}
        for one in rounds
    ]
    console.print(f"results: {report.save_json('bulk', {'machine': facts, 'rounds': raw})}")
    if options.write_docs:
        text = pages.section(facts, [excerpt(found)])
        console.print(f"page: {pages.write('client', text, topic='bulk')}")
    missed = list(missed_targets(rounds))
    for target in missed:
        console.print(f"missed: {target}")
    return 1 if missed else 0


if __name__ == "__main__":
    raise SystemExit(main())
