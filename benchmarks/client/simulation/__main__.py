"""Measure the simulation's speed, its agreement with etcd, and its cost in production."""

import argparse

from benchmarks.client.simulation import failover, overhead, speed
from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting import hardware

BEFORE_SIMULATION = "7b5e418"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks simulation", description=__doc__)
    add = parser.add_argument
    add("part", nargs="?", default="speed", choices=("speed", "failover", "overhead"))
    add("--runs", type=int, default=5, help="runs per measurement")
    add("--baseline", default=BEFORE_SIMULATION, help="the commit that overhead compares with")
    add("--write-docs", action="store_true", help="update docs/benchmarks/simulation.md")
    options = parser.parse_args()
    runs = options.runs
    if runs < 1:
        parser.error(f"--runs must be at least 1; got {runs}")
    facts = report.machine_with_etcd() if options.part == "failover" else hardware.machine()
    if options.part == "speed":
        table = speed.measure(runs)
    elif options.part == "failover":
        table = failover.table(failover.simulated(runs), failover.live(etcd_binary(), runs), runs)
    else:
        table = overhead.measure(options.baseline, runs)
    console = report.console()
    report.show(console, [table])
    console.print(f"results: {report.save_tables('simulation', facts, [table])}")
    if options.write_docs and options.part == "overhead":
        console.print("no page was updated: the manual has no comparisons with earlier commits")
    elif options.write_docs:
        texts = pages.blocks(options.part, facts, [table])
        console.print(f"page: {pages.write_blocks('simulation', texts)}")


if __name__ == "__main__":
    main()
