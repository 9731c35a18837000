"""Handling of every kind of server response, rule by rule from gRPC's PROTOCOL-HTTP2."""

import gzip
from typing import Any

import hpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.client.transport.http2.calls import StreamCall, UnaryCall
from etcd_pinwheel.client.transport.http2.request_heads import RequestHeads, timeout_text
from etcd_pinwheel.client.transport.http2.response_head import parse
from etcd_pinwheel.http2 import frames
from etcd_pinwheel.http2.client import ClientSide
from etcd_pinwheel.http2.delivery import Delivery
from etcd_pinwheel.http2.frames import ErrorCode
from etcd_pinwheel.protos.errors import Code
from tests.support.faults.scripted_server import (
    DATA,
    END_STREAM,
    OK,
    Frames,
    frame,
    headers,
    refusal,
    reset,
)

MAX_BYTES = 100_000
ANSWERED, UNKNOWN = Delivery.ANSWERED, Delivery.UNKNOWN


class Unary(UnaryCall):
    def on_end(self) -> None: ...


def connected() -> ClientSide[Any]:
    http2: ClientSide[Any] = ClientSide(parse, lambda: 0.0, lambda _: None)
    http2.receive(frames.settings({}))
    http2.take()
    return http2


def called(*says: Frames, pieces: int = 0) -> Unary:
    """Send a request and respond with these frames, in chunks of ``pieces`` bytes if set."""
    http2 = connected()
    call = Unary(http2, b"\x83", MAX_BYTES, b"request")
    http2.start(call)
    data = b"".join(each(call.id) for each in says)
    for start in range(0, len(data), pieces or len(data)):
        http2.receive(data[start : start + (pieces or len(data))])
    return call


def data(payload: bytes, flags: int = 0) -> Frames:
    return lambda stream_id: frame(DATA, stream_id, payload, flags)


def message(text: bytes, compressed: int = 0) -> bytes:
    return bytes((compressed,)) + len(text).to_bytes(4, "big") + text


HEAD, END = headers(*OK), headers(("grpc-status", "0"), ended=True)
GZIPPED = headers(*OK, ("grpc-encoding", "gzip"))
HELLO = data(message(b"hello"))

GOOD: dict[str, tuple[Frames, ...]] = {
    "three frames": (HEAD, HELLO, END),
    "a message in several pieces of data": (
        HEAD,
        data(b""),
        data(message(b"hello")[:3]),
        data(message(b"hello")[3:7]),
        data(message(b"hello")[7:]),
        END,
    ),
    "interim headers first": (
        headers((":status", "100")),
        headers((":status", "103")),
        HEAD,
        HELLO,
        END,
    ),
    "compressed": (GZIPPED, data(message(gzip.compress(b"hello"), 1)), END),
    "not compressed, though it could be": (GZIPPED, HELLO, END),
    "another subtype": (headers(OK[0], ("content-type", "application/grpc+proto")), HELLO, END),
    "a parameter": (headers(OK[0], ("content-type", "application/grpc; v=1")), HELLO, END),
}


@pytest.mark.parametrize("pieces", [0, 1])
@pytest.mark.parametrize("case", GOOD)
def test_a_valid_response_is_parsed(case: str, pieces: int) -> None:
    call = called(*GOOD[case], pieces=pieces)
    assert (call.ended, call.failed, call.message) == (True, None, b"hello")


def web(status: str) -> Frames:
    return headers((":status", status), ("content-type", "text/html"), ended=True)


