"""The CPU time that a simulation takes."""

import asyncio
import statistics
import time
from functools import partial

from benchmarks.support import report
from etcd_pinwheel import AsyncClient
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.testing import SimulatedCluster, simulate

SECONDS = 60
RATE = 50
VALUE = b"v" * 64


def start_seconds(seed: int) -> float:
    """Return the CPU time to start a cluster and to shut it down."""
    began = time.process_time()
    simulate(lambda cluster: cluster.wait_for_leader(), seed=seed)
    return time.process_time() - began


async def _load(requests: tuple[str, ...], cluster: SimulatedCluster) -> float:
    clock = asyncio.get_running_loop().time
    async with AsyncClient(cluster.endpoints) as etcd:
        await etcd.put("key", VALUE)
        began, cpu = clock(), time.process_time()
        for number in range(SECONDS * RATE if requests else 0):
            await asyncio.sleep(began + number / RATE - clock())
            is_put = requests[number % len(requests)] == "put"
            await (etcd.put("key", VALUE) if is_put else etcd.get("key"))
        await asyncio.sleep(began + SECONDS - clock())
        return (clock() - began) / (time.process_time() - cpu)


def speedup(requests: tuple[str, ...], seed: int) -> float:
    """Return the virtual seconds per CPU second while a client cycles through these requests."""
    return simulate(partial(_load, requests), seed=seed)


def measure(seeds: int) -> Table:
    """Measure each situation once per seed."""
    start_seconds(0)  # imports the server
    situations = {
        "CPU time to start and stop a cluster": (start_seconds, ".3f", " s"),
        "Speedup with an idle client": (partial(speedup, ()), ".0f", "×"),
        f"Speedup at {RATE} requests/s, half puts": (partial(speedup, ("put", "get")), ".0f", "×"),
        f"Speedup at {RATE} puts/s": (partial(speedup, ("put",)), ".0f", "×"),
    }
    rows = []
    for name, (run, form, unit) in situations.items():
        found = [run(seed) for seed in range(seeds)]
        median = format(statistics.median(found), form)
        rows.append((name, median + unit, report.span(found, form) + unit))
    note = f"{report.counted(seeds, 'seed')}. The speedup is virtual time divided by CPU time."
    return Table("A simulated three-member cluster", ("Measure", "Median", "Range"), rows, note)
