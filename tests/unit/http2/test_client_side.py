"""The client's side of a connection, without sockets; h2 plays the server."""

import struct
from itertools import pairwise
from typing import Any

import pytest
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.events import DataReceived, RequestReceived, StreamEnded, StreamReset
from h2.settings import SettingCodes, Settings
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.http2 import frames
from etcd_pinwheel.http2.client import ClientSide, ClientStream, GoAway, StreamFailure
from etcd_pinwheel.http2.connection import ConnectionFailed
from etcd_pinwheel.http2.delivery import Delivery
from etcd_pinwheel.http2.frames import ErrorCode
from etcd_pinwheel.http2.header_blocks import encode

HEAD = encode(
    [(b":method", b"POST"), (b":scheme", b"http"), (b":path", b"/a"), (b":authority", b"b")]
)
OK = [(":status", "200")]
END = [("grpc-status", "0")]


class Request(ClientStream[Any]):
    """Sends a request, and records what comes of it."""

    def __init__(self, http2: ClientSide[Any], data: bytes = b"question") -> None:
        self.http2 = http2
        self.data = data
        self.events: list[Any] = []

    def on_open(self) -> None:
        self.http2.outbox.send_request(self, HEAD, self.data)

    def on_head(self, head: Any, ended: bool) -> None:
        self.events.append((dict(head), ended))

    def on_data(self, data: bytes, ended: bool) -> None:
        self.events.append(data)
        self.http2.credit(self)

    def on_failure(self, failure: StreamFailure) -> None:
        self.events.append(failure)

    @property
    def failure(self) -> StreamFailure:
        (failure,) = self.events
        assert isinstance(failure, StreamFailure)
        return failure


class Pair:
    """A client and a server that exchange bytes when they are told to."""

    def __init__(self, **settings: int) -> None:
        self.left: list[GoAway] = []
        self.client: ClientSide[Any] = ClientSide(
            lambda headers, oversized: tuple(headers), lambda: 0.0, self.left.append
        )
        self.server = H2Connection(H2Configuration(client_side=False, header_encoding="utf-8"))
        values = {SettingCodes[name]: value for name, value in settings.items()}
        self.server.local_settings = Settings(client=False, initial_values=values)
        self.server.initiate_connection()
        self.seen: list[Any] = []

    def exchange(self) -> Pair:
        """Let both sides read until neither has anything more to say."""
        while True:
            asked = self.client.take()
            self.seen += self.server.receive_data(asked) if asked else []
            answered = self.server.data_to_send()
            if answered:
                self.client.receive(answered)
            elif not asked:
                return self

    def start(self, count: int = 1, data: bytes = b"question") -> list[Request]:
        requests = [Request(self.client, data) for _ in range(count)]
        for request in requests:
            self.client.start(request)
        self.exchange()
        return requests

    def answer(self, stream_id: int, data: bytes = b"answer") -> None:
        self.server.send_headers(stream_id, OK)
        self.server.send_data(stream_id, data)
        self.server.send_headers(stream_id, END, end_stream=True)
        self.exchange()

    def opened(self) -> list[int]:
        return [each.stream_id for each in self.seen if isinstance(each, RequestReceived)]


ANSWERED = [({b":status": b"200"}, False), b"answer", ({b"grpc-status": b"0"}, True)]


def test_requests_get_responses() -> None:
    pair = Pair()
    assert not pair.client.is_ready
    pair.exchange()
    assert pair.client.is_ready
    for _ in range(3):  # later answers have headers that are known
        (request,) = pair.start()
        pair.answer(request.id)
        assert request.events == ANSWERED
    assert pair.opened() == [1, 3, 5]
    assert [e.data for e in pair.seen if isinstance(e, DataReceived)] == [b"question"] * 3
    assert len([e for e in pair.seen if isinstance(e, StreamEnded)]) == 3
    assert not pair.client.streams


@given(st.lists(st.integers(0, 400), max_size=12), st.integers(1, 4))
def test_frames_may_be_split_and_joined_anywhere(cuts: list[int], requests: int) -> None:
    pair = Pair().exchange()
    asked = pair.start(requests)
    for request in asked:
        pair.server.send_headers(request.id, OK)
        pair.server.send_data(request.id, b"answer")
        pair.server.send_headers(request.id, END, end_stream=True)
    answers = pair.server.data_to_send()
    edges = sorted({0, len(answers), *(cut for cut in cuts if cut < len(answers))})
    for start, end in pairwise(edges):
        pair.client.receive(answers[start:end])
    assert [request.events for request in asked] == [ANSWERED] * requests


