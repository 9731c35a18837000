"""A load generator that writes raw gRPC frames, leaving the CPU to the server.

A Python gRPC client uses as much CPU time per request as the server, which would distort the
result. This generator serializes its requests in advance and recognizes responses by their frames,
so a request costs a few microseconds. It is not a general client. It sends no deadline, stays far
below the flow control limits instead of tracking them, and raises an error for anything unexpected.

Run it as ``python -m benchmarks.client.throughput.wire HOST:PORT``. It uses the stdin protocol of
:mod:`benchmarks.client.throughput.worker`.
"""

import selectors
import socket
import struct
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field
from functools import cache

from hpack import Decoder, Encoder

from benchmarks.client.throughput.worker import (
    KEYS,
    VALUE,
    TurnResult,
    finished,
    keys_from,
    send,
    turns,
)
from etcd_pinwheel.protos.etcdserverpb import (
    LeaseGrantRequest,
    LeaseKeepAliveRequest,
    PutRequest,
    RangeRequest,
)
from etcd_pinwheel.protos.rpcs import (
    KV_PUT,
    KV_RANGE,
    LEASE_LEASE_GRANT,
    LEASE_LEASE_KEEP_ALIVE,
)

CONNECTIONS = 4
"""The number of connections that the callers share, as a few client processes would."""
MAX_SENT_BYTES = 48 * 1024
"""Limit for one burst on a connection, below every server's flow control window."""
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, END_HEADERS, ACK = 0x1, 0x4, 0x1
NO_ERROR = bytes(4)
WINDOW = 2**31 - 1
"""The flow control window; a turn never fills it."""
HEAD = struct.Struct(">HBBBI")
"""A frame header: length (16 + 8 bits), type, flags and stream ID."""
SERIALIZABLE_GET, LEASE_GRANT, KEEP_ALIVE = "serializable get", "lease grant", "keep-alive"


@dataclass(frozen=True, slots=True)
class Operation:
    """An RPC that is sent for each key in turn."""

    path: str
    message: Callable[[bytes], bytes]
    """Returns the request for a key."""
    min_reply_bytes: int = 5
    """The length of the shortest possible response."""


def put_of(size: int) -> str:
    """Return the name of the put workload with values of `size` bytes."""
    return "put" if size == len(VALUE) else f"put of {size} bytes"


def lease_of(key: bytes) -> int:
    """Return the ID of the lease that the keep-alive workload renews for `key`."""
    return KEYS.index(key) + 1


def _put(size: int) -> Operation:
    value = b"v" * size
    return Operation(KV_PUT.path, lambda key: PutRequest(key=key, value=value).SerializeToString())


def _get(*, serializable: bool) -> Operation:
    return Operation(
        KV_RANGE.path,
        lambda key: RangeRequest(key=key, serializable=serializable).SerializeToString(),
        len(VALUE),
    )


VALUE_SIZES = (len(VALUE), 1024, 10240)
"""Value sizes in bytes, small enough for a request to fit in one frame."""
OPERATIONS = {
    **{put_of(size): _put(size) for size in VALUE_SIZES},
    "get": _get(serializable=False),
    SERIALIZABLE_GET: _get(serializable=True),
    LEASE_GRANT: Operation(
        LEASE_LEASE_GRANT.path, lambda _: LeaseGrantRequest(TTL=600).SerializeToString()
    ),
    KEEP_ALIVE: Operation(
        LEASE_LEASE_KEEP_ALIVE.path,
        lambda key: LeaseKeepAliveRequest(ID=lease_of(key)).SerializeToString(),
    ),
    "echo": Operation("/benchmarks.Echo/Empty", lambda _: b""),
}


class UnexpectedResponse(Exception):
    """The server sent something that this load generator does not support."""


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    length = len(payload)
    return HEAD.pack(length >> 8, length & 0xFF, kind, flags, stream) + payload


@cache
def requests(operation: str) -> Mapping[bytes, bytes]:
    """Return the length-prefixed message of an operation for each key."""
    messages = ((key, OPERATIONS[operation].message(key)) for key in KEYS)
    return {key: b"\0" + struct.pack(">I", len(each)) + each for key, each in messages}


@dataclass(slots=True)
class Trailers:
    """A header block decoder that caches its results until HPACK's dynamic table changes."""

    decoder: Decoder = field(default_factory=Decoder)
    known: dict[bytes, dict[bytes, bytes]] = field(default_factory=dict)

    def read(self, block: bytes) -> dict[bytes, bytes]:
        if (headers := self.known.get(block)) is not None:
            return headers
        before = list(self.decoder.header_table.dynamic_entries)
        headers = dict(self.decoder.decode(block, raw=True))
        if list(self.decoder.header_table.dynamic_entries) != before:
            self.known.clear()
        else:
            self.known[block] = headers
        return headers


