"""Throughput of a single member: ``python -m benchmarks.capacity [--write-docs]``.

Takes two minutes. It needs strace, which delays the disk.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass, replace
from functools import partial

from benchmarks import pages, report
from benchmarks.capacity.slow_disk import slow_member, strace
from benchmarks.capacity.watchers import watched
from benchmarks.cluster.samples import Sample, Samples
from benchmarks.cluster.tables import speed_table
from benchmarks.parameters.servers import ETCD, OURS, member
from benchmarks.throughput.wire import (
    KEEP_ALIVE,
    LEASE_GRANT,
    VALUE_SIZES,
    lease_of,
    put_of,
    take_turn,
)
from benchmarks.throughput.worker import KEYS
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember

PAGE = "../operations/capacity"
MANY = 128


@dataclass(frozen=True, slots=True)
class Load:
    """Calls of one kind, by so many callers at once, while others watch the keys."""

    operation: str
    callers: int
    watchers: int = 0

    def __str__(self) -> str:
        callers = f"{self.operation}, {self.callers} caller{'s' if self.callers > 1 else ''}"
        return f"{callers}, {self.watchers} watchers" if self.watchers else callers


LOADS = (
    *(Load("put", callers) for callers in (1, 8, 32, MANY)),
    *(Load("get", callers) for callers in (1, MANY)),
    *(Load(operation, MANY) for operation in (LEASE_GRANT, KEEP_ALIVE)),
    *(Load("put", MANY, watchers) for watchers in (10, 100)),
    *(Load(put_of(size), MANY) for size in VALUE_SIZES[1:]),
)
DISK_LOADS = (Load("put", 1), Load("put", MANY))
DISKS: Mapping[str, Callable[[str], AbstractContextManager[LocalMember]]] = {
    "no fsync": lambda server: member(server, "--unsafe-no-fsync"),
    "fsync + 2 ms": partial(slow_member, fsync_ms=2),
    "fsync + 10 ms": partial(slow_member, fsync_ms=10),
}


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.capacity", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=0.5, help="length of a turn")
    parser.add_argument(
        "--write-docs",
        action="store_true",
        help="update docs/operations/capacity.md",
    )
    options = parser.parse_args(argv)
    strace()  # or end now, not after all other measurements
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
    if options.write_docs:
        console.print(f"page: {pages.write(PAGE, pages.section(facts, sections)).resolve()}")
    return 0


def measure(
    start: Callable[[str], AbstractContextManager[LocalMember]],
    loads: Sequence[Load],
    rounds: int,
    seconds: float,
) -> Iterator[Sample]:
    """Start a member of each kind, and let them take turns."""
    with ExitStack() as stack:
        members = {server: stack.enter_context(start(server)) for server in (ETCD, OURS)}
        for each in members.values():
            take_turn(each.endpoint, "put", len(KEYS), 0.0)  # so that gets find something
            if any(load.operation == KEEP_ALIVE for load in loads):
                _grant_leases(each)
        for number in range(rounds):
            for load in loads:
                for server in (ETCD, OURS) if number % 2 else (OURS, ETCD):
                    yield Sample(server, str(load), number, turn(members[server], load, seconds))


def _grant_leases(one: LocalMember) -> None:
    """Grant the leases that the load keeps alive."""
    with Client(one.endpoint, timeout=30) as etcd, ThreadPoolExecutor(32) as pool:
        granted = (pool.submit(etcd.leases.grant, 3600, id=lease_of(key)) for key in KEYS)
        for each in list(granted):
            each.result()


def turn(one: LocalMember, load: Load, seconds: float) -> dict[str, float]:
    """Let the callers call for so long; return calls a second, and latencies."""
    with ExitStack() as stack:
        if load.watchers:
            stack.enter_context(watched(one.endpoint, load.watchers))
        take_turn(one.endpoint, load.operation, load.callers, seconds / 4)
        tally = take_turn(one.endpoint, load.operation, load.callers, seconds)
    if tally.error:
        raise SystemExit(f"{load}: {tally.error}")
    rate = tally.calls / tally.seconds
    return {"rate": rate, "p50_ms": tally.p50_ms, "p99_ms": tally.p99_ms}


if __name__ == "__main__":
    raise SystemExit(main())
