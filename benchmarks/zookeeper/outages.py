"""Three servers whose leader is killed or hangs: how long no write works, how many calls fail."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final

from benchmarks.steady import SteadyCalls
from benchmarks.zookeeper.coordination import CALLERS, WARM_UP_SECONDS, together
from benchmarks.zookeeper.servers import Servers
from benchmarks.zookeeper.systems import PATIENCE_SECONDS, System
from etcd_pinwheel.benchmarks.reporting.tables import Table

WRITE_EVERY_SECONDS: Final = 0.02
SETTLE_SECONDS: Final = 2.0
"""After an outage, for calls that fail late."""


@dataclass(frozen=True, slots=True)
class Outage:
    """What callers saw of one fault."""

    seconds: float
    """Until a write worked that had begun after it."""
    failed: int
    """Writes that the client did not repeat."""
    failed_repeated: int


Outages = Mapping[str, Sequence[Outage]]
"""By fault."""


def measure(servers: Servers, system: System, rounds: int) -> Outages:
    """Let the leader fail so often in each way, under a write every 20 ms."""
    together(lambda: system.put("value"), CALLERS, WARM_UP_SECONDS)
    faults: dict[str, Callable[[], None]] = {
        "the leader is killed": servers.kill_leader,
        "the leader hangs": servers.pause_leader,
    }
    return {
        name: [_outage(servers, system, fault) for _ in range(rounds)]
        for name, fault in faults.items()
    }


def _outage(servers: Servers, system: System, fault: Callable[[], None]) -> Outage:
    with (
        SteadyCalls(lambda: system.put("value"), WRITE_EVERY_SECONDS) as writes,
        SteadyCalls(lambda: system.put_surely("value"), WRITE_EVERY_SECONDS) as repeated,
    ):
        writes.outage_seconds(time.monotonic(), PATIENCE_SECONDS)
        fault()
        seconds = writes.outage_seconds(time.monotonic(), PATIENCE_SECONDS)
        time.sleep(SETTLE_SECONDS)
    servers.restore()
    return Outage(seconds, writes.failed, repeated.failed)


def table(measured: Mapping[str, Outages]) -> Table:
    """Lay out the outages of each system."""
    first = next(iter(measured.values()))
    rows = []
    for fault in first:
        for name, of in FIGURES.items():
            values = [[of(each) for each in outages[fault]] for outages in measured.values()]
            cells = (f"{median(each):.3g} ({max(each):.3g})" for each in values)
            rows.append((f"{fault}: {name}", *cells))
    rounds = len(next(iter(first.values())))
    note = f"The median of {rounds} times, and the worst. Two writes are begun every 20 ms."
    return Table("Failover", ("three servers", *measured), rows, note)


FIGURES: Final[Mapping[str, Callable[[Outage], float]]] = {
    "seconds until a write works": lambda outage: outage.seconds,
    "failed writes": lambda outage: outage.failed,
    "failed writes that the client may repeat": lambda outage: outage.failed_repeated,
}
