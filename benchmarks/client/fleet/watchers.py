"""The load of ``stream_check_interval=1``, in fleets whose clients hold an idle watch."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from statistics import median

from benchmarks.client.fleet.members import SERVICE_SECONDS
from benchmarks.client.fleet.run import Fleet, Outcome
from etcd_pinwheel.benchmarks.reporting.tables import Table

SETTLE_SECONDS = 60.0
"""The time before the fault, in which the check intervals adapt to the load."""


def watching_fleets(fleet: Fleet) -> list[Fleet]:
    """Return three fleets: watches only, watches with requests, and an overloaded cluster."""
    busy = replace(fleet, watches=True, struck_at=SETTLE_SECONDS, seconds_after=1.0)
    idle = replace(busy, calls_per_second=0.0)
    return [idle, busy, replace(idle, slowness=2 * fleet.slowness)]


def watchers_table(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate the checks before a partition, and how soon the watches left the member."""
    rows = []
    for each in outcomes:
        fleet, moved = each.fleet, each.moved_after
        capacity = fleet.members / (SERVICE_SECONDS * fleet.slowness)
        rows.append(
            (
                f"{fleet.clients * fleet.calls_per_second:,.0f}",
                f"{capacity:,.0f}",
                f"{each.checks_before:,.0f}",
                f"{each.checks_before / capacity:.0%}",
                f"{median(moved):.1f} s / {max(moved):.1f} s" if moved else "-",
                f"{each.moved_needlessly:,}",
            )
        )
    return Table(
        "Idle watchers",
        (
            "Requests/s",
            "Capacity/s",
            "Checks/s",
            "Share of capacity",
            "Moved after, median / max",
            "Needless moves",
        ),
        rows,
        "Checks are counted in the 5 s before a follower is partitioned from its peers. A needless "
        "move takes a watch off a healthy member.",
    )
