"""The report of ``--fault random``: totals for each policy, and the worst schedule."""

import shlex
import statistics
from pathlib import Path
from typing import Final

from rich.table import Table
from rich.text import Text

from .audit import violations
from .comparison import label, new_table
from .measures import FAILURE_RATE, LEASES_LOST, OUTAGE, duration, percent
from .plan import Plan
from .results import Results
from .scenario import Scenario
from .scenario_file import format_scenario

WORST_FILE: Final = "worst.toml"


def totals_table(plan: Plan, results: Results) -> Table:
    table = new_table(plan)
    table.add_column("Policy", overflow="fold")
    for name in ("Schedules", "Failed, mean", "Failed, worst", "Longest outage", "Lost leases"):
        table.add_column(name.replace(" ", "\n"), justify="right", no_wrap=True)
    for client in plan.clients:
        runs = [run for run in results.outcomes if run.client == client.name]
        if failed := FAILURE_RATE.values(runs):
            table.add_row(
                Text(label(client)),
                str(len(runs)),
                percent(statistics.fmean(failed)),
                percent(max(failed)),
                duration(max(OUTAGE.values(runs))),
                f"{sum(LEASES_LOST.values(runs)):g}",
            )
    return table


def worst_schedule(plan: Plan, results: Results) -> Scenario:
    """Return a schedule with an error, or else the worst one for the first judged policy."""
    with_errors = {run.fault for run in results.outcomes if violations(run.recording)}
    with_errors |= {run.fault for run in results.missing}

    def severity(scenario: Scenario) -> tuple[bool, list[float], list[float]]:
        runs = results.of(scenario.name, plan.judged[0])
        return scenario.name in with_errors, FAILURE_RATE.values(runs), OUTAGE.values(runs)

    return max(plan.faults, key=severity)


def save_schedule(plan: Plan, scenario: Scenario, output: Path) -> Path:
    """Write a scenario file that starts with the command that reproduces its results."""
    path = output / WORST_FILE
    command = ["pinwheel", "bench", "failover", "--simulate", f"--seed={plan.seed}"]
    command += [f"--scenario={path}", *([f"--config={plan.config}"] if plan.config else [])]
    command += ["--historical"] * plan.is_historical
    command += [f"--balancer={name}" for name in plan.balancers]
    comment = "".join(char if char.isprintable() else "?" for char in shlex.join(command))
    path.write_text(f"# {comment}\n{format_scenario(scenario)}", "utf-8")
    return path
