"""Simulate a fleet of real clients on the bundled server while one member fails.

The results depend on the seed but not on the hardware. A simulation of 10,000 clients would take
hours, so by default, 500 clients run against members that are 20 times slower. The members are
then equally busy, and counts are multiplied by 20. Queues are 20 times longer in time, which
overstates the share of slow requests, and peaks vary more than in a large fleet.

- Clients start within 12 s and send a request every 2 s on average, with a 3 s timeout. Half are
  puts and half are linearizable gets.
- Members have the default ``Capacity``: two cores, and the costs that were measured on etcd. The
  member that receives a write pays for all of it, which is the worst case for sending writes to
  the leader.

A follower or the leader is killed for 5 s, or a follower is partitioned from its clients for 25 s
or from its peers for 15 s. ``--fault freeze`` pauses all members for 10 s, after the
clients have had 24 s to start.
"""

import argparse
import math
import os
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict

from rich.console import Console
from rich.progress import Progress

from benchmarks.client.fleet import freezes, timelines, watchers
from benchmarks.client.fleet.run import FAULTS, FULL_SIZE, Fleet, Outcome, simulate
from benchmarks.client.fleet.tables import callers_table, members_table, overview, title
from benchmarks.support import pages, report
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.server_stub.faults import Fault


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks fleet", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--clients", type=int, default=Fleet.clients, help="number of clients")
    parser.add_argument("--members", type=int, default=Fleet.members, help="cluster size")
    parser.add_argument(
        "--slowness",
        type=float,
        help=f"slow the members down by this factor (default: {FULL_SIZE} / clients)",
    )
    parser.add_argument(
        "--policy",
        nargs="+",
        choices=list(BUILT_IN),
        help="balancers to simulate",
    )
    parser.add_argument(
        "--fault", nargs="+", choices=[*FAULTS, freezes.FAULT_NAME], help="faults to simulate"
    )
    parser.add_argument(
        "--freezes",
        action="store_true",
        help=f"simulate only the freeze, with {freezes.SEEDS} seeds and also with twice the load",
    )
    parser.add_argument("--connect-timeout", type=float, help="the clients' setting")
    parser.add_argument("--seed", type=int, default=Fleet.seed, help="random seed")
    parser.add_argument(
        "--jobs", type=int, default=os.cpu_count(), help="simulations to run in parallel"
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/fleet.md and its charts"
    )
    options = parser.parse_args(argv)
    if options.clients < 1 or options.members < 3:
        parser.error("--clients must be at least 1, and --members at least 3")
    if options.slowness is not None and not 0 < options.slowness < math.inf:
        parser.error(f"--slowness must be positive; got {options.slowness}")
    if options.freezes and options.fault:
        parser.error("--freezes cannot be combined with --fault")
    options.policy = options.policy or list(freezes.POLICIES if options.freezes else BUILT_IN)
    return options


def simulate_all(
    runs: Sequence[tuple[str, str, Fault, Fleet]], jobs: int, console: Console
) -> list[Outcome]:
    """Return the outcome of each run, in order."""
    with Progress(console=console, transient=True) as progress, ProcessPoolExecutor(jobs) as pool:
        futures = [pool.submit(simulate, *run) for run in runs]
        for _ in progress.track(as_completed(futures), len(futures), description="simulating"):
            pass
    return [each.result() for each in futures]


def compare_freezes(options: argparse.Namespace, fleet: Fleet, console: Console) -> None:
    runs = [
        (policy, freezes.FAULT_NAME, freezes.FAULT, each)
        for each in freezes.frozen_fleets(fleet)
        for policy in options.policy
    ]
    table = freezes.freezes_table(simulate_all(runs, options.jobs, console))
    report.show(console, [table])
    console.print(f"results: {report.save_tables('fleet-freezes', hardware.machine(), [table])}")
    if options.write_docs:
        console.print(f"page: {pages.write_blocks('fleet', {'fleet-freezes': table.markdown()})}")


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    console = report.console()
    facts = hardware.machine()
    fleet = Fleet(
        clients=options.clients,
        members=options.members,
        slowness=options.slowness or FULL_SIZE / options.clients,
        connect_timeout=options.connect_timeout,
        seed=options.seed,
    )
    if options.freezes:
        compare_freezes(options, fleet, console)
        return 0
    runs = [
        (policy, name, FAULTS[name], fleet)
        if name in FAULTS
        else (policy, name, freezes.FAULT, freezes.started_slowly(fleet))
        for name in options.fault or FAULTS
        for policy in options.policy
    ]
    compared = len(runs)
    if "health_aware" in options.policy and not options.fault:
        fleets = watchers.watching_fleets(fleet)
        runs += [("health_aware", watchers.FAULT_NAME, watchers.FAULT, each) for each in fleets]
    simulated = simulate_all(runs, options.jobs, console)
    outcomes, watching = simulated[:compared], simulated[compared:]
    checks = [watchers.watchers_table(watching)] if watching else []
    report.show(console, [callers_table(outcomes), members_table(outcomes), *checks])
    results = {title(each): asdict(each) for each in outcomes}
    saved = report.save_json("fleet", {"machine": facts, "seed": fleet.seed, **results})
    console.print(f"results: {saved}")
    folder = report.RESULTS
    if options.write_docs:
        folder = pages.PAGES
        texts = {"fleet": overview(outcomes).markdown()}
        if checks:
            texts["fleet-watchers"] = checks[0].markdown()
        console.print(f"page: {pages.write_blocks('fleet', texts)}")
    for chart in timelines.draw(folder, outcomes):
        console.print(f"chart: {chart}")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
