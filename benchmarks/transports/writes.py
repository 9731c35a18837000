"""Puts whose outcome a client does not know, over both transports side by side, for each fault."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from typing import Final

import etcd_pinwheel
from benchmarks.failover import faults, settings
from benchmarks.failover.faults import Fault
from benchmarks.failover.figures import audit
from benchmarks.failover.measures import sums_of
from benchmarks.failover.run import Results, contenders_of, run_fault
from benchmarks.failover.settings import Setting
from benchmarks.transports.processes import GRPCIO, HTTP2
from etcd_pinwheel import ConnectionLost, OutcomeUnknown
from etcd_pinwheel.benchmarks.reporting.tables import Table

FAULTS: Final = (
    faults.KILL_FOLLOWER,
    faults.KILL_LEADER,
    faults.RESTART,
    faults.HANG,
    faults.BLACK_HOLE,
    faults.PARTITION,
    faults.ROLLING_RESTART,
)
POLICIES: Final = (settings.HEALTH_AWARE, settings.ROUND_ROBIN)


def over(setting: Setting, transport: str) -> Setting:
    """Return the setting over a transport."""
    extra = (*setting.extra, ("transport", f'"{transport}"'))
    return replace(setting, name=f"{setting.name}, {transport}", extra=extra)


def clients() -> list[Setting]:
    return [over(setting, transport) for setting in POLICIES for transport in (HTTP2, GRPCIO)]


def measure(repeats: int, progress: Callable[[str], object]) -> Results:
    """Run all faults so often, all clients under the same load."""
    results = Results()
    for repeat in range(repeats):
        for fault in FAULTS:
            progress(f"{fault.title} ({repeat + 1} of {repeats})")
            who = contenders_of(clients())
            results.add(run_fault(fault, who, binary=None, repeat=repeat))
    return results


def counts(results: Results, fault: Fault, client: Setting) -> dict[str, int]:
    """Count the puts with an unknown outcome in all runs, by error type."""
    found: Counter[str] = Counter()
    for outcome in results.of(fault.name, client.name):
        found.update(sums_of(outcome, "put").errors)
    return {name: count for name, count in found.items() if is_unknown(name)}


def is_unknown(error: str) -> bool:
    return issubclass(getattr(etcd_pinwheel, error), OutcomeUnknown)


def cell(results: Results, fault: Fault, client: Setting) -> str:
    """Return how many broke off with their connection, and how many others there were."""
    if not results.of(fault.name, client.name):
        return "-"
    found = counts(results, fault, client)
    broken = found.pop(ConnectionLost.__name__, 0)
    return f"{broken} + {sum(found.values())}"


def table(results: Results, repeats: int) -> Table:
    """Lay the counts out."""
    who = clients()
    rows = [(fault.title, *(cell(results, fault, each) for each in who)) for fault in FAULTS]
    audits = [audit(outcome.recording) for outcome in results.outcomes]
    wrong = sum(each.lost + each.twice for each in audits)
    return Table(
        "Puts with an unknown outcome: the connection broke + no answer in time",
        ("fault", *(each.name for each in who)),
        rows,
        f"The sum of {repeats} runs, with a put and a get every 10 ms a client, on our server. "
        f"Acknowledged puts that were lost, and puts that were applied twice: {wrong}.",
    )
