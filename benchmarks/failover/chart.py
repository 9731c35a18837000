"""The chart: the outcome of requests over time, with a panel for each policy and fault."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from textwrap import fill
from typing import Final

from matplotlib.axes import Axes
from matplotlib.lines import Line2D
from matplotlib.patches import Patch

from ...loadgen.stats import Call
from ..reporting import plots
from ..reporting.plots import STEP_SECONDS
from .comparison import label, measured
from .measures import FAILURE_RATE, is_slow
from .observations import SLOW
from .plan import Plan
from .results import Outcome, Results

SUCCEEDED: Final = "#bfdbfe"
PANEL_WIDTH: Final = 205
PANEL_HEIGHT: Final = 88
LABEL_WIDTH: Final = 135


def draw_chart(plan: Plan, results: Results, path: Path) -> Path | None:
    """Write the chart as SVG and return its path, or None if no request was recorded."""
    columns = [each for each in measured(plan, results) if each[0].has_requests]
    if not columns:
        return None
    width = max(plots.WIDTH, LABEL_WIDTH + PANEL_WIDTH * len(columns))
    height = 120 + PANEL_HEIGHT * len(plan.clients)
    figure, rows = plots.grid(
        len(plan.clients), len(columns), height, width=width, sharex="col", sharey=True
    )
    for column, (fault, by_client) in enumerate(columns):
        rows[0][column].set_title(fault.title)
        rows[-1][column].set_xlabel("Time since the load began", color=plots.PALE)
        for row, outcomes in zip(rows, by_client.values(), strict=True):
            _draw_panel(row[column], outcomes)
    plots.name_rows(rows, [fill(label(client), 16) for client in plan.clients])
    runs = 1 + max(outcome.repeat for outcome in results.outcomes)
    source = plan.server + (f", {runs} runs; labels are medians" if runs > 1 else "")
    figure.suptitle(f"Share of requests by outcome ({source})", x=0.01, ha="left")
    legend = [
        Patch(color=SUCCEEDED, label="Succeeded"),
        Patch(color=plots.ORANGE, label=f"Succeeded, but took {SLOW}"),
        Patch(color=plots.RED, label="Failed"),
        Line2D([], [], color=plots.INK, linestyle="--", label="Fault begins"),
    ]
    if any(run.recovered_at < run.seconds for run in results.outcomes):
        legend.append(Line2D([], [], color=plots.INK, linestyle=":", label="Fault ends"))
    if any(client.is_configured for client in plan.clients):
        legend.append(Line2D([], [], linestyle="", label="* Your policy"))
    figure.legend(handles=legend, loc="outside lower center", ncols=len(legend), handlelength=1.6)
    return plots.save(figure, path)


def shares(calls: Sequence[Call]) -> tuple[list[float], list[float]]:
    """Return the percentages of failed and of slow requests in each step, by when they were due."""
    steps: defaultdict[int, list[Call]] = defaultdict(list)
    for call in calls:
        steps[int(call.due / STEP_SECONDS)].append(call)
    groups = [steps[step] for step in range(max(steps) + 1)]
    failed = [100 * sum(bool(call.error) for call in each) / (len(each) or 1) for each in groups]
    slow = [100 * sum(map(is_slow, each)) / (len(each) or 1) for each in groups]
    return failed, slow


def _draw_panel(panel: Axes, outcomes: Sequence[Outcome]) -> None:
    panel.set_ylim(0, 125)  # the room above 100% holds the label
    panel.set_yticks([0, 50, 100], ["0%", "50%", "100%"])
    if not outcomes:
        panel.text(0.5, 0.4, "not measured", transform=panel.transAxes, ha="center")
        return
    failed, slow = shares([call for run in outcomes for call in run.calls()])
    edges = [STEP_SECONDS * step for step in range(len(failed) + 1)]
    degraded = [sum(pair) for pair in zip(failed, slow, strict=True)]
    panel.stairs([100], [0, edges[-1]], fill=True, color=SUCCEEDED)
    panel.stairs(degraded, edges, fill=True, color=plots.ORANGE)
    panel.stairs(failed, edges, fill=True, color=plots.RED)
    first = outcomes[0]
    panel.vlines(first.injected_at, 0, 118, color=plots.INK, linestyles="--", linewidth=1)
    if first.recovered_at < first.seconds:
        panel.vlines(first.recovered_at, 0, 100, color=plots.INK, linestyles=":", linewidth=1)
    seconds = max(run.seconds for run in outcomes)
    plots.show_seconds(panel, seconds)
    rate = FAILURE_RATE.median(FAILURE_RATE.values(outcomes))
    panel.text(seconds, 103, f"{rate} failed", ha="right", va="bottom", weight="bold")