def test_frames_may_arrive_byte_by_byte() -> None:
    pair = Pair().exchange()
    for _ in range(2):
        (request,) = pair.start()
        pair.server.send_headers(request.id, OK)
        pair.server.send_data(request.id, b"answer")
        pair.server.send_headers(request.id, END, end_stream=True)
        for byte in pair.server.data_to_send():
            pair.client.receive(bytes((byte,)))
        assert request.events == ANSWERED


# Header tables


@pytest.mark.parametrize("size", [0, 100, 4095])
@pytest.mark.parametrize("data", [b"question", bytes(50_000)])
def test_no_header_table_is_used_with_a_server_whose_table_is_small(size: int, data: bytes) -> None:
    pair = Pair(HEADER_TABLE_SIZE=size).exchange()
    for request in (*pair.start(2, data), *pair.start(1, data)):
        pair.answer(request.id)
        assert request.events == ANSWERED


def test_a_table_may_shrink_at_any_time_and_grow_again() -> None:
    pair = Pair().exchange()
    for size in (1000, 0, 8192, 100, 4096):
        pair.server.update_settings({SettingCodes.HEADER_TABLE_SIZE: size})
        pair.exchange()
        (request,) = pair.start()
        pair.answer(request.id)
        assert request.events == ANSWERED


# Flow control


def test_large_requests_wait_for_the_windows() -> None:
    pair = Pair().exchange()
    (request,) = pair.start(data=bytes(200_000))
    arrived = 0
    while arrived < 200_000:
        received = [each for each in pair.seen if isinstance(each, DataReceived)]
        pair.seen.clear()
        assert received
        for each in received:
            arrived += len(each.data)
            pair.server.acknowledge_received_data(each.flow_controlled_length, each.stream_id)
        pair.exchange()
    pair.answer(request.id)
    assert request.events == ANSWERED


def test_only_one_ping_is_in_flight():
    pair = Pair().exchange()
    (request,) = pair.start()
    pair.answer(request.id)
    assert pair.client.may_ping
    for _ in range(2):
        pair.client.ping(b"are you?")
        pair.client.ping(b"are you?")
        assert not pair.client.may_ping
        sent = pair.client.take()
        assert sent.count(frames.ping(b"are you?")) == 1
        pair.server.receive_data(sent)
        pair.exchange()


@pytest.mark.parametrize(("size", "can_wait"), [(1_000, True), (60_000, False)])
def test_a_ping_acknowledgment_may_wait_for_a_call_unless_much_was_sent(
    size: int, can_wait: bool
) -> None:
    """A server uses the acknowledgment's timing to decide how much data it accepts at once."""
    pair = Pair().exchange()
    (request,) = pair.start(data=bytes(size))
    pair.answer(request.id)
    pair.server.ping(b"how long")
    pair.client.receive(pair.server.data_to_send())
    assert not pair.client.can_wait
    assert pair.client.can_wait_for_a_call is can_wait
    pair.client.start(Request(pair.client))
    assert not pair.client.can_wait_for_a_call
    assert frames.ping(b"how long", frames.ACK) in pair.client.take()


@pytest.mark.parametrize("ended_by", ["time", "upload", "no request"])
def test_a_bandwidth_ping_waits_only_during_small_requests(ended_by):
    pair, payload = Pair().exchange(), bytes.fromhex("02041010090e0707")
    client, ack = pair.client, frames.ping(payload, frames.ACK)
    client._clock = lambda: 1.0
    client.receive(frames.ping(payload))
    client.start(Request(client))
    assert ack not in client.take()
    if ended_by == "time":
        client._clock = lambda: 1.02
        client.start(Request(client))
    elif ended_by == "upload":
        client.start(Request(client, data=bytes(60_000)))
    assert client.take().count(ack) == 1
    assert ack not in client.take()


def test_a_server_may_restore_the_largest_window_at_once() -> None:
    pair = Pair(INITIAL_WINDOW_SIZE=frames.MAX_WINDOW).exchange()
    (request,) = pair.start()
    pair.client.receive(frames.window_update(request.id, len(request.data)))
    pair.answer(request.id)
    assert request.events == ANSWERED


def test_smaller_windows_hold_for_streams_that_are_open() -> None:
    """The window of an open stream may fall below zero; the connection's stays."""
    pair = Pair().exchange()
    (request,) = pair.start(data=bytes(65_000))
    stream = pair.client.streams.get(request.id)
    pair.client.receive(frames.settings({frames.Setting.INITIAL_WINDOW_SIZE: 100}))
    assert stream is request
    assert request.send_window < 0 or request.local_closed
    (small,) = pair.start(data=bytes(400))
    assert not small.local_closed
    assert small.pending


