"""A pool of keep-alive connections for HTTP requests to one peer."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

from ...base.ordered_set import OrderedSet
from .connection import PeerConnection, Request, Response
from .context import TransportContext
from .receiver import PeerUnreachable


@asynccontextmanager
async def within(seconds: float) -> AsyncIterator[None]:
    """Raise ``PeerUnreachable`` if the block takes longer than ``seconds``."""
    try:
        async with asyncio.timeout(seconds):
            yield
    except TimeoutError:
        raise PeerUnreachable(f"no response within {seconds:g} s") from None


class ConnectionPool:
    """A peer's URLs, and the pooled connections for requests to that peer."""

    def __init__(self, context: TransportContext, peer_id: int, urls: Sequence[str]) -> None:
        self._context = context
        self._traffic = context.traffic[peer_id]
        self._idle: dict[PeerConnection, asyncio.TimerHandle] = {}
        """Idle connections, newest last, with the timers that close them."""
        self._busy: OrderedSet[PeerConnection] = OrderedSet()
        self.aborts = 0
        """The number of calls to :meth:`abort`."""
        self.urls = tuple(urls)
        self.good_url = ""
        """The URL at which the peer last responded."""

    def urls_in_order(self) -> Sequence[str]:
        """Return the URLs to try, including the last good one, where the peer may still listen."""
        good = self.good_url
        if good in self.urls:
            return (good, *(url for url in self.urls if url != good))
        return (*self.urls, good) if good else self.urls

    async def call(self, request: Request, body: bytes) -> Response:
        """Send a request without retries, and return the response.

        Use :func:`within` to set a timeout. Raises ``PeerUnreachable``.
        """
        context = self._context
        headers = {**context.identity.of_request(), **request.headers}
        connection = self._take_idle() or await self.dial()
        self._busy.add(connection)
        self._traffic.sent_bytes += len(body)
        try:
            outgoing = Request(request.method, request.path, headers)
            response = await connection.call(outgoing, body, context.limits.max_response_bytes)
        except OSError as error:
            raise PeerUnreachable(str(error)) from None
        finally:
            self._busy.discard(connection)
            self._put_back(connection)
        self._traffic.received_bytes += len(response.body)
        return response

    async def dial(self) -> PeerConnection:
        """Connect to the first URL that accepts a connection. Raises ``PeerUnreachable``."""
        failures = []
        for url in self.urls_in_order():
            try:
                return await self._context.dialer.dial(url)
            except PeerUnreachable as error:
                failures.append(str(error))
        raise PeerUnreachable("; ".join(failures) or "the member has no peer URL")

    def abort(self, reason: str) -> None:
        """Close all connections, which fails the in-flight requests."""
        self.aborts += 1
        for connection in (*self._busy, *self._idle):
            connection.abort(reason)
        for timer in self._idle.values():
            timer.cancel()
        self._idle.clear()

    def _take_idle(self) -> PeerConnection | None:
        while self._idle:
            connection, timer = self._idle.popitem()
            timer.cancel()
            if connection.is_open:
                return connection
        return None

    def _put_back(self, connection: PeerConnection) -> None:
        if connection.reuse():
            loop, seconds = asyncio.get_running_loop(), self._context.limits.reuse_seconds
            self._idle[connection] = loop.call_later(seconds, self._drop, connection)
        else:
            connection.abort()

    def _drop(self, connection: PeerConnection) -> None:
        del self._idle[connection]
        connection.close()
