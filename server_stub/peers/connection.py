"""A connection between two members. It speaks HTTP/1.1 through h11 until it becomes a stream."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final, Self, cast

import h11

from ..system import tune_tcp
from .headers import Headers
from .limits import PeerLimits

_KEEPALIVE: Final = (  # detects a dead host in 10 to 20 s, even on a write-only connection
    ("TCP_KEEPIDLE", 5),
    ("TCP_KEEPINTVL", 5),
    ("TCP_KEEPCNT", 2),
    ("TCP_USER_TIMEOUT", 15_000),
)
_MAX_HEAD_BYTES: Final = 16 << 10
_PREFIX_BYTES: Final = 16


class BadHttp(ConnectionError):
    """The peer sent invalid HTTP/1.1, or exceeded a size limit."""


@dataclass(frozen=True, slots=True)
class Request:
    """The method, path and headers of an HTTP request."""

    method: str
    path: str
    headers: Headers = field(default_factory=dict[str, str])


@dataclass(frozen=True, slots=True)
class Response:
    """An HTTP response."""

    status: int
    body: bytes = b""
    headers: Headers = field(default_factory=dict[str, str])

    @classmethod
    def plain_text(cls, status: int, text: str) -> Self:
        """Return a plain-text response with a one-line body."""
        return cls(status, f"{text}\n".encode(), {"content-type": "text/plain; charset=utf-8"})

    @property
    def text(self) -> str:
        """The start of the body, as a single line."""
        return " ".join(self.body[:300].decode(errors="replace").split())

    def __str__(self) -> str:
        return f"{self.status} {self.text}".rstrip()


class PeerConnection(asyncio.Protocol):
    """The client or server side of a peer connection, for use by one task at a time.

    No method has a timeout. Methods that wait raise ``ConnectionError`` if the connection closes.
    """

    def __init__(self, limits: PeerLimits, host: str | None = None) -> None:
        """Create a client connection to ``host``, or a server connection if it is None."""
        self._loop = asyncio.get_running_loop()
        self._limits = limits
        self._host = host
        self._http = h11.Connection(h11.SERVER if host is None else h11.CLIENT, _MAX_HEAD_BYTES)
        self._transport: asyncio.Transport
        self._unread_bytes = 0
        self._changed = asyncio.Event()
        self._on_data: Callable[[bytes], None] | None = None
        """The callback for incoming data, once the connection is a stream."""
        self._abort_timer: asyncio.TimerHandle | None = None
        self._first_bytes = b""
        self.closed: asyncio.Future[None] = self._loop.create_future()
        """Done when the socket is closed."""
        self.reason = ""
        """The reason why the connection was closed."""
        self.paused = False
        """Whether the write buffer is full."""
        self.on_writable: Callable[[], None] = lambda: None
        """Called when the write buffer has drained and ``paused`` is cleared."""

    # Lifecycle

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        self._transport.set_write_buffer_limits(high=self._limits.max_write_bytes)
        tune_tcp(transport.get_extra_info("socket"), _KEEPALIVE)

    def close(self) -> None:
        """Flush the write buffer and close, or abort after ``close_seconds``."""
        if self._abort_timer is None and not self.closed.done():
            self.reason = self.reason or "closed locally"
            self._transport.close()
            self._abort_timer = self._loop.call_later(self._limits.close_seconds, self.abort)

    def abort(self, reason: str = "closed locally") -> None:
        """Close immediately, discarding the write buffer."""
        if not self.closed.done():
            self.reason = self.reason or reason
            self._transport.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        self.reason = self.reason or (str(exc) if exc else "") or "closed by the peer"
        if self._abort_timer is not None:
            self._abort_timer.cancel()
        if not self.closed.done():
            self.closed.set_result(None)
        self._changed.set()

    async def wait_closed(self) -> None:
        """Wait until the socket is closed."""
        await asyncio.wait({self.closed})  # unlike await, does not cancel the future

    @property
    def is_open(self) -> bool:
        return not (self.closed.done() or self._transport.is_closing())

    @property
    def certificate(self) -> object:
        """The peer's certificate as decoded by ``ssl``, or None."""
        return self._transport.get_extra_info("peercert")

    # Raw I/O

    def data_received(self, data: bytes) -> None:
        if self._on_data is not None:
            self._on_data(data)
            return
        self._first_bytes = self._first_bytes or data[:_PREFIX_BYTES]
        self._http.receive_data(data)
        self._unread_bytes += len(data)
        if self._unread_bytes > self._limits.chunk_bytes:
            self._transport.pause_reading()
        self._changed.set()

    async def first_bytes(self) -> bytes:
        """Return the first bytes received, or nothing if the peer closed without sending any."""
        while not self._first_bytes and not self.closed.done():
            await self._change()
        return self._first_bytes

    def stream_to(self, on_data: Callable[[bytes], None]) -> None:
        """Stop parsing HTTP, and pass all data after the received headers to ``on_data``."""
        self._on_data = on_data
        if early := self._http.trailing_data[0]:
            on_data(early)
        if self.is_open:
            self._transport.resume_reading()

    def write(self, data: bytes) -> None:
        """Send raw bytes."""
        if self.is_open:
            self._transport.write(data)

    @property
    def unsent_bytes(self) -> int:
        """The number of bytes in the write buffer."""
        return self._transport.get_write_buffer_size() if self.is_open else 0

    async def drained(self) -> None:
        """Wait until the write buffer has drained or the connection is closed."""
        while self.paused and not self.closed.done():
            await self._change()

    def pause_writing(self) -> None:
        self.paused = True

    def resume_writing(self) -> None:
        self.paused = False
        self._changed.set()
        self.on_writable()

    async def _change(self) -> None:
        self._changed.clear()
        await self._changed.wait()

    # Client side

    async def call(self, request: Request, body: bytes, max_response_bytes: int) -> Response:
        """Send a request and return the response."""
        self.write(self._request(request, len(body)) + self._encode(h11.Data(body), _END))
        return await self.response(max_response_bytes)

    def begin_upload(self, request: Request, length: int) -> None:
        """Send the request headers. Send the body with :meth:`upload`."""
        self.write(self._request(request, length))

    def upload(self, part: bytes) -> None:
        """Send a chunk of the request body. An empty chunk ends the body."""
        self.write(self._encode(h11.Data(part) if part else _END))

    async def open_stream(self, request: Request) -> Response:
        """Request a stream. The body of a 200 response is left for :meth:`stream_to`.

        The request claims HTTP/1.0, so that Go's server does not use chunked encoding.
        """
        head = self._request(request, None) + self._encode(_END)
        self.write(head.replace(b" HTTP/1.1\r\n", b" HTTP/1.0\r\n", 1))
        status, headers = await self._response_head()
        if status == HTTPStatus.OK:
            return Response(status, b"", headers)
        return Response(status, await self.body(_MAX_HEAD_BYTES), headers)

    async def response(self, max_bytes: int) -> Response:
        """Read the response. Raises ``ConnectionError`` or ``BadHttp``."""
        status, headers = await self._response_head()
        return Response(status, await self.body(max_bytes), headers)

    def _request(self, request: Request, length: int | None) -> bytes:
        headers = {"host": self._host or "", **request.headers}
        if length is not None:
            headers["content-length"] = str(length)
        try:
            head = h11.Request(method=request.method, target=request.path, headers=_raw(headers))
        except h11.LocalProtocolError:  # h11's message quotes the value, which may be a token
            raise BadHttp("a URL or token is not a valid HTTP header value") from None
        return self._encode(head)

    async def _response_head(self) -> tuple[int, Headers]:
        if not await self.first_bytes():
            raise ConnectionError(f"no response: {self.reason}")
        head = await self._next()
        if not isinstance(head, h11.Response):
            raise ConnectionError(f"no response: {self.reason or 'got only a 1xx status'}")
        return head.status_code, _headers_of(head)

    # Server side

    async def request(self) -> Request | None:
        """Read the next request's headers, or return None if the client has disconnected."""
        head = await self._next()
        if not isinstance(head, h11.Request):
            return None
        path = head.target.decode("latin-1").partition("?")[0]
        return Request(head.method.decode(), path, _headers_of(head))

    def respond(self, response: Response, headers: Headers) -> None:
        """Send the response, adding ``headers`` to its own."""
        fields = {**headers, **response.headers, "content-length": str(len(response.body))}
        if response.status == HTTPStatus.NO_CONTENT:
            del fields["content-length"]
        status = HTTPStatus(response.status)
        head = h11.Response(status_code=status, headers=_raw(fields), reason=status.phrase)
        try:
            self.write(self._encode(head, h11.Data(response.body), _END))
        except h11.LocalProtocolError:  # for example, a response to HEAD cannot have a body
            self.abort()

    def begin_stream(self, headers: Headers) -> None:
        """Start a response whose body lasts until the connection closes, without chunking."""
        lines = ["HTTP/1.1 200 OK", "connection: close", *map(": ".join, headers.items())]
        self.write(("\r\n".join(lines) + "\r\n\r\n").encode())
        self.stream_to(lambda _: None)

    # Both sides

    async def part(self) -> bytes:
        """Return the next chunk of the incoming body, or an empty one at its end."""
        while isinstance(event := await self._next(), h11.Data):
            if event.data:
                return bytes(event.data)
        return b""

    async def body(self, max_bytes: int) -> bytes:
        """Return the whole incoming body. Raises ``BadHttp`` if it exceeds ``max_bytes``."""
        parts, size = [], 0
        while part := await self.part():
            parts.append(part)
            size += len(part)
            if size > max_bytes:
                raise BadHttp(f"the body exceeds {max_bytes} bytes")
        return b"".join(parts)

    def reuse(self) -> bool:
        """Prepare for another request, and return whether the connection can be reused."""
        http = self._http
        if not (self.is_open and http.our_state is h11.DONE and http.their_state is h11.DONE):
            return False
        http.start_next_cycle()
        return True

    async def _next(self) -> object:
        try:
            while (event := self._http.next_event()) is h11.NEED_DATA:
                if self.closed.done():
                    self._http.receive_data(b"")
                    continue
                self._unread_bytes = 0
                if self.is_open:
                    self._transport.resume_reading()
                await self._change()
        except h11.RemoteProtocolError as error:
            if self.closed.done() and self._http.trailing_data[1]:
                raise ConnectionError(f"the connection was lost: {self.reason}") from None
            raise BadHttp(f"not HTTP/1.1: {str(error)[:100]}") from None
        return event

    def _encode(self, *events: h11.Event) -> bytes:
        return b"".join(self._http.send(event) or b"" for event in events)


_END: Final = h11.EndOfMessage()


def _raw(headers: Headers) -> list[tuple[bytes, bytes]]:
    return [(name.encode(), value.encode()) for name, value in headers.items()]


def _headers_of(head: h11.Request | h11.Response) -> Headers:
    return {name.decode(): value.decode(errors="replace") for name, value in head.headers}
