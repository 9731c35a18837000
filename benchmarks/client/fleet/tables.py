"""Tables and summary of the fleet simulation."""

from __future__ import annotations

from collections.abc import Sequence

from benchmarks.client.fleet.run import EVEN_SECONDS, EVEN_WITHIN, Outcome
from benchmarks.support import pages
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


def summary(outcomes: Sequence[Outcome]) -> str:
    """Summarize each balancer's share of failed requests over all faults."""
    shares: dict[str, list[float]] = {}
    for each in outcomes:
        shares.setdefault(each.policy, []).append(each.failed / each.calls)
    ranges = ", ".join(f"{span(found, '.2%')} with `{policy}`" for policy, found in shares.items())
    fleet = outcomes[0].fleet
    return (
        f"In a simulation of {fleet.clients:,} clients and {fleet.members} members in which one "
        f"member fails, the share of failed requests depends on the fault and the balancer: "
        f"{ranges}."
    )


def blocks(outcomes: Sequence[Outcome], date: str) -> dict[str, str]:
    """Return the generated text of docs/benchmarks/fleet.md by topic."""
    fleet = outcomes[0].fleet
    facts = {
        "date": date,
        "clients": f"{fleet.clients:,}",
        "members": str(fleet.members),
        "slowness": f"{fleet.slowness:g}",
        "seed": str(fleet.seed),
    }
    return {
        "fleet-summary": summary(outcomes),
        **pages.blocks("fleet", facts, [callers_table(outcomes), members_table(outcomes)]),
    }


def title(outcome: Outcome) -> str:
    return f"{outcome.fault}: {outcome.policy}"
