"""Race conditions in the life cycle of a connection."""

import asyncio
import gc
import socket
import time
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, NotSent
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.transport.http2 import async_dialer
from etcd_pinwheel.client.transport.http2.calls import UnaryCall
from etcd_pinwheel.client.transport.http2.response_head import parse
from etcd_pinwheel.client.transport.http2.session import Http2Session
from etcd_pinwheel.client.transport.http2.setup import connection_setup
from etcd_pinwheel.client.transport.http2.thread_driver import Http2Stream, _Stream
from etcd_pinwheel.http2 import frames
from etcd_pinwheel.http2.client import ClientSide
from etcd_pinwheel.http2.delivery import Delivery
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import SnapshotResponse


def ready() -> ClientSide[Any]:
    http2 = ClientSide(parse, time.monotonic, lambda goaway: None)
    http2.receive(frames.settings({}))
    http2.take()
    return http2


class Recorded(UnaryCall):
    def on_end(self) -> None:
        pass


def test_a_call_may_be_written_after_its_deadline() -> None:
    """Such a call must not count as unsent, or it would be retried."""
    http2 = ready()
    call = Recorded(http2, b"head", 1000, b"a put")
    http2.start(call)
    call.expire()
    assert call.failed is not None
    assert call.failed.delivery is Delivery.UNKNOWN
    assert b"a put" in http2.take()


def test_settings_may_arrive_with_the_proxys_response() -> None:
    setup = connection_setup(Config(proxy="http://proxy:3128"), Endpoint("etcd:2379"))
    session = Http2Session(setup, time.monotonic, lambda goaway: None)
    opening = session.opening()
    assert next(opening).startswith(b"CONNECT etcd:2379")
    with pytest.raises(StopIteration):
        opening.send(b"HTTP/1.1 200 OK\r\n\r\n" + frames.settings({}))
    assert session.http2.is_ready


async def test_a_connection_that_is_lost_immediately_is_reopened(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """With two addresses, the connection is lost before the loss callback is installed."""
    accepted, reconnected = [], asyncio.Event()

    async def settings_and_end(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        accepted.append(writer)
        writer.write(frames.settings({}))
        writer.close()
        if len(accepted) > 3:
            reconnected.set()

    def twice(host: str, port: int) -> list[Any]:
        return [(socket.AF_INET, (host, port))] * 2

    monkeypatch.setattr("etcd_pinwheel.client.transport.http2.setup.numeric_addresses", twice)
    server = await asyncio.start_server(settings_and_end, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    async with (
        server,
        AsyncClient([f"127.0.0.1:{port}"], transport="http2", balancer="round_robin") as client,
    ):
        with pytest.raises(NotSent):
            await client.put("k", "v", timeout=0.3)
        await asyncio.wait_for(reconnected.wait(), 30)


async def test_a_connection_is_closed_if_connecting_is_canceled_at_its_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    closed, gives_up, goes_on = [], asyncio.Event(), asyncio.Event()

    class Winner:
        def close(self) -> None:
            closed.append(self)

    async def connect_to(address: str, _: Any) -> Winner:
        if address == "second":
            return Winner()
        try:
            await asyncio.Event().wait()
        finally:
            gives_up.set()
            await goes_on.wait()
        raise AssertionError

    async def both(_: Any) -> list[str]:
        return ["first", "second"]

    monkeypatch.setattr(async_dialer, "ATTEMPT_DELAY_SECONDS", 0.0)
    monkeypatch.setattr(async_dialer, "_addresses", both)
    monkeypatch.setattr(async_dialer, "_connect_to", connect_to)
    setup = connection_setup(Config(), Endpoint("etcd:2379"))
    connected = asyncio.create_task(async_dialer.connect(setup))
    await gives_up.wait()
    connected.cancel()
    with pytest.raises(asyncio.CancelledError):
        await connected
    assert len(closed) == 1
    goes_on.set()


async def test_canceling_a_connection_attempt_logs_nothing() -> None:
    """An exception that no task retrieves makes asyncio log an error."""
    reports = []
    asyncio.get_running_loop().set_exception_handler(lambda _, report: reports.append(report))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        setup = connection_setup(Config(), Endpoint(f"127.0.0.1:{silent.getsockname()[1]}"))
        for iterations in range(10):
            attempt = asyncio.create_task(async_dialer.connect(setup))
            for _ in range(iterations):
                await asyncio.sleep(0)
            attempt.cancel()
            await asyncio.wait([attempt])
    await asyncio.sleep(0)
    gc.collect()
    assert reports == []


def test_a_stream_delivers_all_messages_received_before_its_end() -> None:
    """Another thread may read the last messages just after this thread has checked for them."""

    class Shared:
        """Simulates another thread that reads right after the first check."""

        def __init__(self, read: Callable[[], None]) -> None:
            self._read = [read]

        def start(self, call: Any) -> None:
            pass

        def send(self, action: Callable[[], None]) -> None:
            action()
            while self._read:
                self._read.pop()()

        def await_settled(self, call: Any, deadline: float) -> bool:
            return True

    http2 = ready()
    call = _Stream(http2, b"head", 1000)
    http2.start(call)

    def read() -> None:
        call.on_message(SnapshotResponse(blob=b"last").SerializeToString())
        call._finish(None)

    stream: Any = Http2Stream(Shared(read), call, rpcs.MAINTENANCE_SNAPSHOT)  # type: ignore[arg-type]
    assert [each.blob for each in stream] == [b"last"]
