"""What users and the JSON gateway cost: calls a second, on etcd and on our server.

Four single members take turns: of each server one that asks for users, and one that does not.
The same requests come over gRPC without a user, over gRPC with a user's token, and as JSON.

    python -m benchmarks.access [--rounds 5] [--seconds 1] [--write-docs]
"""

from __future__ import annotations

import argparse
import base64
import json
import selectors
import socket
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from itertools import cycle

import psutil  # type: ignore[import-untyped]

from benchmarks import pages, report
from benchmarks.cluster.samples import Sample, Samples
from benchmarks.real_etcd import etcd_binary
from benchmarks.throughput.wire import Unexpected, take_turn
from benchmarks.throughput.worker import KEYS, VALUE, Tally, finished
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.protos.etcdserverpb import AuthenticateRequest
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
from etcd_pinwheel.server_stub.local import LocalMember

SERVERS = {"etcd": etcd_binary(), "etcd-pinwheel": None}
OPERATIONS = ("put", "get")
OPEN, USER, JSON = "gRPC", "with a user", "JSON"
CALLERS = 32
NAME, PASSWORD = "benchmark", "open sesame"
ROOT_PASSWORD = "root's"


@dataclass(frozen=True, slots=True)
class Door:
    """One way to call one server."""

    way: str
    server: str
    member: LocalMember
    token: str = ""

    def turn(self, operation: str, seconds: float) -> Tally:
        """Keep all callers busy for so long."""
        if self.way == JSON:
            return json_turn(self.member.endpoint, operation, CALLERS, seconds)
        return take_turn(self.member.endpoint, operation, CALLERS, seconds, self.token)

    def cpu_seconds(self) -> float:
        times = psutil.Process(self.member.pid).cpu_times()
        return float(times.user + times.system)


def json_turn(target: str, operation: str, callers: int, seconds: float) -> Tally:
    """Post JSON over so many connections; each sends its next request after an answer."""
    host, _, port = target.rpartition(":")
    requests = cycle(json_requests(target, operation))
    began, cpu_began, calls, tally = time.perf_counter(), time.process_time(), 0, Tally()
    with selectors.DefaultSelector() as selector, ExitStack() as opened:
        for _ in range(callers):
            connection = opened.enter_context(socket.create_connection((host, int(port)), 5.0))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.sendall(next(requests))
            selector.register(connection, selectors.EVENT_READ, bytearray())
        while time.perf_counter() < began + seconds:
            for key, _events in selector.select(timeout=5.0):
                key.data.extend(key.fileobj.recv(1 << 16))  # type: ignore[union-attr]
                if is_whole(key.data):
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


def is_whole(answer: bytearray) -> bool:
    """Return whether an answer has arrived. Raises Unexpected if it is an error."""
    head, end, body = answer.partition(b"\r\n\r\n")
    if not end:
        return False
    if not head.startswith(b"HTTP/1.1 200"):
        raise Unexpected(answer.decode(errors="replace"))
    _, _, length = head.lower().partition(b"content-length:")
    return len(body) >= int(length.split(b"\r\n")[0])


def doors(stack: ExitStack) -> Iterator[Door]:
    """Start all members, and fill them, so that gets find something."""
    for server, binary in SERVERS.items():
        free, guarded = (
            stack.enter_context(LocalMember("--auth-token-ttl=3600", binary=binary))
            for _ in range(2)
        )
        for member in (free, guarded):
            take_turn(member.endpoint, "put", len(KEYS), 0.0)
        yield Door(OPEN, server, free)
        yield Door(USER, server, guarded, token_of_a_user(guarded))
        yield Door(JSON, server, free)


def token_of_a_user(member: LocalMember) -> str:
    """Ask for users, and log in one who may use the keys of the load."""
    import grpc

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
    """Let every door take its turn, in each round in another order."""
    with ExitStack() as stack:
        found = list(doors(stack))
        for number in range(rounds):
            for operation in OPERATIONS:
                for door in found[number % len(found) :] + found[: number % len(found)]:
                    door.turn(operation, seconds / 4)
                    before = door.cpu_seconds()
                    tally = door.turn(operation, seconds)
                    if tally.failed:
                        raise Unexpected(f"{operation}, {door.way}, {door.server}: {tally.error}")
                    cpu_us = (door.cpu_seconds() - before) / tally.calls * 1e6
                    values = {"rate": tally.calls / tally.seconds, "cpu_us": cpu_us}
                    yield Sample(door.way, f"{door.server}: {operation}", number, values)


def tables(samples: Samples) -> list[Table]:
    """Lay the numbers out."""
    header = (f"{CALLERS} callers", OPEN, USER, "ratio", JSON, "ratio")
    rows = [f"{server}: {operation}" for operation in OPERATIONS for server in SERVERS]
    note = "Medians. Ratios: to gRPC without a user, within a round."
    return [
        Table(title, header, [_row(samples, row, name) for row in rows], note)
        for title, name in (
            ("Calls a second", "rate"),
            ("Processor time of the server for a call, in microseconds", "cpu_us"),
        )
    ]


def _row(samples: Samples, row: str, name: str) -> Sequence[str]:
    cells = [row, _number(samples.median(OPEN, row, name), ",.0f")]
    for way in (USER, JSON):
        cells.append(_number(samples.median(way, row, name), ",.0f"))
        cells.append(_number(samples.ratio(row, name, way, OPEN), ".2f"))
    return cells


def _number(value: float | None, form: str) -> str:
    return "-" if value is None else format(value, form)


def main(argv: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1.0, help="length of a turn")
    parser.add_argument(
        "--write-docs", action="store_true", help="bring docs/benchmarks/access.md up to date"
    )
    options = parser.parse_args(argv)
    facts: Mapping[str, str] = hardware.machine()
    taken = list(measure(options.rounds, options.seconds))
    console = report.console()
    sections = tables(Samples(taken))
    report.show(console, sections)
    numbers = {"machine": facts, "samples": [asdict(sample) for sample in taken]}
    console.print(f"numbers: {report.save_json('access', numbers)}")
    if options.write_docs:
        console.print(f"page: {pages.write('access', pages.section(facts, sections))}")


if __name__ == "__main__":
    main()
