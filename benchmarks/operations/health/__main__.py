"""Record the metrics of a cluster during faults, and chart them or save them as test data.

Set TMPDIR=/dev/shm to keep real disk latency out of the recording. The chart takes about two
minutes, and --for-rules about five. Check the alert rules against the test data with
"promtool test rules tests/data/recorded-faults/*.yml".
"""

import argparse
import time
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from tempfile import gettempdir
from typing import Final

from benchmarks.operations.health import replay
from benchmarks.operations.health.incidents import INCIDENTS, SLOW_SYNC_MS, Incident
from benchmarks.operations.health.metrics import draw
from benchmarks.operations.health.run import PRODUCTION, QUICK, record
from benchmarks.support import report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.server_stub.local import LocalMemberError

OPERATIONS: Final = report.ROOT / "docs" / "operations"
RECORDED: Final = report.ROOT / "tests" / "data" / "recorded-faults"
START_INTERVAL_SECONDS: Final = 10.0


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks health", description=__doc__)
    names = [fault.name for fault in INCIDENTS]
    parser.add_argument(
        "--only",
        nargs="+",
        choices=names,
        metavar="FAULT",
        help=f"record only these faults: {', '.join(names)}",
    )
    parser.add_argument(
        "--etcd", action="store_true", help="use etcd instead of the bundled server"
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="update the chart in docs/operations"
    )
    parser.add_argument(
        "--for-rules",
        action="store_true",
        help="record four minutes at a 10 s scrape interval, as test data for the alert rules",
    )
    return parser.parse_args(argv)


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    console = report.console()
    binary = etcd_binary() if options.etcd else None
    name, server = ("etcd", "etcd") if options.etcd else ("bundled", "the bundled server")
    facts = hardware.machine()
    chosen = [each for each in INCIDENTS if not options.only or each.name in options.only]
    for fault in list(chosen):
        reason = "" if fault.is_possible else f"{fault.program} is not installed"
        if options.for_rules and not fault.alerts:
            reason = "it raises no alert"
        if reason:
            console.print(f"skipped: {fault.heading}: {reason}")
            chosen.remove(fault)
    if not chosen:
        return 1
    if options.for_rules:
        return record_for_rules(chosen, name, server, binary)
    records = {}
    for fault in chosen:
        console.print(f"recording: {fault.heading}")
        records[fault] = record(fault, QUICK, binary)
    folder = OPERATIONS if options.write_docs else report.RESULTS
    disk = "on a RAM disk" if gettempdir().startswith("/dev/shm") else "on one disk"
    caption = (
        f"Three members {disk}, one put every 50 ms. The slow disk adds {SLOW_SYNC_MS} ms"
        f" to each fsync. {facts['cpu']}, {facts['date']}."
    )
    drawn = draw(folder / f"monitoring-{name}.svg", f"Metrics of {server}", records, caption)
    console.print(f"chart: {drawn}")
    return 0


def record_for_rules(
    chosen: Sequence[Incident], name: str, server: str, binary: Path | None
) -> int:
    """Record the faults concurrently in separate processes, and return the exit code."""
    console = report.console()
    exit_code = 0
    with ProcessPoolExecutor(len(chosen), get_context("spawn")) as pool:
        running = []
        for fault in chosen:
            running.append((fault, pool.submit(record, fault, PRODUCTION, binary)))
            time.sleep(START_INTERVAL_SECONDS)
        for fault, future in running:
            try:
                recording = future.result()
            except LocalMemberError as error:  # the machine is too busy to start a cluster
                console.print(f"not recorded: {fault.heading}: {error}")
                exit_code = 1
            else:
                path = RECORDED / f"{fault.name}-on-{name}.yml"
                console.print(f"recorded: {replay.write(path, fault, recording, server)}")
    return exit_code


if __name__ == "__main__":
    raise SystemExit(main())
