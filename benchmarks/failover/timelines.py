"""Detailed timelines for ``--claims``: one image per fault, with a dot for every request."""

from collections.abc import Sequence
from pathlib import Path

from matplotlib.axes import Axes

from ..reporting import plots
from ..reporting.plots import BLUE, FAULT, ORANGE, RED
from .measures import DEGRADED
from .plan import Plan
from .results import Outcome, Results
from .scenario import Scenario


def draw_timelines(plan: Plan, results: Results, directory: Path) -> None:
    """Draw the typical run of each fault."""
    for fault in plan.faults:
        if outcomes := typical_run(results, fault):
            _draw_run(fault, outcomes, directory / f"{fault.name}.png")


def typical_run(results: Results, fault: Scenario) -> list[Outcome]:
    """Return the outcomes of the complete repeat with the median share of degraded requests."""
    repeats: dict[int, list[Outcome]] = {}
    for outcome in results.outcomes:
        if outcome.fault == fault.name:
            repeats.setdefault(outcome.repeat, []).append(outcome)
    if not repeats:
        return []
    most = max(map(len, repeats.values()))
    complete = [outcomes for outcomes in repeats.values() if len(outcomes) == most]
    complete.sort(key=lambda outcomes: sum(DEGRADED.values(outcomes)))
    return complete[(len(complete) - 1) // 2]


def _draw_run(fault: Scenario, outcomes: Sequence[Outcome], path: Path) -> None:
    height = 130 * len(outcomes) + 60
    figure, rows = plots.grid(len(outcomes), 1, height, width=1100, sharex=True, sharey=True)
    for outcome, (panel,) in zip(outcomes, rows, strict=True):
        panel.axvspan(outcome.injected_at, outcome.recovered_at, color=FAULT, linewidth=0)
        plots.show_seconds(panel, outcome.seconds)
        if fault.has_requests:
            _draw_latencies(panel, outcome)
        else:
            panel.eventplot([event.at for event in outcome.recording.watched or ()], color=BLUE)
            panel.set_yticks([])
    plots.name_rows(rows, [outcome.client for outcome in outcomes])
    legend = {"Watch event": BLUE}
    if fault.has_requests:
        legend = {"Served by the faulted member": ORANGE, "Served by another": BLUE, "Failed": RED}
    plots.head(figure, fault.title, {**legend, "Fault active": FAULT})
    figure.savefig(path, dpi=144)


def _draw_latencies(panel: Axes, outcome: Outcome) -> None:
    calls = outcome.calls()
    colors = [
        RED if call.error else ORANGE if call.member == outcome.faulted else BLUE for call in calls
    ]
    milliseconds = [1000 * call.seconds for call in calls]
    panel.scatter([call.due for call in calls], milliseconds, s=6, c=colors, linewidths=0)
    panel.set_yscale("log")
    panel.yaxis.set_major_formatter("{x:g} ms")
