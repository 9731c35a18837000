"""HTTP/2 (RFC 9113) as a state machine, without sockets, tasks or a clock: what both sides share.

:meth:`Http2.receive` takes bytes and calls the streams; :attr:`Http2.outbox` collects the bytes to
write. server.py and client.py add what only one side does. The rules:

- everything sent in one turn of the event loop is one write;
- a stream's window grows only when its data was consumed (:meth:`Http2.credit`);
- a protocol error on a stream resets it; one on the connection raises :class:`ConnectionFailed`;
- frames that only cost work are limited by :class:`FloodBudget`.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import ClassVar, Final

from . import frames
from .flood_limits import FloodBudget
from .frames import ErrorCode, Setting
from .header_blocks import HeadDecoder, Malformed
from .hpack_decoder import BadBlock, HeaderBomb
from .outbox import Outbox
from .stream import Stream

_STREAMS_A_TOKEN: Final = 64
"""Changing the windows of so many streams takes as long as handling one cheap frame."""
_TOO_MANY_SETTINGS: Final = "too many SETTINGS"


class ConnectionFailed(Exception):
    """The peer violated the protocol; the connection ends with GOAWAY ``code``."""

    def __init__(self, code: ErrorCode, text: str) -> None:
        super().__init__(text)
        self.code = code


@dataclass(slots=True)
class _OpenBlock:
    """A header block whose CONTINUATION has not arrived yet."""

    stream_id: int
    ended: bool
    data: bytearray = field(default_factory=bytearray)


class Http2[Head, S: Stream]:
    """Frames, streams and flow control of one connection."""

    stream_window: ClassVar[int]
    """Bytes the peer may send on a stream before they are consumed."""
    connection_window: ClassVar[int]
    """Bytes the peer may send before a window update, on all streams together."""

    def __init__(
        self,
        outbox: Outbox,
        decoder: HeadDecoder[Head],
        max_header_list_bytes: int,
        clock: Callable[[], float],
    ) -> None:
        self._clock = clock
        self._max_block_bytes = max_header_list_bytes
        self._decoder = decoder
        self._budget = FloodBudget(clock())
        self.outbox = outbox
        self.streams: dict[int, S] = outbox.streams
        self._expected: int | None = frames.SETTINGS
        """The only type of frame allowed next; None: any."""
        self._unread = b""
        self._block: _OpenBlock | None = None
        self._receive_window = self.connection_window
        self._handlers: dict[int, Callable[[int, int, bytes], None]] = {
            frames.DATA: self._on_data,
            frames.HEADERS: self._on_headers,
            frames.PRIORITY: self._on_priority,
            frames.RST_STREAM: self._on_rst_stream,
            frames.SETTINGS: self._on_settings,
            frames.PUSH_PROMISE: self._on_push_promise,
            frames.PING: self._on_ping,
            frames.GOAWAY: self._on_goaway,
            frames.WINDOW_UPDATE: self._on_window_update,
            frames.CONTINUATION: self._on_continuation,
        }

    def credit(self, stream: S) -> None:
        """Extend a stream's window by the data that was consumed."""
        if stream.held >= self.stream_window // 2 and not stream.remote_closed:
            self.outbox.send_frame(frames.window_update(stream.id, stream.held))
            stream.held = 0

    # What the two sides do differently

    def _on_head(self, stream_id: int, ended: bool, head: Head | Malformed) -> None:
        """Handle the headers of a request, a response or trailers."""
        raise NotImplementedError

    def _on_ping_ack(self, data: bytes) -> None:
        """Handle the acknowledgment of a ping."""
        raise NotImplementedError

    def _on_goaway(self, flags: int, stream_id: int, payload: bytes) -> None:
        raise NotImplementedError

    def _stream(self, stream_id: int, *, free: bool = False) -> S | None:
        """Return a stream, or None if it is closed; late frames cost a token unless ``free``.

        Raises ConnectionFailed if it was never open.
        """
        raise NotImplementedError

    def _on_peer_reset(self, stream: S, code: int) -> None:
        """Handle a stream that the peer has reset, and that is not registered any more."""
        stream.on_reset()

    # Sending

    def _register(self, stream: S) -> None:
        self.streams[stream.id] = stream
        self.outbox.open(stream)

    def _send_settings(self, settings: dict[Setting, int]) -> None:
        """Send the settings, and extend the connection's window."""
        settings[Setting.INITIAL_WINDOW_SIZE] = self.stream_window
        self.outbox.send_frame(frames.settings(settings))
        increment = self.connection_window - frames.DEFAULT_WINDOW
        self.outbox.send_frame(frames.window_update(0, increment))

    # Frames

    def receive(self, data: bytes) -> None:
        """Handle bytes from the peer. Raises ConnectionFailed."""
        if self._unread:
            data = self._unread + data
        position = 0
        unpack, total = frames.unpack_header, len(data)
        while total - position >= frames.HEADER_BYTES:
            word, flags, stream_id = unpack(data, position)
            length = word >> 8
            if length > frames.MAX_FRAME_BYTES:
                raise ConnectionFailed(ErrorCode.FRAME_SIZE_ERROR, f"a frame of {length} bytes")
            start = position + frames.HEADER_BYTES
            if start + length > total:
                break
            position = start + length
            self._handle(word & 0xFF, flags, stream_id, data[start:position])
        self._unread = data[position:]

    def _handle(self, kind: int, flags: int, stream_id: int, payload: bytes) -> None:
        """Handle one frame; its stream id may have the reserved bit."""
        if self._expected is not None and kind != self._expected:
            raise violation("SETTINGS do not come first, or CONTINUATION not next")
        handler = self._handlers.get(kind, self._on_unknown)
        handler(flags, stream_id & frames.MAX_STREAM_ID, payload)

    def _on_data(self, flags: int, stream_id: int, payload: bytes) -> None:
        size, ended = len(payload), bool(flags & frames.END_STREAM)
        self._receive_window -= size
        if self._receive_window < 0:
            raise ConnectionFailed(ErrorCode.FLOW_CONTROL_ERROR, "more data than the window")
        if self._receive_window <= self.connection_window // 2:
            increment = self.connection_window - self._receive_window
            self.outbox.send_frame(frames.window_update(0, increment))
            self._receive_window = self.connection_window
        if flags & frames.PADDED:
            payload = _without_padding(payload)
        if not payload and not ended:
            self._spend("too many empty frames")
        stream = self._stream(stream_id)
        if stream is None:
            return
        stream.held += size
        if stream.remote_closed or stream.held > self.stream_window:
            code = ErrorCode.STREAM_CLOSED if stream.remote_closed else ErrorCode.FLOW_CONTROL_ERROR
            self._reset(stream, code)
            return
        stream.remote_closed = ended
        stream.on_data(payload, ended)

    def _on_headers(self, flags: int, stream_id: int, payload: bytes) -> None:
        if stream_id % 2 == 0:
            raise violation("HEADERS on a stream that no client can open")
        if flags & frames.PADDED:
            payload = _without_padding(payload)
        if flags & frames.PRIORITIZED:
            if len(payload) < 5:
                raise ConnectionFailed(ErrorCode.FRAME_SIZE_ERROR, "HEADERS without its priority")
            payload = payload[5:]
        ended = bool(flags & frames.END_STREAM)
        if flags & frames.END_HEADERS:
            self._on_block(stream_id, ended, payload)
        else:
            self._block = _OpenBlock(stream_id, ended, bytearray(payload))
            self._expected = frames.CONTINUATION

    def _on_continuation(self, flags: int, stream_id: int, payload: bytes) -> None:
        block = self._block
        if block is None or stream_id != block.stream_id:
            raise violation("CONTINUATION of nothing, or of another stream")
        self._spend("too many CONTINUATION frames")
        block.data += payload
        if flags & frames.END_HEADERS:
            self._block = self._expected = None
            self._on_block(stream_id, block.ended, bytes(block.data))
        elif len(block.data) > self._max_block_bytes:
            raise calm("too many headers")

    def _on_block(self, stream_id: int, ended: bool, block: bytes) -> None:
        """Handle a complete header block. Always decode it, to keep the HPACK table in step."""
        if len(block) > self._max_block_bytes:
            raise calm("too many headers")
        try:
            head = self._decoder.decode(block)
        except HeaderBomb as bomb:
            raise calm("too many headers") from bomb
        except BadBlock as bad:
            raise ConnectionFailed(ErrorCode.COMPRESSION_ERROR, str(bad)) from bad
        self._on_head(stream_id, ended, head)

    def _on_priority(self, flags: int, stream_id: int, payload: bytes) -> None:
        _expect_size(payload, 5)
        self._spend("too many PRIORITY frames")

    def _on_rst_stream(self, flags: int, stream_id: int, payload: bytes) -> None:
        _expect_size(payload, 4)
        self._spend("too many cancelled calls")
        stream = self._stream(stream_id, free=True)
        if stream is not None:
            self.outbox.forget(stream)
            self._on_peer_reset(stream, int.from_bytes(payload, "big"))

    def _on_settings(self, flags: int, stream_id: int, payload: bytes) -> None:
        if stream_id:
            raise violation("SETTINGS on a stream")
        if flags & frames.ACK:
            _expect_size(payload, 0)
            if self._expected is not None:
                raise violation("SETTINGS are acknowledged before any were sent")
            return
        if len(payload) % 6:
            raise ConnectionFailed(ErrorCode.FRAME_SIZE_ERROR, "SETTINGS of an odd size")
        self._spend(_TOO_MANY_SETTINGS)
        self._expected = None
        self.outbox.send_frame(frames.SETTINGS_ACK)  # before anything that the new values allow
        for name, value in dict(frames.read_settings(payload)).items():
            self._apply_setting(name, value)

    def _apply_setting(self, name: int, value: int) -> None:
        if name == Setting.INITIAL_WINDOW_SIZE:
            self._set_initial_window(value)
        elif name == Setting.MAX_FRAME_SIZE:
            if not frames.MAX_FRAME_BYTES <= value < 2**24:
                raise violation("a maximal frame size out of range")
            self.outbox.set_max_frame_bytes(value)
        elif name == Setting.HEADER_TABLE_SIZE:
            self.outbox.announce_no_table()
        elif name == Setting.ENABLE_PUSH and value > 1:
            raise violation("ENABLE_PUSH is neither 0 nor 1")

    def _set_initial_window(self, size: int) -> None:
        """Change the windows of all streams; the cost grows with their number."""
        if size == self.outbox.initial_window:
            return
        self._spend(_TOO_MANY_SETTINGS, len(self.streams) // _STREAMS_A_TOKEN)
        if size > frames.MAX_WINDOW or not self.outbox.set_initial_window(size):
            raise ConnectionFailed(ErrorCode.FLOW_CONTROL_ERROR, "a window too large")

    def _on_push_promise(self, flags: int, stream_id: int, payload: bytes) -> None:
        raise violation("PUSH_PROMISE, which is not allowed here")

    def _on_ping(self, flags: int, stream_id: int, payload: bytes) -> None:
        _expect_size(payload, 8)
        if stream_id:
            raise violation("PING on a stream")
        if flags & frames.ACK:
            self._on_ping_ack(payload)
        else:
            self.outbox.send_deferred(frames.ping(payload, frames.ACK))
            self._check_pings()

    def _check_pings(self) -> None:
        """Raise ConnectionFailed if the peer pings too often."""
        self._spend("too many pings")

    def _on_unknown(self, flags: int, stream_id: int, payload: bytes) -> None:
        self._spend("too many frames of an unknown type")

    def _on_window_update(self, flags: int, stream_id: int, payload: bytes) -> None:
        _expect_size(payload, 4)
        increment = frames.uint31(payload)
        if stream_id == 0:
            if increment == 0:
                raise violation("WINDOW_UPDATE of nothing")
            if not self.outbox.widen(increment):
                raise ConnectionFailed(ErrorCode.FLOW_CONTROL_ERROR, "a window too large")
            return
        stream = self._stream(stream_id, free=True)
        if stream is None:
            return
        if increment == 0:
            self._reset(stream, ErrorCode.PROTOCOL_ERROR)
        elif not self.outbox.widen_stream(stream, increment):
            self._reset(stream, ErrorCode.FLOW_CONTROL_ERROR)

    def _reset(self, stream: S, code: ErrorCode) -> None:
        """Reset a stream on which the peer violated the protocol."""
        self._spend("too many broken streams")
        self.outbox.reset(stream, code)
        stream.on_reset()

    def _spend(self, error: str, tokens: int = 1) -> None:
        if not self._budget.spend(self._clock(), self.outbox.completed, tokens):
            raise calm(error)


def _without_padding(payload: bytes) -> bytes:
    if not payload or payload[0] >= len(payload):
        raise violation("more padding than payload")
    return payload[1 : len(payload) - payload[0]]


def _expect_size(payload: bytes, size: int) -> None:
    if len(payload) != size:
        raise ConnectionFailed(ErrorCode.FRAME_SIZE_ERROR, f"{len(payload)} bytes for {size}")


def violation(text: str) -> ConnectionFailed:
    """Return the error for a violation of the protocol."""
    return ConnectionFailed(ErrorCode.PROTOCOL_ERROR, text)


def calm(text: str) -> ConnectionFailed:
    """Return the error for a peer that asks too much."""
    return ConnectionFailed(ErrorCode.ENHANCE_YOUR_CALM, text)
