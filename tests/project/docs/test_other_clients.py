"""The comparison with other clients in docs/index.md is true of their released packages."""

import re
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any, cast

import grpc
import pytest

from benchmarks.support.third_party_clients import AETCD, ETCD3AIO, PYTHON_ETCD3, Peer, interpreter
from etcd_pinwheel import Client, WaitTimedOut
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.paths import ROOT
from tests.support.plugins.builds import prebuilt

PAGE = ROOT / "docs" / "index.md"
PROGRAM = Path(__file__).with_name("other_client.py")
CLIENTS = {"python-etcd3": PYTHON_ETCD3, "aetcd": AETCD, "etcd3aio": ETCD3AIO}


@contextmanager
def doing(client: Peer, action: str, endpoint: str) -> Iterator[subprocess.Popen[str]]:
    command = [interpreter(client), PROGRAM, client.distribution, action, endpoint]
    pipe, nowhere = subprocess.PIPE, subprocess.DEVNULL
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=nowhere, text=True) as process:
        yield process
        process.kill()


def wait_for(line: str, lines: IO[str] | None) -> bool:
    """Read until this line; False: the program has ended before."""
    return any(each.strip() == line for each in cast("IO[str]", lines))


def runs(client: Peer, code: str) -> bool:
    command = [interpreter(client), "-c", code]
    return subprocess.run(command, check=False, capture_output=True).returncode == 0


def with_current_protobuf(client: Peer) -> Peer:
    return Peer(client.name, f"{client.distribution}-alone", client.requirements[:1])


@prebuilt
def client_environments(_directory):
    for client in CLIENTS.values():
        interpreter(client)
        interpreter(with_current_protobuf(client))


def imports_with_current_protobuf(client: Peer) -> bool:
    return runs(with_current_protobuf(client), f"import {client.distribution}")


def takes_several_endpoints(client: Peer) -> bool:
    name = {PYTHON_ETCD3: "client", AETCD: "Client", ETCD3AIO: "Etcd3Client"}[client]
    return runs(
        client,
        f"from {client.distribution} import {name}; from inspect import signature;"
        f" assert 'endpoints' in signature({name}).parameters",
    )


def resumes_a_watch(client: Peer) -> bool:
    with (
        LocalMember() as member,
        FaultProxy(member.endpoint) as proxy,
        Client(member.endpoint) as etcd,
        doing(client, "watch", proxy.endpoint) as program,
    ):
        assert wait_for("watching", program.stdout)
        etcd.put("k", "before")
        assert wait_for("before", program.stdout)
        proxy.cut()
        etcd.put("k", "after")
        return wait_for("after", program.stdout)


def sends_a_doubtful_write_once(client: Peer) -> bool:
    """The member takes the put, and answers what leaves its outcome unknown."""
    puts = []

    class Member(grpc.GenericRpcHandler):
        def service(self, details: grpc.HandlerCallDetails) -> Any:
            def answer(request: bytes, context: grpc.ServicerContext) -> bytes:
                puts.append(request)
                context.abort(grpc.StatusCode.UNAVAILABLE, "etcdserver: request timed out")

            is_put = details.method == "/etcdserverpb.KV/Put"  # type: ignore[attr-defined]
            return grpc.unary_unary_rpc_method_handler(answer) if is_put else None

    server = grpc.server(ThreadPoolExecutor(1))
    server.add_generic_rpc_handlers((Member(),))
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    with doing(client, "put", f"127.0.0.1:{port}") as program:
        program.wait(60)
    server.stop(None).wait()
    assert puts
    return len(puts) == 1


def keeps_a_lock(client: Peer) -> bool:
    with (
        LocalMember() as member,
        Client(member.endpoint) as etcd,
        etcd.watch("", prefix=True, filters=["noput"]) as deletions,
        doing(client, "lock", member.endpoint) as program,
    ):
        assert wait_for("locked", program.stdout)
        try:
            deletions.next_event(timeout=15)
        except WaitTimedOut:
            return True
        return False


PROPERTIES: dict[str, Callable[[Peer], bool]] = {
    "Works with current protobuf releases": imports_with_current_protobuf,
    "Takes several endpoints": takes_several_endpoints,
    "Resumes a watch after a disconnect": resumes_a_watch,
    "Never retries a write that may have been applied, unless asked": sends_a_doubtful_write_once,
    "Keeps a lock while you hold it": keeps_a_lock,
}


@pytest.mark.timing
@pytest.mark.process
@pytest.mark.slow
@pytest.mark.usefixtures("client_environments")
@pytest.mark.parametrize("name", CLIENTS)
def test_the_comparison_in_the_readme(name: str) -> None:
    rows = [
        re.split(r" *\| *", line)[1:-1] for line in PAGE.read_text().splitlines() if "|" in line
    ]
    (heads,) = (row for row in rows if "python-etcd3" in row)
    told = {row[0]: row[heads.index(name)] for row in rows if row[0] in PROPERTIES}
    found = {each: "yes" if has(CLIENTS[name]) else "no" for each, has in PROPERTIES.items()}
    assert told == found
