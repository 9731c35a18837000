"""Measure a cluster of three: ``python -m benchmarks.cluster [--quick] [--write-docs]``."""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import asdict, replace
from pathlib import Path

from rich.console import Console
from rich.progress import Progress

from benchmarks import pages, report
from benchmarks.cluster import tables
from benchmarks.cluster.run import Bench, Plan
from benchmarks.cluster.samples import Sample, Samples
from benchmarks.cluster.sides import ETCD, OURS, side
from benchmarks.earlier import server_of
from etcd_pinwheel.benchmarks.reporting import hardware

FULL = Plan(rounds=5, seconds=1.0, fanout_puts=20, sizes=(1_000, 10_000, 100_000, 1_000_000))
QUICK = Plan(rounds=1, seconds=0.3, fanout_puts=5, sizes=(1_000, 10_000))


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.cluster", description=__doc__)
    parser.add_argument("--quick", action="store_true", help="one short round: under a minute")
    parser.add_argument("--rounds", type=int, help="how often both clusters take their turns")
    parser.add_argument("--seconds", type=float, help="length of a turn")
    parser.add_argument("--sizes", type=int, nargs="*", help="numbers of keys in the store")
    parser.add_argument(
        "--write-docs", action="store_true", help="bring docs/benchmarks/cluster.md up to date"
    )
    parser.add_argument(
        "--beside", metavar="COMMIT", help="compare the calls with that commit's, not with etcd's"
    )
    return parser.parse_args(argv)


def plan_of(options: argparse.Namespace) -> Plan:
    """Return the full or the quick plan, changed by the options."""
    plan = QUICK if options.quick else FULL
    return replace(
        plan,
        rounds=options.rounds or plan.rounds,
        seconds=options.seconds or plan.seconds,
        sizes=plan.sizes if options.sizes is None else options.sizes,
    )


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    plan = plan_of(options)
    console = report.console()
    if options.beside:
        return compare(options.beside, replace(plan, watchers=(), sizes=()), console)
    facts = hardware.machine()
    taken = measure(plan, console)
    samples = Samples(taken)
    goals = tables.goals(samples)
    sections = [*tables.tables(samples, plan), report.goals_table(goals)]
    report.show(console, sections)
    failed = [sample for sample in taken if sample.error]
    for sample in failed:
        console.print(f"not counted: {sample.row}, round {sample.round}: {sample.error}")
    numbers = {
        "machine": facts,
        "goals": [asdict(goal) | {"verdict": goal.verdict} for goal in goals],
        "samples": [asdict(sample) for sample in taken],
    }
    console.print(f"numbers: {report.save_json('cluster', numbers)}")
    if options.write_docs:
        console.print(f"page: {pages.write('cluster', pages.section(facts, sections))}")
    return 1 if failed else 0


def compare(commit: str, plan: Plan, console: Console) -> int:
    """Show what a call costs now, and what it did in an earlier commit."""
    with tempfile.TemporaryDirectory() as place:
        try:
            earlier = server_of(commit, Path(place))
        except LookupError as error:
            console.print(str(error))
            return 1
        taken = measure(plan, console, earlier)
    report.show(console, [tables.change_table(commit, Samples(taken), plan)])
    return 1 if any(sample.error for sample in taken) else 0


def measure(plan: Plan, console: Console, instead_of_etcd: Path | None = None) -> list[Sample]:
    """Start both clusters, let them take their turns, stop them."""
    with ExitStack() as stack:
        with console.status("starting two clusters of three"):
            sides = {
                name: stack.enter_context(side(name, instead_of_etcd)) for name in (ETCD, OURS)
            }
            bench = Bench(plan, sides, stack)
        with Progress(console=console, transient=True) as progress:
            task = progress.add_task("turns", total=2 * plan.steps)
            return list(bench.run(lambda: progress.advance(task)))


if __name__ == "__main__":
    raise SystemExit(main())
