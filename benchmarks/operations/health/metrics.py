"""The chart of the key metrics, with one row per metric and one column per fault."""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import Final

from matplotlib.axes import Axes

from benchmarks.operations.health.incidents import Incident
from benchmarks.operations.health.scrape import Recording, Scrape, by_member, quantile, total
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, FAULT, ORANGE, PALE, RED, TEAL

WINDOW: Final = 4
"""The number of scrapes that each rate and percentile covers."""
OTHERS: Final = (BLUE, TEAL)

Values = Sequence[tuple[float, float | None]]
"""Pairs of time and value. The value is None where it is missing."""


@dataclass(frozen=True, slots=True)
class Row:
    """A charted metric and its axis."""

    title: str
    metric: str
    values: Callable[[Sequence[Scrape]], Values]
    ticks: tuple[tuple[float, str], ...]
    """Tick values and labels, in ascending order."""
    limit: float | None = None
    """The threshold above which the metric is unhealthy."""
    is_log: bool = False


def gauge(name: str) -> Callable[[Sequence[Scrape]], Values]:
    return lambda scrapes: [
        (each.at, None if each.values is None else total(each.values, name)) for each in scrapes
    ]


def increase(name: str) -> Callable[[Sequence[Scrape]], Values]:
    """Return a function for a counter's increase since the first scrape, allowing for resets."""

    def grown(scrapes: Sequence[Scrape]) -> Values:
        found: list[tuple[float, float | None]] = []
        sum_, last = 0.0, None
        for each in scrapes:
            if each.values is None:
                found.append((each.at, None))
                continue
            now = total(each.values, name)
            sum_ += 0.0 if last is None else now - last if now >= last else now
            last = now
            found.append((each.at, sum_))
        return found

    return grown


def _pairs(scrapes: Sequence[Scrape]) -> Iterator[tuple[Scrape, Scrape]]:
    return zip(scrapes, scrapes[WINDOW:], strict=False)


def rate(name: str) -> Callable[[Sequence[Scrape]], Values]:
    return lambda scrapes: [
        (
            after.at,
            None
            if before.values is None or after.values is None
            else (total(after.values, name) - total(before.values, name)) / (after.at - before.at),
        )
        for before, after in _pairs(scrapes)
    ]


def p99(name: str) -> Callable[[Sequence[Scrape]], Values]:
    """Return a function for a histogram's 99th percentile, in seconds."""
    return lambda scrapes: [
        (
            after.at,
            None
            if before.values is None or after.values is None
            else quantile(before.values, after.values, name),
        )
        for before, after in _pairs(scrapes)
    ]


def share_of_quota(scrapes: Sequence[Scrape]) -> Values:
    size, quota = "etcd_mvcc_db_total_size_in_bytes", "etcd_server_quota_backend_bytes"
    return [
        (
            each.at,
            None if each.values is None else total(each.values, size) / total(each.values, quota),
        )
        for each in scrapes
    ]


ROWS: Final = (
    Row(
        "Leader changes",
        "etcd_server_leader_changes_seen_total",
        increase("etcd_server_leader_changes_seen_total"),
        ((0, "0"), (1, "1"), (2, "2")),
    ),
    Row(
        "Proposals applied per second",
        "etcd_server_proposals_applied_total",
        rate("etcd_server_proposals_applied_total"),
        ((1, "0"), (10, "10"), (100, "100"), (2000, "")),
        is_log=True,
    ),
    Row(
        "Pending proposals",
        "etcd_server_proposals_pending",
        gauge("etcd_server_proposals_pending"),
        ((1, "0"), (10, "10"), (100, "100"), (400, "")),
        is_log=True,
    ),
    Row(
        "Failed proposals",
        "etcd_server_proposals_failed_total",
        increase("etcd_server_proposals_failed_total"),
        ((0, "0"), (10, "10"), (20, "20")),
    ),
    Row(
        "Slow applies",
        "etcd_server_slow_apply_total",
        increase("etcd_server_slow_apply_total"),
        ((0, "0"), (5, "5"), (10, "10")),
    ),
    Row(
        "WAL fsync latency, p99",
        "etcd_disk_wal_fsync_duration_seconds",
        p99("etcd_disk_wal_fsync_duration_seconds"),
        ((0.001, "1 ms"), (0.01, "10 ms"), (0.1, "0.1 s"), (1.1, "")),
        limit=0.01,
        is_log=True,
    ),
    Row(
        "Quota usage",
        "etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes",
        share_of_quota,
        ((0, "0"), (0.8, "80%"), (1.1, "")),
        limit=0.8,
    ),
)


