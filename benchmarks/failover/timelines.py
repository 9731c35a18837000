"""Draws runs over time: the policies side by side for the docs, and each call of single runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from matplotlib.axes import Axes

from benchmarks.failover import faults
from benchmarks.failover.campaign import Campaign
from benchmarks.failover.faults import Fault
from benchmarks.failover.measures import BAD_SHARE_DURING, calls_of
from benchmarks.failover.run import Outcome
from benchmarks.failover.settings import ALL, POLICIES
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, FAULT, GROUND, ORANGE, RED, TEAL, VIOLET

TELLING: Final = {
    faults.HANG: "A follower hangs",
    faults.PARTITION: "A follower is cut off",
    faults.KILL_LEADER: "The leader is killed",
    faults.ROLLING_RESTART: "All restart in turn",
}
"""The faults that the policies are compared by."""
OTHERS: Final = (BLUE, TEAL, VIOLET)
"""The colours of the members that were not struck."""


def compare(campaign: Campaign, path: Path) -> Path | None:
    """Draw how many calls fail or are slow with each policy; None without a telling fault."""
    typical = {title: campaign.typical(fault) for fault, title in TELLING.items()}
    columns = {title: outcomes for title, outcomes in typical.items() if outcomes}
    names = [each.name for each in POLICIES if all(each.name in runs for runs in columns.values())]
    if not columns or not names:
        return None
    figure, rows = plots.grid(len(names), len(columns), 380, sharex="col", sharey=True)
    for title, plot in zip(columns, rows[0], strict=True):
        plot.set_title(title)
    for name, row in zip(names, rows, strict=True):
        for outcomes, plot in zip(columns.values(), row, strict=True):
            _draw_shares(plot, outcomes[name])
    plots.name_rows(rows, names)
    legend = {"failed": RED, "took over 250 ms": ORANGE, "the fault lasts": FAULT}
    plots.head(figure, "Calls that fail or are slow", legend)
    return plots.save(figure, path)


def _draw_shares(plot: Axes, outcome: Outcome) -> None:
    """Draw which share of the calls was bad over time, and write the share in all of the fault."""
    plot.axvspan(outcome.struck, outcome.undone, color=FAULT, linewidth=0)
    plots.show_seconds(plot, outcome.seconds)
    plots.show_bad_calls(plot, calls_of(outcome), outcome.seconds)
    meanwhile = BAD_SHARE_DURING.of(outcome)
    words = BAD_SHARE_DURING.text(meanwhile) if meanwhile else "none"
    said = plot.text(0.98, 0.9, words, transform=plot.transAxes, ha="right", va="top")
    said.set(weight="bold", bbox={"color": GROUND, "linewidth": 0, "pad": 1.5})


def draw_runs(campaign: Campaign, folder: Path) -> list[Path]:
    """Draw the typical run of each fault, call by call; return the paths."""
    runs = {fault: campaign.typical(fault) for fault in campaign.faults}
    return [_draw_run(fault, each, folder) for fault, each in runs.items() if each]


def _draw_run(fault: Fault, outcomes: Mapping[str, Outcome], folder: Path) -> Path:
    names = [each.name for each in ALL if each.name in outcomes]
    figure, rows = plots.grid(
        len(names), 1, 130 * len(names) + 60, width=1100, sharex=True, sharey=True
    )
    for name, (plot,) in zip(names, rows, strict=True):
        outcome = outcomes[name]
        plot.axvspan(outcome.struck, outcome.undone, color=FAULT, linewidth=0)
        plots.show_seconds(plot, outcome.seconds)
        if fault.calls:
            _draw_calls(plot, outcome)
        else:
            plot.eventplot([event.at for event in outcome.recording.watched], color=BLUE)
            plot.set_yticks([])
    plots.name_rows(rows, names)
    if fault.calls:
        legend = {"answered by the struck member": ORANGE, "by another": BLUE, "failed": RED}
    else:
        legend = {"an event of the watch": BLUE}
    plots.head(figure, fault.title, {**legend, "the fault lasts": FAULT})
    path = folder / f"{fault.name}.png"
    figure.savefig(path, dpi=144)
    return path


def _draw_calls(plot: Axes, outcome: Outcome) -> None:
    """Draw a dot for each call when it was due, by how long it took."""
    calls = calls_of(outcome)
    others: Sequence[str] = [each for each in outcome.members if each != outcome.victim]
    colours = {outcome.victim: ORANGE, **dict(zip(others, OTHERS, strict=False))}
    inks = [RED if call.error else colours.get(call.member, BLUE) for call in calls]
    milliseconds = [1000 * call.seconds for call in calls]
    plot.scatter([call.due for call in calls], milliseconds, s=6, c=inks, linewidths=0)
    plot.set_yscale("log")
    plot.yaxis.set_major_formatter("{x:g} ms")
