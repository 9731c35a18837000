"""Measure the cost of authentication and of the JSON gateway, on etcd and the bundled server.

Each server runs as two single members, one with authentication enabled and one without. The same
requests are sent over plain gRPC, over gRPC with a user's token, and as JSON.

    python -m benchmarks access [--rounds 5] [--seconds 1] [--write-docs]
"""

import argparse
import base64
import json
import selectors
import socket
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from itertools import cycle

import psutil  # type: ignore[import-untyped]
lazy import grpc

from benchmarks.client.throughput.turn import rotated
from benchmarks.client.throughput.wire import UnexpectedResponse, take_turn
from benchmarks.client.throughput.worker import KEYS, VALUE, TurnResult, finished
from benchmarks.server.cluster.samples import Sample, Samples
from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from benchmarks.support.report import number
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.protos.etcdserverpb import AuthenticateRequest
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
from etcd_pinwheel.server_stub.local import LocalMember

SERVERS = {"etcd": etcd_binary(), "etcd-pinwheel": None}
OPERATIONS = ("put", "get")
PLAIN, AUTHENTICATED, JSON = "gRPC", "with a user", "JSON"
CALLERS = 32
NAME, PASSWORD = "benchmark", "open sesame"
ROOT_PASSWORD = "root's"


@dataclass(frozen=True, slots=True)
class Route:
    """One way to reach one server: plain gRPC, authenticated gRPC or JSON."""

    protocol: str
    server: str
    member: LocalMember
    token: str = ""

    def turn(self, operation: str, seconds: float) -> TurnResult:
        """Keep all callers busy for ``seconds``."""
        if self.protocol == JSON:
            return json_turn(self.member.endpoint, operation, CALLERS, seconds)
        return take_turn(self.member.endpoint, operation, CALLERS, seconds, self.token)

    def cpu_seconds(self) -> float:
        times = psutil.Process(self.member.pid).cpu_times()
        return float(times.user + times.system)


def json_turn(target: str, operation: str, callers: int, seconds: float) -> TurnResult:
    """Post JSON with one connection per caller and one request in flight on each."""
    host, _, port = target.rpartition(":")
    requests = cycle(json_requests(target, operation))
    began, cpu_began, calls, tally = time.perf_counter(), time.process_time(), 0, TurnResult()
    with selectors.DefaultSelector() as selector, ExitStack() as opened:
        for _ in range(callers):
            connection = opened.enter_context(socket.create_connection((host, int(port)), 5.0))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.sendall(next(requests))
            selector.register(connection, selectors.EVENT_READ, bytearray())
        while time.perf_counter() < began + seconds:
            for key, _events in selector.select(timeout=5.0):
                key.data.extend(key.fileobj.recv(1 << 16))  # type: ignore[union-attr]
                if is_complete(key.data):
                    calls += 1
                    key.data.clear()
                    key.fileobj.sendall(next(requests))  # type: ignore[union-attr]
    return finished(tally, calls, began, cpu_began)


def json_requests(target: str, operation: str) -> Iterator[bytes]:
    """Yield the requests of an operation, one for each key."""
    for key in KEYS:
        fields = {"key": base64.b64encode(key).decode()}
        if operation == "put":
            fields["value"] = base64.b64encode(VALUE).decode()
        body = json.dumps(fields).encode()
        path = {"put": "put", "get": "range"}[operation]
        head = f"POST /v3/kv/{path} HTTP/1.1\r\nhost: {target}\r\ncontent-length: {len(body)}"
        yield head.encode() + b"\r\n\r\n" + body


def is_complete(response: bytearray) -> bool:
    """Return whether the whole response has arrived. Raise if its status is not 200."""
    head, end, body = response.partition(b"\r\n\r\n")
    if not end:
        return False
    if not head.startswith(b"HTTP/1.1 200"):
        raise UnexpectedResponse(response.decode(errors="replace"))
    _, _, length = head.lower().partition(b"content-length:")
    return len(body) >= int(length.split(b"\r\n")[0])


