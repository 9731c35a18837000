"""Compare etcd and this client with ZooKeeper and kazoo, on one machine.

Takes about five minutes. Requires kazoo and Debian's zookeeper package.
"""

import argparse
import logging
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass
from importlib.metadata import version

from benchmarks.operations.zookeeper import coordination, outages
from benchmarks.operations.zookeeper.servers import (
    JAR,
    Servers,
    bundled,
    etcd,
    zookeeper,
    zookeeper_version,
)
from benchmarks.operations.zookeeper.systems import System, with_etcd, with_zookeeper
from benchmarks.support import pages, report


@dataclass(frozen=True, slots=True)
class Kind:
    """The functions that start one system and connect to it."""

    serve: Callable[[int], AbstractContextManager[Servers]]
    connect: Callable[[Sequence[str]], AbstractContextManager[System]]


KINDS: Mapping[str, Kind] = {
    "etcd": Kind(etcd, with_etcd),
    "Bundled server": Kind(bundled, with_etcd),
    "ZooKeeper": Kind(zookeeper, with_zookeeper),
}


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks zookeeper", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="rounds of the single-server tests")
    parser.add_argument("--faults", type=int, default=2, help="runs per leader fault; 0 skips them")
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/operations/comparison.md"
    )
    options = parser.parse_args(argv)
    if options.write_docs and not options.faults:
        parser.error("--write-docs requires --faults of at least 1")
    if not JAR.exists():
        raise SystemExit("ZooKeeper is not installed; run: apt-get install zookeeper")
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # it logs every lost connection
    console = report.console()
    facts = report.machine_with_etcd() | {
        "ZooKeeper": zookeeper_version(),
        "kazoo": version("kazoo"),
    }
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
    failover = {
        name: {fault: [asdict(outage) for outage in runs] for fault, runs in faults.items()}
        for name, faults in failed.items()
    }
    results = {"machine": facts, "coordination": measured, "failover": failover}
    console.print(f"results: {report.save_json('zookeeper', results)}")
    if options.write_docs:
        shown = [pages.excerpt(table, "etcd", "ZooKeeper") for table in sections]
        texts = pages.blocks("zookeeper", facts, shown)
        console.print(f"page: {pages.write_blocks('../operations/comparison', texts)}")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
