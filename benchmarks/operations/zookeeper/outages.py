"""Write outage and failed writes when the leader of three servers is killed or frozen."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final

from benchmarks.operations.zookeeper.coordination import CALLERS, WARM_UP_SECONDS, time_per_call_ms
from benchmarks.operations.zookeeper.servers import Servers
from benchmarks.operations.zookeeper.systems import TIMEOUT_SECONDS, System
from benchmarks.support.report import counted
from etcd_pinwheel.benchmarks.loadgen.threaded import SteadyCalls
from etcd_pinwheel.benchmarks.reporting.tables import Table

WRITE_EVERY_SECONDS: Final = 0.02
SETTLE_SECONDS: Final = 2.0
"""Time to wait after an outage for calls that fail late."""


@dataclass(frozen=True, slots=True)
class Outage:
    """The effect of one fault on the callers."""

    seconds: float
    """Time until the first success of a write that started after the fault."""
    failed: int
    """Failed writes without retries."""
    failed_repeated: int
    """Failed writes with retries."""


Outages = Mapping[str, Sequence[Outage]]
"""The outages of each run, by fault."""


def measure(servers: Servers, system: System, rounds: int) -> Outages:
    """Inject each leader fault ``rounds`` times while writing every 20 ms."""
    time_per_call_ms(lambda: system.put("value"), CALLERS, WARM_UP_SECONDS)
    faults: dict[str, Callable[[], None]] = {
        "Leader killed": servers.kill_leader,
        "Leader frozen": servers.pause_leader,
    }
    return {
        name: [_outage(servers, system, fault) for _ in range(rounds)]
        for name, fault in faults.items()
    }


def _outage(servers: Servers, system: System, fault: Callable[[], None]) -> Outage:
    with (
        SteadyCalls(lambda: system.put("value"), WRITE_EVERY_SECONDS) as writes,
        SteadyCalls(lambda: system.put_with_retries("value"), WRITE_EVERY_SECONDS) as repeated,
    ):
        writes.outage_seconds(time.monotonic(), TIMEOUT_SECONDS)
        fault()
        seconds = writes.outage_seconds(time.monotonic(), TIMEOUT_SECONDS)
        time.sleep(SETTLE_SECONDS)
    servers.restore()
    return Outage(seconds, writes.failed, repeated.failed)


def table(measured: Mapping[str, Outages]) -> Table:
    """Tabulate the outages of each system."""
    first = next(iter(measured.values()))
    rows = []
    for fault in first:
        for name, of in METRICS.items():
            values = [[of(each) for each in outages[fault]] for outages in measured.values()]
            cells = (f"{median(each):.3g} ({max(each):.3g})" for each in values)
            rows.append((f"{fault}: {name}", *cells))
    rounds = len(next(iter(first.values())))
    note = (
        f"Medians of {counted(rounds, 'run')}, with the worst run in parentheses. Two writes start "
        "every 20 ms, one with retries and one without."
    )
    return Table("Leader failover, three servers", ("Measurement", *measured), rows, note)


METRICS: Final[Mapping[str, Callable[[Outage], float]]] = {
    "write outage (s)": lambda outage: outage.seconds,
    "failed writes": lambda outage: outage.failed,
    "failed writes with retries": lambda outage: outage.failed_repeated,
}
