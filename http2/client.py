"""The client side of an HTTP/2 connection, which opens streams and tracks their delivery.

A stream without a response is safe to retry in two cases (RFC 9113, 6.8 and 8.7): it was never
written, or the server reported it as unprocessed, with a GOAWAY below its ID. The RFC promises the
same for REFUSED_STREAM, but HAProxy also sends it after losing a forwarded request's server.
"""

from collections.abc import Callable, Sequence
from typing import ClassVar, Final, NamedTuple

from . import frames
from .connection import ConnectionFailed, Http2, violation
from .delivery import Delivery
from .frames import (
    END_HEADERS,
    END_STREAM,
    HEADER_BYTES,
    HEADERS,
    MAX_FRAME_BYTES,
    ErrorCode,
    Setting,
    unpack_header,
)
from .header_blocks import HeadDecoder, Malformed
from .hpack_decoder import Header
from .outbox import Outbox
from .stream import Stream
from .transfer import Transfer

MAX_HEADER_LIST_BYTES: Final = 64 * 1024
"""The size limit of response headers. Servers send a few hundred bytes, or 1 KiB with an error."""


class StreamFailure(NamedTuple):
    """The reason that a stream ended without a response."""

    text: str
    delivery: Delivery
    code: int | None = None
    """The error code of the server's RST_STREAM, or None if it sent none."""


class GoAway(NamedTuple):
    """The server's notice that it accepts no new streams on this connection."""

    last_stream_id: int
    """The highest stream ID that the server may have processed, or 0 for none."""
    code: int
    text: str


class ClientStream[Head](Stream):
    """A request that this side has opened. ``on_open`` sends it."""

    id = 0
    """The stream ID, or 0 until the stream is open."""
    transfer: Transfer | None = None
    """The progress of a large request, and later that of a large response."""

    def on_head(self, head: Head, ended: bool) -> None:
        """Handle headers or trailers. ``ended`` means that they end the stream."""

    def on_answer(self, head: Head, data: bytes, trailers: Head) -> None:
        """Handle a complete response: headers, one DATA frame and trailers."""
        self.on_head(head, False)
        self.on_data(data, False)
        self.on_head(trailers, True)

    def on_failure(self, failure: StreamFailure) -> None:
        """Handle the end of a stream that got no response."""


