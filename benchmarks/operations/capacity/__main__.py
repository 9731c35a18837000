"""Measure the throughput of a single member, by workload and fsync latency.

Takes about two minutes. Requires strace, which delays each fsync.
"""

import argparse
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass, replace
from functools import partial

from benchmarks.client.throughput.wire import (
    KEEP_ALIVE,
    LEASE_GRANT,
    VALUE_SIZES,
    lease_of,
    put_of,
    take_turn,
)
from benchmarks.client.throughput.worker import KEYS
from benchmarks.operations.capacity.slow_disk import slow_member, strace
from benchmarks.operations.capacity.watchers import watched
from benchmarks.operations.parameters.servers import BUNDLED, ETCD, member
from benchmarks.server.cluster.samples import Sample, Samples
from benchmarks.server.cluster.tables import speed_table
from benchmarks.support import pages, report
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember

PAGE = "../operations/capacity"
MAX_CALLERS = 128


@dataclass(frozen=True, slots=True)
class Load:
    """A workload: one operation, a number of concurrent callers, and optional watchers."""

    operation: str
    callers: int
    watchers: int = 0

    def __str__(self) -> str:
        callers = f"{self.operation}, {self.callers} caller{'s' if self.callers > 1 else ''}"
        return f"{callers}, {self.watchers} watchers" if self.watchers else callers


LOADS = (
    *(Load("put", callers) for callers in (1, 8, 32, MAX_CALLERS)),
    *(Load("get", callers) for callers in (1, MAX_CALLERS)),
    *(Load(operation, MAX_CALLERS) for operation in (LEASE_GRANT, KEEP_ALIVE)),
    *(Load("put", MAX_CALLERS, watchers) for watchers in (10, 100)),
    *(Load(put_of(size), MAX_CALLERS) for size in VALUE_SIZES[1:]),
)
DISK_LOADS = (Load("put", 1), Load("put", MAX_CALLERS))
DISKS: Mapping[str, Callable[[str], AbstractContextManager[LocalMember]]] = {
    "no fsync": lambda server: member(server, "--unsafe-no-fsync"),
    "fsync + 2 ms": partial(slow_member, fsync_ms=2),
    "fsync + 10 ms": partial(slow_member, fsync_ms=10),
}


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks capacity", description=__doc__)
    parser.add_argument(
        "--rounds", type=int, default=3, help="measurements per workload and server"
    )
    parser.add_argument("--seconds", type=float, default=0.5, help="duration of each measurement")
    parser.add_argument(
        "--write-docs",
        action="store_true",
        help="update docs/operations/capacity.md",
    )
    options = parser.parse_args(argv)
    strace()  # fail now instead of after the other measurements
    console = report.console()
    facts = report.machine_with_etcd()
    with console.status("measuring"):
        taken = list(measure(member, LOADS, options.rounds, options.seconds))
        for disk, start in DISKS.items():
            slowed = measure(start, DISK_LOADS, options.rounds, options.seconds)
            taken += [replace(each, row=f"{disk}: {each.row}") for each in slowed]
    samples = Samples(taken)
    disks = [f"{disk}: {load}" for disk in DISKS for load in DISK_LOADS]
    sections = [
        speed_table("Throughput by workload", samples, list(map(str, LOADS))),
        speed_table("Write throughput by fsync latency", samples, disks),
    ]
    report.show(console, sections)
    console.print(f"results: {report.save_tables('capacity', facts, sections)}")
    if options.write_docs:
        shown = [pages.excerpt(table, "etcd (req/s)") for table in sections]
        console.print(f"page: {pages.write(PAGE, pages.section(facts, shown)).resolve()}")
    return 0


def measure(
    start: Callable[[str], AbstractContextManager[LocalMember]],
    loads: Sequence[Load],
    rounds: int,
    seconds: float,
) -> Iterator[Sample]:
    """Start one member of each server, and alternate between them."""
    with ExitStack() as stack:
        members = {server: stack.enter_context(start(server)) for server in (ETCD, BUNDLED)}
        for each in members.values():
            take_turn(each.endpoint, "put", len(KEYS), 0.0)  # so that gets find their keys
            if any(load.operation == KEEP_ALIVE for load in loads):
                _grant_leases(each)
        for number in range(rounds):
            for load in loads:
                for server in (ETCD, BUNDLED) if number % 2 else (BUNDLED, ETCD):
                    yield Sample(server, str(load), number, turn(members[server], load, seconds))


def _grant_leases(target: LocalMember) -> None:
    """Grant the leases that the keep-alive workload renews."""
    with Client(target.endpoint, timeout=30) as etcd, ThreadPoolExecutor(32) as pool:
        granted = (pool.submit(etcd.leases.grant, 3600, id=lease_of(key)) for key in KEYS)
        for each in list(granted):
            each.result()


def turn(target: LocalMember, load: Load, seconds: float) -> dict[str, float]:
    """Warm up and run a workload, and return its throughput and latency."""
    with ExitStack() as stack:
        if load.watchers:
            stack.enter_context(watched(target.endpoint, load.watchers))
        take_turn(target.endpoint, load.operation, load.callers, seconds / 4)
        tally = take_turn(target.endpoint, load.operation, load.callers, seconds)
    if tally.error:
        raise SystemExit(f"{load}: {tally.error}")
    rate = tally.calls / tally.seconds
    return {"rate": rate, "p50_ms": tally.p50_ms, "p99_ms": tally.p99_ms}


if __name__ == "__main__":
    raise SystemExit(main())
