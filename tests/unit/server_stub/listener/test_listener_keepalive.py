"""Keep-alive pings of the client and of the server."""

import asyncio
from contextlib import closing
from types import SimpleNamespace
from typing import Any

import pytest
from hyperframe.frame import PingFrame

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.server_stub.listener import RawClient

PING = PingFrame(0, b"12345678")


@pytest.mark.parametrize("open_stream", [False, True])
async def test_the_fourth_ping_in_a_row_ends_the_connection(
    serve: Any, raw: Any, open_stream: bool
) -> None:
    client = await raw(await serve())
    if open_stream:
        client.send(client.headers(1, path=rpcs.WATCH_WATCH.path))
    for _ in range(3):
        client.send(PING)
        await client.until(PingFrame, opaque_data=b"12345678", flags={"ACK"})
    client.send(PING)
    goaway = await client.ends()
    assert goaway is not None
    assert (goaway.error_code, goaway.additional_data) == (0xB, b"too_many_pings")


async def test_pings_between_calls_are_allowed(serve: Any, raw: Any) -> None:
    client = await raw(await serve())
    for stream_id in range(1, 41, 2):
        client.send(PING, *client.put(stream_id))
        assert (await client.trailers(stream_id))["grpc-status"] == "0"


async def test_slow_pings_are_allowed_with_a_stream(serve: Any, raw: Any) -> None:
    """The rate is configured; without a stream it is two hours, unless permitted."""
    for permitted, open_stream in ((False, True), (True, False)):
        served = await serve(keepalive_min_seconds=0.0, keepalive_permit_without_stream=permitted)
        client = await raw(served)
        if open_stream:
            client.send(client.headers(1, path=rpcs.WATCH_WATCH.path))
        client.send(*[PING] * 20)
        await client.round_trip()
    served = await serve(keepalive_min_seconds=0.0)
    client = await raw(served)
    client.send(*[PING] * 20)
    assert await client.ends() is not None


@pytest.mark.timing
async def test_a_silent_client_is_pinged_and_disconnected(serve: Any, raw: Any) -> None:
    served = await serve(keepalive_interval_seconds=0.05, keepalive_timeout_seconds=0.1)
    client = await raw(served)
    client.send(client.headers(1), client.message(1, pb.PutRequest(key=b"!wait")))
    await client.until(PingFrame)
    await client.ends()
    await served.services.until(lambda: served.services.cancelled == 1)
    assert not served.front._context.connections


@pytest.mark.etcd_simulation("--grpc-keepalive-interval=2s", "--grpc-keepalive-timeout=1s")
async def test_a_client_that_acknowledges_pings_stays_connected(etcd_member) -> None:
    client = await RawClient.connect(SimpleNamespace(host=etcd_member.address, port=2379))
    with closing(client.writer):
        for _ in range(3):
            ping = await client.until(PingFrame)
            client.send(PingFrame(0, ping.opaque_data, flags=["ACK"]))
        await asyncio.sleep(1.5)
        await client.round_trip()
