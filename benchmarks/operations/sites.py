"""Measure request latency in a three-site etcd cluster, and the speed of a cross-site mirror.

Takes about a minute. Proxies delay the traffic between members, and each client is at the same site
as its member. Fsync is disabled, so the results show only the cost of the network.
"""

import argparse
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Final

from benchmarks.support.pages import excerpt, replace_measured, section
from benchmarks.support.real_etcd import etcd_binary
from benchmarks.support.report import ROOT, console, machine_with_etcd, save_tables, show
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
"""Round-trip times in ms: leader to second site, leader to third, and second to third."""
SITES: Final = ("Leader's site", "Second site", "Third site")


def median_ms(call: Callable[[], object], pause_seconds: float = 0.0) -> str:
    """Return the median latency of a call in ms, sleeping ``pause_seconds`` before each one."""
    durations = []
    for _ in range(CALLS):
        time.sleep(pause_seconds)
        started = time.perf_counter()
        call()
        durations.append(time.perf_counter() - started)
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
    """Measure request latency at each site, for each scenario."""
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
    """Measure latency at each site, with round-trip times as in ``SCENARIOS``.

    Returns None if the leader changed during the measurement, as can happen on a busy machine.
    """
    leader = cluster.wait_for_leader()
    second, third = (member for member in cluster if member is not leader)
    pairs = ((leader, second), (leader, third), (second, third))
    for (one, other), milliseconds in zip(pairs, round_trips, strict=True):
        cluster.delay(one, other, milliseconds / 2000)
    measured = [measure_site(member) for member in (leader, second, third)]
    return measured if cluster.leader() is leader else None


@contextmanager
def remote_endpoint(member: LocalMember, round_trip_ms: float) -> Iterator[str]:
    """Yield an endpoint that reaches a member through a proxy with this round-trip time."""

    async def admit(connection: Connection) -> None:
        for side in (connection.caller, connection.target):
            side.delay_seconds = round_trip_ms / 2000

    loop = LoopThread("site proxy")
    proxy = Proxy(int(member.endpoint.rpartition(":")[2]), admit)
    loop.run(proxy.listen())
    try:
        yield f"http://127.0.0.1:{proxy.port}"
    finally:
        loop.run(proxy.close())
        loop.close()


def measure_mirror(round_trip_ms: float) -> Table:
    """Measure a mirror that runs at the destination's site, and one at the source's site."""
    rows = []
    for location, to_source, to_destination in (
        ("Standby site", round_trip_ms, 0.0),
        ("Primary site", 0.0, round_trip_ms),
    ):
        with (
            LocalMember("--unsafe-no-fsync", binary=etcd_binary()) as first,
            LocalMember("--unsafe-no-fsync", binary=etcd_binary()) as second,
            remote_endpoint(first, to_source) as source_endpoint,
            remote_endpoint(second, to_destination) as destination_endpoint,
            Client(first.endpoint) as writer,
            Client(second.endpoint) as reader,
            Client(source_endpoint) as source,
            Client(destination_endpoint) as destination,
        ):
            with source.make_mirror(destination) as mirror, reader.watch("k") as watch:
                mirror.sync(timeout=30)
                # The mirror is ready for the next put once the destination has responded.
                pause_seconds = 2 * round_trip_ms / 1000
                arrival = median_ms(lambda: (writer.put("k"), watch.next_event(30)), pause_seconds)
            rates = []
            for merge in (False, True):
                for _ in range(REVISIONS):
                    writer.put("k")
                started = time.perf_counter()
                with source.make_mirror(destination, merge=merge) as mirror:
                    mirror.sync(timeout=120)
                rates.append(f"{REVISIONS / (time.perf_counter() - started):.0f}")
            rows.append((location, arrival, *rates))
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
    parser = argparse.ArgumentParser(prog="python -m benchmarks sites", description=__doc__)
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/operations/multi-site.md"
    )
    options = parser.parse_args(arguments)
    facts = machine_with_etcd()
    tables = [measure_sites(), measure_mirror(40)]
    show(console(), tables)
    console().print(f"results: {save_tables('sites', facts, tables)}")
    if options.write_docs:
        latency, mirror = tables
        shown = [excerpt(latency, where=lambda distance: "40 ms" in distance), mirror]
        PAGE.write_text(replace_measured(PAGE.read_text(), section(facts, shown)))
    return 0


if __name__ == "__main__":
    sys.exit(main())
