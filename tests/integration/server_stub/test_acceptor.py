"""Connections that arrive while the server is being closed: none is lost or left open."""

import asyncio
import logging
import resource
import socket
import ssl
import sys
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.acceptor import (
    Acceptor,
    ProtocolServer,
    bind,
    descriptors_for_clients,
)
from tests.support.certificates import sign
from tests.support.server_stub.inprocess.served import WAIT_SECONDS
from tests.support.server_stub.inprocess.sockets import caller, is_over, nothing_left_open
from tests.support.waiting import eventually_async


class Noted(asyncio.Protocol):
    """A protocol that is counted while it is connected."""

    def __init__(self, connected: set[Noted]) -> None:
        self._connected = connected
        self.transport: asyncio.BaseTransport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport
        self._connected.add(self)

    def connection_lost(self, exc: Exception | None) -> None:
        self._connected.discard(self)


@pytest.fixture(params=["plain", "tls"])
def tls(request: pytest.FixtureRequest, tmp_path: Path) -> ssl.SSLContext | None:
    if request.param == "plain":
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    signed = sign(tmp_path, "server")
    context.load_cert_chain(signed.certificate_file, signed.key_file)
    return context


@pytest.mark.parametrize("turns", range(7))
async def test_closing_while_a_connection_arrives_leaks_nothing(
    turns: int, tls: ssl.SSLContext | None
) -> None:
    """In every turn of the loop, the connection is either dropped or given to a protocol."""
    connected: set[Noted] = set()
    with nothing_left_open():
        server = ProtocolServer(lambda: Noted(connected))
        listener = await bind("127.0.0.1", 0)
        server.serve(listener, tls)
        connection = caller(listener.getsockname())
        for _ in range(turns):
            await asyncio.sleep(0)
        begun = set(connected)
        await asyncio.wait_for(server.close(), WAIT_SECONDS)
        assert connected <= begun
        for each in begun:
            assert each.transport is not None
            each.transport.close()
        assert await is_over(connection)
        connection.close()
        await eventually_async(lambda: not connected)
        assert asyncio.all_tasks() == {asyncio.current_task()}


async def test_every_connection_gets_its_protocol() -> None:
    """A hundred at the same time, and one that closes before it is accepted."""
    connected: set[Noted] = set()
    server = ProtocolServer(lambda: Noted(connected))
    listener = await bind("127.0.0.1", 0)
    server.serve(listener)
    caller(listener.getsockname()).close()
    callers = [caller(listener.getsockname()) for _ in range(100)]
    await eventually_async(lambda: len(connected) >= 100)
    await server.close()
    for each in callers:
        each.close()
    await eventually_async(lambda: not connected)


async def test_running_out_of_sockets_is_survived(caplog: pytest.LogCaptureFixture) -> None:
    """It logs that once, and accepts again when there are sockets."""
    received: list[socket.socket] = []
    acceptor = Acceptor(lambda accepted, _, __: received.append(accepted))
    listener = await bind("127.0.0.1", 0)
    acceptor.add(listener)
    waiting = caller(listener.getsockname())
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with caplog.at_level(logging.WARNING):
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, hard))
        try:
            await eventually_async(lambda: bool(caplog.messages))
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    await eventually_async(lambda: bool(received))
    host, port = listener.getsockname()
    assert caplog.messages == [
        f"cannot accept connections at {host}:{port}: [Errno 24] Too many open files"
    ]
    acceptor.close()
    for each in (waiting, *received):
        each.close()


async def test_the_last_descriptors_are_reserved(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """Connections above the limit are closed; when one ends, the next one is accepted."""
    connected: set[Noted] = set()
    limits = iter([sys.maxsize] * 3 + [0] * 97 + [sys.maxsize])
    server = ProtocolServer(lambda: Noted(connected), lambda: next(limits))
    listener = await bind("127.0.0.1", 0)
    host, port = listener.getsockname()
    with nothing_left_open():
        callers = [caller((host, port)) for _ in range(100)]  # more than one turn accepts
        server.serve(listener)
        for each in callers[3:]:
            assert await is_over(each)
        await eventually_async(lambda: len(connected) == 3)
        assert caplog.messages == [
            f"rejected a connection at {host}:{port}: too many open connections"
        ]
        callers.pop(0).close()
        await eventually_async(lambda: len(connected) == 2)
        callers.append(caller((host, port)))
        await eventually_async(lambda: len(connected) == 3)
        await server.close()
        for each in callers:
            each.close()
        await eventually_async(lambda: not connected)


@pytest.mark.parametrize(
    ("limit", "for_clients"),
    [(65536, 65386), (1024, 874), (600, 450), (256, 192), (80, 60), (resource.RLIM_INFINITY, None)],
)
def test_the_client_descriptor_limit_follows_the_process_limit(
    limit: int, for_clients: int | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (limit, limit))
    assert descriptors_for_clients() == (sys.maxsize if for_clients is None else for_clients)


async def test_callers_with_and_without_tls_on_one_port(tmp_path: Path) -> None:
    """The first byte tells; a caller that sends none does not keep the server from closing."""
    signed = sign(tmp_path, "server")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(signed.certificate_file, signed.key_file)
    calling = ssl.create_default_context(cafile=signed.certificate_file)
    connected: set[Noted] = set()
    with nothing_left_open():
        server = ProtocolServer(lambda: Noted(connected))
        listener = await bind("127.0.0.1", 0)
        host, port = listener.getsockname()
        server.serve(listener, context, also_plain=True)
        writers = []
        for tls in (None, calling):
            _, writer = await asyncio.open_connection(host, port, ssl=tls)
            writer.write(b"GET")
            writers.append(writer)
        _, silent = await asyncio.open_connection(host, port)
        await eventually_async(lambda: len(connected) == 2)
        found = {each.transport.get_extra_info("ssl_object") is None for each in connected}
        assert found == {True, False}
        async with asyncio.timeout(WAIT_SECONDS):
            await server.close()
        for each in connected:
            each.transport.abort()
        for writer in (*writers, silent):
            writer.transport.abort()
        await eventually_async(lambda: not connected)
