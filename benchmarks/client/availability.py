"""Judge health_aware by the scenarios in examples/scenarios, on etcd with default settings.

Each scenario runs with the members' addresses, behind a DNS name and behind a load balancer, which
takes about ten minutes. Exits with 1 if a threshold is exceeded or a run cannot be measured.
"""

import argparse
import sys
from collections.abc import Mapping, Sequence
from typing import Final

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.failover import measures, observations
from etcd_pinwheel.benchmarks.failover.benchmark import Benchmark
from etcd_pinwheel.benchmarks.failover.comparison import cell
from etcd_pinwheel.benchmarks.failover.plan import make_plan
from etcd_pinwheel.benchmarks.failover.scenario import Via
from etcd_pinwheel.benchmarks.failover.thresholds import threshold_checks
from etcd_pinwheel.benchmarks.reporting.tables import Table

FOLDER: Final = report.ROOT / "examples" / "scenarios"
SCENARIOS: Final = {
    "member-faults": ("hung-follower", "partitioned-follower", "hung-leader", "partitioned-leader"),
    "slow-links": ("slow-commits",),
    "recovery": ("hung-cluster", "lost-quorum"),
    "maintenance": ("leader-transfers", "rolling-restart"),
}
ROUTES: Final = (Via.DIRECT, Via.DNS, Via.LOAD_BALANCER)
MEASURES: Final = {
    "Failed": measures.FAILURE_RATE,
    "Outage": measures.OUTAGE,
    "Event delay": measures.WORST_EVENT_DELAY,
    "Lost leases": measures.LEASES_LOST,
}


def measure(name: str, via: Via) -> Benchmark:
    plan = make_plan(
        scenario=FOLDER / f"{name}.toml",
        balancers=["health_aware"],
        options={"via": via},
        etcd=etcd_binary(),
    )
    benchmark = Benchmark(plan, report.RESULTS / "availability" / f"{name}-{via}")
    benchmark.run()
    return benchmark


def has_passed(benchmark: Benchmark) -> bool:
    plan, results = benchmark.plan, benchmark.results
    is_met = all(check.passed for check in threshold_checks(plan, results))
    return is_met and not observations.problems(plan, results)


def overview(runs: Mapping[str, Sequence[Benchmark]]) -> Table:
    """Tabulate each scenario's worst result over the routes."""
    rows = []
    for name, benchmarks in runs.items():
        outcomes = [run for each in benchmarks for run in each.results.outcomes]
        missed = [each.plan.faults[0].cluster.via for each in benchmarks if not has_passed(each)]
        cells = (cell(benchmarks[0].plan, each, outcomes) for each in MEASURES.values())
        rows.append((name, *cells, f"missed: {', '.join(missed)}" if missed else "met"))
    note = "The worst of one run per route."
    return Table("", ("Scenario", *MEASURES, "Thresholds"), rows, note)


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks availability", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", nargs="+", choices=SCENARIOS, help="run only these scenarios")
    choice.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/availability.md"
    )
    options = parser.parse_args(arguments)
    facts, console = report.machine_with_etcd(), report.console()
    names = [name for group in options.only or SCENARIOS for name in SCENARIOS[group]]
    runs = {name: [measure(name, via) for via in ROUTES] for name in names}
    table = overview(runs)
    report.show(console, [table])
    console.print(f"results: {report.save_tables('availability', facts, [table])}")
    if options.write_docs:
        console.print(f"page: {pages.write('availability', pages.section(facts, [table]))}")
    return 0 if all(has_passed(each) for group in runs.values() for each in group) else 1


if __name__ == "__main__":
    sys.exit(main())
