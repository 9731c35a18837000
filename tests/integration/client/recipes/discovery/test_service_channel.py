"""gRPC channels that follow live service instances."""

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import grpc
import pytest

from etcd_pinwheel import (
    AsyncClient,
    Client,
    NoInstances,
)
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import Signed, sign
from tests.support.client.blocking import LoopThread
from tests.support.waiting import eventually

WAIT_SECONDS = 30.0


class Greeter(grpc.GenericRpcHandler):
    """A gRPC server that responds with its name."""

    def __init__(self, name: bytes) -> None:
        self.name = name
        self.may_end = threading.Event()

    def service(self, details: grpc.HandlerCallDetails) -> Any:
        if details.method == "/greeter/stream":
            return grpc.unary_stream_rpc_method_handler(self._stream)
        return grpc.unary_unary_rpc_method_handler(lambda request, context: self.name)

    def _stream(self, request: bytes, context: Any) -> Iterator[bytes]:
        yield self.name
        assert self.may_end.wait(WAIT_SECONDS)
        yield b"end"


@pytest.fixture
def greeter() -> Iterator[Callable[[bytes], tuple[Greeter, str]]]:
    servers: list[Any] = []

    def start(
        name: bytes, host: str = "127.0.0.1", certificate: Signed | None = None
    ) -> tuple[Greeter, str]:
        handler = Greeter(name)
        server = grpc.server(ThreadPoolExecutor(4), handlers=[handler])
        if certificate is None:
            port = server.add_insecure_port(f"{host}:0")
        else:
            credentials = grpc.ssl_server_credentials([certificate.pems])
            port = server.add_secure_port(f"{host}:0", credentials)
        server.start()
        servers.append(server)
        return handler, f"{host}:{port}"

    yield start
    for server in servers:
        server.stop(None).wait()


@pytest.mark.process
def test_calls_go_to_the_live_instances(
    server: LocalMember, direct: Client, greeter: Callable[[bytes], tuple[Greeter, str]]
) -> None:
    first, address = greeter(b"first")
    _, other_address = greeter(b"second")
    with direct.services("greeter") as instances, instances.grpc_channel() as channel:
        greet = channel.unary_unary("/greeter/greet")
        with pytest.raises(NoInstances):
            greet(b"")
        with direct.register("greeter", address, drain=0):
            instances.wait_for(len, timeout=WAIT_SECONDS)
            eventually(lambda: channel._present._present)
            stream = channel.unary_stream("/greeter/stream")(b"", timeout=WAIT_SECONDS)
            assert next(stream) == b"first"
            with direct.register("greeter", other_address, drain=0):
                names: Counter[bytes] = Counter()

                def reaches_both() -> bool:
                    names[greet.future(b"", timeout=WAIT_SECONDS).result()] += 1
                    names[greet.with_call(b"", timeout=WAIT_SECONDS)[0]] += 1
                    return len(names) == 2

                eventually(reaches_both)
        instances.wait_for(lambda present: not present, timeout=WAIT_SECONDS)
        first.may_end.set()
        assert next(stream) == b"end", "a call in progress ends where it was"


@pytest.mark.process
async def test_async_calls_go_to_the_live_instances(
    server: LocalMember, greeter: Callable[[bytes], tuple[Greeter, str]]
) -> None:
    first, address = greeter(b"first")
    async with (
        AsyncClient(server.endpoint) as etcd,
        etcd.services("greeter") as instances,
        instances.grpc_channel() as channel,
    ):
        greet = channel.unary_unary("/greeter/greet")
        with pytest.raises(NoInstances):
            await greet(b"")
        async with etcd.register("greeter", address, drain=0):
            await instances.wait_for(len, timeout=WAIT_SECONDS)
            while not channel._present._present:
                await instances.sync()
            assert await greet(b"", timeout=WAIT_SECONDS) == b"first"
            stream = channel.unary_stream("/greeter/stream")(b"", timeout=WAIT_SECONDS)
            assert await stream.read() == b"first"
        first.may_end.set()
        assert await stream.read() == b"end"


@dataclass(frozen=True)
class Secured:
    """An instance that serves over TLS."""

    listens_on: str
    registers: str
    """The host in its address, or empty to use the same one."""
    certified: str
    """The name in its certificate."""


ONE_HOST = Secured("127.0.0.1", "", "127.0.0.1")
OTHER_HOST = Secured("127.0.0.2", "", "127.0.0.2")
NAMED = Secured("127.0.0.1", "localhost", "localhost")
ALIKE = Secured("127.0.0.1", "", "greeter.internal")
SHARED = "greeter.internal"


@pytest.mark.process
@pytest.mark.parametrize(
    ("secured", "settings"),
    [
        ([ONE_HOST, ONE_HOST], {}),
        ([ONE_HOST, OTHER_HOST], {}),
        ([NAMED], {}),
        ([NAMED, OTHER_HOST], {}),
        ([ALIKE, ALIKE], {"authority": SHARED}),
        ([ALIKE, ALIKE], {"options": [("grpc.ssl_target_name_override", SHARED)]}),
    ],
    ids=["one host", "two hosts", "a name", "a name and an address", "a common name", "an option"],
)
def test_certificates_are_verified_against_the_instances(
    secured: list[Secured],
    settings: dict[str, Any],
    etcd: Any,
    api: str,
    greeter: Callable[..., tuple[Greeter, str]],
    loop_thread: LoopThread,
    tmp_path: Path,
) -> None:
    authority = sign(tmp_path, "authority")
    with ExitStack() as stack:
        for number, each in enumerate(secured):
            host = each.certified
            name = {"address": host} if host[0].isdigit() else {"dns": host}
            certificate = sign(tmp_path, f"server{number}", authority, **name)
            _, address = greeter(b"%d" % number, each.listens_on, certificate)
            if each.registers:
                address = f"{each.registers}:{address.rpartition(':')[2]}"
            stack.enter_context(etcd.register("greeter", address, drain=0))
        instances = stack.enter_context(etcd.services("greeter"))
        credentials = grpc.ssl_channel_credentials(authority.certificate_file.read_bytes())
        channel = stack.enter_context(instances.grpc_channel(credentials, **settings))
        method = channel.unary_unary("/greeter/greet")
        names: Counter[bytes] = Counter()

        def greet() -> bytes:
            return method(b"", timeout=WAIT_SECONDS)

        def reaches_all() -> bool:
            names[greet() if api == "sync" else loop_thread.do(greet)] += 1
            return len(names) == len(secured)

        eventually(reaches_all)
