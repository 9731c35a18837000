"""The chart: the outcome of requests over time, with a panel for each policy and fault."""

import warnings
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from textwrap import fill
from typing import Any, Final

import matplotlib
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.text import Annotation

from ..loadgen.stats import Call, longest_gap
from ..reporting import plots
from ..reporting.plots import STEP_SECONDS
from .comparison import cell, label_lines
from .measures import FAILURE_RATE, is_slow
from .observations import SLOW
from .plan import Plan
from .results import Injection, Outcome, Results

CHART_FILE: Final = "failover.svg"
SUCCEEDED: Final = "#bfdbfe"
FAULT_BAR: Final = "#cbd5e1"
PANEL_WIDTH: Final = 205
PANEL_HEIGHT: Final = 96
LABEL_WIDTH: Final = 135
LANE_HEIGHT: Final = 20
MAX_STEPS: Final = 240
LINE_HEIGHT: Final = 14
TITLE_CHARACTER_WIDTH: Final = 7.5
SUBTITLE_CHARACTER_WIDTH: Final = 6.0
LEADER_MARK: Final[dict[str, Any]] = {"marker": "v", "color": plots.VIOLET, "linestyle": ""}
LEASE_MARK: Final[dict[str, Any]] = {"marker": "X", "color": plots.INK, "linestyle": ""}


def draw_chart(plan: Plan, results: Results, path: Path) -> Path | None:
    """Write the chart as SVG and return its path, or None if no run had requests."""
    attempted = {run.fault for run in results.outcomes} | {run.fault for run in results.missing}
    scenarios = [each for each in plan.faults if each.has_requests and each.name in attempted]
    if not scenarios:
        return None
    with any_text():
        figure = _draw_figure(replace(plan, faults=scenarios), results)
        return plots.save(figure, path)


@contextmanager
def any_text() -> Iterator[None]:
    """Accept the user's titles. The browser draws them, so matplotlib's font does not matter."""
    with matplotlib.rc_context({"text.parse_math": False}), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing|Matplotlib currently does not support")
        yield


def _draw_figure(plan: Plan, results: Results) -> Figure:
    names = {scenario.name for scenario in plan.faults}
    outcomes = [run for run in results.outcomes if run.fault in names]
    heights = [PANEL_HEIGHT] * len(plan.clients)
    if has_timeline := len(names) == 1 and bool(outcomes) and len(outcomes[0].injections) > 1:
        heights.insert(0, LANE_HEIGHT * len(_lanes(outcomes[0].injections)))
    width = max(plots.WIDTH, LABEL_WIDTH + PANEL_WIDTH * len(names))
    length = int((width - LABEL_WIDTH) / len(names) / TITLE_CHARACTER_WIDTH)
    titles = [fill(scenario.title, length) for scenario in plan.faults]
    figure, rows = plots.grid(
        len(heights),
        len(names),
        150 + sum(heights) + LINE_HEIGHT * max(title.count("\n") for title in titles),
        width=width,
        sharex="col",
        height_ratios=heights,
    )
    if has_timeline:
        _draw_timeline(rows[0][0], outcomes[0])
    panels = rows[-len(plan.clients) :]
    missing = Counter((run.fault, run.client) for run in results.missing)
    for column, scenario in enumerate(plan.faults):
        rows[0][column].set_title(titles[column])
        rows[-1][column].set_xlabel("Time since the load began", color=plots.PALE)
        seconds = (run.seconds for run in outcomes if run.fault == scenario.name)
        plots.show_seconds(rows[-1][column], max(seconds, default=scenario.load_seconds()))
        for row, client in zip(panels, plan.clients, strict=True):
            key = scenario.name, client.name
            _draw_panel(row[column], plan, results.of(*key), missing[key])
            row[column].tick_params(labelleft=not column)
    plots.name_rows(panels, ["\n".join(label_lines(client)) for client in plan.clients])
    add_title(figure, "Share of requests by outcome", plan, _describe_source(plan, outcomes))
    legend = _legend(plan, outcomes)
    columns = len(legend) if len(legend) < 6 else 4
    figure.legend(handles=legend, loc="outside lower center", ncols=columns, handlelength=1.6)
    return figure


def add_title(figure: Figure, text: str, plan: Plan, subtitle: str) -> None:
    mode = f" (simulated, seed {plan.seed})" if plan.is_simulated else ""
    subtitle = fill(subtitle, int(round(figure.bbox.width) / SUBTITLE_CHARACTER_WIDTH))
    room = "\n" * len(subtitle.splitlines())
    title = figure.suptitle(f"{text}{mode}{room}", x=0.01, ha="left")
    figure.add_artist(Annotation(subtitle, (0, 0.1), xycoords=title, color=plots.PALE))


def _describe_source(plan: Plan, outcomes: Sequence[Outcome]) -> str:
    runs = 1 + max((outcome.repeat for outcome in outcomes), default=0)
    rate = plan.faults[0].workload.describe_rate()
    shown = "the worst" if plan.has_thresholds else "medians"
    repeats = f"; labels are {shown} of {runs} runs" if runs > 1 else ""
    if plan.is_external:
        return rate
    cluster = f"{plan.describe_clusters()}; {plan.server}"
    return f"With {plan.describe_settings()}; {cluster}; {rate}{repeats}"


