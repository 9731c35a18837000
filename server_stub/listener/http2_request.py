"""Non-gRPC requests over HTTP/2, such as ``curl https://.../health``."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Protocol

from ...http2.frames import ErrorCode
from ...http2.header_blocks import encode
from ...http2.server import ServerSide
from ...http2.stream import Stream
from ..api.call import HttpResponse
from .context import ListenerContext
from .http_dispatch import BODY_TOO_LARGE, HEADERS_TOO_LARGE, Client, dispatch
from .request_head import RequestHead


class Connection(Protocol):
    """The part of a connection that a plain request uses."""

    context: ListenerContext
    http2: ServerSide[RequestHead]
    peer: str
    common_name: str
    is_secure: bool

    def flush_soon(self) -> None:
        """Schedule one write for all output of this event loop iteration."""

    def count_buffered(self, change: int) -> None:
        """Adjust the number of bytes that were received but not consumed yet."""


class PlainRequest(Stream):
    """A request to an HTTP route, served once its body is complete or too large.

    Invariant: ``_responded`` is set as soon as the response is queued. The rest of the body is then
    discarded.
    """

    def __init__(self, stream_id: int, connection: Connection, head: RequestHead) -> None:
        super().__init__(stream_id)
        self._connection = connection
        self._head = head
        self._body = bytearray()
        self._responded = False
        self._task: asyncio.Task[None] | None = None
        self._drained: asyncio.Future[None] | None = None

    def on_data(self, data: bytes, ended: bool) -> None:
        self._connection.http2.credit(self)
        if self._responded:
            return
        self._body += data
        self._connection.count_buffered(len(data))
        if self._head.is_oversized:
            self._respond(HEADERS_TOO_LARGE)
        elif len(self._body) > self._connection.context.limits.max_body_bytes:
            self._respond(BODY_TOO_LARGE)
        elif ended:
            self._task = asyncio.get_running_loop().create_task(self._serve())

    def on_reset(self) -> None:
        self._release()
        if self._task is not None:
            self._task.cancel()

    async def _serve(self) -> None:
        body, head, connection = bytes(self._body), self._head, self._connection
        headers = {name: value for name, value in head.metadata.items() if isinstance(value, str)}
        headers.setdefault("host", head.authority)
        client = Client(connection.peer, connection.common_name, connection.is_secure)
        response = await dispatch(connection.context, client, head.method, head.path, headers, body)
        self._respond(response)
        if response.more is not None:
            await self._send_more(response.more)

    async def _send_more(self, more: AsyncGenerator[bytes]) -> None:
        outbox = self._connection.http2.outbox
        async with aclosing(more) as pieces:
            async for piece in pieces:
                if self.local_closed:  # _respond has reset the stream, so nothing cancels this task
                    return
                outbox.send_data(self, piece)
                self._connection.flush_soon()
                if self.pending:
                    self._drained = asyncio.get_running_loop().create_future()
                    await self._drained
        outbox.send_trailers(self, b"")
        self._connection.flush_soon()

    def on_drained(self) -> None:
        waiter, self._drained = self._drained, None
        if waiter is not None and not waiter.done():
            waiter.set_result(None)

    def _respond(self, response: HttpResponse) -> None:
        """Send the response, or reset the stream if too much output is already queued."""
        self._responded = True
        self._release()
        outbox = self._connection.http2.outbox
        if outbox.pending_bytes > self._connection.context.limits.max_buffered_bytes:
            outbox.reset(self, ErrorCode.ENHANCE_YOUR_CALM)
            self._connection.flush_soon()
            return
        fields = [
            (b":status", b"%d" % response.status),
            (b"content-type", response.content_type.encode()),
        ]
        if response.more is None:
            fields.append((b"content-length", b"%d" % len(response.body)))
        origins = self._connection.context.origins
        for name, value in origins.headers_for({"origin": str(self._head.metadata.get("origin"))}):
            fields.append((name.encode(), value.encode()))
        empty = response.more is None and (not response.body or self._head.method == "HEAD")
        outbox.send_headers(self, encode(fields), end=empty)
        if not empty:
            outbox.send_data(self, response.body)
        if not empty and response.more is None:
            outbox.send_trailers(self, b"")
        self._connection.flush_soon()

    def _release(self) -> None:
        self._connection.count_buffered(-len(self._body))
        self._body = bytearray()
