"""etcd with this client beside ZooKeeper with kazoo, in turns on one machine.

``python -m benchmarks.zookeeper [--rounds 3] [--write-docs]`` takes five minutes. It needs
ZooKeeper, as Debian's package ``zookeeper`` has it, and kazoo.
"""

from __future__ import annotations

import argparse
import logging
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass

from benchmarks import pages, report
from benchmarks.zookeeper import coordination, outages
from benchmarks.zookeeper.servers import JAR, Servers, bundled, etcd, zookeeper
from benchmarks.zookeeper.systems import System, with_etcd, with_zookeeper
from etcd_pinwheel.benchmarks.reporting import hardware


@dataclass(frozen=True, slots=True)
class Kind:
    """How one of the systems is started and used."""

    serve: Callable[[int], AbstractContextManager[Servers]]
    connect: Callable[[Sequence[str]], AbstractContextManager[System]]


KINDS: Mapping[str, Kind] = {
    "etcd": Kind(etcd, with_etcd),
    "bundled server": Kind(bundled, with_etcd),
    "ZooKeeper": Kind(zookeeper, with_zookeeper),
}


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.zookeeper", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="with one server of each kind")
    parser.add_argument("--faults", type=int, default=2, help="of each kind, on three servers")
    parser.add_argument(
        "--write-docs", action="store_true", help="bring docs/benchmarks/zookeeper.md up to date"
    )
    options = parser.parse_args(argv)
    if options.write_docs and not options.faults:
        parser.error("the page has both tables: --write-docs needs --faults")
    if not JAR.exists():
        raise SystemExit("ZooKeeper is needed: apt-get install zookeeper")
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # it tells of every lost connection
    console = report.console()
    facts = hardware.machine()
    measured: dict[str, list[dict[str, float]]] = {name: [] for name in KINDS}
    for _ in range(options.rounds):
        for name, kind in KINDS.items():
            with kind.serve(1) as servers, kind.connect(servers.endpoints) as system:
                measured[name].append(coordination.measure(system))
    report.show(console, [coordination.table(measured)])
    if not options.faults:
        return 0
    failed = {}
    for name, kind in KINDS.items():
        with kind.serve(3) as servers, kind.connect(servers.endpoints) as system:
            failed[name] = outages.measure(servers, system, options.faults)
    sections = [coordination.table(measured), outages.table(failed)]
    report.show(console, sections[1:])
    if options.write_docs:
        console.print(f"page: {pages.write('zookeeper', pages.section(facts, sections))}")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