def _legend(plan: Plan, outcomes: Sequence[Outcome]) -> list[Artist]:
    legend: list[Artist] = [
        Patch(color=SUCCEEDED, label="Succeeded"),
        Patch(color=plots.ORANGE, label=f"Succeeded, but took {SLOW}"),
        Patch(color=plots.RED, label="Failed"),
    ]
    if any(run.injected_at for run in outcomes):
        legend.append(Line2D([], [], color=plots.INK, linestyle="--", label="Fault begins"))
    if any(run.recovered_at < run.seconds for run in outcomes):
        legend.append(Line2D([], [], color=plots.INK, linestyle=":", label="Fault ends"))
    if any(run.leader_changes for run in outcomes):
        legend.append(Line2D([], [], label="New leader", **LEADER_MARK))
    if any(run.recording.lost_leases for run in outcomes):
        legend.append(Line2D([], [], label="Lease lost", **LEASE_MARK))
    if any(client.is_configured for client in plan.clients):
        legend.append(Line2D([], [], linestyle="", label="* Your policy"))
    return legend


def _lanes(injections: Sequence[Injection]) -> list[list[Injection]]:
    """Group the faults into rows, each with faults of one kind that do not overlap."""
    lanes: list[list[Injection]] = []
    for fault in injections:
        for lane in lanes:
            if lane[-1].kind == fault.kind and lane[-1].ended <= fault.began:
                lane.append(fault)
                break
        else:
            lanes.append([fault])
    return lanes


def _draw_timeline(panel: Axes, run: Outcome) -> None:
    """Draw when each fault of the first repeat was active, and on which members."""
    lanes = _lanes(run.injections)
    for row, lane in enumerate(lanes):
        for fault in (each for each in lane if each.began < run.seconds):
            seconds = max(fault.ended - fault.began, run.seconds / 200)  # a brief one stays visible
            panel.barh(row, seconds, left=fault.began, height=0.85, color=FAULT_BAR)
            text = (
                f"\N{NO-BREAK SPACE}{', '.join(fault.members)}{' (failed)' if fault.error else ''}"
            )
            panel.text(fault.began, row, text, va="center", fontsize=9, clip_on=True)
    panel.set_yticks(range(len(lanes)), [lane[0].kind for lane in lanes], color=plots.INK)
    panel.set_ylim(len(lanes) - 0.5, -0.5)
    panel.grid(visible=False)


def shares(
    calls: Sequence[Call], step_seconds: float = STEP_SECONDS
) -> tuple[list[float], list[float]]:
    """Return the percentages of failed and of slow requests in each step, by when they were due."""
    steps: defaultdict[int, list[Call]] = defaultdict(list)
    for call in calls:
        steps[int(call.due / step_seconds)].append(call)
    groups = [steps[step] for step in range(max(steps) + 1)]
    failed = [100 * sum(bool(call.error) for call in each) / (len(each) or 1) for each in groups]
    slow = [100 * sum(map(is_slow, each)) / (len(each) or 1) for each in groups]
    return failed, slow


def _draw_panel(panel: Axes, plan: Plan, outcomes: Sequence[Outcome], missing: int) -> None:
    panel.set_ylim(0, 145)  # the room above 100% holds the marks and the label
    panel.set_yticks([0, 50, 100], ["0%", "50%", "100%"])
    calls = [call for run in outcomes for call in run.calls()]
    if missing or not calls:
        text = f"{missing} of {missing + len(outcomes)} runs " * bool(calls) + "not measured"
        box = {"facecolor": "white", "edgecolor": plots.RED}
        panel.text(0.5, 0.4, text, transform=panel.transAxes, ha="center", bbox=box)
    if not calls:
        return
    first, seconds = outcomes[0], max(run.seconds for run in outcomes)
    # A step without requests would look like a success.
    step_seconds = max(STEP_SECONDS, seconds / MAX_STEPS, longest_gap(call.due for call in calls))
    failed, slow = shares(calls, step_seconds)
    edges = [step_seconds * step for step in range(len(failed) + 1)]
    degraded = [sum(pair) for pair in zip(failed, slow, strict=True)]
    panel.stairs([100], [0, edges[-1]], fill=True, color=SUCCEEDED)
    panel.stairs(degraded, edges, fill=True, color=plots.ORANGE)
    panel.stairs(failed, edges, fill=True, color=plots.RED)
    if first.injected_at:
        panel.vlines(first.injected_at, 0, 118, color=plots.INK, linestyles="--", linewidth=1)
    if first.recovered_at < first.seconds:
        panel.vlines(first.recovered_at, 0, 100, color=plots.INK, linestyles=":", linewidth=1)
    elected = [at for run in outcomes for at in run.leader_changes]
    lost = [at for run in outcomes for at in run.recording.lost_leases]
    for times, mark in ((elected, LEADER_MARK), (lost, LEASE_MARK)):
        for at in times:  # the last requests outlast the load
            panel.plot(min(at, seconds), 109, clip_on=False, **mark)
    rate = cell(plan, FAILURE_RATE, outcomes)
    panel.text(seconds, 120, f"{rate} failed", ha="right", va="bottom", weight="bold")
