"""Measure CPU time per request and throughput of etcd clients and single-member servers.

A run takes about ten minutes, or under a minute with --quick. Each client runs in its own process
against one member. It puts or gets a 64-byte value under one of 1,000 keys, with a 5 s deadline.
The grpcio and grpc.aio stubs are bare gRPC calls, the minimum cost of a client built on grpcio.

CPU time is the user and system time of the whole process. It is a better measure than throughput,
because the client and the server compete for the same cores. Clients alternate in a different
order each round. Distrust a run whose background load is well above 0.1 cores.

With one caller, grpc-go passes each request to a writer goroutine and gets the response from a
reader goroutine, while this client uses the calling thread. With many threads, Go stays ahead even
if the threads share writes or wake one at a time. clientv3 has its default settings and needs Go.
etcd-client-py wraps a Rust client.
"""

import argparse
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import asdict, replace
from statistics import median

from rich.console import Console
from rich.progress import Progress

from benchmarks.client.throughput import overhead, page, servers, tables, thread_switch
from benchmarks.client.throughput.contenders import (
    BARE_AIO,
    DEFAULT_POLICY,
    GO,
    TASKS,
    THREADS,
    WIRE,
)
from benchmarks.client.throughput.run import Bench, Plan
from benchmarks.client.throughput.turn import Turn, Turns
from benchmarks.support import pages, report
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.client.balancing import BUILT_IN

FULL = Plan(rounds=5, seconds=0.6, warm_up_seconds=0.1)
QUICK = Plan(rounds=1, seconds=0.2, warm_up_seconds=0.05)


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks throughput", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--quick", action="store_true", help="run one short round (under a minute)")
    parser.add_argument("--rounds", type=int, help="measurements per client and workload")
    parser.add_argument("--seconds", type=float, help="duration of each measurement")
    parser.add_argument("--callers", type=int, nargs="+", help="numbers of concurrent callers")
    parser.add_argument(
        "--servers", nargs="+", choices=[servers.ETCD, servers.BUNDLED], help="servers to measure"
    )
    parser.add_argument(
        "--runtimes", nargs="+", choices=[THREADS.name, TASKS.name], help="client APIs to measure"
    )
    parser.add_argument(
        "--policies",
        nargs="+",
        choices=list(BUILT_IN),
        default=["round_robin", DEFAULT_POLICY],
        metavar="NAME",
        help=f"balancers to measure ({', '.join(BUILT_IN)}); the first also runs over grpcio",
    )
    parser.add_argument("--no-peers", action="store_true", help="skip third-party clients")
    parser.add_argument(
        "--no-clients",
        action="store_true",
        help="compare only the servers (under a minute); --write-docs then updates only server.md",
    )
    parser.add_argument(
        "--write-docs",
        action="store_true",
        help="update client.md, its chart and server.md in docs/benchmarks",
    )
    options = parser.parse_args(argv)
    is_partial = options.no_peers or options.servers or options.runtimes
    if options.write_docs and (is_partial or DEFAULT_POLICY not in options.policies):
        parser.error(
            f"--write-docs requires the {DEFAULT_POLICY} policy and cannot be combined with "
            "--no-peers, --servers or --runtimes"
        )
    return options


def plan_of(options: argparse.Namespace) -> Plan:
    """Return the full or the quick plan with the options applied."""
    plan = QUICK if options.quick else FULL
    plan = replace(
        plan,
        rounds=options.rounds or plan.rounds,
        seconds=options.seconds or plan.seconds,
        servers=options.servers or plan.servers,
    )
    if options.no_clients:
        return replace(plan, callers=(), runtimes=(), has_go=False)
    first, *others = options.policies
    runtimes = {
        runtime.name: replace(
            runtime,
            pinwheel=runtime.pinwheel.under(first),
            variants=(
                *(runtime.pinwheel.under(policy) for policy in others),
                runtime.pinwheel.under(first, "grpcio"),
            ),
            others=() if options.no_peers else runtime.others,
        )
        for runtime in plan.runtimes
    }
    return replace(
        plan,
        callers=options.callers or plan.callers,
        runtimes=[runtimes[name] for name in options.runtimes or runtimes],
        has_go=not options.no_peers,
    )


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    plan = plan_of(options)
    console = report.console()
    facts = report.machine_with_etcd()
    bench, taken = measure(plan, console)
    turns = Turns(taken)
    facts["background load in cores"] = background_load(taken)
    facts |= bench.releases.get(GO.name, {})
    picks = overhead.picks_us(plan.rounds) if plan.runtimes else {}
    if plan.runtimes:
        sections = [
            *all_tables(turns, plan, bench),
            overhead.picks_table(picks),
            thread_switch.table(plan.callers, plan.rounds),
        ]
    else:
        sections = [tables.servers_table(turns, plan, WIRE)]
    report.show(console, sections)
    console.print("; ".join(f"{name}: {value}" for name, value in facts.items()))
    for what, why in bench.skipped.items():
        console.print(f"skipped: {what}: {why}")
    for turn in taken:
        if not turn.valid:
            reason = turn.error or "no requests completed"
            console.print(f"discarded: {turn.cell}, round {turn.round}: {reason}")
    results = {
        "machine": facts,
        "releases": bench.releases,
        "left out": bench.skipped,
        "picks_us": picks,
        "turns": [asdict(turn) for turn in taken],
    }
    console.print(f"results: {report.save_json('throughput', results)}")
    if options.write_docs and bench.skipped:
        console.print("the pages were not updated because a client or server was skipped")
    elif options.write_docs:
        if plan.runtimes:
            pages.write_comparison("cpu", page.comparison(turns, plan), "{:.2f}".format)
            console.print(f"chart: {page.draw(pages.PAGES / 'client.svg', turns, plan)}")
            console.print(f"page: {pages.write_blocks('client', page.client(turns, plan, facts))}")
        console.print(f"page: {pages.write_blocks('server', page.server(turns, plan, facts))}")
    return 1 if bench.skipped else 0


def measure(plan: Plan, console: Console) -> tuple[Bench, list[Turn]]:
    """Start all servers and clients, run the turns, and stop everything."""
    bench = Bench()
    with ExitStack() as stack:
        with console.status("starting servers and clients (the first run installs them)"):
            bench.start(plan, stack)
        with Progress(console=console, transient=True) as progress:
            task = progress.add_task("measuring", total=plan.turns)
            turns = list(bench.run(plan, lambda: progress.advance(task)))
    return bench, turns


def background_load(turns: Sequence[Turn]) -> str:
    """Describe how many cores other processes used during the measurements."""
    busy = sorted(turn.others_cores for turn in turns)
    if not busy:
        return "not measured"
    return f"{median(busy):.2f} (median), {busy[len(busy) * 9 // 10]:.2f} (p90)"


def all_tables(turns: Turns, plan: Plan, bench: Bench) -> list[Table]:
    """Return all client and server tables, for the terminal."""
    clients = [
        table
        for server in plan.servers
        if server in bench.servers
        for table in tables.client_tables(turns, server, plan)
    ]
    return [*clients, *(tables.servers_table(turns, plan, load) for load in (WIRE, BARE_AIO))]


if __name__ == "__main__":
    raise SystemExit(main())