def test_padding_and_late_data_are_credited_to_the_window() -> None:
    pair = Pair().exchange()
    for number in range(300):
        (request,) = pair.start()
        pair.server.send_headers(request.id, OK)
        pair.server.send_data(request.id, bytes(8_000), pad_length=200)
        pair.server.send_data(request.id, bytes(16_384))
        if number % 3 == 0:
            pair.client.cancel(request)  # before its data has arrived
        try:
            pair.server.send_headers(request.id, END, end_stream=True)
        finally:
            pair.exchange()
    assert pair.server.outbound_flow_control_window > 8 << 20


def test_a_stream_that_is_not_read_stops_its_server() -> None:
    pair = Pair().exchange()
    (request,) = pair.start()
    request.on_data = lambda data, ended: None  # type: ignore[method-assign]
    pair.server.send_headers(request.id, OK)
    sent = 0
    while room := min(16_384, pair.server.local_flow_control_window(request.id)):
        pair.server.send_data(request.id, bytes(room))
        sent += room
        pair.exchange()
    assert sent == ClientSide.stream_window
    pair.client.credit(request)
    pair.exchange()
    assert pair.server.local_flow_control_window(request.id) == ClientSide.stream_window


# The number of streams


def test_requests_wait_for_free_streams() -> None:
    pair = Pair(MAX_CONCURRENT_STREAMS=2).exchange()
    requests = pair.start(5)
    assert pair.opened() == [1, 3]
    pair.answer(1)
    assert pair.opened() == [1, 3, 5], "one for each that ends"
    pair.client.cancel(requests[1])
    pair.exchange()
    assert pair.opened() == [1, 3, 5, 7]
    assert [each.stream_id for each in pair.seen if isinstance(each, StreamReset)] == [3]
    pair.client.cancel(requests[4])
    pair.answer(5)
    pair.answer(7)
    assert pair.opened() == [1, 3, 5, 7]
    assert requests[4].events == []


def test_a_server_may_allow_no_streams_for_a_while() -> None:
    pair = Pair(MAX_CONCURRENT_STREAMS=0).exchange()
    (request,) = pair.start()
    assert pair.opened() == []
    assert pair.client.delivery(request) is Delivery.NOT_SENT
    pair.server.update_settings({SettingCodes.MAX_CONCURRENT_STREAMS: 1})
    pair.exchange()
    assert pair.opened() == [1]


def test_the_connection_is_retired_before_stream_ids_run_out() -> None:
    pair = Pair().exchange()
    pair.client._next_id = frames.MAX_STREAM_ID - 2**20 + 2
    (request,) = pair.start()
    assert [each.text for each in pair.left] == ["all stream ids are used up"]
    pair.answer(request.id)
    assert request.events == ANSWERED
    (late,) = pair.start()
    assert late.failure.delivery is Delivery.NOT_SENT


# What became of a request


def test_goaway_keeps_the_streams_that_it_covers() -> None:
    pair = Pair(MAX_CONCURRENT_STREAMS=3).exchange()
    requests = pair.start(4)
    pair.client.receive(frames.goaway(3, ErrorCode.NO_ERROR, "restarting"))
    covered, last, above, waiting = requests
    assert (covered.events, last.events) == ([], [])
    assert above.failure.delivery is Delivery.NOT_PROCESSED
    assert waiting.failure.delivery is Delivery.NOT_SENT
    assert "restarting" in above.failure.text
    pair.client.receive(frames.goaway(1, ErrorCode.NO_ERROR, ""))  # a later one lowers the id
    assert last.failure.delivery is Delivery.NOT_PROCESSED
    pair.client.receive(frames.goaway(3, ErrorCode.NO_ERROR, ""))  # and cannot raise it
    assert pair.client.goaway is not None
    assert pair.client.goaway.last_stream_id == 1
    pair.answer(1)
    assert covered.events == ANSWERED
    (late,) = pair.start()
    assert late.failure.delivery is Delivery.NOT_SENT


def test_goaway_zero_means_that_nothing_was_processed() -> None:
    pair = Pair().exchange()
    requests = pair.start(2)
    pair.client.receive(frames.goaway(0, ErrorCode.NO_ERROR, ""))
    assert {each.failure.delivery for each in requests} == {Delivery.NOT_PROCESSED}