class Connection:
    """One connection, with a constant number of calls in flight until the turn is over."""

    def __init__(
        self, target: str, operation: str, callers: range, total_callers: int, token: str = ""
    ) -> None:
        host, _, port = target.rpartition(":")
        self.socket = socket.create_connection((host, int(port)), timeout=5.0)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.calls = 0
        self.in_flight = 0
        self.reply_bytes = 0
        self.stopping = False
        self.latencies_seconds: list[float] = []
        self._sent_at: dict[int, float] = {}
        self._min_reply_bytes = OPERATIONS[operation].min_reply_bytes
        messages = requests(operation)
        self._messages = (messages[key] for key in keys_from(callers.start, total_callers))
        self._trailers = Trailers()
        self._next_stream = 1
        self._unread = b""
        # Sent first, with incremental indexing; later requests repeat the indexed form.
        encoder = Encoder()
        head = [
            (":method", "POST"),
            (":scheme", "http"),
            (":path", OPERATIONS[operation].path),
            (":authority", target),
            ("te", "trailers"),
            ("content-type", "application/grpc"),
        ]
        if token:
            head.append(("token", token))
        self._head = encoder.encode(head, huffman=False)
        hello = PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, WINDOW))
        hello += frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW - 65535))
        first = self._request()
        self._head = encoder.encode(head, huffman=False)
        self.socket.sendall(hello + first + b"".join(self._request() for _ in callers[1:]))

    def _request(self) -> bytes:
        stream, self._next_stream = self._next_stream, self._next_stream + 2
        self.in_flight += 1
        self._sent_at[stream] = time.perf_counter()
        return frame(HEADERS, END_HEADERS, stream, self._head) + frame(
            DATA, END_STREAM, stream, next(self._messages)
        )

    def ready(self) -> None:
        """Read from the socket, and send a new request for every response."""
        received = self.socket.recv(1 << 18)
        if not received:
            raise UnexpectedResponse("the server closed the connection")
        responses, control = self._read(self._unread + received)
        self.in_flight -= responses
        self.calls += responses
        requests = () if self.stopping else (self._request() for _ in range(responses))
        if sending := b"".join((*control, *requests)):
            self.socket.sendall(sending)

    def _read(self, data: bytes) -> tuple[int, list[bytes]]:
        """Return the number of responses in `data`, and the control frames to send back."""
        at, end, responses, now = 0, len(data), 0, time.perf_counter()
        control: list[bytes] = []
        while at + 9 <= end:
            high, low, kind, flags, stream = HEAD.unpack_from(data, at)
            after = at + 9 + (high << 8 | low)
            if after > end:
                break
            if kind == DATA:
                self.reply_bytes += after - at - 9
            elif kind == HEADERS:
                if self._headers(data[at + 9 : after], flags):
                    responses += 1
                    self.latencies_seconds.append(now - self._sent_at.pop(stream))
            elif kind in (PING, SETTINGS) and not flags & ACK:
                control.append(frame(kind, ACK, 0, data[at + 9 : after] if kind == PING else b""))
            elif kind == RST_STREAM and data[at + 9 : after] == NO_ERROR:
                pass  # follows the response if etcd was too busy to see that the request had ended
            elif kind in (RST_STREAM, GOAWAY):
                raise UnexpectedResponse(f"frame of type {kind}: {data[at + 9 : after]!r}")
            at = after
        self._unread = data[at:]
        return responses, control

    def _headers(self, block: bytes, flags: int) -> bool:
        headers = self._trailers.read(block)
        if not flags & END_HEADERS:
            raise UnexpectedResponse("CONTINUATION frames are not supported")
        if not flags & END_STREAM:
            return False
        if headers.get(b"grpc-status") != b"0":
            raise UnexpectedResponse(f"the call failed: {headers}")
        return True

    def check(self) -> None:
        """Raise UnexpectedResponse if the responses were too short."""
        if self.reply_bytes < self.calls * self._min_reply_bytes:
            raise UnexpectedResponse(f"{self.calls} responses in {self.reply_bytes} bytes")


def take_turn(
    target: str, operation: str, callers: int, seconds: float, token: str = ""
) -> TurnResult:
    """Keep `callers` requests in flight for `seconds`. Each caller sends at least one.

    ``token`` is the auth token to send, if any.
    """
    tally = TurnResult()
    share = max(1, min(callers // CONNECTIONS, MAX_SENT_BYTES // len(requests(operation)[KEYS[0]])))
    connections: list[Connection] = []
    began, cpu_began = time.perf_counter(), time.process_time()
    try:
        with selectors.DefaultSelector() as selector:
            for first in range(0, callers, share):
                mine = range(first, min(first + share, callers))
                connection = Connection(target, operation, mine, callers, token)
                connections.append(connection)
                selector.register(connection.socket, selectors.EVENT_READ, connection)
            pump(selector, connections, began + seconds)
        for connection in connections:
            connection.check()
    except (UnexpectedResponse, OSError) as error:
        tally.fail(error)
    finally:
        for connection in connections:
            connection.socket.close()
    latencies = sorted(each for one in connections for each in one.latencies_seconds)
    if latencies:
        tally.p50_ms = latencies[len(latencies) // 2] * 1e3
        tally.p99_ms = latencies[len(latencies) * 99 // 100] * 1e3
    return finished(tally, sum(each.calls for each in connections), began, cpu_began)


def pump(selector: selectors.BaseSelector, connections: list[Connection], until: float) -> None:
    """Drive the connections until the turn is over and the last response has arrived."""
    while any(connection.in_flight for connection in connections):
        ready = selector.select(timeout=5.0)
        if not ready:
            raise UnexpectedResponse("no response within 5 s")
        stopping = time.perf_counter() >= until
        for key, _events in ready:
            key.data.stopping = stopping
            key.data.ready()


def main() -> None:
    target = sys.argv[1]
    send(ready=True, releases={})
    for turn in turns():
        send(**asdict(take_turn(target, turn["operation"], turn["callers"], turn["seconds"])))


if __name__ == "__main__":
    main()
