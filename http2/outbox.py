"""The frames to write, with flow control: data is sent only as the peer's windows allow."""

from collections import deque
from collections.abc import Iterator
from typing import Any, Final

from . import frames
from .frames import (
    DATA,
    END_HEADERS,
    END_STREAM,
    HEADERS,
    MAX_FRAME_BYTES,
    ErrorCode,
    pack_header,
)
from .stream import Stream

_WRITE_BYTES: Final = 64 * 1024
"""Data in one write; the rest waits for the next one."""
_MAX_FRAME_BYTES: Final = 64 * 1024
"""The largest frame sent, even if the peer accepts larger ones, so that streams take turns."""


_SMALL_BYTES: Final = 8 * 1024
_NO_TABLE: Final = b"\x20"
"""A dynamic table size update to 0 (RFC 7541, 6.3), which is true: our blocks use no table."""


class Outbox:
    """The queue of frames to write on one connection.

    Data that flow control holds back stays with its stream, and such streams take turns, a frame
    each. The queue has no limit itself: callers wait for ``on_drained`` before sending more, and
    check ``pending_bytes``.
    """

    def __init__(self, streams: dict[int, Any], *, is_server: bool = True) -> None:
        """``streams``: the open ones; the outbox removes those that are over."""
        self.streams = streams
        self._is_server = is_server
        self._out: list[bytes] = []
        self._deferred = 0
        """How many of these frames can wait for others."""
        self._data_bytes = 0
        self.wrote_much = False
        """Whether the last write had data of more than a small request."""
        self._ready: deque[Stream] = deque()
        self._window = frames.DEFAULT_WINDOW
        self._small_bytes = _SMALL_BYTES
        """The size of requests that need no further thought on a new stream."""
        self._max_frame_bytes = frames.MAX_FRAME_BYTES
        self._before_block = b""
        """What the next header block begins with."""
        self.initial_window = frames.DEFAULT_WINDOW
        """The peer's window for new streams; changed by :meth:`set_initial_window`."""
        self.writable = True
        """Whether the transport accepts more data; set by the connection."""
        self.wrote = False
        """Whether headers or data were sent since this was last cleared."""
        self.pending_bytes = 0
        """Data held back by flow control, of all streams."""
        self.completed = 0
        """Number of streams that ended in both directions without a reset."""

    def take(self) -> bytes:
        """Return the bytes to write now."""
        if self._ready:
            self._pump()
        out = b"".join(self._out)
        self._out.clear()
        self._deferred = 0
        if out:
            self.wrote_much = self._data_bytes > 0
        self._data_bytes = 0
        return out

    @property
    def has_more(self) -> bool:
        """Whether there is data for another write."""
        return bool(self._ready) and self._window > 0 and self.writable

    @property
    def is_empty(self) -> bool:
        """Whether no frame or data is queued."""
        return not (self._out or self._ready)

    @property
    def has_bulk(self) -> bool:
        """Whether data other than that of small requests is queued."""
        return bool(self._data_bytes or self._ready)

    @property
    def can_wait(self) -> bool:
        """Whether nothing is to be written that the peer is waiting for."""
        return len(self._out) == self._deferred and not self._ready

    # Sending

    def send_deferred(self, frame: bytes) -> None:
        """Send a frame that may wait a moment for others."""
        self._out.append(frame)
        self._deferred += 1

    def send_frame(self, frame: bytes) -> None:
        """Send a frame that is not subject to flow control."""
        self._out.append(frame)

    def send_headers(self, stream: Stream, block: bytes, end: bool = False) -> None:
        """Send headers or trailers; ``end``: nothing follows."""
        if stream.local_closed:
            return
        if self._before_block:
            block, self._before_block = self._before_block + block, b""
        flags = frames.END_HEADERS | frames.END_STREAM if end else frames.END_HEADERS
        if len(block) > frames.MAX_FRAME_BYTES:
            self._out += _continued(stream.id, flags, block)
        else:
            self._out += (frames.header(len(block), frames.HEADERS, flags, stream.id), block)
        self.wrote = True
        if end:
            self._end(stream)

    def send_request(self, stream: Stream, block: bytes, message: bytes) -> None:
        """Send the headers and the only data of a request, in two frames if the windows allow."""
        if self._before_block:
            block, self._before_block = self._before_block + block, b""
        size, block_size = len(message), len(block)
        if (
            size <= self._small_bytes
            and size <= self._window
            and block_size <= MAX_FRAME_BYTES
            and self.writable
            and not self._ready
        ):
            self._window -= size
            stream.send_window -= size
            self._out += (
                pack_header(block_size << 8 | HEADERS, END_HEADERS, stream.id),
                block,
                pack_header(size << 8 | DATA, END_STREAM, stream.id),
                message,
            )
            stream.local_closed = True
        else:
            self.send_headers(stream, block)
            self.send_data(stream, message)
            self.send_trailers(stream, b"")

    def send_response(self, stream: Stream, block: bytes, message: bytes, trailers: bytes) -> None:
        """Send the headers, only data and trailers of a response; at once if the windows allow.

        Each header block must fit in one frame.
        """
        size = len(message)
        if (
            size <= self._small_bytes
            and size <= self._window
            and size <= stream.send_window
            and self._data_bytes < _WRITE_BYTES
            and self.writable
            and not (self._ready or self._before_block or stream.local_closed)
        ):
            self._window -= size
            self._data_bytes += size
            self._out += (
                pack_header(len(block) << 8 | HEADERS, END_HEADERS, stream.id),
                block,
                pack_header(size << 8 | DATA, 0, stream.id),
                message,
                pack_header(len(trailers) << 8 | HEADERS, END_HEADERS | END_STREAM, stream.id),
                trailers,
            )
            self.wrote = True
            self._end(stream)
        else:
            self.send_headers(stream, block)
            self.send_data(stream, message)
            self.send_trailers(stream, trailers)

    def send_data(self, stream: Stream, data: bytes) -> None:
        """Send data, or hold it back until the windows allow it."""
        if stream.local_closed:
            return
        size = len(data)
        if (
            not stream.pending
            and not self._ready
            and size <= stream.send_window
            and size <= self._window
            and size <= self._max_frame_bytes
            and self._data_bytes < _WRITE_BYTES
            and self.writable
        ):
            self._emit(stream, data)
            return
        if stream.pending is None:
            stream.pending = deque()
        stream.pending.append(memoryview(data))
        self.pending_bytes += size
        self._enqueue(stream)

    def send_trailers(self, stream: Stream, block: bytes) -> None:
        """End a stream after its data: with trailers, or an empty frame if ``block`` is empty."""
        if stream.local_closed:
            return
        if stream.pending:
            stream.trailers = block
        elif block:
            self.send_headers(stream, block, end=True)
        else:
            self._out.append(frames.header(0, frames.DATA, frames.END_STREAM, stream.id))
            self._end(stream)

    def reset(self, stream: Stream, code: ErrorCode) -> None:
        """Reset a stream, and drop its pending data."""
        if self.streams.get(stream.id) is stream:
            self._out.append(frames.rst_stream(stream.id, code))
            self.forget(stream)

    def forget(self, stream: Stream) -> None:
        """Drop a stream that either side has reset."""
        stream.local_closed = stream.remote_closed = True
        if stream.pending:
            self.pending_bytes -= sum(map(len, stream.pending))
        stream.pending = stream.trailers = None
        self.streams.pop(stream.id, None)

    def _end(self, stream: Stream) -> None:
        """Close this side of the stream. A server resets it if the client has not ended its own."""
        if not self._is_server:
            stream.local_closed = True
            return
        if stream.remote_closed:
            self.completed += 1
        else:
            self._out.append(frames.rst_stream(stream.id, ErrorCode.NO_ERROR))
        self.forget(stream)

    # Flow control

    def open(self, stream: Stream) -> None:
        """Set the send window of a new stream."""
        stream.send_window = self.initial_window

    def announce_no_table(self) -> None:
        """Answer the peer's SETTINGS_HEADER_TABLE_SIZE in the next header block.

        After a lower one that has to begin with an update (RFC 7541, 4.2).
        """
        self._before_block = _NO_TABLE

    def set_max_frame_bytes(self, size: int) -> None:
        """Apply the peer's SETTINGS_MAX_FRAME_SIZE."""
        self._max_frame_bytes = min(size, _MAX_FRAME_BYTES)

    def set_initial_window(self, size: int) -> bool:
        """Apply the peer's SETTINGS_INITIAL_WINDOW_SIZE; return False if a window overflows."""
        self._small_bytes = min(size, _SMALL_BYTES)
        change = size - self.initial_window
        self.initial_window = size
        fits = [self.widen_stream(stream, change) for stream in self.streams.values()]
        return all(fits)

    def widen(self, increment: int) -> bool:
        """Increase the connection's window; return False if it overflows."""
        self._window += increment
        return self._window <= frames.MAX_WINDOW

    def widen_stream(self, stream: Stream, increment: int) -> bool:
        """Increase or decrease the window of a stream; return False if it overflows."""
        stream.send_window += increment
        if stream.pending and stream.send_window > 0:
            self._enqueue(stream)
        return stream.send_window <= frames.MAX_WINDOW

    def _enqueue(self, stream: Stream) -> None:
        if not stream.queued and stream.send_window > 0:
            stream.queued = True
            self._ready.append(stream)

    def _pump(self) -> None:
        """Send pending data, one frame of each stream in turn."""
        while self.has_more and self._data_bytes < _WRITE_BYTES:
            stream = self._ready.popleft()
            stream.queued = False
            if stream.pending and stream.send_window > 0:
                self._send_one(stream, stream.pending)

    def _send_one(self, stream: Stream, pending: deque[memoryview]) -> None:
        chunk = pending.popleft()
        room = min(stream.send_window, self._window, self._max_frame_bytes)
        if len(chunk) > room:
            pending.appendleft(chunk[room:])
            chunk = chunk[:room]
        self.pending_bytes -= len(chunk)
        self._emit(stream, chunk)
        if pending:
            self._enqueue(stream)
        elif stream.trailers is not None:
            self.send_trailers(stream, stream.trailers)
        else:
            stream.on_drained()

    def _emit(self, stream: Stream, data: bytes | memoryview) -> None:
        size = len(data)
        stream.send_window -= size
        self._window -= size
        self._data_bytes += size
        self._out += (frames.header(size, frames.DATA, 0, stream.id), data)  # type: ignore[arg-type]
        self.wrote = True


def _continued(stream_id: int, flags: int, block: bytes) -> Iterator[bytes]:
    """Split a header block over HEADERS and CONTINUATION frames."""
    size = frames.MAX_FRAME_BYTES
    yield frames.header(size, frames.HEADERS, flags & ~frames.END_HEADERS, stream_id)
    yield block[:size]
    for start in range(size, len(block), size):
        part = block[start : start + size]
        last = frames.END_HEADERS if start + size >= len(block) else 0
        yield frames.header(len(part), frames.CONTINUATION, last, stream_id)
        yield part
