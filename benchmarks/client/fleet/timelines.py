"""Timeline charts of the fleet simulation: one row per balancer, one column per fault."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from matplotlib.axes import Axes

from benchmarks.client.fleet.run import Outcome
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, FAULT, ORANGE, PALE, RED, TEAL, VIOLET

MEMBERS: Final = {"faulted member": RED, "other members": BLUE}


@dataclass(frozen=True, slots=True)
class Chart:
    """The labels of a chart and the function that draws one of its panels."""

    title: str
    y_label: str
    draw_panel: Callable[[Axes, Outcome], None]
    legend: Mapping[str, str]


def draw(folder: Path, outcomes: Sequence[Outcome]) -> list[Path]:
    """Chart the members' requests, their connections, and the clients' retries and checks."""
    charts = {
        "fleet-picks": Chart(
            "Request rate",
            "Requests per second per member",
            _picks,
            {**MEMBERS, "even share": PALE, "rebalanced": TEAL},
        ),
        "fleet-connections": Chart(
            "Connections",
            "Open connections per member; new ones per second",
            _connections,
            {**MEMBERS, "new connections (cluster)": ORANGE},
        ),
        "fleet-added": Chart(
            "Retries and checks",
            "Requests per second, whole cluster",
            _added,
            {"retries": ORANGE, "checks": VIOLET},
        ),
    }
    return [_draw(folder / f"{name}.svg", outcomes, chart) for name, chart in charts.items()]


def _draw(path: Path, outcomes: Sequence[Outcome], chart: Chart) -> Path:
    policies = list(dict.fromkeys(each.policy for each in outcomes))
    faults = list(dict.fromkeys(each.fault for each in outcomes))
    figure, rows = plots.grid(len(policies), len(faults), 400, sharex="col", sharey=True)
    for each in outcomes:
        plot = rows[policies.index(each.policy)][faults.index(each.fault)]
        plot.axvspan(each.injected_at, each.repaired_at, color=FAULT, linewidth=0)
        plots.show_seconds(plot, len(each.retries) - 1)
        plot.yaxis.set_major_formatter("{x:,.0f}")
        chart.draw_panel(plot, each)
    for fault, plot in zip(faults, rows[0], strict=True):
        plot.set_title(fault.capitalize())
    plots.name_rows(rows, policies)
    figure.supxlabel("Simulated time", size=10)
    figure.supylabel(chart.y_label, size=10)
    plots.head(figure, chart.title, {**chart.legend, "fault active": FAULT})
    return plots.save(figure, path)


def _picks(plot: Axes, outcome: Outcome) -> None:
    _members(plot, outcome.picks)
    plot.axhline(outcome.fleet.even_picks, color=PALE, linestyle=":", linewidth=1)
    if (seconds := outcome.seconds_until_even) is not None:
        plot.axvline(outcome.repaired_at + seconds, color=TEAL)


def _connections(plot: Axes, outcome: Outcome) -> None:
    _members(plot, outcome.held)
    plot.plot(_sums(outcome.dials), color=ORANGE)


def _added(plot: Axes, outcome: Outcome) -> None:
    plot.plot(_sums(outcome.checks), color=VIOLET)
    plot.plot(outcome.retries, color=ORANGE)


def _members(plot: Axes, members: Sequence[Sequence[int]]) -> None:
    """Draw the faulted member, which is the first, and the range of all others."""
    faulted, *others = members
    least = [min(second) for second in zip(*others, strict=True)]
    most = [max(second) for second in zip(*others, strict=True)]
    plot.fill_between(range(len(faulted)), least, most, color=BLUE, alpha=0.5, linewidth=0)
    plot.plot(most, color=BLUE, linewidth=0.8)
    plot.plot(faulted, color=RED)


def _sums(members: Sequence[Sequence[int]]) -> list[int]:
    """Return the sums over all members, by second."""
    return [sum(second) for second in zip(*members, strict=True)]
