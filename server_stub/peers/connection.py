"""One connection between two members: HTTP/1.1 with h11, until it becomes a stream."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final, Self, cast

import h11

from .headers import Headers
from .limits import PeerLimits

_KEEPALIVE: Final = (  # detects a dead host in 10 to 20 s, also for a side that only writes
    ("TCP_KEEPIDLE", 5),
    ("TCP_KEEPINTVL", 5),
    ("TCP_KEEPCNT", 2),
    ("TCP_USER_TIMEOUT", 15_000),
)
_MAX_HEAD_BYTES: Final = 16 << 10
_BEGINNING_BYTES: Final = 16


class BadHttp(ConnectionError):
    """Bytes that are not HTTP/1.1, or more of them than is allowed."""


class NoAnswer(ConnectionError):
    """The other side has closed the connection before it sent anything."""


@dataclass(frozen=True, slots=True)
class Request:
    """The head of a request."""

    method: str
    path: str
    headers: Headers = field(default_factory=dict[str, str])


@dataclass(frozen=True, slots=True)
class Response:
    """An answer."""

    status: int
    body: bytes = b""
    headers: Headers = field(default_factory=dict[str, str])

    @classmethod
    def saying(cls, status: int, text: str) -> Self:
        """Return an answer of one line of text."""
        return cls(status, f"{text}\n".encode(), {"content-type": "text/plain; charset=utf-8"})

    @property
    def text(self) -> str:
        """The beginning of the body, as one line."""
        return " ".join(self.body[:300].decode(errors="replace").split())

    def __str__(self) -> str:
        return f"{self.status} {self.text}".rstrip()


class Connection(asyncio.Protocol):
    """Either side of a connection, for one task at a time.

    No method has a time limit. Those that wait raise ``ConnectionError`` if the connection ends.
    """

    def __init__(self, limits: PeerLimits, host: str | None = None) -> None:
        """``host`` is what was dialed; None: the connection was accepted."""
        self._loop = asyncio.get_running_loop()
        self._limits = limits
        self._host = host
        self._http = h11.Connection(h11.SERVER if host is None else h11.CLIENT, _MAX_HEAD_BYTES)
        self._transport: asyncio.Transport
        self._unread_bytes = 0
        self._changed = asyncio.Event()
        self._take: Callable[[bytes], None] | None = None
        """Gets what arrives, once this is a stream."""
        self._abort_timer: asyncio.TimerHandle | None = None
        self._beginning = b""
        self.closed: asyncio.Future[None] = self._loop.create_future()
        """Done when the socket is closed."""
        self.reason = ""
        """Why it has ended."""
        self.paused = False
        """The write buffer is full."""
        self.on_writable: Callable[[], None] = lambda: None
        """Called when ``paused`` is False again."""

    # Life

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        self._transport.set_write_buffer_limits(high=self._limits.max_write_bytes)
        _tune(transport.get_extra_info("socket"))

    def close(self) -> None:
        """Close after sending what was written; abort if that takes ``close_seconds``."""
        if self._abort_timer is None and not self.closed.done():
            self.reason = self.reason or "closed by us"
            self._transport.close()
            self._abort_timer = self._loop.call_later(self._limits.close_seconds, self.abort)

    def abort(self, reason: str = "closed by us") -> None:
        """Close at once, without sending what is buffered."""
        if not self.closed.done():
            self.reason = self.reason or reason
            self._transport.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        self.reason = self.reason or (str(exc) if exc else "") or "closed by the other side"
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
        """What ``ssl`` says of the other side's certificate; None without one."""
        return self._transport.get_extra_info("peercert")

    # Bytes

    def data_received(self, data: bytes) -> None:
        if self._take is not None:
            self._take(data)
            return
        self._beginning = self._beginning or data[:_BEGINNING_BYTES]
        self._http.receive_data(data)
        self._unread_bytes += len(data)
        if self._unread_bytes > self._limits.chunk_bytes:
            self._transport.pause_reading()
        self._changed.set()

    async def beginning(self) -> bytes:
        """Wait for the other side's first bytes; empty if it has closed without any."""
        while not self._beginning and not self.closed.done():
            await self._change()
        return self._beginning

    def stream_to(self, take: Callable[[bytes], None]) -> None:
        """End HTTP: pass on to ``take`` all that follows the head that was received."""
        self._take = take
        if early := self._http.trailing_data[0]:
            take(early)
        if self.is_open:
            self._transport.resume_reading()

    def write(self, data: bytes) -> None:
        """Send bytes as they are."""
        if self.is_open:
            self._transport.write(data)

    @property
    def unsent_bytes(self) -> int:
        """Bytes written that the operating system has not taken yet."""
        return self._transport.get_write_buffer_size() if self.is_open else 0

    async def drained(self) -> None:
        """Wait while ``paused``, unless the connection has ended."""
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

    # The side that has dialed

    async def call(self, request: Request, body: bytes, max_answer_bytes: int) -> Response:
        """Send a request, and return the answer."""
        self.write(self._request(request, len(body)) + self._encode(h11.Data(body), _END))
        return await self.response(max_answer_bytes)

    def begin_upload(self, request: Request, length: int) -> None:
        """Send the head of a request whose body follows by :meth:`upload`."""
        self.write(self._request(request, length))

    def upload(self, part: bytes) -> None:
        """Send a part of the body; an empty one ends it."""
        self.write(self._encode(h11.Data(part) if part else _END))

    async def open_stream(self, request: Request) -> Response:
        """Ask for a stream. If the answer is 200, its body is left for :meth:`stream_to`.

        The request says HTTP/1.0, so that Go does not divide the answer into chunks.
        """
        head = self._request(request, None) + self._encode(_END)
        self.write(head.replace(b" HTTP/1.1\r\n", b" HTTP/1.0\r\n", 1))
        status, headers = await self._response_head()
        if status == HTTPStatus.OK:
            return Response(status, b"", headers)
        return Response(status, await self.body(_MAX_HEAD_BYTES), headers)

    async def response(self, max_bytes: int) -> Response:
        """Return the answer. Raises ``NoAnswer``, ``BadHttp``."""
        status, headers = await self._response_head()
        return Response(status, await self.body(max_bytes), headers)

    def _request(self, request: Request, length: int | None) -> bytes:
        headers = {"host": self._host or "", **request.headers}
        if length is not None:
            headers["content-length"] = str(length)
        try:
            head = h11.Request(method=request.method, target=request.path, headers=_raw(headers))
        except h11.LocalProtocolError:  # its text has the value, which may be a token
            raise BadHttp("a URL or a token cannot be written into a header") from None
        return self._encode(head)

    async def _response_head(self) -> tuple[int, Headers]:
        if not await self.beginning():
            raise NoAnswer(f"no answer: {self.reason}")
        head = await self._next()
        if not isinstance(head, h11.Response):
            raise ConnectionError(f"no answer: {self.reason or 'only an interim one'}")
        return head.status_code, _headers_of(head)

    # The side that has accepted

    async def request(self) -> Request | None:
        """Return the head of the next request; None: the caller has closed the connection."""
        head = await self._next()
        if not isinstance(head, h11.Request):
            return None
        path = head.target.decode("latin-1").partition("?")[0]
        return Request(head.method.decode(), path, _headers_of(head))

    def respond(self, response: Response, headers: Headers) -> None:
        """Answer the request, with these headers beside those of the response."""
        fields = {**headers, **response.headers, "content-length": str(len(response.body))}
        if response.status == HTTPStatus.NO_CONTENT:
            del fields["content-length"]
        status = HTTPStatus(response.status)
        head = h11.Response(status_code=status, headers=_raw(fields), reason=status.phrase)
        try:
            self.write(self._encode(head, h11.Data(response.body), _END))
        except h11.LocalProtocolError:  # as for HEAD, which takes no body
            self.abort()

    def begin_stream(self, headers: Headers) -> None:
        """Answer the request with a body that only ends with the connection: it needs no chunks."""
        lines = ["HTTP/1.1 200 OK", "connection: close", *map(": ".join, headers.items())]
        self.write(("\r\n".join(lines) + "\r\n\r\n").encode())
        self.stream_to(lambda _: None)

    # Both sides

    async def part(self) -> bytes:
        """Return the next part of the body that is being received; empty at its end."""
        while isinstance(event := await self._next(), h11.Data):
            if event.data:
                return bytes(event.data)
        return b""

    async def body(self, max_bytes: int) -> bytes:
        """Return the whole body that is being received. Raises ``BadHttp`` for a longer one."""
        parts, size = [], 0
        while part := await self.part():
            parts.append(part)
            size += len(part)
            if size > max_bytes:
                raise BadHttp(f"a body of more than {max_bytes} bytes")
        return b"".join(parts)

    def reuse(self) -> bool:
        """Prepare for another request; return False if the connection cannot carry one."""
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


def _tune(connected: socket.socket | None) -> None:
    if connected is None or connected.family not in (socket.AF_INET, socket.AF_INET6):
        return
    with suppress(OSError):
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in _KEEPALIVE:
            if hasattr(socket, name):
                connected.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
