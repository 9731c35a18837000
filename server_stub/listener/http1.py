"""HTTP/1.1 on the client port, with h11."""

import asyncio
import logging
from collections.abc import AsyncGenerator, Iterable, Mapping
from contextlib import aclosing
from email.utils import formatdate
from http import HTTPStatus
from typing import Final

import h11

from ...base import environment
from ..api.call import HttpResponse
from .context import ListenerContext, common_name, peer_name
from .http_dispatch import (
    BODY_TOO_LARGE,
    HEADERS_TOO_LARGE,
    Client,
    dispatch,
    origin_form,
    plain_text,
)
from .linger import linger

_log = logging.getLogger(__name__)

_CONTINUE: Final = h11.InformationalResponse(status_code=100, headers=[], reason=b"Continue")


class _Rejected(Exception):
    """A request that is rejected before its handler runs, which closes the connection."""

    def __init__(self, response: HttpResponse) -> None:
        super().__init__(response.body.decode().strip())
        self.response = response


class Http1Connection(asyncio.Protocol):
    """An HTTP/1.1 connection, which serves one request at a time and has a timeout for each phase.

    It stops serving while the client is not reading, so it buffers at most one request and one
    response. A handler may block indefinitely, as a lock does. The connection keeps reading a
    limited amount meanwhile, to detect a disconnect.
    """

    def __init__(self, context: ListenerContext) -> None:
        self._context = context
        limits = context.limits
        self._h11 = h11.Connection(
            h11.SERVER, max_incomplete_event_size=limits.max_header_list_bytes
        )
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self._peer = ""
        self._request: h11.Request | None = None
        self._body = bytearray()
        self._handler_task: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._idle = True
        """Whether no data of the next request has arrived yet."""
        self._closing = False
        """Whether the current response is the last one."""
        self._ended = False
        """Whether further data is dropped."""
        self._is_streaming = False
        """Whether the current response is streamed."""
        self._early_bytes = 0
        """The bytes received since the end of the current request."""
        self._writable = asyncio.Event()
        self._writable.set()
        self._lost = asyncio.Event()

    # Called by asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport
        self._peer = peer_name(transport)
        self._context.connections.add(self)
        self._set_timeout(self._context.limits.head_seconds)

    def data_received(self, data: bytes) -> None:
        if self._ended:
            return
        if self._idle:
            self._idle = False
            self._set_timeout(self._context.limits.head_seconds)
        self._h11.receive_data(data)
        if self._handler_task is None:
            self._advance()
        else:
            self._early_bytes += len(data)
            if self._early_bytes > self._context.limits.max_header_list_bytes:
                self._apply_backpressure()

    def _apply_backpressure(self) -> None:
        """Apply backpressure to a client that keeps sending, or drop it during a stream."""
        assert self._transport is not None
        if self._is_streaming:
            self.abort()
        else:
            self._transport.pause_reading()

    def eof_received(self) -> bool:
        """Return whether to keep the connection open for a response.

        The client may be gone or may only have half-closed, so a response that has not started
        gets a short timeout.
        """
        assert self._transport is not None
        if self._is_streaming:
            return False
        if not self._ended:
            self._h11.receive_data(b"")
            self._advance()
        if (
            self._handler_task is None or not self._transport.can_write_eof()
        ):  # TLS cannot half-close
            return False
        if self._h11.our_state is h11.SEND_RESPONSE:
            self._set_timeout(self._context.limits.linger_seconds)
        return True

    def pause_writing(self) -> None:
        self._writable.clear()

    def resume_writing(self) -> None:
        self._writable.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self._ended = True
        self._transport = None
        self._context.connections.discard(self)
        self._lost.set()
        if self._timer is not None:
            self._timer.cancel()
        if self._handler_task is not None:
            self._handler_task.cancel()

    async def close(self, grace_seconds: float) -> None:
        """Close the connection after the current response, if any, or after the grace period."""
        self._closing = True
        if self._handler_task is None and self._transport is not None:
            self._transport.close()
        try:
            async with asyncio.timeout(grace_seconds):
                await self._lost.wait()
        except TimeoutError:
            if self._transport is not None:
                self._transport.abort()

    def abort(self) -> None:
        """Close the connection immediately."""
        if self._transport is not None:
            self._transport.abort()

    def _set_timeout(self, seconds: float) -> None:
        """Close the connection if the client's next step takes longer than this."""
        assert self._transport is not None
        self._cancel_timeout()
        self._timer = self._loop.call_later(seconds, self._transport.abort)

    def _cancel_timeout(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    # Requests

    def _advance(self) -> None:
        """Handle the received data, up to the end of one request."""
        try:
            while self._handler_task is None and not self._ended:
                event = self._next_event()
                if event is h11.NEED_DATA or event is h11.PAUSED:
                    return
                self._handle_event(event)
        except h11.RemoteProtocolError as error:
            self._reject(plain_text(error.error_status_hint, str(error)))
        except _Rejected as rejected:
            self._reject(rejected.response)

    def _next_event(self) -> object:
        """Parse the next event and enforce the header limit.

        h11 applies that limit only to incomplete headers, not to those that arrive in one read.
        """
        if self._h11.their_state is not h11.IDLE:
            return self._h11.next_event()
        buffered_bytes = len(self._h11.trailing_data[0])
        event = self._h11.next_event()
        head_bytes = buffered_bytes - len(self._h11.trailing_data[0])
        limit_bytes = self._context.limits.max_header_list_bytes
        if isinstance(event, h11.Request) and head_bytes > limit_bytes:
            self._request = event  # the response to a HEAD request must have no body
            raise _Rejected(HEADERS_TOO_LARGE)
        return event

    def _handle_event(self, event: object) -> None:
        assert self._transport is not None
        match event:
            case h11.Request():
                self._request = event
                self._set_timeout(self._context.limits.body_seconds)
                if self._h11.they_are_waiting_for_100_continue:
                    self._transport.write(self._h11.send(_CONTINUE) or b"")
            case h11.Data():
                self._body += event.data
                if len(self._body) > self._context.limits.max_body_bytes:
                    raise _Rejected(BODY_TOO_LARGE)
            case h11.EndOfMessage():
                assert self._request is not None
                assert self._timer is not None
                self._timer.cancel()
                self._early_bytes = 0
                self._handler_task = self._loop.create_task(self._serve(self._request))
            case h11.ConnectionClosed():
                self._ended = True
                self._transport.close()

    async def _serve(self, request: h11.Request) -> None:
        assert self._transport is not None
        body, self._body = bytes(self._body), bytearray()
        method = request.method.decode()
        is_secure = self._transport.get_extra_info("ssl_object") is not None
        client = Client(self._peer, common_name(self._transport), is_secure)
        try:
            target = origin_form(request.target.decode("latin-1"))
        except ValueError:
            response = plain_text(400, "bad request target")
        else:
            response = await dispatch(
                self._context, client, method, target, _text_of(request.headers), body
            )
        self._respond(response)
        if response.more is not None:
            await self._send_more(response.more)
        self._set_timeout(self._context.limits.body_seconds)
        await self._writable.wait()
        self._handler_task = None
        self._next_request()

    async def _send_more(self, more: AsyncGenerator[bytes]) -> None:
        """Stream a response body. The client must read each chunk within the body timeout."""
        assert self._transport is not None
        self._is_streaming = True
        self._transport.resume_reading()
        async with aclosing(more) as pieces:
            async for piece in pieces:
                self._transport.write(self._h11.send(h11.Data(data=piece)) or b"")
                if not self._writable.is_set():
                    self._set_timeout(self._context.limits.body_seconds)
                    await self._writable.wait()
                    self._cancel_timeout()
        self._transport.write(self._h11.send(h11.EndOfMessage()) or b"")
        self._is_streaming = False

    def _respond(self, response: HttpResponse) -> None:
        assert self._transport is not None
        request_headers = {} if self._request is None else _text_of(self._request.headers)
        headers = [
            ("content-type", response.content_type),
            ("date", formatdate(environment.wall_time(), usegmt=True)),
            *self._context.origins.headers_for(request_headers),
        ]
        if response.more is None:
            headers.append(("content-length", str(len(response.body))))
        if self._closing or self._h11.their_state is not h11.DONE:
            headers.append(("connection", "close"))
        head = h11.Response(
            status_code=response.status,
            headers=headers,
            reason=_phrase(response.status),
        )
        parts = [self._h11.send(head)]
        if self._request is None or self._request.method != b"HEAD":
            parts.append(self._h11.send(h11.Data(data=response.body)))
        if response.more is None:
            parts.append(self._h11.send(h11.EndOfMessage()))
        self._transport.write(b"".join(part for part in parts if part))

    def _next_request(self) -> None:
        assert self._transport is not None
        if self._h11.our_state is not h11.DONE or self._h11.their_state is not h11.DONE:
            self._end()
            return
        self._request = None
        self._h11.start_next_cycle()
        self._idle = True
        self._set_timeout(self._context.limits.idle_seconds)
        self._transport.resume_reading()
        self._advance()

    def _reject(self, response: HttpResponse) -> None:
        """Send an error response if that is still possible, and close the connection."""
        _log.info("%s: rejected: %s", self._peer, response.body.decode().strip())
        if self._h11.our_state in (h11.IDLE, h11.SEND_RESPONSE):
            self._respond(response)
        self._end()

    def _end(self) -> None:
        assert self._transport is not None
        self._ended = True
        if self._timer is not None:
            self._timer.cancel()
        self._timer = linger(self._transport, self._context.limits.linger_seconds)


def _text_of(headers: Iterable[tuple[bytes, bytes]]) -> Mapping[str, str]:
    """Decode a request's headers. For a repeated name, the last value wins."""
    return {name.decode("latin-1"): value.decode("latin-1") for name, value in headers}


def _phrase(status: int) -> bytes:
    try:
        return HTTPStatus(status).phrase.encode()
    except ValueError:
        return b""