@pytest.mark.parametrize("code", list(ErrorCodes))
def test_a_reset_stream_may_have_been_processed(code: ErrorCodes) -> None:
    pair = Pair().exchange()
    (request,) = pair.start()
    pair.server.reset_stream(request.id, code)
    pair.exchange()
    assert request.failure.delivery is Delivery.UNKNOWN
    assert request.failure.code == code


def test_after_a_lost_connection_only_unwritten_requests_count_as_unsent() -> None:
    pair = Pair(MAX_CONCURRENT_STREAMS=2).exchange()
    (written,) = pair.start()
    unwritten, waiting = Request(pair.client), Request(pair.client)
    pair.client.start(unwritten)
    pair.client.start(waiting)
    pair.client.end("lost")
    assert written.failure.delivery is Delivery.UNKNOWN
    assert unwritten.failure.delivery is Delivery.NOT_SENT
    assert waiting.failure.delivery is Delivery.NOT_SENT


def test_a_reset_does_not_discard_a_response() -> None:
    pair = Pair().exchange()
    (request,) = pair.start()
    pair.answer(request.id)
    pair.client.receive(frames.rst_stream(request.id, ErrorCode.INTERNAL_ERROR))
    assert request.events == ANSWERED


def test_an_early_response_ends_the_request() -> None:
    pair = Pair().exchange()
    (request,) = pair.start(data=bytes(200_000))
    pair.answer(request.id)
    assert request.events == ANSWERED
    (reset,) = [each for each in pair.seen if isinstance(each, StreamReset)]
    assert reset.error_code == ErrorCodes.NO_ERROR


# Servers that break the rules, or ask too much


def frame(kind: int, flags: int, stream_id: int, payload: bytes) -> bytes:
    return frames.header(len(payload), kind, flags, stream_id) + payload


PUSH = frame(frames.PUSH_PROMISE, frames.END_HEADERS, 1, struct.pack(">L", 2) + HEAD)
HOSTILE = {
    "a pushed response": (PUSH, ErrorCode.PROTOCOL_ERROR),
    "data on a stream that was never opened": (frame(0, 0, 9, b"x"), ErrorCode.PROTOCOL_ERROR),
    "headers on an even stream": (frame(1, 4, 2, b"\x88"), ErrorCode.PROTOCOL_ERROR),
    "a frame larger than allowed": (frame(0, 0, 1, bytes(16_385)), ErrorCode.FRAME_SIZE_ERROR),
    "the beginning of a giant frame": (
        frames.header(2**24 - 1, 0, 0, 1),
        ErrorCode.FRAME_SIZE_ERROR,
    ),
    "GOAWAY without a code": (frame(frames.GOAWAY, 0, 0, b"1234"), ErrorCode.FRAME_SIZE_ERROR),
    "headers that are no HPACK": (frame(1, 4, 1, b"\xff" * 9), ErrorCode.COMPRESSION_ERROR),
    "pings without end": (frames.ping(b"12345678") * 10_100, ErrorCode.ENHANCE_YOUR_CALM),
    "settings without end": (frames.settings({}) * 10_100, ErrorCode.ENHANCE_YOUR_CALM),
    "empty data without end": (frame(0, 0, 1, b"") * 10_100, ErrorCode.ENHANCE_YOUR_CALM),
    "headers without end": (
        frame(1, 0, 1, b"") + frame(frames.CONTINUATION, 0, 1, b"\0\1a\x7f" + bytes(900)) * 100,
        ErrorCode.ENHANCE_YOUR_CALM,
    ),
    "headers that unpack to more": (
        frame(1, 4, 1, b"\x40\x01a\x7f\x81\x1e" + b"x" * 4000 + b"\xbe" * 12_000),
        ErrorCode.ENHANCE_YOUR_CALM,
    ),
}


@pytest.mark.parametrize("case", HOSTILE)
def test_a_protocol_violation_closes_the_connection(case: str) -> None:
    pair = Pair().exchange()
    pair.start()
    attack, code = HOSTILE[case]
    with pytest.raises(ConnectionFailed) as failed:
        pair.client.receive(attack)
    assert failed.value.code is code


def test_more_data_than_the_stream_allows_resets_it() -> None:
    pair = Pair().exchange()
    (request,) = pair.start()
    request.on_data = lambda data, ended: None  # type: ignore[method-assign]
    for _ in range(ClientSide.stream_window // 16_384 + 1):
        pair.client.receive(frame(0, 0, request.id, bytes(16_384)))
    (failure,) = request.events
    assert failure.code is ErrorCode.FLOW_CONTROL_ERROR
