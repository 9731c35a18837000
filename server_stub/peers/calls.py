"""Requests to one member, over connections that are used again."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

from .connection import Connection, Request, Response
from .context import TransportContext
from .receiver import PeerUnreachable


@asynccontextmanager
async def within(seconds: float) -> AsyncIterator[None]:
    """Raise ``PeerUnreachable`` if the block takes longer."""
    try:
        async with asyncio.timeout(seconds):
            yield
    except TimeoutError:
        raise PeerUnreachable(f"no answer within {seconds:g} s") from None


class Calls:
    """Knows at which URLs a member is, and keeps the connections for requests to it."""

    def __init__(self, context: TransportContext, peer_id: int, urls: Sequence[str]) -> None:
        self._context = context
        self._traffic = context.traffic[peer_id]
        self._idle: dict[Connection, asyncio.TimerHandle] = {}
        """Connections without a request, the newest last, and what closes them."""
        self._busy: set[Connection] = set()
        self.losses = 0
        """How often :meth:`abort` was called."""
        self.urls = tuple(urls)
        self.good_url = ""
        """Where the member has answered last."""

    def urls_in_order(self) -> Sequence[str]:
        """Return the URLs to try. A member with new ones may still listen only where it did."""
        good = self.good_url
        if good in self.urls:
            return (good, *(url for url in self.urls if url != good))
        return (*self.urls, good) if good else self.urls

    async def call(self, request: Request, body: bytes) -> Response:
        """Send a request once, and return the answer; :func:`within` limits the time.

        Raises ``PeerUnreachable``.
        """
        context = self._context
        headers = {**context.identity.of_request(), **request.headers}
        connection = self._take_idle() or await self.dial()
        self._busy.add(connection)
        self._traffic.sent_bytes += len(body)
        try:
            whole = Request(request.method, request.path, headers)
            response = await connection.call(whole, body, context.limits.max_answer_bytes)
        except OSError as error:
            raise PeerUnreachable(str(error)) from None
        finally:
            self._busy.discard(connection)
            self._put_back(connection)
        self._traffic.received_bytes += len(response.body)
        return response

    async def dial(self) -> Connection:
        """Connect to the first URL that accepts a connection. Raises ``PeerUnreachable``."""
        failures = []
        for url in self.urls_in_order():
            try:
                return await self._context.dialer.dial(url)
            except PeerUnreachable as error:
                failures.append(str(error))
        raise PeerUnreachable("; ".join(failures) or "it has no URL")

    def abort(self, reason: str) -> None:
        """Close all connections; requests that wait for an answer fail."""
        self.losses += 1
        for connection in (*self._busy, *self._idle):
            connection.abort(reason)
        for timer in self._idle.values():
            timer.cancel()
        self._idle.clear()

    def _take_idle(self) -> Connection | None:
        while self._idle:
            connection, timer = self._idle.popitem()
            timer.cancel()
            if connection.is_open:
                return connection
        return None

    def _put_back(self, connection: Connection) -> None:
        if connection.reuse():
            loop, seconds = asyncio.get_running_loop(), self._context.limits.reuse_seconds
            self._idle[connection] = loop.call_later(seconds, self._drop, connection)
        else:
            connection.abort()

    def _drop(self, connection: Connection) -> None:
        del self._idle[connection]
        connection.close()
