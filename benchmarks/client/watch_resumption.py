"""Measure how long a client takes to resume many watches after its connection is reset.

Takes about 20 seconds. A loopback proxy adds the round-trip time. The clock starts at the reset,
and stops when every watch has delivered an event that was written during the outage. The time
includes the backoff and the new connection.
"""

import argparse
import statistics
import sys
import time
from collections.abc import Sequence
from typing import Final

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

TIMEOUT_SECONDS: Final = 120.0
SETTLE_SECONDS: Final = 1.5
"""Long enough for the client to count its stream as healthy and reset its backoff."""


def measure(member: LocalMember, watches: int, round_trip_seconds: float, runs: int) -> list[float]:
    """Return the seconds that each run took."""
    keys = [f"resumption/{number}" for number in range(watches)]
    results = []
    with (
        FaultProxy(member.endpoint) as proxy,
        Client(proxy.endpoint, timeout=TIMEOUT_SECONDS) as client,
        Client(member.endpoint, timeout=TIMEOUT_SECONDS) as writer,
    ):
        opened = [client.watch(key).open() for key in keys]
        proxy.delay(round_trip_seconds / 2)
        for run in range(runs):
            time.sleep(SETTLE_SECONDS)
            proxy.stall()
            writer.put_many(dict.fromkeys(keys, str(run)))
            began = time.perf_counter()
            proxy.cut()
            proxy.heal()
            for watch in opened:
                event = watch.next_event(TIMEOUT_SECONDS)
                if event is None or event.text != str(run):
                    raise RuntimeError(f"{watch} delivered {event} in run {run}")
            results.append(time.perf_counter() - began)
    return results


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks watch-resumption", description=__doc__
    )
    parser.add_argument("--watches", type=int, default=1000, help="number of watches")
    parser.add_argument(
        "--round-trip-ms", type=float, default=20.0, help="round-trip time to the server"
    )
    parser.add_argument("--runs", type=int, default=5, help="connection resets per server")
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/streams.md"
    )
    options = parser.parse_args(arguments)
    if options.watches < 1 or options.runs < 1 or options.round_trip_ms < 0:
        parser.error("--watches and --runs must be at least 1, and --round-trip-ms at least 0")
    console, facts, rows = report.console(), report.machine_with_etcd(), []
    for name, binary in (("etcd", etcd_binary()), ("bundled", None)):
        with LocalMember(binary=binary) as member:
            seconds = measure(member, options.watches, options.round_trip_ms / 1000, options.runs)
        rows.append((name, f"{statistics.median(seconds):.2f}", f"{max(seconds):.2f}"))
    table = Table(
        f"Time to resume {options.watches:,} watches at a {options.round_trip_ms:g} ms round trip",
        ("Server", "Median (s)", "Slowest (s)"),
        rows,
        f"{report.counted(options.runs, 'run')} with Client.",
    )
    report.show(console, [table])
    console.print(f"results: {report.save_tables('watch-resumption', facts, [table])}")
    if options.write_docs:
        text = pages.section(facts, [table])
        console.print(f"page: {pages.write('streams', text, topic='watches')}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
