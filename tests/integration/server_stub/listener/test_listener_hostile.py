"""Hostile clients cost limited work and memory, are logged once, and are disconnected."""

import asyncio
import logging
from collections.abc import AsyncGenerator, Callable
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any

import pytest
from hyperframe.frame import (
    ContinuationFrame,
    DataFrame,
    HeadersFrame,
    PriorityFrame,
    RstStreamFrame,
    SettingsFrame,
    WindowUpdateFrame,
)

from etcd_pinwheel.http2 import connection as http2
from etcd_pinwheel.http2.flood_limits import FloodBudget
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.server_stub.api.call import HttpRequest, HttpResponse

CALM = 0xB
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def frame(kind: int, flags: int, stream_id: int, payload: bytes) -> bytes:
    head = len(payload).to_bytes(3, "big") + bytes((kind, flags)) + stream_id.to_bytes(4, "big")
    return head + payload


async def flood(client: Any, chunk: Callable[[], bytes], chunks: int = 400) -> Any:
    """Send chunks until the server closes the connection; return its GOAWAY."""
    with suppress(ConnectionError):
        for _ in range(chunks):
            # Not at_eof(), which is false while the GOAWAY is unread. Writing past the server's
            # linger time causes a reset, and the reader then drops its buffer.
            if client.reader._eof:
                break
            client.writer.write(chunk())
            await client.writer.drain()
            await asyncio.sleep(0)
    return await client.ends()


async def still_serves(served: Any, raw: Any) -> None:
    client = await raw(served)
    client.send(*client.put(1))
    assert (await client.trailers(1))["grpc-status"] == "0"


def rapid_reset(client: Any) -> Callable[[], bytes]:
    ids = count(3, 2)
    client.send(client.headers(1, path=rpcs.WATCH_WATCH.path))
    block = client.headers(1, path=rpcs.WATCH_WATCH.path).data

    def chunk() -> bytes:
        return b"".join(
            frame(1, 4, stream_id, block) + frame(3, 0, stream_id, b"\0\0\0\x08")
            for stream_id, _ in zip(ids, range(100), strict=False)
        )

    return chunk


def repeated(data: bytes) -> Callable[[Any], Callable[[], bytes]]:
    return lambda client: lambda: data * 200


def on_a_stream(*frames: Any) -> Callable[[Any], Callable[[], bytes]]:
    """Open a watch on stream 1, then flood with frames."""

    def begin(client: Any) -> Callable[[], bytes]:
        client.send(client.headers(1, path=rpcs.WATCH_WATCH.path))
        return lambda: b"".join(f.serialize() for f in frames) * 200

    return begin


def empty_continuations(client: Any) -> Callable[[], bytes]:
    client.send(HeadersFrame(1, client.headers(1).data))
    return lambda: frame(9, 0, 1, b"") * 200


def malformed_heads(client: Any) -> Callable[[], bytes]:
    ids = count(1, 2)
    return lambda: b"".join(frame(1, 5, next(ids), b"\x84") for _ in range(200))


FLOODS: dict[str, tuple[Callable[[Any], Callable[[], bytes]], bytes]] = {
    "rapid reset": (rapid_reset, b"too many cancelled calls"),
    "pings": (repeated(frame(6, 0, 0, b"12345678")), b"too_many_pings"),
    "settings": (repeated(frame(4, 0, 0, b"")), b"too many SETTINGS"),
    "large settings": (
        repeated(frame(4, 0, 0, b"\0\x04\0\0\xff\xff" * 500)),
        b"too many SETTINGS",
    ),
    "priorities": (repeated(PriorityFrame(1, 3, 5).serialize()), b"too many PRIORITY frames"),
    "unknown frames": (repeated(frame(0xEE, 0, 0, b"")), b"too many frames of an unknown type"),
    "goaways": (repeated(frame(7, 0, 0, bytes(8))), b"too many GOAWAY frames"),
    "empty data": (on_a_stream(DataFrame(1, b"")), b"too many empty frames"),
    "padding alone": (
        on_a_stream(DataFrame(1, b"", flags=["PADDED"])),
        b"too many empty frames",
    ),
    "empty continuations": (empty_continuations, b"too many CONTINUATION frames"),
    "malformed heads": (malformed_heads, b"too many requests that cannot be served"),
}


