"""Compare three-member clusters of the bundled server and etcd: throughput, latency and CPU.

Under concurrent load, the bundled server is limited by the interpreter's CPU time, and no function
dominates its profile.

- Gets are limited by the one core of the member that serves them. HTTP/2 framing and gRPC call
  handling take more time than reading the key. Concurrent linearizable gets share one ReadIndex
  round, so the other members do little work.
- Puts are limited by the leader, which handles the RPC, replicates the entry and applies it. The
  followers apply it too, and compete for the same cores. Concurrent puts share one log append,
  one fsync and one Raft message per follower.
- A single caller gets no batching. Its throughput depends on round trips and fsync latency.
- Watch fan-out is limited by encoding and framing one response per watcher.

The load generator reads single keys and sends identical headers. A range read costs more. So does
a request whose headers change on every call, such as a Go client's request with a deadline.
"""

import argparse
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import asdict, replace
from pathlib import Path

from rich.console import Console
from rich.progress import Progress

from benchmarks.server.cluster import page, tables
from benchmarks.server.cluster.run import Bench, Plan
from benchmarks.server.cluster.samples import Sample, Samples
from benchmarks.server.cluster.sides import BUNDLED, ETCD, side
from benchmarks.support import pages, report
from benchmarks.support.previous_release import server_of

FULL = Plan(rounds=5, seconds=1.0, fanout_puts=20, sizes=(1_000, 10_000, 100_000, 1_000_000))
QUICK = Plan(rounds=1, seconds=0.3, fanout_puts=5, sizes=(1_000, 10_000))


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks cluster", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--quick", action="store_true", help="run one short round (under a minute)")
    parser.add_argument("--rounds", type=int, help="measurements per workload and cluster")
    parser.add_argument("--seconds", type=float, help="duration of each measurement")
    parser.add_argument("--sizes", type=int, nargs="*", help="store sizes to measure, in keys")
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/server.md and its chart"
    )
    parser.add_argument(
        "--baseline",
        "--beside",
        metavar="COMMIT",
        help="compare with the bundled server of this commit instead of etcd",
    )
    return parser.parse_args(argv)


def plan_of(options: argparse.Namespace) -> Plan:
    """Return the full or the quick plan with the options applied."""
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
    if options.baseline:
        return compare(options.baseline, replace(plan, watchers=(), sizes=()), console)
    facts = report.machine_with_etcd()
    taken = measure(plan, console)
    samples = Samples(taken)
    report.show(console, tables.tables(samples, plan))
    failed = [sample for sample in taken if sample.error]
    for sample in failed:
        console.print(f"discarded: {sample.row}, round {sample.round}: {sample.error}")
    results = {"machine": facts, "samples": [asdict(sample) for sample in taken]}
    console.print(f"results: {report.save_json('cluster', results)}")
    if options.write_docs:
        console.print(f"chart: {page.draw(pages.PAGES / 'server.svg', samples, plan, facts)}")
        console.print(f"page: {pages.write_blocks('server', page.blocks(samples, plan, facts))}")
    return 1 if failed else 0


def compare(commit: str, plan: Plan, console: Console) -> int:
    """Compare the working tree's server with that of an earlier commit."""
    with tempfile.TemporaryDirectory() as directory:
        try:
            earlier = server_of(commit, Path(directory))
        except LookupError as error:
            console.print(str(error))
            return 1
        taken = measure(plan, console, earlier)
    report.show(console, [tables.change_table(commit, Samples(taken), plan)])
    return 1 if any(sample.error for sample in taken) else 0


def measure(plan: Plan, console: Console, instead_of_etcd: Path | None = None) -> list[Sample]:
    """Start both clusters, run the plan and stop them."""
    with ExitStack() as stack:
        with console.status("starting both clusters"):
            sides = {
                name: stack.enter_context(side(name, instead_of_etcd)) for name in (ETCD, BUNDLED)
            }
            bench = Bench(plan, sides, stack)
        with Progress(console=console, transient=True) as progress:
            task = progress.add_task("measuring", total=2 * plan.steps)
            return list(bench.run(lambda: progress.advance(task)))


if __name__ == "__main__":
    raise SystemExit(main())
