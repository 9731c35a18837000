"""The cluster benchmark's part of docs/benchmarks/server.md: summary, chart and tables."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from matplotlib.axes import Axes

from benchmarks.server.cluster import tables
from benchmarks.server.cluster.run import GROWTH, Load, Plan, growth_row
from benchmarks.server.cluster.samples import Samples
from benchmarks.server.cluster.sides import BUNDLED, ETCD
from benchmarks.support import pages
from benchmarks.support.report import counted, number, span
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, INK, PALE
from etcd_pinwheel.benchmarks.reporting.tables import Table


def summary(samples: Samples, plan: Plan, etcd_version: str) -> str:
    """Summarize write and read throughput over all workloads."""
    loads = {load.row: load for load in plan.loads}
    loads |= {growth_row(size, load.row): load for size in plan.sizes for load in GROWTH}
    ratios = {row: tables.throughput_ratio(samples, row) for row in loads}
    writes = span((ratios[row] for row in loads if loads[row].operation == "put"), ".0%")
    reads = span((ratios[row] for row in loads if loads[row].operation != "put"), ".0%")
    return (
        f"A three-member cluster of the bundled server reaches {writes} of the write throughput "
        f"of etcd {etcd_version} and {reads} of its read throughput, with all members on one "
        "machine."
    )


def excerpts(speed: Table, sizes: Table, fanout: Table) -> list[Table]:
    """Select the rows and columns that the manual shows. The chart also has the followers."""
    return [
        pages.excerpt(
            speed, "Bundled (req/s)", "Bundled vs. etcd", where=lambda name: name.endswith("leader")
        ),
        pages.excerpt(sizes, *(name for name in sizes.header if name.endswith("vs. etcd"))),
        pages.excerpt(fanout, "etcd (ms)", "Bundled (ms)"),
    ]


def blocks(samples: Samples, plan: Plan, facts: Mapping[str, str]) -> dict[str, str]:
    """Return the page's generated text by topic."""
    speed = tables.speed_table("Throughput", samples, tables.labels(plan))
    rounds = f"{counted(plan.rounds, 'round')} of {plan.seconds:g} s"
    note = f"Medians of {rounds}. A plain get is linearizable."
    shown = excerpts(
        replace(speed, note=note),
        tables.store_size_table(samples, plan),
        tables.fanout_table(samples, plan, by_size=False),
    )
    return {
        "server-summary": summary(samples, plan, facts["etcd"]),
        **pages.blocks("cluster", facts, shown),
    }


def draw(path: Path, samples: Samples, plan: Plan, facts: Mapping[str, str]) -> Path:
    """Chart the throughput of both clusters, with separate scales for one and many callers."""
    groups = {
        "One caller": [load for load in plan.loads if load.callers == 1],
        "Concurrent callers": [load for load in plan.loads if load.callers > 1],
    }
    sizes = [len(loads) for loads in groups.values()]
    figure, rows = plots.grid(len(groups), 1, 480, height_ratios=sizes)
    for (title, loads), (plot,) in zip(groups.items(), rows, strict=True):
        plot.set_title(title)
        _draw_bars(plot, samples, loads)
    legend = {f"etcd {facts['etcd']}": PALE, "bundled server": BLUE}
    plots.head(figure, "Throughput of a three-member cluster", legend)
    return plots.save(figure, path)


def _draw_bars(plot: Axes, samples: Samples, loads: Sequence[Load]) -> None:
    positions = range(len(loads))
    for side, color, offset in ((ETCD, PALE, -0.19), (BUNDLED, BLUE, 0.19)):
        rates = [samples.median(side, load.row, "rate") or 0.0 for load in loads]
        bars = plot.barh([at + offset for at in positions], rates, height=0.38, color=color)
        if side == BUNDLED:
            ratios = (tables.throughput_ratio(samples, load.row) for load in loads)
            shares = [f"{number(ratio, '.0%')} of etcd" for ratio in ratios]
            plot.bar_label(bars, shares, padding=4, size=9, color=BLUE)
    plot.set_yticks(positions, [load.label for load in loads], color=INK)
    plot.invert_yaxis()
    plot.margins(x=0.14)
    plot.grid(axis="x")
    plot.grid(False, axis="y")
    plot.xaxis.set_major_formatter("{x:,.0f}")
    plot.set_xlabel("Requests per second (higher is better)")
