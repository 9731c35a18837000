"""Measure the CPU time that each kind of work costs etcd, for the defaults of ``Capacity``.

Takes about a minute, and needs openssl. Three members use TLS with an RSA-2048 certificate,
simple tokens and the default bcrypt cost. A cost is the CPU time of all three processes, divided
by the number of operations.
"""

import argparse
import asyncio
import ssl
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final

import grpc
import grpc.aio
import psutil

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.http2 import frames
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.testing import LocalCluster

CONNECTIONS: Final = 300
"""Each has one operation in flight. etcd batches more when it is busy, which lowers its costs."""
TIMEOUT_SECONDS: Final = 60.0
LOGIN: Final = pb.AuthenticateRequest(name="root", password="secret")
WORK: Final = {
    "request_seconds": "Put or linearizable get",
    "local_request_seconds": "Serializable get",
    "stream_seconds": "Opening and closing a stream",
    "message_seconds": "Keep-alive request or response",
    "handshake_seconds": "Connection",
    "login_seconds": "Login",
}


class Connection:
    """One client's connection, with a method for each operation. It sends nothing else."""

    def __init__(self, endpoint: str, ca: Path) -> None:
        credentials = grpc.ssl_channel_credentials(ca.read_bytes())
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
        self.channel = grpc.aio.secure_channel(endpoint, credentials, options)
        self.metadata: list[tuple[str, str]] = []
        self._endpoint = endpoint
        self._tls = ssl.create_default_context(cafile=ca)
        self._tls.set_alpn_protocols(["h2"])

    def call(self, rpc: Rpc[Any, Any], *request: Any) -> Any:
        kind = self.channel.stream_stream if rpc.client_streaming else self.channel.unary_unary
        method = kind(rpc.path, rpc.request.SerializeToString, rpc.reply.FromString)
        return method(*request, metadata=self.metadata)

    async def hold_lease(self) -> None:
        self._lease = await self.call(rpcs.LEASE_LEASE_GRANT, pb.LeaseGrantRequest(TTL=3600))
        self._renewals = self.call(rpcs.LEASE_LEASE_KEEP_ALIVE)

    async def put(self) -> None:
        await self.call(rpcs.KV_PUT, pb.PutRequest(key=b"key", value=b"value"))

    async def get(self, *, serializable: bool = False) -> None:
        await self.call(rpcs.KV_RANGE, pb.RangeRequest(key=b"key", serializable=serializable))

    async def renew(self) -> None:
        await self._renewals.write(pb.LeaseKeepAliveRequest(ID=self._lease.ID))
        await self._renewals.read()

    async def watch(self) -> None:
        stream = self.call(rpcs.WATCH_WATCH)
        await stream.write(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"idle")))
        await stream.read()
        stream.cancel()

    async def shake_hands(self) -> None:
        host, _, port = self._endpoint.rpartition(":")
        reader, writer = await asyncio.open_connection(host, port, ssl=self._tls)
        writer.write(frames.PREFACE + frames.settings({}) + frames.ping(b"complete"))
        await reader.readuntil(b"complete")
        writer.close()
        await writer.wait_closed()

    async def log_in(self) -> None:
        await self.call(rpcs.AUTH_AUTHENTICATE, LOGIN)


@contextmanager
def secured_cluster() -> Iterator[tuple[LocalCluster, Path]]:
    """Start three members with TLS and a root user, and yield them with their certificate."""
    with TemporaryDirectory() as directory:
        ca, key = Path(directory, "cert.pem"), Path(directory, "key.pem")
        subject = ["-subj", "/O=etcd", "-addext", "subjectAltName=IP:127.0.0.1"]
        command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *subject]
        subprocess.run([*command, "-keyout", key, "-out", ca], check=True, capture_output=True)
        flags = f"--cert-file={ca}", f"--key-file={key}"
        cluster = LocalCluster(*flags, binary=etcd_binary(), tls=True)
        cluster.client_settings["ca"] = str(ca)
        with cluster:
            with Client(cluster.endpoints, ca=ca, timeout=TIMEOUT_SECONDS) as etcd:
                etcd.auth.add_user(LOGIN.name, LOGIN.password)
                etcd.auth.add_role("root")
                etcd.auth.grant_role(LOGIN.name, "root")
                etcd.auth.enable()
            yield cluster, ca


async def cpu_seconds(
    connections: Sequence[Connection],
    operation: Callable[[Connection], Awaitable[None]],
    times: int,
) -> float:
    """Repeat an operation on all connections at once, and return the members' CPU time for one."""

    async def repeat(connection: Connection) -> None:
        for _ in range(times):
            await operation(connection)

    members = psutil.Process().children(recursive=True)
    before = sum(sum(each.cpu_times()[:2]) for each in members)
    await asyncio.wait_for(asyncio.gather(*map(repeat, connections)), TIMEOUT_SECONDS)
    used = sum(sum(each.cpu_times()[:2]) for each in members) - before
    return used / (times * len(connections))


async def measure(cluster: LocalCluster, ca: Path, rounds: int) -> list[dict[str, float]]:
    """Return the costs of each round, by the name of their field in ``Capacity``."""
    async with AsyncExitStack() as stack:
        fleet = [Connection(each, ca) for each in islice(cycle(cluster.endpoints), CONNECTIONS)]
        login = fleet[0].call(rpcs.AUTH_AUTHENTICATE, LOGIN)
        token = (await asyncio.wait_for(login, TIMEOUT_SECONDS)).token
        for each in fleet:
            await stack.enter_async_context(each.channel)
            each.metadata = [("token", token)]
            await asyncio.wait_for(each.hold_lease(), TIMEOUT_SECONDS)
        return [await _measure_round(fleet) for _ in range(rounds)]


async def _measure_round(fleet: Sequence[Connection]) -> dict[str, float]:
    cost = partial(cpu_seconds, fleet, times=30)
    message = await cost(Connection.renew) / 2
    return {
        "request_seconds": (await cost(Connection.put) + await cost(Connection.get)) / 2,
        "local_request_seconds": await cost(partial(Connection.get, serializable=True)),
        "stream_seconds": await cost(Connection.watch) - 2 * message,
        "message_seconds": message,
        "handshake_seconds": await cost(Connection.shake_hands, times=2),
        "login_seconds": await cpu_seconds(fleet[:30], Connection.log_in, times=1),
    }


def costs_table(rounds: Sequence[dict[str, float]]) -> Table:
    """Tabulate the median and the range of each cost."""
    rows = []
    for name, work in WORK.items():
        values = [1000 * each[name] for each in rounds]
        rows.append((work, f"{median(values):.2f}", report.span(values, ".2f")))
    note = f"{report.counted(len(rounds), 'round')}, summed over three members."
    return Table("CPU time per operation, in ms", ("Work", "Median", "Range"), rows, note)


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks costs", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each cost")
    parser.add_argument("--write-docs", action="store_true", help="update docs/benchmarks/fleet.md")
    options = parser.parse_args(arguments)
    if options.rounds < 1:
        parser.error(f"--rounds must be at least 1; got {options.rounds}")
    console, facts = report.console(), report.machine_with_etcd()
    with secured_cluster() as (cluster, ca):
        table = costs_table(asyncio.run(measure(cluster, ca, options.rounds)))
    report.show(console, [table])
    console.print(f"results: {report.save_tables('costs', facts, [table])}")
    if options.write_docs:
        console.print(f"page: {pages.write('fleet', pages.section(facts, [table]), topic='costs')}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
