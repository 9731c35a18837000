"""Result tables of the cluster benchmark: throughput, latency, CPU time, memory and fan-out."""

from collections.abc import Iterable, Mapping
from typing import Final

from benchmarks.server.cluster.run import (
    GROWTH,
    GROWTH_WATCHERS,
    LEADER,
    MAX_CALLERS,
    Load,
    Plan,
    fanout_row,
    growth_row,
)
from benchmarks.server.cluster.samples import Samples
from benchmarks.server.cluster.sides import BUNDLED, ETCD
from benchmarks.support.report import number
from etcd_pinwheel.benchmarks.reporting.tables import Table

SIDES: Final = (ETCD, BUNDLED)
CONCURRENT_PUTS: Final = Load("put", MAX_CALLERS, LEADER)


def throughput_ratio(samples: Samples, row: str) -> float | None:
    """Return the bundled server's throughput as a fraction of etcd's."""
    return samples.ratio(row, "rate", BUNDLED, ETCD)


def labels(plan: Plan) -> dict[str, str]:
    """Return the label of each workload on the initial store, by sample key."""
    return {load.row: load.label for load in plan.loads}


def growth_labels(plan: Plan) -> dict[str, str]:
    """Return the label of each workload at each store size, by sample key."""
    return {
        growth_row(size, load.row): growth_row(size, load.label)
        for size in plan.sizes
        for load in GROWTH
    }


def speed_table(title: str, samples: Samples, rows: Iterable[str] | Mapping[str, str]) -> Table:
    """Tabulate throughput and latency; ``rows`` has sample keys, or maps them to labels."""

    def latency(side: str, row: str) -> str:
        p50, p99 = (samples.median(side, row, name) for name in ("p50_ms", "p99_ms"))
        return f"{number(p50, '.2f')} / {number(p99, '.1f')}"

    cells = [
        [
            rows[row] if isinstance(rows, Mapping) else row,
            *(number(samples.median(side, row, "rate"), ",.0f") for side in SIDES),
            number(throughput_ratio(samples, row), ".0%"),
            *(latency(side, row) for side in SIDES),
        ]
        for row in rows
    ]
    header = (
        "Workload",
        "etcd (req/s)",
        "Bundled (req/s)",
        "Bundled vs. etcd",
        "etcd p50 / p99 (ms)",
        "Bundled p50 / p99 (ms)",
    )
    return Table(title, header, cells)


def cost_table(title: str, samples: Samples, rows: Mapping[str, str]) -> Table:
    """Tabulate the CPU time per request of the leader and the followers."""
    header = ("Workload", "etcd leader", "etcd follower", "Bundled leader", "Bundled follower")
    cells = [
        [
            label,
            *(
                number(samples.median(side, row, name), ",.0f")
                for side in SIDES
                for name in ("leader_us", "follower_us")
            ),
        ]
        for row, label in rows.items()
    ]
    return Table(title, header, cells, "The follower columns are the mean of both followers.")


def change_table(commit: str, samples: Samples, plan: Plan) -> Table:
    """Tabulate a run in which an earlier commit took etcd's place."""
    names = ("leader_us", "follower_us", "rate")
    rows = [
        [
            load.label,
            *(number(samples.ratio(load.row, name, BUNDLED, ETCD), ".2f") for name in names),
        ]
        for load in plan.loads
    ]
    header = ("Workload", "Leader CPU time", "Follower CPU time", "Throughput")
    return Table(f"Working tree relative to {commit}", header, rows, "Medians of per-round ratios.")


def store_size_table(samples: Samples, plan: Plan) -> Table:
    """Tabulate relative throughput, put latency and memory at each store size."""

    def both(size: int, name: str) -> str:
        row = growth_row(size, CONCURRENT_PUTS.row)
        return " / ".join(number(samples.median(side, row, name), ",.0f") for side in SIDES)

    rows = [
        [
            f"{size:,}",
            *(
                number(throughput_ratio(samples, growth_row(size, load.row)), ".0%")
                for load in GROWTH
            ),
            both(size, "p99_ms"),
            both(size, "leader_mb"),
        ]
        for size in plan.sizes
    ]
    header = (
        "Keys added",
        *(f"{load.operation} vs. etcd" for load in GROWTH),
        "put p99, etcd / bundled (ms)",
        "Leader RSS, etcd / bundled (MiB)",
    )
    note = "Puts and gets go to the leader, and serializable gets to a follower."
    return Table(f"Throughput by store size, {MAX_CALLERS} callers", header, rows, note)


def fanout_table(samples: Samples, plan: Plan, *, by_size: bool = True) -> Table:
    """Tabulate watch latency by number of watchers and, optionally, by store size."""
    names = [fanout_row(watchers) for watchers in plan.watchers]
    if by_size:
        names += [growth_row(size, fanout_row(GROWTH_WATCHERS)) for size in plan.sizes]
    rows = [
        [
            name,
            *(number(samples.median(side, name, "all_ms"), ".2f") for side in SIDES),
            number(samples.ratio(name, "all_ms", BUNDLED, ETCD), ".2f"),
        ]
        for name in names
    ]
    note = (
        "Time from a put at the leader until the last watcher has the event. All watchers share "
        "one stream to a follower."
    )
    header = ("Watchers of one key", "etcd (ms)", "Bundled (ms)", "Latency ratio")
    return Table("Watch fan-out latency", header, rows, note)


def tables(samples: Samples, plan: Plan) -> list[Table]:
    """Return all tables of a run, for the terminal."""
    initial, grown = labels(plan), growth_labels(plan)
    return [
        speed_table("Throughput and latency", samples, initial),
        cost_table("CPU time per request (µs)", samples, initial),
        fanout_table(samples, plan),
        speed_table("Throughput and latency by store size", samples, grown),
        cost_table("CPU time per request by store size (µs)", samples, grown),
        store_size_table(samples, plan),
    ]
