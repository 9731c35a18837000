"""Callers of the peer port that are not members, and servers that are none: one line in the log."""

import asyncio
import random
from contextlib import AsyncExitStack, suppress

import pytest

from etcd_pinwheel.server_stub.peers import PeerLimits
from etcd_pinwheel.server_stub.peers.wire import Encoder
from tests.support.server_stub.peers import (
    A,
    B,
    C,
    answering,
    by_hand,
    calling,
    ended,
    heartbeat,
    joined,
    of_etcd,
    request,
    snapshot,
    warnings,
)
from tests.support.waiting import eventually_async

STREAM = "GET /raft/stream/message/b"


def posted(message, **changes):
    return request("POST /raft", of_etcd(**changes), b"".join(Encoder().encode(message)))


async def still_works(a, new_member):
    _, c = await joined(a, await new_member(C))
    c.peers.send([heartbeat(C, A)])
    await a.receiver.until(lambda: a.receiver.messages == [heartbeat(C, A)])


@pytest.mark.parametrize(
    ("garbage", "text"),
    [
        (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "HTTP/2 or gRPC"),
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "TLS handshake on a plaintext port"),
        (random.Random(7).randbytes(1 << 20), "not HTTP/1.1"),
        (b"GET /" + b"x" * 100_000, "not HTTP/1.1"),
        (request("POST /leases", body=bytes(70_000)), "the body exceeds 65536 bytes"),
    ],
    ids=["gRPC", "TLS", "random", "long head", "long body"],
)
async def test_other_protocols_are_rejected_immediately(new_member, garbage, text, caplog):
    a = await new_member(A)
    for _ in range(5):
        async with calling(a) as (reader, writer):
            writer.write(garbage)
            assert not (await ended(reader)).startswith(b"HTTP")
    (line,) = warnings(caplog)
    assert "rejected connection on peer endpoint: " in line
    assert text in line
    await still_works(a, new_member)


