"""Draws the fleet over time: a row for each policy, a column for each fault."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Final

from matplotlib.axes import Axes

from benchmarks.fleet.run import Outcome
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, FAULT, ORANGE, PALE, RED, TEAL, VIOLET

MEMBERS: Final = {"the struck member": RED, "the others, least to most": BLUE}


def draw(folder: Path, outcomes: Sequence[Outcome]) -> list[Path]:
    """Draw what the members get: calls, connections, and what clients send in addition."""
    drawn: Mapping[str, tuple[str, Callable[[Axes, Outcome], None], Mapping[str, str]]] = {
        "fleet-picks": ("Picks a second", _picks, {**MEMBERS, "even from here on": TEAL}),
        "fleet-connections": (
            "Connections",
            _connections,
            {**MEMBERS, "attempts a second": ORANGE},
        ),
        "fleet-added": ("Added a second", _added, {"retries": ORANGE, "probes": VIOLET}),
    }
    return [_draw(folder / f"{name}.svg", outcomes, *how) for name, how in drawn.items()]


def _draw(
    path: Path,
    outcomes: Sequence[Outcome],
    title: str,
    marks: Callable[[Axes, Outcome], None],
    legend: Mapping[str, str],
) -> Path:
    policies = list(dict.fromkeys(each.policy for each in outcomes))
    faults = list(dict.fromkeys(each.fault for each in outcomes))
    figure, rows = plots.grid(len(policies), len(faults), 380, sharex="col", sharey=True)
    for each in outcomes:
        plot = rows[policies.index(each.policy)][faults.index(each.fault)]
        plot.axvspan(each.struck_at, each.undone_at, color=FAULT, linewidth=0)
        plots.show_seconds(plot, len(each.retries) - 1)
        plot.yaxis.set_major_formatter("{x:,.0f}")
        marks(plot, each)
    for fault, plot in zip(faults, rows[0], strict=True):
        plot.set_title(fault)
    plots.name_rows(rows, policies)
    plots.head(figure, title, {**legend, "the fault lasts": FAULT})
    return plots.save(figure, path)


def _picks(plot: Axes, outcome: Outcome) -> None:
    _members(plot, outcome.picks)
    plot.axhline(outcome.fleet.even_picks, color=PALE, linestyle=":", linewidth=1)
    if (seconds := outcome.seconds_until_even) is not None:
        plot.axvline(outcome.undone_at + seconds, color=TEAL)


def _connections(plot: Axes, outcome: Outcome) -> None:
    _members(plot, outcome.held)
    plot.plot(_sums(outcome.dials), color=ORANGE)


def _added(plot: Axes, outcome: Outcome) -> None:
    plot.plot(_sums(outcome.probes), color=VIOLET)
    plot.plot(outcome.retries, color=ORANGE)


def _members(plot: Axes, members: Sequence[Sequence[int]]) -> None:
    """Draw the struck member, which is the first, and the range of all others."""
    struck, *others = members
    least = [min(second) for second in zip(*others, strict=True)]
    most = [max(second) for second in zip(*others, strict=True)]
    plot.fill_between(range(len(struck)), least, most, color=BLUE, alpha=0.5, linewidth=0)
    plot.plot(most, color=BLUE, linewidth=0.8)
    plot.plot(struck, color=RED)


def _sums(members: Sequence[Sequence[int]]) -> list[int]:
    """Return the sums over all members, by second."""
    return [sum(second) for second in zip(*members, strict=True)]
