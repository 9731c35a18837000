"""The throughput benchmark's parts of client.md and server.md in docs/benchmarks."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import nan
from pathlib import Path
from typing import Final

from benchmarks.client.throughput import tables
from benchmarks.client.throughput.contenders import GO, TASKS, WIRE, Contender
from benchmarks.client.throughput.run import CLIENTS, Plan
from benchmarks.client.throughput.servers import ETCD
from benchmarks.client.throughput.turn import Cell, Turns
from benchmarks.support import pages
from benchmarks.support.headlines import Figures
from benchmarks.support.report import counted
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, INK, PALE, TEAL
from etcd_pinwheel.benchmarks.reporting.tables import Table

LEGEND: Final = {"etcd-pinwheel": BLUE, "other Python clients": PALE, "Go": TEAL}


def comparison(turns: Turns, plan: Plan) -> Figures:
    """Return the CPU time of a get with the most tasks, relative to clientv3's."""
    column = plan.rows.index(("get", max(plan.callers)))

    def versus_go(client: Contender) -> float:
        return tables.cpu_ratios(turns, ETCD, client, GO, plan)[column] or nan

    peers = {other.title: versus_go(other) for other in TASKS.others}
    return Figures(versus_go(TASKS.default), 1.0, peers)


def client_excerpts(full: Sequence[Table]) -> list[Table]:
    """Select the manual's part of ``client_tables``. The chart has the absolute CPU times."""
    ratios, _, rates = full
    shown = ("health_aware", "grpcio transport", GO.title)
    return [
        pages.excerpt(ratios, where=lambda name: not name.endswith("stub")),
        pages.excerpt(
            rates, rates.header[1], rates.header[-1], where=lambda name: name.endswith(shown)
        ),
    ]


def server_excerpt(full: Table) -> Table:
    """Select the bundled server's throughput from ``servers_table``."""
    columns = ("Request", "Throughput (req/s)", "vs. etcd")
    shown = pages.excerpt(full, *columns, where=lambda server: server == "Bundled")
    return replace(shown, note=full.note.removesuffix(tables.ECHO_NOTE))


def client(turns: Turns, plan: Plan, facts: Mapping[str, str]) -> dict[str, str]:
    """Return the generated text of client.md by topic."""
    return pages.blocks(
        "throughput", facts, client_excerpts(tables.client_tables(turns, ETCD, plan))
    )


def server(turns: Turns, plan: Plan, facts: Mapping[str, str]) -> dict[str, str]:
    """Return the generated text of server.md by topic."""
    return pages.blocks(
        "single-member", facts, [server_excerpt(tables.servers_table(turns, plan, WIRE))]
    )


def draw(path: Path, turns: Turns, plan: Plan) -> Path:
    """Chart the CPU time per request against etcd, with one panel per workload."""
    bars: list[tuple[str, Contender, str]] = []
    for runtime in plan.runtimes:
        bars.append((f"etcd-pinwheel ({runtime.name})", runtime.default, BLUE))
        bars += [(f"{other.title} ({runtime.name})", other, PALE) for other in runtime.others]
    labels, clients, colors = zip(*bars, (GO.title, GO, TEAL), strict=True)
    figure, rows = plots.grid(
        len(plan.operations), len(plan.callers), 400, sharex=True, sharey=True
    )
    panels = [plot for row in rows for plot in row]
    for (operation, callers), plot in zip(plan.rows, panels, strict=True):
        cells = (Cell(CLIENTS, ETCD, each.name, operation, callers) for each in clients)
        costs = [turns.median(cell, tables.cpu) or 0.0 for cell in cells]
        plot.bar_label(plot.barh(labels, costs, color=colors), fmt="{:.0f}", padding=3, size=9)
        plot.set_title(f"{operation}, {counted(callers, 'caller')}")
        plot.tick_params(axis="y", labelcolor=INK)
        plot.margins(x=0.2)
        plot.grid(axis="x")
        plot.grid(False, axis="y")
    panels[0].invert_yaxis()
    figure.supxlabel("Client CPU time per request in µs (lower is better)", size=10)
    plots.head(figure, "CPU time per request", LEGEND)
    return plots.save(figure, path)