@pytest.mark.parametrize(
    ("asked", "status", "text"),
    [
        (request(STREAM, of_etcd(X_Server_Version="3.4.23")), 412, "incompatible version"),
        (request(STREAM, of_etcd(X_Server_Version="")), 412, "incompatible version"),
        (request(STREAM, of_etcd(X_Min_Cluster_Version="3.8.0")), 412, "incompatible version"),
        (request(STREAM, of_etcd(User_Agent="etcd-pinwheel")), 412, "incompatible version"),
        (posted(heartbeat(B, A), User_Agent="etcd-pinwheel"), 412, "incompatible version"),
        (request(STREAM, of_etcd(X_Etcd_Cluster_ID="bad")), 412, "cluster ID mismatch"),
        (request(STREAM, of_etcd(0xDEAD)), 410, "removed member"),
        (request(STREAM, of_etcd(X_Raft_To="c")), 412, "to field mismatch"),
        (request(STREAM, of_etcd(A)), 400, "invalid from"),
        (request(STREAM, of_etcd(X_Server_From="-1")), 400, "invalid from"),
        (posted(heartbeat(B, A), X_Etcd_Cluster_ID="bad"), 412, "cluster ID mismatch"),
        (posted(heartbeat(0xDEAD, A), sender=0xDEAD), 410, "removed member"),
        (posted(heartbeat(B, C)), 400, "member b sent a message to member c"),
        (posted(heartbeat(C, A)), 400, "member b sent a message on behalf of member c"),
        (posted(snapshot(B, A)), 400, "member b sent a snapshot without its database"),
        (
            request("POST /raft", of_etcd(), b"\xff"),
            400,
            "member b sent data that is not a raft message",
        ),
        (request("GET /raft", of_etcd()), 405, "/raft requires POST"),
        (request("GET /members/hashkv", {"X-Etcd-Cluster-ID": "1"}), 412, "cluster ID mismatch"),
        (request("GET /members/hashkv", body=b"[]"), 400, "error unmarshalling request"),
        (request("POST /leases", body=b"\xff"), 400, "error unmarshalling request"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
async def test_invalid_requests_get_an_error_response(new_member, asked, status, text, caplog):
    """Never with 403, for which an etcd stops."""
    a = await new_member(A)
    a.receiver.removed_ids.add(0xDEAD)
    a.peers.set_members({B: []})
    for _ in range(3):
        assert await by_hand(a, asked) == (status, text)
    assert len([each for each in warnings(caplog) if "cannot connect" not in each]) == 1
    assert a.receiver.messages == []


@pytest.mark.parametrize(
    ("asked", "text"),
    [
        (request(STREAM, of_etcd()), "error sender not found"),
        (request("GET /health"), "404 page not found"),
        (request("GET /raft/stream/other/b", of_etcd()), "404 page not found"),
        (request("POST /members/promote/" + "9" * 5000), "membership: ID not found"),
        (b"", ""),
    ],
    ids=["a new member", "a page", "a stream", "an id", "a check of the port"],
)
async def test_harmless_failures_are_not_logged(new_member, asked, text, caplog):
    a = await new_member(A)
    if asked:
        assert await by_hand(a, asked) == (404, text)
    async with calling(a):
        pass
    await still_works(a, new_member)
    assert warnings(caplog) == []


@pytest.mark.parametrize("sent", [b"GET /ver", request("POST /leases", body=b"abc")[:-1]])
async def test_a_slow_caller_is_disconnected(new_member, sent):
    a = await new_member(A, limits=PeerLimits(handshake_seconds=0.05, stalled_seconds=0.05))
    async with calling(a) as (reader, writer):
        writer.write(sent)
        assert await ended(reader) == b""


async def test_connections_without_a_request_are_limited(new_member):
    a = await new_member(A, limits=PeerLimits(max_pending=3))
    async with AsyncExitStack() as stack:
        streams = [await stack.enter_async_context(calling(a)) for _ in range(8)]
        for reader, _ in streams[:5]:
            assert await ended(reader) == b""
        streams[-1][1].write(request("GET /version"))
        assert (await ended(streams[-1][0])).startswith(b"HTTP/1.1 200")


async def test_a_caller_waiting_for_a_response_uses_bounded_memory(new_member):
    a = await new_member(A)
    a.receiver.answering = asyncio.Event().wait
    async with calling(a) as (_, writer):
        writer.write(request("POST /leases", {"Connection": "keep-alive"}) + bytes(64 << 20))
        await eventually_async(
            lambda: any(not c._transport.is_reading() for c in a.peers._context.connections)
        )
        (connection,) = a.peers._context.connections
        assert len(connection._http.trailing_data[0]) <= 1 << 20


async def test_unknown_members_are_limited(new_member):
    """Some are served, because their addition may not be applied here yet."""
    a = await new_member(A, limits=PeerLimits(max_unknown_members=2))
    senders = (0x21, 0x22, 0x23, 0x21)
    found = [await by_hand(a, posted(heartbeat(each, A), sender=each)) for each in senders]
    assert [status for status, _ in found] == [204, 204, 503, 204]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("seed", range(3))
async def test_a_member_survives_damaged_requests(new_member, seed, caplog):
    a, rng = await new_member(A, limits=PeerLimits(rejection_delay_seconds=0)), random.Random(seed)
    whole = b"".join(Encoder().encode(snapshot(B, A)))
    good = [
        posted(heartbeat(B, A)),
        request("POST /raft/snapshot", of_etcd(), len(whole).to_bytes(8) + whole + b"data"),
        request("GET /members/hashkv", body=b'{"revision":5}'),
        request("POST /leases/internal", body=b"\x0a\x02\x08\x07"),
        request("HEAD /members/promote/7"),
    ]
    for _ in range(150):
        data = bytearray(rng.choice(good))
        for _ in range(rng.randrange(3)):
            place = rng.randrange(len(data))
            data[place : place + rng.randrange(3)] = rng.randbytes(rng.randrange(3))
        async with calling(a) as (reader, writer):
            writer.write(data)
            with suppress(OSError):
                writer.write_eof()
            await ended(reader)
    assert [each for each in caplog.records if each.levelname == "ERROR"] == []
    a.receiver.messages.clear()
    a.peers._context.limits = PeerLimits(max_unknown_members=1000)
    await still_works(a, new_member)


def http(status, cluster="c1", text=""):
    return f"HTTP/1.1 {status} X\r\nX-Etcd-Cluster-ID: {cluster}\r\n\r\n{text}".encode()


@pytest.mark.parametrize(
    ("answer", "text"),
    [
        (b"", "no response: closed by the peer"),
        (bytes(100), "not HTTP/1.1"),
        (b"HTTP/1.1 200 OK\r\n\r\n<html>", "the response is not from an etcd member: 200"),
        (http(200, "c1\r\nServer: etcd-pinwheel"), "the peer runs etcd-pinwheel 0.2.0"),
        (http(200, "bad"), "the peer is in cluster bad"),
        (http(410, "bad"), "the peer is in cluster bad"),
        (http(412, text="to field mismatch\n"), "unexpected response: 412 to field mismatch"),
    ],
)
async def test_another_server_on_a_members_port_is_reported(new_member, answer, text, caplog):
    a = await new_member(A)
    async with answering(lambda _: answer) as url:
        a.peers.set_members({B: [url]})
        await eventually_async(lambda: a.peers.traffic[B].connection_failures >= 6)
        (line,) = warnings(caplog)
    assert f"cannot connect to member b: {url}: {text}" in line
    assert a.peers.connected_since(B) is None
    assert a.receiver.removed_calls == 0
