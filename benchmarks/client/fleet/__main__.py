"""Simulate a fleet of real clients on the bundled server while one member fails.

The results depend on the seed but not on the hardware. A simulation of 10,000 clients would take
hours, so by default, 500 clients run against members that are 20 times slower. The members are
then equally busy, and counts are multiplied by 20. Queues are 20 times longer in time, which
overstates the share of slow requests, and peaks vary more than in a large fleet.

- Clients start within 12 s and send a request every 2 s on average, with a 3 s timeout. Half are
  puts and half are linearizable gets.
- A member processes requests sequentially. At normal speed, a request or a quorum check takes
  0.3 ms and a new connection 0.5 ms, so each member can serve about three times its even share.
  Forwarded writes cost the leader nothing, which is the worst case for sending writes there.
- A request that a member serves alone (a health check, Status or the cluster ID check) takes
  0.1 ms. On a follower of a five-member etcd 3.7 cluster, an empty transaction used about a
  quarter of the mean CPU time of a put and a linearizable get. Messages on streams are free.

A follower or the leader is killed for 5 s, or a follower is partitioned from its clients for 25 s
or from its peers for 15 s. ``--fault freeze`` pauses all members for 10 s.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict

from rich.progress import Progress

from benchmarks.client.fleet import timelines, watchers
from benchmarks.client.fleet.run import FAULTS, FULL_SIZE, OPTIONAL_FAULTS, Fleet, simulate
from benchmarks.client.fleet.tables import callers_table, members_table, overview, title
from benchmarks.support import pages, report
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.client.balancing import BUILT_IN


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
        default=list(BUILT_IN),
        help="balancers to simulate",
    )
    parser.add_argument(
        "--fault", nargs="+", choices=[*FAULTS, *OPTIONAL_FAULTS], help="faults to simulate"
    )
    parser.add_argument(
        "--connect-timeout", type=float, default=Fleet.connect_timeout, help="the clients' setting"
    )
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
    return options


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
    runs = [
        (policy, name, (FAULTS | OPTIONAL_FAULTS)[name], fleet)
        for name in options.fault or FAULTS
        for policy in options.policy
    ]
    compared = len(runs)
    if "health_aware" in options.policy and not options.fault:
        fleets = watchers.watching_fleets(fleet)
        runs += [("health_aware", watchers.FAULT_NAME, watchers.FAULT, each) for each in fleets]
    with (
        Progress(console=console, transient=True) as progress,
        ProcessPoolExecutor(options.jobs) as pool,
    ):
        futures = [pool.submit(simulate, *run) for run in runs]
        for _ in progress.track(as_completed(futures), len(futures), description="simulating"):
            pass
    outcomes = [each.result() for each in futures[:compared]]
    watching = [each.result() for each in futures[compared:]]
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
