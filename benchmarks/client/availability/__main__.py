"""Check the availability targets of health_aware on a real etcd with default settings.

Takes about three minutes, and needs Linux. Both clients run with both transports at the same time,
against one three-member cluster. Exits with 1 if a target is missed.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalCluster

from . import scenarios
from .application import VARIANTS
from .routes import Routes

MAX_THREADS: Final = 400
"""Enough for every request of the blocking clients to wait for its timeout."""

SCENARIOS: Final = {
    "member-faults": (
        scenarios.member_faults,
        "Seconds until requests resume / seconds until the watch resumes / leases lost",
    ),
    "slow-links": (scenarios.slow_links, "Successes with health_aware / with round_robin"),
    "recovery": (scenarios.recovery, "Seconds from the cluster's recovery to the first write"),
    "maintenance": (
        scenarios.maintenance,
        "Failed writes that were in flight at a leader transfer / other failed requests",
    ),
}


async def measure(cluster: LocalCluster, names: Sequence[str]) -> tuple[list[Table], bool]:
    """Run scenarios and print their tables. Return the tables, and whether all targets were met."""
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(MAX_THREADS))
    routes, tables, is_met = Routes(cluster.endpoints), [], True
    async with routes.serving():
        for scenario, title in (SCENARIOS[name] for name in names):
            results = [each async for each in scenario(cluster, routes)]
            rows = [(name, *cells, "met" if met else "missed") for name, cells, met in results]
            tables.append(Table(title, ("Situation", *VARIANTS, "Target"), rows))
            report.show(report.console(), tables[-1:])
            is_met &= all(each.is_met for each in results)
    return tables, is_met


def overview(tables: Mapping[str, Table]) -> Table:
    """Merge each scenario's rows by route, as ranges over its faults and the client variants."""
    groups: dict[str, list[Sequence[str]]] = {}
    for name, table in tables.items():
        for row in table.rows:
            route = row[0].rpartition(", ")[2]
            groups.setdefault(f"{name.replace('-', ' ').capitalize()}: {route}", []).append(row)
    rows = []
    for situation, group in groups.items():
        measures = zip(*(cell.split(" / ") for row in group for cell in row[1:-1]), strict=True)
        ranges = (report.span(map(float, each), "g") for each in measures)
        is_met = all(row[-1] == "met" for row in group)
        rows.append((situation, " / ".join(ranges), "met" if is_met else "missed"))
    return Table("", ("Situation", "Result", "Target"), rows, "One run per fault.")


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks availability", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", nargs="+", choices=SCENARIOS, help="run only these scenarios")
    choice.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/availability.md"
    )
    options = parser.parse_args(arguments)
    facts = report.machine_with_etcd()
    with LocalCluster(binary=etcd_binary(), partitions=True) as cluster:
        tables, is_met = asyncio.run(measure(cluster, options.only or list(SCENARIOS)))
    report.console().print(f"results: {report.save_tables('availability', facts, tables)}")
    if options.write_docs:
        text = pages.section(facts, [overview(dict(zip(SCENARIOS, tables, strict=True)))])
        report.console().print(f"page: {pages.write('availability', text)}")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