BAD: dict[str, tuple[tuple[Frames, ...], Code, Delivery]] = {
    "only trailers": ((refusal(5, "no"),), Code.NOT_FOUND, ANSWERED),
    "a status after a message": (
        (HEAD, HELLO, headers(("grpc-status", "8"), ended=True)),
        Code.RESOURCE_EXHAUSTED,
        ANSWERED,
    ),
    "a status that is none": ((refusal(99, "?"),), Code.UNKNOWN, ANSWERED),
    "no status": ((HEAD, HELLO, headers(("x", "y"), ended=True)), Code.UNKNOWN, UNKNOWN),
    "no trailers": ((HEAD, data(message(b"hello"), END_STREAM)), Code.INTERNAL, UNKNOWN),
    "trailers that do not end it": (
        (HEAD, HELLO, headers(("grpc-status", "0"))),
        Code.INTERNAL,
        UNKNOWN,
    ),
    "no headers": ((HELLO,), Code.INTERNAL, UNKNOWN),
    "no message": ((HEAD, END), Code.UNIMPLEMENTED, UNKNOWN),
    "two messages": ((HEAD, HELLO, HELLO, END), Code.UNIMPLEMENTED, UNKNOWN),
    "two messages in one": ((HEAD, data(2 * message(b"hello")), END), Code.UNIMPLEMENTED, UNKNOWN),
    "half a message": ((HEAD, data(message(b"hello")[:7]), END), Code.INTERNAL, UNKNOWN),
    "compressed, without saying how": ((HEAD, data(message(b"x", 1)), END), Code.INTERNAL, UNKNOWN),
    "not what gzip makes": ((GZIPPED, data(message(b"x", 1)), END), Code.INTERNAL, UNKNOWN),
    "an unknown flag": ((HEAD, data(message(b"x", 7)), END), Code.INTERNAL, UNKNOWN),
    "too large a message": (
        (HEAD, data(message(b"")[:1] + (MAX_BYTES + 1).to_bytes(4, "big"))),
        Code.RESOURCE_EXHAUSTED,
        UNKNOWN,
    ),
    "too large when unpacked": (
        (GZIPPED, data(message(gzip.compress(bytes(MAX_BYTES + 1)), 1))),
        Code.RESOURCE_EXHAUSTED,
        UNKNOWN,
    ),
    "not gRPC": (
        (headers(OK[0], ("content-type", "text/html")), HELLO, END),
        Code.UNKNOWN,
        ANSWERED,
    ),
    "nearly gRPC": (
        (headers(OK[0], ("content-type", "application/grpcx")),),
        Code.UNKNOWN,
        ANSWERED,
    ),
    **{
        f"status {status} of HTTP": ((web(status),), code, ANSWERED)
        for status, code in {
            "400": Code.INTERNAL,
            "401": Code.UNAUTHENTICATED,
            "403": Code.PERMISSION_DENIED,
            "404": Code.UNIMPLEMENTED,
            "418": Code.UNKNOWN,
            "429": Code.UNAVAILABLE,
            "500": Code.UNKNOWN,
            "502": Code.UNAVAILABLE,
            "503": Code.UNAVAILABLE,
            "504": Code.UNAVAILABLE,
        }.items()
    },
    "status 503 of HTTP, with one of gRPC": (
        (headers((":status", "503"), ("grpc-status", "5"), ended=True),),
        Code.NOT_FOUND,
        ANSWERED,
    ),
    **{
        f"reset with {reason.name}": ((reset(reason),), code, UNKNOWN)
        for reason, code in {
            ErrorCode.NO_ERROR: Code.INTERNAL,
            ErrorCode.PROTOCOL_ERROR: Code.INTERNAL,
            ErrorCode.CANCEL: Code.CANCELLED,
            ErrorCode.ENHANCE_YOUR_CALM: Code.RESOURCE_EXHAUSTED,
            ErrorCode.INADEQUATE_SECURITY: Code.PERMISSION_DENIED,
        }.items()
    },
    "reset as refused": ((reset(ErrorCode.REFUSED_STREAM),), Code.UNAVAILABLE, UNKNOWN),
}


@pytest.mark.parametrize("pieces", [0, 1])
@pytest.mark.parametrize("case", BAD)
def test_an_invalid_response_fails_the_call(case: str, pieces: int) -> None:
    says, code, delivery = BAD[case]
    call = called(*says, pieces=pieces)
    assert call.failed is not None
    assert (call.failed.code, call.failed.delivery) == (code, delivery), call.failed.text


