"""Tables of the fleet simulation."""

from collections.abc import Sequence
from typing import Final

from benchmarks.client.fleet.run import EVEN_WITHIN, RECOVERED_SHARE, WINDOW_SECONDS, Outcome
from etcd_pinwheel.benchmarks.reporting.tables import Table

RECOVERY_NOTE: Final = (
    f"Recovery lasts from the end of the fault until at most {RECOVERED_SHARE:.0%} of the requests "
    "fail in every second."
)


def seconds_or_never(seconds: float | None) -> str:
    return "never" if seconds is None else f"{seconds:g} s"


def callers_table(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate failed, slow and retried requests over the whole run."""
    return Table(
        "Requests",
        (
            "Fault",
            "Balancer",
            "Requests",
            "Failed",
            "Slow",
            "Retries",
            "Peak retries/s",
            "Recovery",
        ),
        [
            (
                each.fault.capitalize(),
                each.policy,
                f"{each.calls:,}",
                f"{each.failed:,} ({each.failed / each.calls:.2%})",
                f"{each.slow / each.calls:.2%}",
                f"{sum(each.retries):,}",
                f"{each.peak_retries:,}",
                seconds_or_never(each.seconds_until_recovered),
            )
            for each in outcomes
        ],
        f"A slow request succeeded after more than 250 ms. {RECOVERY_NOTE}",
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
            "Peak checks/s",
            "Rebalanced after",
        ),
        [
            (
                each.fault.capitalize(),
                each.policy,
                f"{each.connections_before:,}",
                f"{each.peak_load:.0%}",
                f"{each.peak_dials_after_recovery:,} / {each.peak_dials_elsewhere:,}",
                f"{each.peak_checks_after_recovery:,}",
                seconds_or_never(each.seconds_until_even),
            )
            for each in outcomes
        ],
        "Open connections are the cluster's total before the fault. Peak load is the busiest "
        f"member's request rate over {WINDOW_SECONDS} s, relative to an even share. Connections "
        "and checks are counted at the faulted member once it is back; those of any other member "
        "count from the start of the fault. The load is rebalanced once every follower is within "
        f'{EVEN_WITHIN:.0%} of their mean; "never" means not within the run.',
    )


def overview(outcomes: Sequence[Outcome]) -> Table:
    """Tabulate each balancer's worst results over all faults, for the manual."""
    rows, fleet = [], outcomes[0].fleet
    for policy in dict.fromkeys(each.policy for each in outcomes):
        runs = [each for each in outcomes if each.policy == policy]
        rows.append(
            (
                f"`{policy}`",
                f"{max(each.failed / each.calls for each in runs):.2%}",
                f"{max(each.slow / each.calls for each in runs):.1%}",
                f"{max(each.peak_load for each in runs):.0%}",
                fleet.extrapolated(max(each.peak_retries for each in runs)),
                fleet.extrapolated(max(each.peak_checks_after_recovery for each in runs)),
            )
        )
    return Table(
        f"{fleet.clients:,} clients, extrapolated to {fleet.extrapolated(fleet.clients)}",
        ("Balancer", "Failed", "Slow", "Peak load", "Peak retries/s", "Peak checks/s"),
        rows,
        f"The worst of the faults, each run once on {fleet.members} members. Slow requests took "
        "over 250 ms. Peak load is the busiest member's request rate relative to an even share. "
        "Checks are counted at the recovered member.",
    )


def title(outcome: Outcome) -> str:
    return f"{outcome.fault}: {outcome.policy}"