@pytest.mark.timing  # a starved client stays below the rate limit
@pytest.mark.parametrize(("begin", "reason"), FLOODS.values(), ids=FLOODS)
async def test_frame_floods_are_limited(
    serve: Any, raw: Any, begin: Any, reason: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    served = await serve(linger_seconds=30.0)  # a busy machine may need long to read the reason
    client = await raw(served)
    await client.round_trip()
    with caplog.at_level(logging.INFO):
        goaway = await flood(client, begin(client))
    assert goaway is not None
    assert (goaway.error_code, goaway.additional_data) == (CALM, reason)
    assert len(caplog.records) == 1
    await still_serves(served, raw)
    assert all(not c.running for c in served.front._context.connections)


async def test_data_on_closed_streams_is_limited(serve: Any, raw: Any) -> None:
    served = await serve(linger_seconds=30.0)
    client = await raw(served)
    client.send(*client.put(1))
    await client.trailers(1)
    goaway = await flood(client, lambda: frame(0, 0, 1, b"x") * 200)
    assert goaway is not None
    assert goaway.additional_data == b"too many frames on closed streams"


async def test_a_busy_client_may_cancel_many_calls(
    serve: Any, raw: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each completed call makes up for a cancelled one."""
    monkeypatch.setattr(http2, "FloodBudget", partial(FloodBudget, burst=100, per_second=0.0))
    served = await serve()
    client = await raw(served)
    client.send(WindowUpdateFrame(0, 10_000_000))
    ids = count(1, 2)
    for _ in range(24):
        for _ in range(50):
            stream_id = next(ids)
            client.send(client.headers(stream_id), RstStreamFrame(stream_id, 8))
            last = next(ids)
            client.send(*client.put(last))
        await client.trailers(last)
    assert len(served.services.requests) == 1_200


@pytest.mark.parametrize(
    "frames",
    [
        lambda c: [HeadersFrame(1, bytes(16_000)), *[ContinuationFrame(1, bytes(16_000))] * 3],
        lambda c: [c.headers(1, fields=[(":path", "x" * 40_000)]).data],
    ],
    ids=["in continuations", "decoded"],
)
async def test_endless_headers_are_rejected(serve: Any, raw: Any, frames: Any) -> None:
    served = await serve()
    client = await raw(served)
    parts = frames(client)
    if isinstance(parts[0], bytes):
        block = parts[0]
        parts = [HeadersFrame(1, block[:16_000])]
        parts += [ContinuationFrame(1, block[16_000:32_000])]
        parts += [ContinuationFrame(1, block[32_000:], flags=["END_HEADERS"])]
    client.send(*parts)
    goaway = await client.ends()
    assert goaway is not None
    assert (goaway.error_code, goaway.additional_data) == (CALM, b"too many headers")
    await still_serves(served, raw)


async def test_an_hpack_bomb_is_rejected(serve: Any, raw: Any) -> None:
    """A few bytes refer to a large entry of the table, thousands of times."""
    served = await serve()
    client = await raw(served)
    entry = b"\x40\x01a\x7f\x81\x1e" + b"z" * 3968
    client.send(frame(1, 5, 1, b"\x83\x86\x84" + entry))
    client.send(frame(1, 5, 3, b"\x83\x86\x84" + b"\xbe" * 16_000))
    goaway = await client.ends()
    assert goaway is not None
    assert (goaway.error_code, goaway.additional_data) == (CALM, b"too many headers")


async def test_metadata_over_the_limit_fails_only_that_call(serve: Any, raw: Any) -> None:
    client = await raw(await serve(max_header_list_bytes=1000))
    fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", rpcs.KV_PUT.path),
        ("content-type", "application/grpc"),
        ("te", "trailers"),
    ]
    long = [*fields, ("token", "t" * 900)]
    client.send(client.headers(1, fields=long, end=True), *client.put(3))
    trailers = await client.trailers(1)
    assert trailers["grpc-status"] == "8"
    assert (await client.trailers(3))["grpc-status"] == "0"


@pytest.mark.timing
async def test_incomplete_headers_time_out(serve: Any, raw: Any) -> None:
    served = await serve(head_seconds=2.0)
    client = await raw(served)
    client.send(HeadersFrame(1, client.headers(1).data))
    goaway = await client.ends()
    assert goaway is not None
    assert (goaway.error_code, goaway.additional_data) == (CALM, b"headers took too long")


@pytest.mark.parametrize(
    "sent",
    [b"", b"P", PREFACE[:-1], PREFACE, b"GET / HT", b"\xff" * 500],
)
async def test_a_connection_without_a_request_is_closed(serve: Any, raw: Any, sent: bytes) -> None:
    client = await raw(await serve(head_seconds=1.0), hello=False)
    client.send(sent)
    await client.ends()
    assert client.reader.at_eof()


@pytest.mark.timing
async def test_a_connection_may_idle_after_its_settings(serve: Any, raw: Any) -> None:
    client = await raw(await serve(head_seconds=2.0))
    await client.round_trip()
    await asyncio.sleep(2.5)  # longer than what a head may take
    client.send(*client.put(1))
    assert (await client.trailers(1))["grpc-status"] == "0"


async def test_streams_over_the_limit_are_rejected(serve: Any, raw: Any) -> None:
    served = await serve(max_concurrent_streams=3)
    client = await raw(served)
    wait = pb.PutRequest(key=b"!wait")
    for stream_id in (1, 3, 5):
        client.send(client.headers(stream_id), client.message(stream_id, wait))
    client.send(client.headers(7), client.message(7, wait))
    assert (await client.until(RstStreamFrame, 7)).error_code == 7
    served.services.go_on.set()
    for stream_id in (1, 3, 5):
        assert (await client.trailers(stream_id))["grpc-status"] == "0"
    client.send(*client.put(9))
    assert (await client.trailers(9))["grpc-status"] == "0"


async def test_incomplete_messages_are_limited(serve: Any, raw: Any) -> None:
    served = await serve(max_buffered_bytes=1_000_000)
    client = await raw(served)
    prefix = b"\0\0\x10\0\0"

    def chunk(ids: Any = count(1, 2)) -> bytes:  # noqa: B008
        stream_id = next(ids)
        parts = [client.headers(stream_id).serialize(), frame(0, 0, stream_id, prefix)]
        parts += [frame(0, 0, stream_id, bytes(16_000))] * 10
        return b"".join(parts)

    goaway = await flood(client, chunk)
    assert goaway is not None
    assert goaway.additional_data == b"too much unconsumed request data"
    await still_serves(served, raw)


async def test_unread_responses_are_limited(serve: Any, raw: Any) -> None:
    """A client sends requests and never opens the window."""
    served = await serve(max_buffered_bytes=100_000)
    client = await raw(served, {SettingsFrame.INITIAL_WINDOW_SIZE: 0})
    ids = range(1, 61, 2)
    for stream_id in ids:
        client.send(*client.put(stream_id, value=bytes(10_000)))
    trailers = await client.trailers(ids[-1])
    assert trailers["grpc-status"] == "8"
    [connection] = served.front._context.connections
    assert 100_000 < connection.http2.outbox.pending_bytes < 115_000
    client.send(SettingsFrame(0, {SettingsFrame.INITIAL_WINDOW_SIZE: 60_000}))
    assert (await client.trailers(1))["grpc-status"] == "0"
    for stream_id in ids:
        client.send(RstStreamFrame(stream_id, 8))
    await client.round_trip()
    assert connection.http2.outbox.pending_bytes == 0
    client.send(WindowUpdateFrame(0, 100_000), *client.put(101))
    assert (await client.trailers(101))["grpc-status"] == "0"


async def test_a_stream_of_json_ends_when_too_much_is_unread(serve: Any, raw: Any) -> None:
    """Nothing else would end it: its stream is forgotten, also when the connection ends."""
    ended = asyncio.Event()

    async def lines() -> AsyncGenerator[bytes]:
        try:
            while True:
                yield b"{}"
                await asyncio.sleep(0)
        finally:
            ended.set()

    async def watch(request: HttpRequest) -> HttpResponse:
        return HttpResponse(200, b"", more=lines())

    served = await serve(max_buffered_bytes=10_000)
    served.front._context.routes["/watch"] = watch
    client = await raw(served, {SettingsFrame.INITIAL_WINDOW_SIZE: 0})
    for stream_id in (1, 3):
        client.send(*client.put(stream_id, value=bytes(9_000)))
    fields = [(":method", "GET"), (":scheme", "http"), (":path", "/watch")]
    client.send(client.headers(5, end=True, fields=fields))
    async with asyncio.timeout(20):
        await ended.wait()


async def test_the_buffer_count_returns_to_zero(serve: Any, raw: Any) -> None:
    """Whether calls are served, refused or cancelled, their bytes no longer count."""
    served = await serve(max_buffered_bytes=1_000_000)
    client = await raw(served)
    await client.round_trip()
    [connection] = served.front._context.connections
    prefix = b"\0\0\x01\0\0"
    for stream_id in range(1, 31, 6):
        client.send(client.headers(stream_id), frame(0, 0, stream_id, prefix + bytes(10_000)))
        client.send(frame(3, 0, stream_id, b"\0\0\0\x08"))
        refused = stream_id + 2
        client.send(client.headers(refused), frame(0, 0, refused, prefix + bytes(9_000)))
        client.send(frame(0, 1, refused, b""))
        client.send(*client.put(stream_id + 4, value=bytes(9_000)))
        await client.trailers(stream_id + 4)
    await client.round_trip()
    assert connection._buffered_bytes == 0


async def test_invalid_data_gets_an_error_and_is_logged_once(
    serve: Any, raw: Any, caplog: pytest.LogCaptureFixture
) -> None:
    served = await serve()
    tls_hello = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + bytes(range(200))
    for garbage in (tls_hello, bytes(1000), b"PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n"):
        client = await raw(served, hello=False)
        caplog.clear()
        with caplog.at_level(logging.INFO):
            client.send(garbage)
            assert (await client.reader.read()).startswith(b"HTTP/1.1 4")
        assert len(caplog.records) == 1
    await still_serves(served, raw)


async def test_each_settings_frame_is_acknowledged(serve: Any, raw: Any) -> None:
    client = await raw(await serve())
    client.send(*[SettingsFrame(0, {})] * 50)
    await client.round_trip()
    assert client._settings_acknowledged() == 52