@given(st.binary(max_size=40))
def test_no_error_text_breaks_the_client(text: bytes) -> None:
    block = hpack.Encoder().encode([*OK, ("grpc-status", "13"), (b"grpc-message", text)])
    call = called(lambda stream_id: frame(1, stream_id, block, 5))
    assert call.failed is not None
    assert call.failed.code is Code.INTERNAL


def test_escapes_in_an_error_text_are_decoded() -> None:
    call = called(refusal(13, "50%25 of caf%C3%A9%zz%"))
    assert call.failed is not None
    assert call.failed.text == "50% of café%zz%"


# Requests


def fields_of(block: bytes) -> list[tuple[str, str]]:
    return [(str(name), str(value)) for name, value in hpack.Decoder().decode(block)]


def test_the_headers_of_a_request_and_their_order() -> None:
    heads = RequestHeads("/etcdserverpb.KV/Range", "etcd.example:2379", secure=True)
    assert fields_of(heads.block(4.9991, (("token", "abc.1"),))) == [
        (":method", "POST"),
        (":scheme", "https"),
        (":path", "/etcdserverpb.KV/Range"),
        (":authority", "etcd.example:2379"),
        ("te", "trailers"),
        ("grpc-timeout", "5000m"),
        ("content-type", "application/grpc"),
        ("user-agent", "etcd-pinwheel"),
        ("token", "abc.1"),
    ]
    assert "grpc-timeout" not in dict(fields_of(heads.block(None, None)))


def test_a_long_token_takes_several_frames() -> None:
    http2 = connected()
    heads = RequestHeads("/a/b", "c", secure=False)
    block = heads.block(None, (("token", "x" * 40_000),))
    http2.start(Unary(http2, block, MAX_BYTES, b""))
    sent, kinds, whole = http2.take(), [], b""
    while sent:
        word, flags, _ = frames.unpack_header(sent)
        end = frames.HEADER_BYTES + (word >> 8)
        kinds.append((word & 0xFF, flags))
        whole += sent[frames.HEADER_BYTES : end] if word & 0xFF else b""
        sent = sent[end:]
    assert kinds[:3] == [(frames.HEADERS, 0), (frames.CONTINUATION, 0), (frames.CONTINUATION, 4)]
    assert whole == block


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0.0001, b"1m"),
        (99_999.0, b"99999000m"),
        (100_000.0, b"100000S"),
        (1e9, b"16666667M"),
        (1e11, b"27777778H"),
        (1e13, b"99999999H"),
    ],
)
def test_timeouts_have_at_most_eight_digits_and_are_rounded_up(seconds: float, text: bytes) -> None:
    assert timeout_text(int(seconds * 1000) or 1) == text


# Streams


class Stream(StreamCall):
    def on_readable(self) -> None: ...
    def on_end(self) -> None: ...


WINDOW = ClientSide.stream_window
PIECE = 16_384


def receive(call: Stream, payload: bytes) -> int:
    """Send as much as the stream's window allows, and return the number of bytes sent."""
    for start in range(0, len(payload), PIECE):
        piece = payload[start : start + PIECE]
        if call.held + len(piece) > WINDOW:
            return start
        call._http2.receive(data(piece)(call.id))
    return len(payload)


@pytest.fixture
def stream() -> Stream:
    http2 = connected()
    call = Stream(http2, b"\x83", 2**31)
    http2.start(call)
    http2.receive(HEAD(call.id))
    return call


def test_a_server_is_blocked_while_its_messages_are_unread(stream: Stream) -> None:
    assert receive(stream, message(b"first")) > 0
    many = message(bytes(PIECE - 5)) * 1000
    assert receive(stream, many) == WINDOW - PIECE
    while stream.take() is not None:
        pass
    assert stream.held == 0
    assert receive(stream, many) > 0


def test_a_message_may_be_larger_than_the_window(stream: Stream) -> None:
    large = message(bytes(3 * WINDOW))
    assert receive(stream, message(b"first")) > 0, "this message stays unconsumed"
    assert receive(stream, large) == len(large)
    assert stream.take() == b"first"
    assert stream.take() == bytes(3 * WINDOW)
