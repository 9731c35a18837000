"""Run the failover benchmark in a checkout.

This is `pinwheel bench failover` plus options for maintainers: it can compare other projects'
clients and update the docs. It is not installed with the package.
"""

import argparse
import shutil
import signal
import sys
from collections.abc import Sequence
from math import inf
from pathlib import Path

from benchmarks.client.failover_docs import write_docs
from benchmarks.client.failover_targets import FAULT_NAMES, targets_plan, targets_table
from benchmarks.client.other_clients.comparison import comparison_plan
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel import ConfigError
from etcd_pinwheel.benchmarks.failover import faults, schema
from etcd_pinwheel.benchmarks.failover.benchmark import Benchmark
from etcd_pinwheel.benchmarks.failover.export import RESULTS_FILE
from etcd_pinwheel.benchmarks.failover.plan import EVERY_MS, Plan, make_plan
from etcd_pinwheel.client.platforms import prepare_standard_streams

QUICK_FAULTS = ("kill-follower", "kill-leader", "hang", "partition")
PUBLISHED_FAULTS = tuple(each.name for each in (*faults.DEFAULT, faults.HANG_LOAD_BALANCER))


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks failover", description=__doc__)
    add = parser.add_argument
    many = {"nargs": "+", "action": "extend", "default": []}
    add("--fault", metavar="NAME", help=f"faults to inject: {', '.join(faults.BY_NAME)}", **many)
    add(
        "--balancer",
        "--policy",
        metavar="NAME",
        help="policies to compare, by name or as module:attribute",
        **many,
    )
    add("--config", type=Path, metavar="FILE", help="use the client settings in this file")
    add(
        "--etcd",
        nargs="?",
        const="",
        metavar="PATH",
        help="run on this etcd binary (without PATH: the newest from `make etcds`)",
    )
    add("--repeats", type=int, default=1, help="runs per fault")
    add(
        "--output",
        type=Path,
        metavar="DIR",
        help="directory for the results (default: a new one in results/)",
    )
    add("--claims", action="store_true", help="check the full set of claims")
    add("--quick", action="store_true", help="check the claims under four faults only")
    add("--targets", action="store_true", help="measure the routing targets of health_aware")
    add("--peers", action="store_true", help="compare with other projects' clients, on etcd")
    add(
        "--only",
        choices=("claims", "numbers"),
        help="claims: same as --claims; numbers: add exactly_once, and run on etcd",
    )
    add("--every-ms", type=float, default=EVERY_MS, help="interval between puts, and between gets")
    add(
        "--at-most",
        type=float,
        default=inf,
        metavar="SECONDS",
        help="do not start runs that would exceed this time limit",
    )
    add("--write-docs", action="store_true", help="run on etcd, and update docs/benchmarks/")
    _add_scenario_arguments(parser)
    return parser.parse_args(argv)


def _add_scenario_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("as in `pinwheel bench failover --help`").add_argument
    for kind, flags in (
        (str, ("--scenario", "--via", "--duration")),
        (int, ("--members", "--value-size", "--seed", "--schedules")),
        (float, ("--rate", "--write-ratio")),
    ):
        for flag in flags:
            add(flag, type=kind)
    for flag in ("--tls", "--auth", "--simulate", "--historical", "--print-scenario"):
        add(flag, action="store_true", default=None)


def plan_of(options: argparse.Namespace) -> Plan:
    """Return the plan that the options describe. Raises ConfigError and FileNotFoundError."""
    compares_clients = options.only == "numbers" or (options.peers and not options.only)
    idle = {fault.name for fault in faults.WITH_CLAIMS if not fault.has_requests}
    is_watch_only = not options.targets and not idle.isdisjoint(options.fault)
    preset = FAULT_NAMES if options.targets else QUICK_FAULTS if options.quick else ()
    claims = options.claims or options.quick or options.only == "claims" or is_watch_only
    if options.write_docs and not (preset or claims):
        preset, compares_clients = PUBLISHED_FAULTS, True
    etcd = options.etcd
    if etcd == "" or (etcd is None and (compares_clients or options.write_docs)):
        etcd = etcd_binary()
    plan = make_plan(
        faults=options.fault or preset,
        balancers=options.balancer,
        config=options.config,
        etcd=etcd,
        repeats=options.repeats,
        claims=claims and not compares_clients,
        every_ms=options.every_ms,
        scenario=options.scenario,
        options={key: getattr(options, key) for key in schema.OPTIONS},
        simulate=bool(options.simulate),
        seed=options.seed,
        schedules=options.schedules,
        historical=bool(options.historical),
    )
    if options.targets:
        return targets_plan(plan)
    with_peers = options.peers or options.write_docs
    return comparison_plan(plan, with_peers=with_peers) if compares_clients else plan


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    try:
        plan = plan_of(options)
        if options.print_scenario:
            print(plan.as_scenario_file(), end="")
            return 0
        benchmark = Benchmark(plan, options.output)
        exit_code = benchmark.run(options.at_most)
    except (ConfigError, OSError) as error:
        print(*getattr(error, "__notes__", ()), f"Error: {error}", sep="\n", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    # Scripts that were written for this command read the raw results under this name.
    shutil.copyfile(benchmark.output / RESULTS_FILE, benchmark.output / "calls.json")
    if options.targets:
        print(f"\n{targets_table(benchmark.results).markdown()}")
    if options.write_docs and not exit_code:
        print(f"Updated:     {write_docs(benchmark)}")
    return exit_code


if __name__ == "__main__":
    prepare_standard_streams()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.exit(main())
