"""Memory use and restart cost of a member, by ``--snapshot-count``."""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import product
from statistics import median
from typing import Final

import psutil  # type: ignore[import-untyped]

from benchmarks.client.throughput.wire import put_of, take_turn
from benchmarks.operations.parameters.servers import BUNDLED, ETCD, member
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalMember

COUNTS: Final = (1_000, 100_000)
VALUE_BYTES: Final = 1024
CALLERS: Final = 128
TURN_SECONDS: Final = 0.05
"""Short enough that a fast server does not write many more entries than a slow one."""
STARTS: Final = 3
MEGABYTE: Final = 1e6


@dataclass(frozen=True, slots=True)
class Footprint:
    """The memory and the startup CPU time of one member."""

    memory_mb: float
    start_cpu_seconds: float


def measure(entries: int) -> Mapping[tuple[str, int], Footprint]:
    """Write ``entries`` log entries with each ``--snapshot-count``, on each server."""
    return {
        (server, count): _measure_member(server, count, entries)
        for count, server in product(COUNTS, (ETCD, BUNDLED))
    }


def _measure_member(server: str, count: int, entries: int) -> Footprint:
    with member(server, f"--snapshot-count={count}") as target:
        while target.status().applied_index < entries:
            tally = take_turn(target.endpoint, put_of(VALUE_BYTES), CALLERS, TURN_SECONDS)
            if tally.error:
                raise RuntimeError(f"{server}: {tally.error}")
        memory = psutil.Process(target.pid).memory_info().rss / MEGABYTE
        return Footprint(memory, median(_start_cpu_seconds(target) for _ in range(STARTS)))


def _start_cpu_seconds(target: LocalMember) -> float:
    """Kill and restart a member, and return its CPU time, which other load barely affects."""
    target.kill()
    target.start()
    times = psutil.Process(target.pid).cpu_times()
    return float(times.user + times.system)


def table(found: Mapping[tuple[str, int], Footprint], entries: int) -> Table:
    rows = []
    for count in COUNTS:
        footprints = [found[server, count] for server in (ETCD, BUNDLED)]
        cells = [
            (f"{each.memory_mb:.0f} MB", f"{each.start_cpu_seconds:.2f} s") for each in footprints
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
