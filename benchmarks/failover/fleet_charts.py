"""A fleet's load on the cluster over time, for the terminal and as an image."""

from collections.abc import Mapping, Sequence
from itertools import accumulate
from math import ceil
from pathlib import Path
from typing import Any, Final

from matplotlib.axes import Axes
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from rich.console import Console
from rich.text import Text

from ..reporting import plots
from . import fleet_measures
from .chart import add_title, any_text
from .clients import ClientSpec
from .comparison import label, measured
from .fleet_measures import RECOVERY_TIME, Increments, is_unserved, since_fault
from .plan import Plan
from .results import Outcome, Results

FLEET_CHART_FILE: Final = "fleet.svg"
BARS: Final = " ▁▂▃▄▅▆▇█"
ASCII_BARS: Final = " .:-=+*#@"
NAME_WIDTH: Final = 15
PEAK_WIDTH: Final = 12
COLORS: Final = (plots.ORANGE, plots.TEAL, plots.VIOLET, plots.BLUE, plots.RED, plots.INK)
DASHES: Final = ("-", "--", ":", "-.")


def _counts(run: Outcome) -> dict[str, Increments | None]:
    return {
        "RPCs": fleet_measures.rpcs(run),
        "Connections": fleet_measures.connections(run),
        "Logins": fleet_measures.logins(run),
        "Lost leases": [(at, 1) for at in run.recording.lost_leases],
    }


def _unserved(run: Outcome) -> Increments:
    return [(call.due, 1) for call in run.calls() if is_unserved(call)]


def _worst_runs(by_client: Mapping[ClientSpec, Sequence[Outcome]]) -> dict[str, Outcome]:
    """Return each policy's repeat with the slowest recovery."""
    return {
        label(client): max(runs, key=lambda run: RECOVERY_TIME.values([run]))
        for client, runs in by_client.items()
        if runs
    }


def _rates(increments: Increments, step_seconds: int, steps: int) -> list[float]:
    rates = [0.0] * steps
    for at, amount in increments:
        if 0 <= at < steps * step_seconds:
            rates[int(at / step_seconds)] += amount / step_seconds
    return rates


def terminal_chart(by_client: Mapping[ClientSpec, Sequence[Outcome]], console: Console) -> Text:
    """Draw a line of bars per policy and count. Each count has one scale for all policies."""
    runs = _worst_runs(by_client)
    seconds = max(run.seconds for run in runs.values())
    columns = max(console.width - NAME_WIDTH - PEAK_WIDTH, 10)
    step_seconds = ceil(seconds / columns)
    steps = ceil(seconds / step_seconds)
    width = columns // steps
    rates = {
        (policy, name): _rates(increments, step_seconds, steps)
        for policy, run in runs.items()
        for name, increments in {"Failed, late": _unserved(run), **_counts(run)}.items()
        if increments is not None
    }
    peaks = {name: max(max(rates[key]) for key in rates if key[1] == name) for _, name in rates}
    bars = ASCII_BARS if console.options.ascii_only else BARS
    chart = Text("Per second, for the whole fleet".ljust(NAME_WIDTH + steps * width))
    chart.append("Peak".rjust(PEAK_WIDTH - 4))
    for policy in runs:
        chart.append(f"\n{policy}", style="bold")
        for name, peak in peaks.items():
            if peak and (values := rates.get((policy, name))):
                heights = (ceil(value / peak * (len(bars) - 1)) for value in values)
                line = "".join(bars[height] * width for height in heights)
                chart.append(f"\n{f'  {name}':{NAME_WIDTH}}{line}")
                chart.append(f"{ceil(max(values)):>{PEAK_WIDTH - 4},}")
    faults = _fault_line(next(iter(runs.values())), step_seconds, steps, width)
    chart.append(f"\n{'Fault':{NAME_WIDTH}}{faults}")
    chart.append(f"\n{'':{NAME_WIDTH}}0 s{f'{steps * step_seconds} s':>{steps * width - 3}}")
    return chart


def _fault_line(run: Outcome, step_seconds: int, steps: int, width: int) -> str:
    def is_faulted(step: int) -> bool:
        start, end = step * step_seconds, (step + 1) * step_seconds
        return any(round(f.began, 1) < end and round(f.ended, 1) > start for f in run.injections)

    return "".join(("x" if is_faulted(step) else ".") * width for step in range(steps))


def draw_fleet_chart(plan: Plan, results: Results, path: Path) -> Path | None:
    """Write the chart as SVG and return its path, or None if no fleet was measured."""
    fleets = [each for each in measured(plan, results) if each[0].is_fleet]
    if not fleets:
        return None
    ((scenario, by_client),) = fleets  # a plan has at most one scenario file
    runs = _worst_runs(by_client)
    first = next(iter(runs.values()))
    with any_text():
        figure, rows = plots.grid(2, 2, 430, sharex=True)
        panels = dict(zip(_counts(first), (panel for row in rows for panel in row), strict=True))
        legend = []
        for number, (policy, run) in enumerate(runs.items()):
            color, dashes = COLORS[number % len(COLORS)], DASHES[number % len(DASHES)]
            style: dict[str, Any] = {"color": color, "linestyle": dashes}
            legend.append(Line2D([], [], label=policy, **style))
            for name, increments in _counts(run).items():
                if increments is not None:
                    panels[name].plot(*_totals(run, increments), drawstyle="steps-post", **style)
        for name, panel in panels.items():
            _frame(panel, f"{name} per client", first)
        source = f"With {plan.describe_settings()}; {plan.describe_clusters()}; {plan.server}"
        subtitle = f"Totals since the first fault. {source}; {scenario.workload.describe_rate()}"
        add_title(figure, scenario.title, plan, subtitle)
        fault = Patch(color=plots.FAULT, label="Fault active")
        figure.legend(handles=[*legend, fault], loc="outside lower center", ncols=3, handlelength=2)
        return plots.save(figure, path)


def _totals(run: Outcome, increments: Increments) -> tuple[list[float], list[float]]:
    """Return times and the totals per client, with few enough points for a small file."""
    counted = since_fault(run, increments)
    totals = accumulate(amount / run.recording.clients for _, amount in counted)
    points = {run.injected_at: 0.0}
    for (at, _), total in zip(counted, totals, strict=True):
        points[max(round(at, 1), run.injected_at)] = total
    points[run.seconds] = max(points.values())
    return list(points), list(points.values())


def _frame(panel: Axes, title: str, run: Outcome) -> None:
    panel.set_title(title)
    for fault in run.injections:
        panel.axvspan(fault.began, min(fault.ended, run.seconds), color=plots.FAULT, linewidth=0)
    plots.show_seconds(panel, run.seconds)
    top = max(panel.get_ylim()[1], 1.05)
    panel.set_ylim(-top / 40, top)