def routes(stack: ExitStack) -> Iterator[Route]:
    """Start all members and put the benchmark keys, so that gets find them."""
    for server, binary in SERVERS.items():
        plain, secured = (
            stack.enter_context(LocalMember("--auth-token-ttl=3600", binary=binary))
            for _ in range(2)
        )
        for member in (plain, secured):
            take_turn(member.endpoint, "put", len(KEYS), 0.0)
        yield Route(PLAIN, server, plain)
        yield Route(AUTHENTICATED, server, secured, create_user_token(secured))
        yield Route(JSON, server, plain)


def create_user_token(member: LocalMember) -> str:
    """Enable authentication and return the token of a user who may access the benchmark keys."""
    with Client(member.endpoint) as etcd:
        etcd.auth.add_user("root", ROOT_PASSWORD)
        etcd.auth.grant_role("root", "root")
        etcd.auth.add_role(NAME)
        etcd.auth.grant_permission(NAME, "benchmark/", prefix=True)
        etcd.auth.add_user(NAME, PASSWORD)
        etcd.auth.grant_role(NAME, NAME)
        etcd.auth.enable()
    member.log_in("root", ROOT_PASSWORD)
    with grpc.insecure_channel(member.endpoint) as channel:
        rpc = AUTH_AUTHENTICATE
        log_in = channel.unary_unary(rpc.path, rpc.request.SerializeToString, rpc.reply.FromString)
        return str(log_in(AuthenticateRequest(name=NAME, password=PASSWORD)).token)


def measure(rounds: int, seconds: float) -> Iterator[Sample]:
    """Measure every route, rotating the order in each round."""
    with ExitStack() as stack:
        found = list(routes(stack))
        for index in range(rounds):
            for operation in OPERATIONS:
                for route in rotated(found, index):
                    route.turn(operation, seconds / 4)
                    before = route.cpu_seconds()
                    tally = route.turn(operation, seconds)
                    if tally.failed:
                        raise UnexpectedResponse(
                            f"{operation}, {route.protocol}, {route.server}: {tally.error}"
                        )
                    cpu_us = (route.cpu_seconds() - before) / tally.calls * 1e6
                    values = {"rate": tally.calls / tally.seconds, "cpu_us": cpu_us}
                    yield Sample(route.protocol, f"{route.server}: {operation}", index, values)


def table(samples: Samples, rounds: int) -> Table:
    """Tabulate throughput and server CPU time, relative to plain gRPC."""

    def cells(row: str) -> Iterator[str]:
        yield number(samples.median(PLAIN, row, "rate"), ",.0f")
        for protocol in (AUTHENTICATED, JSON):
            yield number(samples.ratio(row, "rate", protocol, PLAIN), ".0%")
            yield number(samples.ratio(row, "cpu_us", protocol, PLAIN), ".2f")

    rows = [
        [f"{'etcd' if binary else 'Bundled'}, {operation}", *cells(f"{server}: {operation}")]
        for operation in OPERATIONS
        for server, binary in SERVERS.items()
    ]
    header = (
        "Server, request",
        "Plain gRPC (req/s)",
        "Authenticated: throughput",
        "Authenticated: CPU ratio",
        "JSON: throughput",
        "JSON: CPU ratio",
    )
    note = (
        f"Medians of {report.counted(rounds, 'round')}. Throughput and server CPU time per request "
        "are relative to plain gRPC on the same server."
    )
    return Table(f"Single member, {CALLERS} callers", header, rows, note)


def excerpt(full: Table) -> Table:
    """Select the columns that the manual shows."""
    return pages.excerpt(full, "Authenticated: throughput", "JSON: throughput", "JSON: CPU ratio")


def main(argv: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks access", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--rounds", type=int, default=5, help="measurements per combination")
    parser.add_argument("--seconds", type=float, default=1.0, help="duration of each measurement")
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/server.md"
    )
    options = parser.parse_args(argv)
    facts = report.machine_with_etcd()
    taken = list(measure(options.rounds, options.seconds))
    console = report.console()
    sections = [table(Samples(taken), options.rounds)]
    report.show(console, sections)
    results = {"machine": facts, "samples": [asdict(sample) for sample in taken]}
    console.print(f"results: {report.save_json('access', results)}")
    if options.write_docs:
        texts = pages.blocks("access", facts, [excerpt(sections[0])])
        console.print(f"page: {pages.write_blocks('server', texts)}")


if __name__ == "__main__":
    main()
