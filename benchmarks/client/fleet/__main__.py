"""Simulate thousands of clients and their balancers while one cluster member fails."""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict

from rich.progress import Progress

from benchmarks.client.fleet import timelines
from benchmarks.client.fleet.run import FAULTS, Fleet, simulate
from benchmarks.client.fleet.tables import blocks, callers_table, members_table, title
from benchmarks.client.fleet.watchers import watchers_table, watching_fleets
from benchmarks.support import pages, report
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.client.balancing import BUILT_IN


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks fleet", description=__doc__)
    parser.add_argument("--clients", type=int, default=Fleet.clients, help="number of clients")
    parser.add_argument("--members", type=int, default=Fleet.members, help="cluster size")
    parser.add_argument(
        "--slowness",
        type=float,
        default=1.0,
        help="slow the members down by this factor, so that fewer clients cause the same load",
    )
    parser.add_argument(
        "--policy",
        nargs="+",
        choices=list(BUILT_IN),
        default=list(BUILT_IN),
        help="balancers to simulate",
    )
    parser.add_argument(
        "--fault", nargs="+", choices=[fault.name for fault in FAULTS], help="faults to simulate"
    )
    parser.add_argument("--seed", type=int, default=Fleet.seed, help="random seed")
    parser.add_argument(
        "--jobs", type=int, default=os.cpu_count(), help="simulations to run in parallel"
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/fleet.md and its charts"
    )
    return parser.parse_args(argv)


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    console = report.console()
    facts = hardware.machine()
    fleet = Fleet(
        clients=options.clients,
        members=options.members,
        slowness=options.slowness,
        seed=options.seed,
    )
    runs = [
        (policy, number, fleet)
        for number, fault in enumerate(FAULTS)
        if not options.fault or fault.name in options.fault
        for policy in options.policy
    ]
    compared = len(runs)
    if "health_aware" in options.policy and not options.fault:
        partition = [fault.name for fault in FAULTS].index("partition from peers")
        runs += [("health_aware", partition, each) for each in watching_fleets(fleet)]
    with (
        Progress(console=console, transient=True) as progress,
        ProcessPoolExecutor(options.jobs) as pool,
    ):
        futures = [pool.submit(simulate, *run) for run in runs]
        for _ in progress.track(as_completed(futures), len(futures), description="simulating"):
            pass
    outcomes = [each.result() for each in futures[:compared]]
    watchers = [watchers_table([each.result() for each in futures[compared:]])]
    watchers = [table for table in watchers if table.rows]
    report.show(console, [callers_table(outcomes), members_table(outcomes), *watchers])
    results = {title(each): asdict(each) for each in outcomes}
    saved = report.save_json("fleet", {"machine": facts, "seed": fleet.seed, **results})
    console.print(f"results: {saved}")
    folder = report.RESULTS
    if options.write_docs:
        folder = pages.PAGES
        texts = blocks(outcomes, facts["date"])
        if watchers:
            texts["fleet-watchers"] = watchers[0].markdown()
        console.print(f"page: {pages.write_blocks('fleet', texts)}")
    for chart in timelines.draw(folder, outcomes):
        console.print(f"chart: {chart}")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
