"""Tables of the fleet simulation."""

from __future__ import annotations

from collections.abc import Sequence

from benchmarks.client.fleet.run import EVEN_SECONDS, EVEN_WITHIN, Outcome
from benchmarks.support.report import span
from etcd_pinwheel.benchmarks.reporting.tables import Table


def callers_table(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate failed, slow and retried requests over the whole run."""
    return Table(
        "Requests",
        ("Fault", "Balancer", "Requests", "Failed", "Slow", "Retries", "Peak retries/s"),
        [
            (
                each.fault.capitalize(),
                each.policy,
                f"{each.calls:,}",
                f"{each.failed:,} ({each.failed / each.calls:.2%})",
                f"{each.slow / each.calls:.2%}",
                f"{sum(each.retries):,}",
                f"{each.peak_retries:,}",
            )
            for each in outcomes
        ],
        "A slow request succeeded after more than 250 ms.",
    )


def members_table(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate the load on the members."""
    return Table(
        "Load on the members",
        (
            "Fault",
            "Balancer",
            "Open connections",
            "Peak load",
            "Peak connects/s, faulted / other",
            "Peak probes/s",
            "Rebalanced after",
        ),
        [
            (
                each.fault.capitalize(),
                each.policy,
                f"{each.connections_before:,}",
                f"{each.peak_load:.0%}",
                f"{each.peak_dials_after_recovery:,} / {each.peak_dials_elsewhere:,}",
                f"{each.peak_probes_after_recovery:,}",
                "never" if each.seconds_until_even is None else f"{each.seconds_until_even:g} s",
            )
            for each in outcomes
        ],
        "Open connections are the cluster's total before the fault. Peak load is the busiest "
        "member's request rate relative to an even share. Connection attempts and probes are "
        "counted at the faulted member once it is back; attempts at any other member count from "
        "the start of the fault. The load is rebalanced once every follower stays within "
        f"{EVEN_WITHIN:.0%} of their mean for {EVEN_SECONDS} s after the fault ends; "
        '"never" means not within the run.',
    )


def overview(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate each balancer's range over all faults, for the manual."""
    rows = []
    for policy in dict.fromkeys(each.policy for each in outcomes):
        runs = [each for each in outcomes if each.policy == policy]
        rows.append(
            (
                f"`{policy}`",
                span((each.failed / each.calls for each in runs), ".2%"),
                span((each.slow / each.calls for each in runs), ".2%"),
                span((each.peak_retries for each in runs), ","),
                span((each.peak_probes_after_recovery for each in runs), ","),
                span((each.peak_load for each in runs), ".0%"),
            )
        )
    fleet = outcomes[0].fleet
    slowed = "" if fleet.slowness == 1 else f" (slowness {fleet.slowness:g})"
    return Table(
        f"{fleet.clients:,} clients, {fleet.members} members{slowed}",
        ("Balancer", "Failed", "Slow", "Peak retries/s", "Peak probes/s", "Peak load"),
        rows,
        f"Ranges over the faults, one run each with seed {fleet.seed}. Slow requests took over "
        "250 ms. Probes are counted at the recovered member. Peak load is the busiest member's "
        "request rate relative to an even share.",
    )


def title(outcome: Outcome) -> str:
    return f"{outcome.fault}: {outcome.policy}"
