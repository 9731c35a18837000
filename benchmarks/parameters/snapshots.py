"""What a member keeps between snapshots, and what it costs to start it after a kill."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import product
from statistics import median
from typing import Final

import psutil  # type: ignore[import-untyped]

from benchmarks.parameters.servers import ETCD, OURS, member
from benchmarks.throughput.wire import put_of, take_turn
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalMember

COUNTS: Final = (1_000, 100_000)
VALUE_BYTES: Final = 1024
CALLERS: Final = 128
TURN_SECONDS: Final = 0.05
"""So short that a faster server does not write many more entries than a slow one."""
STARTS: Final = 3
MEGABYTE: Final = 1e6


@dataclass(frozen=True, slots=True)
class Weight:
    """What one member needs."""

    memory_mb: float
    start_cpu_seconds: float


def measure(entries: int) -> Mapping[tuple[str, int], Weight]:
    """Write so many entries with each ``--snapshot-count``, on each server."""
    return {
        (server, count): _weigh(server, count, entries)
        for count, server in product(COUNTS, (ETCD, OURS))
    }


def _weigh(server: str, count: int, entries: int) -> Weight:
    with member(server, f"--snapshot-count={count}") as one:
        while one.status().applied_index < entries:
            tally = take_turn(one.endpoint, put_of(VALUE_BYTES), CALLERS, TURN_SECONDS)
            if tally.error:
                raise RuntimeError(f"{server}: {tally.error}")
        memory = psutil.Process(one.pid).memory_info().rss / MEGABYTE
        return Weight(memory, median(_start_cpu_seconds(one) for _ in range(STARTS)))


def _start_cpu_seconds(one: LocalMember) -> float:
    """Start it after a kill; return its processor time, which other programs hardly change."""
    one.kill()
    one.start()
    times = psutil.Process(one.pid).cpu_times()
    return float(times.user + times.system)


def table(found: Mapping[tuple[str, int], Weight], entries: int) -> Table:
    rows = []
    for count in COUNTS:
        weights = [found[server, count] for server in (ETCD, OURS)]
        cells = [
            (f"{each.memory_mb:.0f} MB", f"{each.start_cpu_seconds:.2f} s") for each in weights
        ]
        rows.append((f"{count:,}", *cells[0], *cells[1]))
    header = (
        "`--snapshot-count`",
        "etcd memory",
        "etcd startup",
        "Bundled memory",
        "Bundled startup",
    )
    note = (
        f"Memory is the RSS after {entries:,} puts of 1 KiB to 1,000 keys. Startup is the CPU time "
        "to restart after SIGKILL."
    )
    return Table("Memory and startup time by snapshot count", header, rows, note)
