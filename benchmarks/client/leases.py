"""Count the leases that a client loses when it renews thousands through a distant follower.

The client's only endpoint is a follower in a cluster of three. The client grants the leases and
keeps them for one TTL. Its connection is then reset once, and it keeps them for two more TTLs. A
lease counts as lost if the client reports it lost, or if the leader no longer lists it.

    python -m benchmarks leases [--leases 2000] [--ttl 10] [--round-trip-ms 20] [--server etcd]
"""

import argparse
import asyncio
import multiprocessing
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from dataclasses import asdict, dataclass
from itertools import product
from typing import Any, Final

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import FaultProxy, LocalCluster

SERVERS: Final = ("etcd", "bundled")
CLIENTS: Final = ("Client", "AsyncClient")
TRANSPORTS: Final = ("http2", "grpcio")
CONCURRENT_GRANTS: Final = 32
SAMPLE_SECONDS: Final = 0.1
TIMEOUT_SECONDS: Final = 30.0


@dataclass(frozen=True)
class Case:
    """The parameters of one run."""

    server: str
    client: str
    transport: str
    leases: int
    ttl: int
    round_trip_ms: float


@dataclass(frozen=True)
class Result:
    """The outcome of one run."""

    lost: int
    reasons: dict[str, int]
    """The number of losses that the client reported, by reason."""
    streams_before: int
    """The number of keep-alive streams just before the reset."""
    peak_streams: int
    cpu_share: float
    """The fraction of a core that the client and its proxy used after the grants."""


class Observation:
    """The timeline of a run after the grants, for either client."""

    def __init__(self, case: Case, client: Client | AsyncClient, proxy: FaultProxy) -> None:
        self._case, self._client, self._proxy = case, client, proxy
        self._streams: list[int] = []
        self._streams_before = 0
        self._cpu_share = 0.0

    def delays(self) -> Iterator[float]:
        """Sample the streams and reset the connection. The caller sleeps for each yielded delay."""
        started, cpu_seconds = time.monotonic(), time.process_time()
        yield from self._sample(self._case.ttl)
        self._streams_before = self._streams[-1]
        self._proxy.cut()
        yield from self._sample(2 * self._case.ttl)
        self._cpu_share = (time.process_time() - cpu_seconds) / (time.monotonic() - started)

    def result(self, leases: Sequence[Any], listed: Sequence[int]) -> Result:
        """Return the outcome, given the IDs of the leases that the leader lists."""
        alive = {lease.id for lease in leases if not lease.lost}.intersection(listed)
        lost, streams = len(leases) - len(alive), self._streams
        reasons = dict(Counter(lease.lost.reason.value for lease in leases if lease.lost))
        return Result(lost, reasons, self._streams_before, max(streams), self._cpu_share)

    def _sample(self, seconds: float) -> Iterator[float]:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self._streams.append(sum(view.streams for view in self._client.endpoints.values()))
            yield SAMPLE_SECONDS


def run_blocking(case: Case, proxy: FaultProxy, leader: str) -> Result:
    settings: Any = {"transport": case.transport, "timeout": TIMEOUT_SECONDS}
    with Client(proxy.endpoint, **settings) as client, Client(leader, **settings) as auditor:
        with ThreadPoolExecutor(CONCURRENT_GRANTS) as pool:
            leases = list(pool.map(lambda _: client.lease(case.ttl).open(), range(case.leases)))
        observation = Observation(case, client, proxy)
        for seconds in observation.delays():
            time.sleep(seconds)
        return observation.result(leases, auditor.leases.list())


async def run_async(case: Case, proxy: FaultProxy, leader: str) -> Result:
    settings: Any = {"transport": case.transport, "timeout": TIMEOUT_SECONDS}
    limit = asyncio.Semaphore(CONCURRENT_GRANTS)
    async with (
        AsyncClient(proxy.endpoint, **settings) as client,
        AsyncClient(leader, **settings) as auditor,
    ):

        async def grant() -> Any:
            async with limit:
                return await client.lease(case.ttl).open()

        leases = await asyncio.gather(*(grant() for _ in range(case.leases)))
        observation = Observation(case, client, proxy)
        for seconds in observation.delays():
            await asyncio.sleep(seconds)
        return observation.result(leases, await auditor.leases.list())


def run_client(case: Case, follower: str, leader: str) -> Result:
    with FaultProxy(follower) as proxy:
        if case.client == "Client":
            return run_blocking(case, proxy, leader)
        return asyncio.run(run_async(case, proxy, leader))


def measure(case: Case) -> Result:
    """Run a case on a new cluster, with the client in a separate process from the peer proxies."""
    binary = etcd_binary() if case.server == "etcd" else None
    flags = ("--unsafe-no-fsync", "--election-timeout=3000")  # the roles must not change
    with (
        LocalCluster(*flags, size=3, processes=True, partitions=True, binary=binary) as cluster,
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool,
    ):
        leader = cluster.wait_for_leader()
        follower = next(member for member in cluster if member is not leader)
        cluster.delay(leader, follower, case.round_trip_ms / 2000)
        return pool.submit(run_client, case, follower.endpoint, leader.endpoint).result()


def table(results: dict[Case, Result]) -> Table:
    first = next(iter(results))
    return Table(
        f"{first.leases:,} leases of {first.ttl} s through a follower {first.round_trip_ms:g} ms"
        " from the leader, with one connection reset",
        (
            *("Server", "Client", "Transport", "Leases lost"),
            *("Streams before the reset", "Peak streams", "Client CPU"),
        ),
        [
            (
                *(case.server, case.client, case.transport, f"{result.lost:,}"),
                *map(str, (result.streams_before, result.peak_streams)),
                f"{result.cpu_share:.0%}",
            )
            for case, result in results.items()
        ],
        "Single runs. CPU is a share of one core, and includes the proxy that causes the reset.",
    )


def excerpt(full: Table) -> Table:
    """Select the first server's results for the manual. By default, that server is etcd."""
    columns = ("Client", "Transport", "Leases lost", "Peak streams", "Client CPU")
    return pages.excerpt(full, *columns, where=lambda server: server == full.rows[0][0])


def main() -> None:
    """Measure, print the table and write the JSON."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks leases", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--leases", type=int, default=2000, help="number of leases")
    parser.add_argument("--ttl", type=int, default=10, help="lease TTL in seconds")
    parser.add_argument(
        "--round-trip-ms",
        type=float,
        default=20,
        help="round-trip time between the follower and the leader",
    )
    for name, choices in (("server", SERVERS), ("client", CLIENTS), ("transport", TRANSPORTS)):
        parser.add_argument(
            f"--{name}", nargs="+", choices=choices, default=choices, help=f"{name}s to measure"
        )
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/streams.md"
    )
    options = parser.parse_args()
    if min(options.leases, options.ttl) < 1 or options.round_trip_ms < 0:
        parser.error("--leases and --ttl must be at least 1, and --round-trip-ms at least 0")
    console, facts, results = report.console(), report.machine_with_etcd(), {}
    for names in product(options.server, options.client, options.transport):
        case = Case(*names, options.leases, options.ttl, options.round_trip_ms)
        results[case] = measure(case)
        console.print(f"{', '.join(names)}: {results[case].lost:,} lost")
    report.show(console, [table(results)])
    runs = [asdict(case) | asdict(result) for case, result in results.items()]
    path = report.save_json("leases", {"machine": facts, "runs": runs})
    console.print(f"results: {path}")
    if options.write_docs:
        text = pages.section(facts, [excerpt(table(results))])
        console.print(f"page: {pages.write('streams', text, topic='leases')}")


if __name__ == "__main__":
    main()
