"""Puts with an unknown outcome under each fault, over both transports."""

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

import etcd_pinwheel
from benchmarks.client.transports.processes import TRANSPORTS
from benchmarks.support.report import counted
from etcd_pinwheel import ConnectionLost, OutcomeUnknown
from etcd_pinwheel.benchmarks.failover import faults
from etcd_pinwheel.benchmarks.failover.audit import audit_writes
from etcd_pinwheel.benchmarks.failover.clients import HEALTH_AWARE, ROUND_ROBIN, ClientSpec
from etcd_pinwheel.benchmarks.failover.results import Results
from etcd_pinwheel.benchmarks.failover.run import run_fault
from etcd_pinwheel.benchmarks.failover.scenario import Scenario
from etcd_pinwheel.benchmarks.reporting.tables import Table

FAULTS: Final = (
    ("Follower killed", faults.KILL_FOLLOWER),
    ("Leader killed", faults.KILL_LEADER),
    ("Follower killed and restarted immediately", faults.RESTART),
    ("Follower frozen (SIGSTOP)", faults.HANG),
    ("Follower partitioned from clients", faults.BLACK_HOLE),
    ("Follower partitioned from peers", faults.PARTITION),
    ("Rolling restart", faults.ROLLING_RESTART),
)
EVERY_MS: Final = 10.0
POLICIES: Final = (HEALTH_AWARE, ROUND_ROBIN)


def over(client: ClientSpec, transport: str) -> ClientSpec:
    """Return the client with another transport."""
    settings = {**client.settings, "transport": transport}
    return replace(client, name=f"{client.name}, {transport}", settings=settings)


def clients() -> list[ClientSpec]:
    return [over(client, transport) for client in POLICIES for transport in TRANSPORTS]


def measure(repeats: int, progress: Callable[[str], object]) -> Results:
    """Run each fault ``repeats`` times, with the same load on all clients."""
    results = Results()
    for repeat in range(repeats):
        for label, fault in FAULTS:
            progress(f"{label} ({repeat + 1} of {repeats})")
            results.add(run_fault(fault, clients(), repeat=repeat, every_ms=EVERY_MS))
    return results


def counts(results: Results, fault: Scenario, client: ClientSpec) -> dict[str, int]:
    """Count the puts with an unknown outcome in all runs, by error type."""
    found: Counter[str] = Counter()
    for outcome in results.of(fault.name, client.name):
        found.update(call.error for call in outcome.calls("put") if call.error)
    return {name: count for name, count in found.items() if is_unknown(name)}


def is_unknown(error: str) -> bool:
    return issubclass(getattr(etcd_pinwheel, error), OutcomeUnknown)


def unknown_outcomes(results: Results) -> dict[str, dict[str, int]]:
    """Return the counts for every fault and client that ran."""
    return {
        f"{fault.name}: {client.name}": counts(results, fault, client)
        for _, fault in FAULTS
        for client in clients()
        if results.of(fault.name, client.name)
    }


def violations(results: Results) -> int:
    """Count the acknowledged puts that were lost and the puts that were applied twice."""
    audits = (audit_writes(outcome.recording) for outcome in results.outcomes)
    return sum(each.lost + each.twice for each in audits)


def table(unknown: Mapping[str, Mapping[str, int]], violated: int, repeats: int) -> Table:
    """Tabulate the result of ``unknown_outcomes``."""

    def cell(fault: Scenario, client: ClientSpec) -> str:
        found = unknown.get(f"{fault.name}: {client.name}")
        if found is None:
            return "-"
        lost = found.get(ConnectionLost.__name__, 0)
        return f"{lost} / {sum(found.values()) - lost}"

    return Table(
        "Puts with an unknown outcome (connection lost / timed out)",
        ("Fault", *(client.name for client in clients())),
        [(label, *(cell(fault, client) for client in clients())) for label, fault in FAULTS],
        f"Totals of {counted(repeats, 'run')} on the bundled server, not medians. Each client "
        f"sends a put and a get every {EVERY_MS:g} ms. Puts that were acknowledged but lost, or "
        f"applied twice: {violated}.",
    )