def draw(path: Path, title: str, records: Mapping[Incident, Recording], caption: str) -> Path:
    """Chart all recordings on shared axes, with ``caption`` underneath."""
    height = 75 * len(ROWS) + 110
    heights = [0.7, *(1 for _ in ROWS)]
    figure, (states, *rows) = plots.grid(
        len(ROWS) + 1, len(records), height, sharex="col", sharey="row", height_ratios=heights
    )
    for (fault, record), plot, *below in zip(records.items(), states, *rows, strict=True):
        plot.set_title(f"{fault.heading}\n", size=9)
        for each in (plot, *below):
            each.axvspan(record.injected_at, record.recovered_at, color=FAULT, linewidth=0)
            plots.show_seconds(each, record.seconds)
        _draw_states(plot, record)
        for row, each in zip(ROWS, below, strict=True):
            _draw_row(each, row, record)
    states[0].set_yticks([])
    states[0].set_title(f"{states[0].get_title('left')}Up, and has a leader", size=9)
    _name_metric(states[-1], "up, etcd_server_has_leader")
    for row, (first, *_, last) in zip(ROWS, rows, strict=True):
        first.set_title(row.title, size=9)
        _name_metric(last, row.metric)
    legend = {"faulted or leader": ORANGE, "others": BLUE, "no leader, threshold": RED}
    plots.head(figure, title, {**legend, "fault active": FAULT})
    figure.supxlabel(caption, x=0.01, ha="left", size=9, color=PALE)
    return plots.save(figure, path)


def _name_metric(plot: Axes, name: str) -> None:
    """Write a metric's name above a row, right-aligned."""
    end = plot.annotate(name, (1, 1), (0, 6), "axes fraction", "offset points", ha="right", size=9)
    end.set(color=PALE, in_layout=False)


def _colors(record: Recording) -> Iterator[tuple[str, Sequence[Scrape]]]:
    others = iter(OTHERS)
    for member, scrapes in by_member(record):
        yield ORANGE if member == record.victim else next(others), scrapes


def _draw_row(plot: Axes, row: Row, record: Recording) -> None:
    for color, scrapes in _colors(record):
        values = row.values(scrapes)
        known = [math.nan if value is None else value for _, value in values]
        floor = row.ticks[0][0] if row.is_log else -math.inf
        plot.plot([at for at, _ in values], [max(value, floor) for value in known], color=color)
    if row.is_log:
        plot.set_yscale("log")
    low, high = row.ticks[0][0], row.ticks[-1][0]
    margin = (high / low) ** 0.08 if row.is_log else 0.08 * (high - low)
    plot.set_ylim(*((low / margin, high * margin) if row.is_log else (low - margin, high + margin)))
    named = [(value, label) for value, label in row.ticks if label]
    plot.set_yticks([value for value, _ in named], [label for _, label in named])
    if row.limit is not None:
        plot.axhline(row.limit, color=RED, linewidth=0.8)


def _draw_states(plot: Axes, record: Recording) -> None:
    """Draw a line for each member while it responds, in red while it has no leader."""

    def state(each: Scrape) -> str:
        if each.values is None:
            return ""
        return "led" if total(each.values, "etcd_server_has_leader") else "alone"

    for number, (color, scrapes) in enumerate(_colors(record)):
        for label, run in groupby(scrapes, state):
            times = [each.at for each in run]
            if label:
                ink = color if label == "led" else RED
                plot.hlines(-number, times[0], times[-1] + record.every_seconds, ink, linewidth=5)
    plot.set_ylim(-2.7, 0.7)
