"""Timeline chart of each scenario: its steps, failed writes and time without a leader."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final

from matplotlib.axes import Axes

from benchmarks.server.membership.testbed import Record
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import INK, ORANGE, PALE, RED

LABEL_SPAN: Final = 0.35
"""Steps within this fraction of a run share one label."""


def draw(path: Path, title: str, runs: Mapping[str, tuple[Record, Record]]) -> Path:
    """Draw one row per scenario, with the voter on the left and the learner on the right."""
    figure, rows = plots.grid(len(runs), 2, 90 * len(runs) + 50, sharey=True)
    for records, row in zip(runs.values(), rows, strict=True):
        for record, plot in zip(records, row, strict=True):
            _draw(plot, record)
    for heading, plot in zip(("Added as a voter", "Added as a learner"), rows[0], strict=True):
        plot.set_title(heading, pad=18)
    plots.name_rows(rows, list(runs))
    figure.supxlabel("Time since the start of the run", size=10)
    figure.supylabel("Share of writes", size=10)
    legend = {"failed writes": RED, "slow writes (over 250 ms)": ORANGE, "no leader": INK}
    plots.head(figure, title, legend)
    return plots.save(figure, path)


def _draw(plot: Axes, record: Record) -> None:
    seconds = max((write.due for write in record.writes), default=1.0)
    for (before, led), (after, _) in pairwise(record.looks):
        if not led:
            plot.hlines(-12, before, after, color=INK, linewidth=5)
    plots.show_seconds(plot, seconds)
    plots.show_bad_calls(plot, record.writes, seconds)
    plot.set_ylim(-20, 100)
    for when, _ in record.marks:
        plot.axvline(when, color=PALE, linewidth=0.8)
    for when, words in _labels(record.marks, LABEL_SPAN * seconds):
        side = "right" if when > 0.8 * seconds else "left"
        plot.text(when, 104, words, color=PALE, ha=side, size=9)
    if record.refused:
        plot.text(seconds / 2, 50, f"rejected: {record.refused}", ha="center", va="center")


def _labels(marks: Sequence[tuple[float, str]], seconds: float) -> Iterator[tuple[float, str]]:
    """Yield the time and label of each step, merging steps within ``seconds`` of the first."""
    since, words = 0.0, list[str]()
    for when, what in marks:
        if words and when - since > seconds:
            yield since, ", ".join(words)
            words = []
        since = since if words else when
        words.append(what)
    if words:
        yield since, ", ".join(words)
