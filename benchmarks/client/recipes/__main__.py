"""Measure each recipe with few and with many participants on etcd, versus Go's recipes.

A run reports operations per second, and from etcd's metrics the Raft writes, watch events and
received messages per operation. It fails if a call fails or a result is wrong.
docs/benchmarks/recipes.md describes the workloads.
"""

import argparse
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from statistics import median
from typing import Final

from benchmarks.client.recipes.run import GO, OURS, ROWS, Effort, Sample, measure
from benchmarks.client.throughput.contenders import Contender, WorkerFailed
from benchmarks.support import pages, report
from benchmarks.support.third_party_clients import CLIENTV3, PeerUnavailable
from etcd_pinwheel.benchmarks.reporting.tables import Table

SIZES: Final = (20, 200)
ROUNDS: Final = 3
SECONDS: Final = 0.5
BUDGET_SECONDS: Final = 7.0
QUICK_SIZES: Final = (3, 12)
QUICK_SECONDS: Final = 0.05
COSTS: Final = {"writes": "Writes", "events": "Events", "messages": "Messages"}
CPU_TIMES: Final = {"client_cpu_ms": "Client", "etcd_cpu_ms": "etcd"}


def cell(values: Sequence[float]) -> str:
    """Format the median with two or more significant digits, or a dash if there are no values."""
    if not values:
        return "-"
    value = median(values)
    return format(value, ",.0f" if value >= 9.95 else ".1f" if value >= 0.995 else ".2g")


def lines(samples: Sequence[Sample]) -> Iterator[tuple[list[str], list[Sample], list[Sample]]]:
    """Yield the first cells of each table line, with the samples of this client and of Go."""

    def of(row: str, size: int, contender: Contender) -> list[Sample]:
        wanted = row, size, contender.title
        return [each for each in samples if (each.row, each.participants, each.contender) == wanted]

    for row, size in dict.fromkeys((each.row, each.participants) for each in samples):
        yield [row, str(size)], of(row, size, OURS), of(row, size, GO)


def throughput(samples: Sequence[Sample]) -> Table:
    rows = []
    for label, ours, go in lines(samples):
        rates = (cell([each.rate for each in side]) for side in (ours, go))
        ratios = [mine.rate / other.rate for mine, other in zip(ours, go, strict=False)]
        rows.append([*label, *rates, f"{median(ratios):.2f}" if ratios else "-", str(len(ours))])
    header = ("Recipe", "Participants", OURS.title, GO.title, "vs. Go", "Rounds")
    note = f"Medians of the rounds. Go is {CLIENTV3}."
    return Table("Operations per second", header, rows, note)


def per_operation(title: str, columns: dict[str, str], samples: Sequence[Sample]) -> Table:
    rows = [
        label
        + [cell([getattr(each, field) for each in side]) for field in columns for side in sides]
        for label, *sides in lines(samples)
    ]
    headings = (f"{heading}{side}" for heading in columns.values() for side in ("", ", Go"))
    return Table(title, ("Recipe", "Participants", *headings), rows)


def tables(samples: Sequence[Sample]) -> list[Table]:
    """Return the tables that the manual shows."""
    return [throughput(samples), per_operation("etcd's work per operation", COSTS, samples)]


def parse(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks recipes", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument(
        "--only", nargs="+", choices=ROWS, metavar="ROW", help=f"any of {', '.join(ROWS)}"
    )
    parser.add_argument("--participants", nargs="+", type=int, default=SIZES, help="the sizes")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="runs per row and size")
    parser.add_argument(
        "--budget",
        type=float,
        default=BUDGET_SECONDS,
        help="seconds per row and size, beyond which rounds are skipped",
    )
    parser.add_argument(
        "--seconds", type=float, default=SECONDS, help="how long a run starts operations"
    )
    parser.add_argument("--quick", action="store_true", help="one short round with few clients")
    parser.add_argument("--write-docs", action="store_true", help="update the manual")
    options = parser.parse_args(argv)
    if min(*options.participants, options.rounds, options.seconds) <= 0:
        parser.error("--participants, --rounds and --seconds must be positive")
    if options.write_docs and (options.only or options.quick):
        parser.error("--write-docs needs a full run; remove --only and --quick")
    if options.quick:
        options.participants, options.rounds, options.seconds = QUICK_SIZES, 1, QUICK_SECONDS
    return options


def main(argv: Sequence[str] | None = None) -> None:
    options = parse(argv)
    facts, console = report.machine_with_etcd(), report.console()
    rows = [row for name, row in ROWS.items() if name in (options.only or ROWS)]
    effort = Effort(options.seconds, options.rounds, options.budget)
    samples: list[Sample] = []
    try:
        for each in measure(rows, options.participants, effort):
            samples.append(each)
            console.print(f"{each.row}, {each.participants}, {each.contender}: {each.rate:,.0f}/s")
    except (WorkerFailed, PeerUnavailable) as error:
        raise SystemExit(f"error: {error}") from error
    published = tables(samples)
    cpu = per_operation("CPU time per operation (ms)", CPU_TIMES, samples)
    report.show(console, [*published, cpu])
    raw = {"machine": facts, "samples": [asdict(each) for each in samples]}
    console.print(f"results: {report.save_json('recipes', raw)}")
    if options.write_docs:
        blocks = pages.blocks("recipes", facts, published)
        console.print(f"page: {pages.write_blocks('recipes', blocks)}")


if __name__ == "__main__":
    main()
