"""Simulate thousands of clients and their balancers while one cluster member fails.

The results depend on the seed but not on the hardware. The model:

- Clients start within 12 s and send a request every 2 s on average, with a 3 s deadline. Half are
  writes and half are linearizable reads. Each health_aware client detects a fault independently,
  at a cost of one or two requests, so a busier client loses a smaller share.
- A member processes requests sequentially. A request or a quorum check takes 0.3 ms, a new
  connection 0.5 ms and a round trip 1 ms. Each member can serve about three times its even share.
  Forwarded writes cost the leader nothing, which is the worst case for sending writes there.
- A request that a member serves alone (a health check, Status or the cluster ID check) takes
  0.1 ms. On a follower of a five-member etcd 3.7 cluster, an empty transaction used about a
  quarter of the mean CPU time of a put and a linearizable get.
- Clients reconnect with exponential backoff from 0.1 s to 2 s, with up to 20% jitter.
- The network between members is not simulated, and watches have no events.

The faults:

- Restart (5 s): the member is killed and all its connections break. Afterward, health_aware sends
  it one request at a time until it responds, then ramps up over slow_start. This avoids failures
  while the member accepts connections, but rebalances slightly later than round_robin. A restored
  connection needs the cluster ID check but no probe. A new client first probes after 20 to 40 s.
- Partition from clients (25 s): client traffic to the member is dropped. Keepalive pings detect
  this after 5 to 15 s, unless the balancer does so first.
- Partition from peers (15 s): the member serves only requests that need no quorum. It notices the
  partition after 1.5 s.
- Leader restart (5 s): during the 1.5 s election, reads wait and writes are dropped. health_aware
  holds its writes, then sends them to the member that confirmed the new leader, so they arrive
  evenly. The clients move to the new leader with their later writes.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict

from rich.progress import Progress

from benchmarks.client.fleet import timelines
from benchmarks.client.fleet.run import FAULTS, Fleet, simulate
from benchmarks.client.fleet.tables import callers_table, members_table, overview, title
from benchmarks.client.fleet.watchers import watchers_table, watching_fleets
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
        texts = {"fleet": overview(outcomes).markdown()}
        if watchers:
            texts["fleet-watchers"] = watchers[0].markdown()
        console.print(f"page: {pages.write_blocks('fleet', texts)}")
    for chart in timelines.draw(folder, outcomes):
        console.print(f"chart: {chart}")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