class ClientSide[Head](Http2[Head, ClientStream[Head]]):
    """The frames, streams and flow control of a connection to a server.

    The server's limits are known once its SETTINGS have arrived (``is_ready``). Streams beyond the
    concurrency limit wait in FIFO order.
    """

    stream_window: ClassVar[int] = 4 << 20
    connection_window: ClassVar[int] = 16 << 20

    def __init__(
        self,
        parse: Callable[[Sequence[Header], bool], Head],
        clock: Callable[[], float],
        on_goaway: Callable[[GoAway], None],
    ) -> None:
        """``parse`` builds the head of a response; see :class:`.HeadDecoder`."""
        outbox = Outbox({}, is_server=False)
        decoder = HeadDecoder(MAX_HEADER_LIST_BYTES, parse)
        super().__init__(outbox, decoder, MAX_HEADER_LIST_BYTES, clock)
        self._on_goaway_from_server = on_goaway
        self._next_id = 1
        self._written_id = -1
        """The last stream that was at least partly written."""
        self._max_streams = 2**32
        self.waiting: dict[ClientStream[Head], None] = {}
        """Streams that wait to be opened, in FIFO order."""
        self._uploads: dict[int, Transfer] = {}
        """The large requests that the server has not acknowledged yet, by stream ID."""
        self._pings = 0
        self._bandwidth_ack_at: float | None = None
        """When the acknowledgment of a bandwidth ping is due, if one is being held back."""
        self._completed_at_pong = 0
        self._awaits_pong = False
        self.goaway: GoAway | None = None
        """The server's latest GOAWAY, if any."""
        self.busy_since = clock()
        """The time at which a stream was last opened on an idle connection."""
        outbox.send_frame(frames.PREFACE)
        self._send_settings(
            {Setting.ENABLE_PUSH: 0, Setting.MAX_HEADER_LIST_SIZE: MAX_HEADER_LIST_BYTES}
        )

    @property
    def is_ready(self) -> bool:
        """Whether the server's SETTINGS have arrived."""
        return self._expected != frames.SETTINGS

    def start(self, stream: ClientStream[Head]) -> None:
        """Open a stream as soon as the server allows it; see ``on_open`` and ``on_failure``."""
        if self.goaway is not None:
            stream.on_failure(_NOT_TAKEN)
        elif len(self.streams) < self._max_streams and not self.waiting:
            self._open(stream)
        else:
            self.waiting[stream] = None

    def _open(self, stream: ClientStream[Head]) -> None:
        streams = self.streams
        if not streams:
            self.busy_since = self._clock()
        stream.id = stream_id = self._next_id
        self._next_id = stream_id + 2
        streams[stream_id] = stream
        stream.send_window = self.outbox.initial_window
        stream.on_open()

    def cancel(self, stream: ClientStream[Head]) -> None:
        """Cancel a stream without further callbacks, and reset it unless it has ended."""
        if stream in self.waiting:
            del self.waiting[stream]
        elif stream.id in self.streams:
            self._drop(stream)
            self._open_waiting()

    def _drop(self, stream: ClientStream[Head]) -> None:
        """End a stream, with RST_STREAM unless both sides have ended it."""
        if stream.remote_closed and stream.local_closed:
            self.outbox.forget(stream)
        else:
            code = ErrorCode.NO_ERROR if stream.remote_closed else ErrorCode.CANCEL
            self.outbox.reset(stream, code)

    def delivery(self, stream: ClientStream[Head]) -> Delivery:
        """Return the delivery state of a stream that has no response yet."""
        return Delivery.UNKNOWN if 0 < stream.id <= self._written_id else Delivery.NOT_SENT

    def take(self) -> bytes:
        """Return the bytes to write now."""
        last_id = self._next_id - 2
        if self._bandwidth_ack_at is not None:
            is_small_request = last_id != self._written_id and not self.outbox.has_bulk
            if not is_small_request or self.goaway or self._clock() >= self._bandwidth_ack_at:
                self._bandwidth_ack_at = None
                self.outbox.send_frame(frames.ping(_BANDWIDTH_PING, frames.ACK))
        self._written_id = last_id
        if last_id > _LAST_ID and self.goaway is None:
            self._leave(GoAway(last_id, ErrorCode.NO_ERROR, "all stream ids are used up"))
        return self.outbox.take()

    def take_no_more(self) -> None:
        """Reject new streams, because the connection was lost."""
        if self.goaway is None:
            self.goaway = GoAway(frames.MAX_STREAM_ID, ErrorCode.NO_ERROR, "")

    def end(self, text: str) -> None:
        """End all streams, because the connection was lost or is closed."""
        self.take_no_more()
        for stream in (*self.streams.values(), *self.waiting):
            self._fail(stream, text, self.delivery(stream))

    def _fail(self, stream: ClientStream[Head], text: str, delivery: Delivery) -> None:
        self.waiting.pop(stream, None)
        self.outbox.forget(stream)
        stream.on_failure(StreamFailure(text, delivery))

    def _open_waiting(self) -> None:
        while self.waiting and len(self.streams) < self._max_streams and self.goaway is None:
            stream = next(iter(self.waiting))
            del self.waiting[stream]
            self._open(stream)

    # Progress

    def track_upload(self, stream: ClientStream[Head], size: int) -> None:
        """Follow the progress of a request. Only window updates reveal it."""
        if len(self._uploads) > 2 * len(self.streams):
            self._uploads = {
                key: each for key, each in self._uploads.items() if key in self.streams
            }
        stream.transfer = self._uploads[stream.id] = Transfer(size, self._clock())

    def track_download(
        self, stream: ClientStream[Head], missing_bytes: int, *, is_new: bool
    ) -> None:
        """Record how much of a response has yet to arrive."""
        if is_new or stream.transfer is None:
            stream.transfer = Transfer(missing_bytes, self._clock())
        else:
            stream.transfer.advance(stream.transfer.missing_bytes - missing_bytes, self._clock())

    def _on_window_update(self, flags: int, stream_id: int, payload: bytes) -> None:
        super()._on_window_update(flags, stream_id, payload)
        if not self._uploads:
            return
        size, now = frames.uint31(payload), self._clock()
        if stream_id:
            # grpc-go opens a stream's window for the whole message at once, so the size is no guide
            if upload := self._uploads.get(stream_id):
                upload.advance(0, now)
            return
        self._uploads = {
            key: each
            for key, each in self._uploads.items()
            if each.missing_bytes and key in self.streams
        }
        for upload in self._uploads.values():
            upload.advance(size // len(self._uploads), now)

    # Frames

    def receive(self, data: bytes) -> None:
        """Handle bytes from the server. Raises ConnectionFailed.

        Nearly all frames belong to responses whose headers are cached. This fast path delivers them
        in a third of the time. ``_handle`` processes all other frames.
        """
        if self._unread:
            data = self._unread + data
        position, total = 0, len(data)
        streams, heads = self.streams, self._decoder.known
        while position + HEADER_BYTES <= total:
            word, flags, stream_id = unpack_header(data, position)
            if word > _LARGEST:
                raise ConnectionFailed(ErrorCode.FRAME_SIZE_ERROR, f"a frame of {word >> 8} bytes")
            start = position + HEADER_BYTES
            end = start + (word >> 8)
            if end > total:
                break
            kind, stream = word & 0xFF, streams.get(stream_id)
            if (
                kind == HEADERS
                and flags == END_HEADERS
                and stream is not None
                and self._expected is None
                and (head := heads.get(data[start:end])) is not None
            ):
                end = self._pass_on(stream, head, data, end)
            else:
                self._handle(kind, flags, stream_id, data[start:end])
            position = end
        self._unread = data[position:]

    def _pass_on(self, stream: ClientStream[Head], head: Head, data: bytes, position: int) -> int:
        """Deliver headers, and the rest of the response if available. Return the new position.

        The rest is one DATA frame, and trailers that were seen before.
        """
        own_id, total = stream.id, len(data)
        if position + _MIN_REMAINING_BYTES <= total and self._receive_window > _LOW_WINDOW:
            word, flags, stream_id = unpack_header(data, position)
            start = position + HEADER_BYTES
            end: int = start + (word >> 8)
            trailers = end + HEADER_BYTES
            if not flags and stream_id == own_id and not word & 0xFF and trailers <= total:
                word, flags, stream_id = unpack_header(data, end)
                after: int = trailers + (word >> 8)
                last = self._decoder.known.get(data[trailers:after])
                if (
                    last is not None
                    and flags == _TRAILERS
                    and stream_id == own_id
                    and word & 0xFF == HEADERS
                    and after <= total
                    and stream.local_closed
                ):
                    self._receive_window -= end - start
                    self.outbox.completed += 1
                    del self.streams[own_id]
                    if self.waiting:
                        self._open_waiting()
                    stream.on_answer(head, data[start:end], last)
                    return after
        stream.on_head(head, False)
        return position

    def _on_head(self, stream_id: int, ended: bool, head: Head | Malformed) -> None:
        stream = self._stream(stream_id)
        if stream is None:
            return
        if isinstance(head, Malformed):
            self._reset(stream, ErrorCode.PROTOCOL_ERROR)
            return
        if ended:
            self._end_by_server(stream)
        stream.on_head(head, ended)

    def _end_by_server(self, stream: ClientStream[Head]) -> None:
        stream.remote_closed = True
        self.outbox.completed += 1
        if stream.local_closed:
            del self.streams[stream.id]
        else:
            self._drop(stream)
        if self.waiting:
            self._open_waiting()

    def _on_peer_reset(self, stream: ClientStream[Head], code: int) -> None:
        name = ErrorCode(code).name if code in _KNOWN_CODES else str(code)
        text = f"the server reset the stream: {name}"
        stream.on_failure(StreamFailure(text, Delivery.UNKNOWN, code))
        self._open_waiting()

    def _reset(self, stream: ClientStream[Head], code: ErrorCode) -> None:
        super()._reset(stream, code)
        text = f"the server violated HTTP/2: {code.name}"
        stream.on_failure(StreamFailure(text, Delivery.UNKNOWN, code))
        self._open_waiting()

    def _apply_setting(self, name: int, value: int) -> None:
        if name == Setting.MAX_CONCURRENT_STREAMS:
            self._max_streams = value
            self._open_waiting()
        else:
            super()._apply_setting(name, value)

    def _on_goaway(self, flags: int, stream_id: int, payload: bytes) -> None:
        self._spend("too many GOAWAY frames")
        if len(payload) < 8:
            raise ConnectionFailed(ErrorCode.FRAME_SIZE_ERROR, "GOAWAY without its code")
        last_id, code = frames.uint31(payload[:4]), int.from_bytes(payload[4:8], "big")
        if self.goaway is not None:  # a later one can only lower the id
            last_id = min(last_id, self.goaway.last_stream_id)
        self._leave(GoAway(last_id, code, payload[8:].decode("utf-8", "replace")))

    def _leave(self, goaway: GoAway) -> None:
        """Open no more streams, and fail those that will not be processed."""
        self.goaway = goaway
        why = f"the server closes the connection{': ' if goaway.text else ''}{goaway.text}"
        for stream in [each for each in self.streams.values() if each.id > goaway.last_stream_id]:
            self._fail(stream, why, Delivery.NOT_PROCESSED)
        for stream in list(self.waiting):
            self._fail(stream, why, Delivery.NOT_SENT)
        self._on_goaway_from_server(goaway)

    @property
    def can_wait(self) -> bool:
        """Whether pending output can wait up to DEFERRED_FLUSH_SECONDS for the next request.

        etcd measures the bandwidth with a ping for nearly every request. An acknowledgement by
        itself would cost as much as the request.
        """
        return self.outbox.can_wait and bool(self.streams)

    @property
    def can_wait_for_a_call(self) -> bool:
        """Whether pending output can wait even though no call is in flight.

        It cannot after a large write, because the server sizes its window by the ping's round trip.
        """
        return self.outbox.can_wait and not self.outbox.wrote_much

    def _on_ping(self, flags: int, stream_id: int, payload: bytes) -> None:
        """Hold back the acknowledgment of a bandwidth ping during a series of small requests.

        The server sends no further one meanwhile, which saves both sides two frames per request.
        """
        if payload == _BANDWIDTH_PING and not (flags or stream_id or self._bandwidth_ack_at):
            self._bandwidth_ack_at = self._clock() + DEFERRED_FLUSH_SECONDS
            self._check_pings()
        else:
            super()._on_ping(flags, stream_id, payload)

    def _check_pings(self) -> None:
        self._pings += 1
        if self._pings % _PINGS_AT_ONCE == 0:
            self._spend("too many pings", _PINGS_AT_ONCE)

    def ping(self, payload: bytes) -> None:
        """Send a ping, unless the last one is still unacknowledged.

        Pings that wait behind an upload arrive together, and the server then disconnects.
        """
        if not self._awaits_pong:
            self._awaits_pong = True
            self.outbox.send_frame(frames.ping(payload))

    def _on_ping_ack(self, data: bytes) -> None:
        self._completed_at_pong, self._awaits_pong = self.outbox.completed, False

    @property
    def may_ping(self) -> bool:
        """Whether a ping is free: servers do not count the first one after a response."""
        return self.outbox.completed > self._completed_at_pong and not self._awaits_pong

    def _stream(self, stream_id: int, *, free: bool = False) -> ClientStream[Head] | None:
        """Return a stream, or None if it has ended. Late frames for a canceled one are normal."""
        stream = self.streams.get(stream_id)
        if stream is None and (stream_id % 2 == 0 or stream_id >= self._next_id):
            raise violation("a frame on a stream that was never opened")
        return stream


DEFERRED_FLUSH_SECONDS: Final = 0.01
_BANDWIDTH_PING: Final = bytes((2, 4, 16, 16, 9, 14, 7, 7))
"""The payload with which grpc-go estimates the bandwidth-delay product."""
_PINGS_AT_ONCE: Final = 64
_TRAILERS: Final = END_HEADERS | END_STREAM
_LARGEST: Final = MAX_FRAME_BYTES << 8 | 0xFF
_MIN_REMAINING_BYTES: Final = 2 * HEADER_BYTES
_LOW_WINDOW: Final = 8 << 20
"""The connection's window is extended when it falls to this size."""
_LAST_ID: Final = frames.MAX_STREAM_ID - 2**20
"""More streams are opened only until what was sent so far is written."""
_NOT_TAKEN: Final = StreamFailure("the connection takes no new calls", Delivery.NOT_SENT)
_KNOWN_CODES: Final = frozenset(ErrorCode)
