"""The recovery of large fleets from a freeze of all members."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from benchmarks.client.fleet.run import Fleet, Outcome
from benchmarks.client.fleet.tables import RECOVERY_NOTE, seconds_or_never
from benchmarks.support import report
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.faults import ALL, Fault, Kind

FAULT_NAME: Final = "freeze"
FAULT: Final = Fault(Kind.PAUSE, ALL, at=35, duration=10)
START_SECONDS: Final = 24.0
"""The handshakes of 20,000 clients take each member 16 s. A faster start would overload the
cluster before the freeze."""
POLICIES: Final = ("round_robin", "health_aware")
SEEDS: Final = 5


def started_slowly(fleet: Fleet) -> Fleet:
    return replace(fleet, start_seconds=START_SECONDS)


def frozen_fleets(fleet: Fleet) -> list[Fleet]:
    """Return a fleet and one that stands for twice as many clients, each with several seeds."""
    return [
        replace(started_slowly(fleet), slowness=factor * fleet.slowness, seed=fleet.seed + number)
        for factor in (1, 2)
        for number in range(SEEDS)
    ]


def freezes_table(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate the failures, new connections and recovery times of each size and policy."""
    groups = defaultdict[tuple[str, str], list[Outcome]](list)
    for each in outcomes:
        groups[each.fleet.extrapolated(each.fleet.clients), each.policy].append(each)
    rows = [
        (
            clients,
            f"`{policy}`",
            report.span((each.failed / each.calls for each in runs), ".0%"),
            report.span((each.dials_per_client for each in runs), ".1f"),
            ", ".join(seconds_or_never(each.seconds_until_recovered) for each in runs),
        )
        for (clients, policy), runs in groups.items()
    ]
    return Table(
        f"A {FAULT.duration:g} s freeze of all members, extrapolated",
        ("Clients", "Balancer", "Failed", "New connections per client", "Recovered after, by seed"),
        rows,
        RECOVERY_NOTE,
    )
