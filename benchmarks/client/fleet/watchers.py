"""The load of ``probe_interval=1``, in fleets whose clients hold an idle watch."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from benchmarks.client.fleet.run import FAULTS, Fleet, Outcome
from benchmarks.client.fleet.tables import seconds_or_never
from etcd_pinwheel.benchmarks.reporting.tables import Table

FAULT_NAME: Final = "partition from peers"
FAULT: Final = replace(FAULTS[FAULT_NAME], at=60)
"""It is late, so that the check intervals have adapted to the load."""


def watching_fleets(fleet: Fleet) -> list[Fleet]:
    """Return three fleets: watches only, watches with requests, and twice as many watches."""
    busy = replace(fleet, watches=True, seconds_after=1.0)
    idle = replace(busy, calls_per_second=0.0)
    return [idle, busy, replace(idle, slowness=2 * fleet.slowness)]


def watchers_table(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate the checks before a partition, and how soon the watches left the member."""
    rows = []
    for each in outcomes:
        fleet, moved, checks = each.fleet, each.seconds_until_moved, each.rate_before(each.checks)
        capacity = fleet.members * fleet.max_picks
        rows.append(
            (
                fleet.extrapolated(fleet.clients),
                fleet.extrapolated(fleet.clients * fleet.calls_per_second),
                fleet.extrapolated(checks),
                f"{checks / capacity:.0%}",
                seconds_or_never(moved),
            )
        )
    header = ("Clients", "Requests/s", "Checks/s", "Share of capacity", "All moved within")
    note = "Checks are counted in the 5 s before a follower is partitioned from its peers."
    return Table("Idle watchers, extrapolated", header, rows, note)
