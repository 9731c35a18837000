"""Write outage after the leader is killed, by heartbeat interval and election timeout."""

import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import product
from statistics import median
from typing import Final

from benchmarks.operations.parameters.servers import BUNDLED, ETCD, cluster
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.loadgen.threaded import SteadyCalls
from etcd_pinwheel.benchmarks.reporting.tables import Table

WRITE_EVERY_SECONDS: Final = 0.02
WRITE_TIMEOUT_SECONDS: Final = 2.0
"""Bounds the writes that were in flight on the killed leader."""
MAX_OUTAGE_SECONDS: Final = 60.0


@dataclass(frozen=True, slots=True)
class Timing:
    """The heartbeat interval and the election timeout, in milliseconds."""

    heartbeat: int
    election: int

    @property
    def flags(self) -> tuple[str, str]:
        return f"--heartbeat-interval={self.heartbeat}", f"--election-timeout={self.election}"

    def __str__(self) -> str:
        return f"{self.heartbeat} ms, {self.election} ms"


TIMINGS: Final = (Timing(20, 200), Timing(100, 1000), Timing(300, 3000))
Outages = Mapping[tuple[str, Timing], Sequence[float]]


def measure(kills: int) -> Outages:
    """Kill the leader ``kills`` times per timing and server, and return the outages in seconds."""
    return {
        (server, timing): list(outages(server, timing, kills))
        for timing, server in product(TIMINGS, (ETCD, BUNDLED))
    }


def outages(server: str, timing: Timing, kills: int) -> Iterator[float]:
    """Yield the seconds until a write succeeds after each kill."""
    with (
        cluster(server, *timing.flags) as members,
        Client(members.endpoints, timeout=WRITE_TIMEOUT_SECONDS) as etcd,
        SteadyCalls(lambda: etcd.put("parameters", "v"), WRITE_EVERY_SECONDS) as writes,
    ):
        for _ in range(kills):
            leader = members.wait_for_leader()
            writes.outage_seconds(time.monotonic(), MAX_OUTAGE_SECONDS)
            leader.kill()
            # not earlier, because a dying leader may still accept a write
            killed = time.monotonic()
            yield writes.outage_seconds(killed, MAX_OUTAGE_SECONDS)
            leader.restart()


def table(found: Outages) -> Table:
    rows = []
    for timing in TIMINGS:
        cells = []
        for server in (ETCD, BUNDLED):
            seconds = found[server, timing]
            cells += [f"{median(seconds):.1f} s", f"{max(seconds):.1f} s"]
        rows.append((str(timing), *cells))
    header = (
        "Heartbeat, election timeout",
        "etcd median",
        "etcd max",
        "Bundled median",
        "Bundled max",
    )
    kills = len(next(iter(found.values())))
    note = f"Time from killing the leader until a write succeeds, over {kills} kills."
    return Table("Write outage by election timeout", header, rows, note)
