"""Simulate thousands of clients: ``python -m benchmarks.fleet [--clients N] [--write-docs]``."""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict

from rich.progress import Progress

from benchmarks import pages, report
from benchmarks.fleet import timelines
from benchmarks.fleet.run import FAULTS, Fleet, Outcome, Run
from benchmarks.fleet.tables import callers_table, members_table, title
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.client.balancing import BUILT_IN


def simulate(policy: str, fault: int, fleet: Fleet) -> Outcome:
    """Simulate one run. Processes get the fault by its number, since it cannot be pickled."""
    return Run(policy, FAULTS[fault], fleet).simulate()


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.fleet", description=__doc__)
    parser.add_argument("--clients", type=int, default=Fleet.clients)
    parser.add_argument("--members", type=int, default=Fleet.members)
    parser.add_argument(
        "--slowness", type=float, default=1.0, help="of the members, to simulate fewer clients"
    )
    parser.add_argument("--policy", nargs="+", choices=list(BUILT_IN), default=list(BUILT_IN))
    parser.add_argument(
        "--fault", nargs="+", choices=[fault.name for fault in FAULTS], help="some of the faults"
    )
    parser.add_argument("--seed", type=int, default=Fleet.seed, help="of everything random")
    parser.add_argument(
        "--jobs", type=int, default=os.cpu_count(), help="how many runs to simulate at a time"
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="bring docs/benchmarks/fleet.md up to date"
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
    with (
        Progress(console=console, transient=True) as progress,
        ProcessPoolExecutor(options.jobs) as pool,
    ):
        futures = [pool.submit(simulate, *run) for run in runs]
        for _ in progress.track(as_completed(futures), len(futures), description="runs"):
            pass
    outcomes = [each.result() for each in futures]
    sections = [callers_table(outcomes), members_table(outcomes)]
    report.show(console, sections)
    numbers = {title(each): asdict(each) for each in outcomes}
    saved = report.save_json("fleet", {"machine": facts, "seed": fleet.seed, **numbers})
    console.print(f"numbers: {saved}")
    folder = report.RESULTS
    if options.write_docs:
        folder = pages.PAGES
        size = {
            "clients": f"{fleet.clients:,}",
            "members": str(fleet.members),
            "slowness": f"{fleet.slowness:g}",
        }
        about = {"date": facts["date"], **size, "seed": str(fleet.seed)}
        console.print(f"page: {pages.write('fleet', pages.section(about, sections))}")
    for picture in timelines.draw(folder, outcomes):
        console.print(f"picture: {picture}")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
