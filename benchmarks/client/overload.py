"""Run the fleet scenarios of examples/scenarios on etcd, with this client and with clientv3.

Each fleet has its own cluster, and each run takes about 45 s. The same code evaluates both clients:
the members count RPCs and logins, and the workers count the TCP connections that they establish.
Exits with 1 if health_aware exceeds a threshold or a run cannot be measured.
"""

import argparse
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from benchmarks.client.availability import FOLDER, has_passed
from benchmarks.client.other_clients.comparison import clientv3_fleets
from benchmarks.support import pages, report
from benchmarks.support.headlines import Figures
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.failover import fleet_measures, measures
from etcd_pinwheel.benchmarks.failover.benchmark import Benchmark
from etcd_pinwheel.benchmarks.failover.comparison import cell
from etcd_pinwheel.benchmarks.failover.fleet_charts import draw_fleet_chart
from etcd_pinwheel.benchmarks.failover.fleet_measures import RECOVERY_TIME
from etcd_pinwheel.benchmarks.failover.plan import make_plan
from etcd_pinwheel.benchmarks.reporting.tables import Table

SCENARIOS: Final = ("restart", "freeze", "slow")
POLICY: Final = "health_aware"
MEASURES: Final = {
    "Recovery": RECOVERY_TIME,
    "Failed": measures.FAILURE_RATE,
    "Lost leases": measures.LEASES_LOST,
    "RPCs": fleet_measures.RPCS,
    "Connections": fleet_measures.CONNECTIONS,
    "Logins": fleet_measures.LOGINS,
}


def measure(name: str) -> Benchmark:
    plan = make_plan(scenario=FOLDER / f"fleet-{name}.toml", balancers=[POLICY], etcd=etcd_binary())
    plan = replace(plan, clients=[*plan.clients, *clientv3_fleets(plan)])
    benchmark = Benchmark(plan, report.RESULTS / "overload" / name)
    benchmark.run()
    return benchmark


def overview(runs: Mapping[str, Benchmark]) -> Table:
    rows = []
    for name, benchmark in runs.items():
        plan = benchmark.plan
        for client in plan.clients:
            outcomes = benchmark.results.of(plan.faults[0].name, client.name)
            cells = (cell(plan, each, outcomes) for each in MEASURES.values())
            label = client.name if client.command else f"`{client.name}`"
            rows.append((name if client is plan.clients[0] else "", label, *cells))
    return Table(
        "",
        ("Fault", "Client", *MEASURES),
        rows,
        "One run each. The last three columns are per client.",
    )


def write_docs(restart: Benchmark, text: str) -> None:
    plan, results = restart.plan, restart.results
    own, *clientv3 = (
        max(RECOVERY_TIME.values(results.of(plan.faults[0].name, client.name)))
        for client in plan.clients
    )
    pages.write_comparison("overload", Figures(own, min(clientv3), {}), RECOVERY_TIME.text)
    draw_fleet_chart(plan, results, pages.PAGES / "overload.svg")
    print(f"page: {pages.write('overload', text)}")


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks overload", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", nargs="+", choices=SCENARIOS, help="run only these scenarios")
    choice.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/overload.md"
    )
    options = parser.parse_args(arguments)
    facts, console = report.machine_with_etcd(), report.console()
    runs = {name: measure(name) for name in options.only or SCENARIOS}
    table = overview(runs)
    report.show(console, [table])
    console.print(f"results: {report.save_tables('overload', facts, [table])}")
    if options.write_docs and not any(each.results.missing for each in runs.values()):
        write_docs(runs["restart"], pages.section(facts, [table]))
    return 0 if all(map(has_passed, runs.values())) else 1


if __name__ == "__main__":
    sys.exit(main())
