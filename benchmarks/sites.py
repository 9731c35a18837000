"""Request latency in an etcd cluster across three sites, and the speed of a cross-site mirror.

``python -m benchmarks.sites`` takes about a minute. Proxies delay the traffic between members, and
each client is at the same site as its member. Fsync is disabled, so the results show only the
cost of the network.
"""

from __future__ import annotations

import argparse
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Final

from benchmarks.pages import replace_measured, section
from benchmarks.real_etcd import etcd_binary
from benchmarks.report import ROOT, console, machine_with_etcd, show
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster, LocalMember
from etcd_pinwheel.server_stub.local.loop_thread import LoopThread
from etcd_pinwheel.server_stub.local.proxy import Connection, Proxy

PAGE: Final = ROOT / "docs" / "operations" / "multi-site.md"
CALLS: Final = 60
REVISIONS: Final = 300
SCENARIOS: Final = (
    ("0 ms", (0, 0, 0)),
    ("2 ms", (2, 2, 2)),
    ("10 ms", (10, 10, 10)),
    ("40 ms", (40, 40, 40)),
    ("2 ms; 40 ms to the third site", (2, 40, 40)),
)
"""Round trips in milliseconds: from the leader to the second site, from it to the third, and from
the second to the third."""
SITES: Final = ("Leader's site", "Second site", "Third site")


def median_ms(call: Callable[[], object], pause_seconds: float = 0.0) -> str:
    """Return the median duration of a call, with so long a pause before each."""
    durations = []
    for _ in range(CALLS):
        time.sleep(pause_seconds)
        begun = time.perf_counter()
        call()
        durations.append(time.perf_counter() - begun)
    return f"{1000 * statistics.median(durations):.1f}"


def measure_site(member: AnyMember) -> tuple[str, str, str]:
    """Measure puts, gets and serializable gets of a client at a member's site."""
    with Client(member.endpoint, balancer="round_robin", timeout=30) as etcd:
        etcd.put("k", "v")
        return (
            median_ms(lambda: etcd.put("k", "v")),
            median_ms(lambda: etcd.get("k")),
            median_ms(lambda: etcd.get("k", serializable=True)),
        )


def measure_sites() -> Table:
    """Measure calls at each site, for each distance between them."""
    rows: list[Sequence[str]] = []
    with LocalCluster("--unsafe-no-fsync", binary=etcd_binary(), partitions=True) as cluster:
        for distance, round_trips in SCENARIOS:
            measured = None
            while measured is None:
                measured = measure_distance(cluster, round_trips)
            rows += [(distance, site, *calls) for site, calls in zip(SITES, measured, strict=True)]
    return latency_table(rows)


def latency_table(rows: Sequence[Sequence[str]]) -> Table:
    header = ("Round trip between sites", "Client location", "put", "get", "Serializable get")
    return Table("Median request latency (ms)", header, rows)


def measure_distance(
    cluster: LocalCluster, round_trips: Sequence[int]
) -> list[tuple[str, str, str]] | None:
    """Measure calls at each site; None: another member leads by now, as happens on a busy machine.

    ``round_trips``: as in SCENARIOS.
    """
    leader = cluster.wait_for_leader()
    second, third = (member for member in cluster if member is not leader)
    pairs = ((leader, second), (leader, third), (second, third))
    for (one, other), milliseconds in zip(pairs, round_trips, strict=True):
        cluster.delay(one, other, milliseconds / 2000)
    measured = [measure_site(member) for member in (leader, second, third)]
    return measured if cluster.leader() is leader else None


@contextmanager
def far_away(member: LocalMember, round_trip_ms: float) -> Iterator[str]:
    """Return an endpoint of a member for clients at another site."""

    async def admit(connection: Connection) -> None:
        for side in (connection.caller, connection.target):
            side.delay_seconds = round_trip_ms / 2000

    loop = LoopThread("line")
    line = Proxy(int(member.endpoint.rpartition(":")[2]), admit)
    loop.run(line.listen())
    try:
        yield f"http://127.0.0.1:{line.port}"
    finally:
        loop.run(line.close())
        loop.close()


def measure_mirror(round_trip_ms: float) -> Table:
    """Measure a mirror at the destination's site, and one at the source's."""
    rows = []
    for place, to_source, to_destination in (
        ("Standby site", round_trip_ms, 0.0),
        ("Primary site", 0.0, round_trip_ms),
    ):
        with (
            LocalMember("--unsafe-no-fsync", binary=etcd_binary()) as first,
            LocalMember("--unsafe-no-fsync", binary=etcd_binary()) as second,
            far_away(first, to_source) as source_endpoint,
            far_away(second, to_destination) as destination_endpoint,
            Client(first.endpoint) as programs,
            Client(second.endpoint) as readers,
            Client(source_endpoint) as source,
            Client(destination_endpoint) as destination,
        ):
            with source.make_mirror(destination) as mirror, readers.watch("k") as watch:
                mirror.sync(timeout=30)
                # The mirror is ready for the next put when the destination has answered
                pause_seconds = 2 * round_trip_ms / 1000
                arrival = median_ms(
                    lambda: (programs.put("k"), watch.next_event(30)), pause_seconds
                )
            speeds = []
            for merge in (False, True):
                for _ in range(REVISIONS):
                    programs.put("k")
                begun = time.perf_counter()
                with source.make_mirror(destination, merge=merge) as mirror:
                    mirror.sync(timeout=120)
                speeds.append(f"{REVISIONS / (time.perf_counter() - begun):.0f}")
            rows.append((place, arrival, *speeds))
    return mirror_table(rows, round_trip_ms)


def mirror_table(rows: Sequence[Sequence[str]], round_trip_ms: float) -> Table:
    header = (
        "Mirror location",
        "Replication delay (ms)",
        "Revisions per second",
        "With `merge=True`",
    )
    return Table(f"Mirror performance with a {round_trip_ms:g} ms round trip", header, rows)


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write-docs", action="store_true", help="update the page in the manual")
    options = parser.parse_args(arguments)
    facts = machine_with_etcd()
    tables = [measure_sites(), measure_mirror(40)]
    show(console(), tables)
    if options.write_docs:
        PAGE.write_text(replace_measured(PAGE.read_text(), section(facts, tables)))
    return 0


if __name__ == "__main__":
    sys.exit(main())
