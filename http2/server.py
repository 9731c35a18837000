"""The server's side of an HTTP/2 connection: it is asked for streams."""

from collections.abc import Callable, Collection, Sequence
from typing import ClassVar, Final, Protocol

from . import frames
from .connection import Http2, calm, violation
from .flood_limits import PingPolicy
from .frames import ErrorCode, Setting
from .header_blocks import HeadDecoder, Malformed
from .hpack_decoder import Header
from .outbox import Outbox
from .stream import Stream

MAX_STREAMS: Final = 65_536
"""The most streams of one connection, even if a larger number is configured."""


class Listener[Received](Protocol):
    """Serves the streams of a connection."""

    @property
    def running(self) -> Collection[object]:
        """Running calls. May outnumber the streams, because methods run on after a reset."""
        raise NotImplementedError

    def new_stream(self, stream_id: int, head: Received) -> Stream:
        """Return the stream that serves this request; ``on_open`` is called afterwards."""
        raise NotImplementedError

    def on_ping_ack(self, data: bytes) -> None:
        """The client has answered a ping."""


class ServerSide[Head](Http2[Head, Stream]):
    """The frames, streams and flow control of one client's connection."""

    stream_window: ClassVar[int] = 256 * 1024
    connection_window: ClassVar[int] = 8 << 20

    def __init__(
        self,
        listener: Listener[Head],
        parse: Callable[[Sequence[Header], bool], Head],
        ping_policy: PingPolicy,
        clock: Callable[[], float],
        *,
        max_streams: int = MAX_STREAMS,
        max_header_list_bytes: int = 32 * 1024,
    ) -> None:
        """``parse`` makes the head of a request; see :class:`.HeadDecoder`."""
        decoder = HeadDecoder(max_header_list_bytes, parse)
        super().__init__(Outbox({}), decoder, max_header_list_bytes, clock)
        self._listener = listener
        self._max_streams = min(max_streams, MAX_STREAMS)
        self._ping_policy = ping_policy
        self._preface = frames.PREFACE
        """The part of it that has not arrived yet."""
        self.last_stream_id = 0
        self.refuse_after = frames.MAX_STREAM_ID
        """Streams with a larger id are ignored, as announced in GOAWAY."""
        self._send_settings(
            {
                Setting.MAX_CONCURRENT_STREAMS: self._max_streams,
                Setting.MAX_HEADER_LIST_SIZE: max_header_list_bytes,
            }
        )

    @property
    def in_head(self) -> bool:
        """Whether the client's preface or the headers of a request are incomplete."""
        return self._expected is not None

    def goaway(self, code: ErrorCode, text: str, *, last_stream_id: int | None = None) -> None:
        """Announce that streams after ``last_stream_id`` (default: the last seen) are ignored."""
        self.refuse_after = self.last_stream_id if last_stream_id is None else last_stream_id
        self.outbox.send_frame(frames.goaway(self.refuse_after, code, text))

    def receive(self, data: bytes) -> None:
        """Handle bytes from the client, its preface first. Raises ConnectionFailed."""
        if self._preface:
            size = min(len(data), len(self._preface))
            if data[:size] != self._preface[:size]:
                raise violation("no HTTP/2 preface")
            self._preface = self._preface[size:]
            data = data[size:]
        super().receive(data)

    def _on_head(self, stream_id: int, ended: bool, head: Head | Malformed) -> None:
        if stream_id <= self.last_stream_id:
            self._on_trailers(stream_id, ended)
        elif stream_id <= self.refuse_after:
            self.last_stream_id = stream_id
            self._open(stream_id, head, ended)

    def _open(self, stream_id: int, head: Head | Malformed, ended: bool) -> None:
        busy = max(len(self.streams), len(self._listener.running)) >= self._max_streams
        if busy or isinstance(head, Malformed):
            self._spend("too many requests that cannot be served")
            code = ErrorCode.REFUSED_STREAM if busy else ErrorCode.PROTOCOL_ERROR
            self.outbox.send_frame(frames.rst_stream(stream_id, code))
            return
        stream = self._listener.new_stream(stream_id, head)
        self._register(stream)
        stream.remote_closed = ended
        stream.on_open()
        if ended:
            stream.on_data(b"", True)

    def _on_trailers(self, stream_id: int, ended: bool) -> None:
        stream = self._stream(stream_id)
        if stream is None:
            return
        if stream.remote_closed or not ended:
            self._reset(stream, ErrorCode.PROTOCOL_ERROR)
            return
        stream.remote_closed = True
        stream.on_data(b"", True)

    def _on_ping_ack(self, data: bytes) -> None:
        self._listener.on_ping_ack(data)

    def _check_pings(self) -> None:
        wrote, self.outbox.wrote = self.outbox.wrote, False
        if not self._ping_policy.allows(self._clock(), len(self.streams), wrote):
            raise calm("too_many_pings")

    def _on_goaway(self, flags: int, stream_id: int, payload: bytes) -> None:
        self._spend("too many GOAWAY frames")

    def _stream(self, stream_id: int, *, free: bool = False) -> Stream | None:
        stream = self.streams.get(stream_id)
        if stream is None:
            if stream_id % 2 == 0 or self.last_stream_id < stream_id <= self.refuse_after:
                raise violation("a frame on a stream that is not open")
            if not free:
                self._spend("too many frames on closed streams")
        return stream
