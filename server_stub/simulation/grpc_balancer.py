"""A reverse proxy in front of the members that balances each gRPC request."""

import asyncio
import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final, TypeAlias

from ...http2.client import ClientSide, ClientStream, StreamFailure
from ...http2.connection import ConnectionFailed, Http2
from ...http2.flood_limits import PingPolicy
from ...http2.frames import ErrorCode
from ...http2.header_blocks import encode
from ...http2.hpack_decoder import Header
from ...http2.server import ServerSide
from ...http2.stream import Stream
from .load_balancer import SimulatedLoadBalancer
from .member import CLIENT_PORT, SimulatedMember
from .network_loop import NetworkLoop

_Head: TypeAlias = Sequence[Header]
_CONNECT_TIMEOUT_SECONDS: Final = 5.0


class SimulatedGrpcBalancer(SimulatedLoadBalancer):
    """A host that forwards each request or stream to a random member, like an ingress.

    It responds to pings itself, and never resends a request. A request that no member takes gets
    an HTTP error page. Create it with ``cluster.grpc_balancer``.
    """

    def __init__(
        self,
        loop: NetworkLoop,
        name: str,
        backends: Sequence[SimulatedMember],
        health_check_seconds: float | None,
    ) -> None:
        self.is_round_robin = False
        """Whether the members take turns, as they seem to if the proxy has a single client."""
        self.error_status: int | None = None
        """The HTTP status of every response, such as 404 while a proxy has no routes, or None."""
        self.error_status_after_forwarding: int | None = None
        """The HTTP status that replaces each response of a member, or None. The member has
        executed the request, as when nginx loses its connection and sends an error page."""
        self.refuses_after_forwarding = False
        """Whether REFUSED_STREAM replaces each response, as when HAProxy loses its connection."""
        self.max_requests: int | None = None
        """The number of requests after which a connection gets GOAWAY. Its streams continue."""
        self.stream_timeout_seconds: float | None = None
        """The age at which a request or stream is cut."""
        self.max_request_bytes: int | None = None
        """The size above which a request, or all requests of a stream, get HTTP status 413."""
        self._upstreams: dict[SimulatedMember, asyncio.Task[_Upstream | None]] = {}
        self._choices = loop.new_random(f"{name} backends")
        super().__init__(loop, name, backends, health_check_seconds)

    def _listen(self) -> None:
        self._upstreams.clear()
        super()._listen()

    def _accept(self) -> asyncio.Protocol:
        return _Front(self)

    async def _forward(self, request: _Request) -> None:
        """Pass a request to the first member, in the chosen order, that accepts a connection."""
        healthy = [each for each in self.backends if each not in self._unhealthy]
        self._turn += 1
        order = self._choices.sample(healthy, len(healthy))
        if self.is_round_robin:
            order.sort(key=lambda each: (healthy.index(each) - self._turn) % len(healthy))
        for member in order:
            self._on_choice(request.client_address, request.path, member)
            if upstream := await self._upstream_to(member):
                request.forward_to(upstream)
                return
        request.fail(502 if healthy else 503)

    def _on_choice(self, client_address: str, path: str, member: SimulatedMember) -> None:
        """Observe a choice. Requests are too frequent for the timeline, so tests patch this."""

    async def _upstream_to(self, member: SimulatedMember) -> _Upstream | None:
        """Return the connection that all requests to a member share, or None if it fails."""
        dialing = self._upstreams.get(member)
        if dialing is None or (dialing.done() and not _is_usable(dialing.result())):
            dialing = self._upstreams[member] = self.create_task(self._dial(member))
        upstream = await dialing
        return upstream if _is_usable(upstream) else None

    async def _dial(self, member: SimulatedMember) -> _Upstream | None:
        with suppress(OSError):  # includes the timeout
            async with asyncio.timeout(_CONNECT_TIMEOUT_SECONDS):
                upstream = _Upstream()
                await self._loop.create_connection(lambda: upstream, member.address, CLIENT_PORT)
                return upstream
        return None


def _is_usable(upstream: _Upstream | None) -> bool:
    return upstream is not None and upstream.http2.goaway is None


def _parse(headers: Sequence[Header], _is_oversized: bool) -> _Head:
    return tuple(headers)


class _Connection[Side: Http2[_Head, Any]](asyncio.Protocol):
    """An HTTP/2 connection on either side of the proxy."""

    http2: Side
    transport: asyncio.Transport
    _take: Callable[[], bytes]
    _is_flush_scheduled = False

    @property
    def is_draining(self) -> bool:
        raise NotImplementedError

    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        self.flush_soon()

    def data_received(self, data: bytes) -> None:
        try:
            self.http2.receive(data)
        except ConnectionFailed:
            self.transport.abort()
        self.flush_soon()

    def pause_writing(self) -> None:
        self.http2.outbox.writable = False

    def resume_writing(self) -> None:
        self.http2.outbox.writable = True
        self.flush_soon()

    def flush_soon(self) -> None:
        if not self._is_flush_scheduled:
            self._is_flush_scheduled = True
            asyncio.get_running_loop().call_soon(self._flush)

    def _flush(self) -> None:
        self._is_flush_scheduled = False
        while not self.transport.is_closing() and (data := self._take()):
            self.transport.write(data)
        if self.is_draining and not self.http2.streams:
            self.transport.close()


class _Front(_Connection[ServerSide[_Head]]):
    """A client's connection."""

    running = ()

    def __init__(self, proxy: SimulatedGrpcBalancer) -> None:
        self.proxy = proxy
        any_pings = PingPolicy(0.0, permit_without_stream=True)
        self.http2 = ServerSide(self, _parse, any_pings, asyncio.get_running_loop().time)
        self._take = self.http2.outbox.take
        self._requests = 0

    @property
    def is_draining(self) -> bool:
        return self.http2.refuse_after == self.http2.last_stream_id

    def new_stream(self, stream_id: int, head: _Head) -> Stream:
        self._requests += 1
        if self._requests >= (self.proxy.max_requests or math.inf):
            self.http2.goaway(ErrorCode.NO_ERROR, "")
        return _Request(stream_id, self, head)

    def on_ping_ack(self, data: bytes) -> None:
        pass

    def connection_lost(self, exc: Exception | None) -> None:
        for request in list(self.http2.streams.values()):
            self.http2.outbox.forget(request)
            request.on_reset()


class _Upstream(_Connection[ClientSide[_Head]]):
    """A connection to a member."""

    def __init__(self) -> None:
        self.http2 = ClientSide(_parse, asyncio.get_running_loop().time, lambda _: None)
        self._take = self.http2.take

    @property
    def is_draining(self) -> bool:
        return self.http2.goaway is not None

    def connection_lost(self, exc: Exception | None) -> None:
        self.http2.end("the member closed the connection")


class _Request(Stream):
    """A client's stream. Each direction is read only while the other side accepts its data."""

    def __init__(self, stream_id: int, front: _Front, head: _Head) -> None:
        super().__init__(stream_id)
        self.front = front
        self.head = head
        self.path = dict(head).get(b":path", b"").decode()
        self.client_address: str = front.transport.get_extra_info("peername")[0]
        self.unsent: list[tuple[bytes, bool]] = []
        """The data that has not been forwarded yet, and whether each part is the last."""
        self._size_bytes = 0
        self._forwarded: _Forwarded | None = None
        self._timer: asyncio.TimerHandle | None = None

    def on_open(self) -> None:
        proxy = self.front.proxy
        if proxy.error_status is not None:
            self.fail(proxy.error_status)
            return
        proxy.create_task(proxy._forward(self))
        if (seconds := proxy.stream_timeout_seconds) is not None:
            self._timer = asyncio.get_running_loop().call_later(seconds, self.fail, 504)

    def forward_to(self, upstream: _Upstream) -> None:
        if not self.local_closed:
            self._forwarded = _Forwarded(self, upstream)
            upstream.http2.start(self._forwarded)

    def on_data(self, data: bytes, ended: bool) -> None:
        self._size_bytes += len(data)
        if self._size_bytes > (self.front.proxy.max_request_bytes or math.inf):
            self.fail(413)
            return
        self.unsent.append((data, ended))
        if self._forwarded is not None and self._forwarded.id:
            self._forwarded.send()

    def on_drained(self) -> None:
        if self._forwarded is not None and not self.pending:
            self._forwarded.upstream.http2.credit(self._forwarded)
            self._forwarded.upstream.flush_soon()

    def drop_response(self) -> bool:
        """Send an error in place of the member's response if so configured. Return whether so."""
        proxy = self.front.proxy
        if proxy.refuses_after_forwarding:
            self.front.http2.outbox.reset(self, ErrorCode.REFUSED_STREAM)
            self.front.flush_soon()
            self.on_reset()
        elif proxy.error_status_after_forwarding is not None:
            self.fail(proxy.error_status_after_forwarding)
        else:
            return False
        return True

    def fail(self, status: int) -> None:
        """Send an error page, or reset the stream if its response has begun."""
        outbox = self.front.http2.outbox
        if self._forwarded is not None and self._forwarded.has_head:
            outbox.reset(self, ErrorCode.INTERNAL_ERROR)
        else:
            head = (b":status", b"%d" % status), (b"content-type", b"text/html")
            outbox.send_headers(self, encode(head))
            outbox.send_data(self, b"<h1>%d</h1>" % status)
            outbox.send_trailers(self, b"")
        self.front.flush_soon()
        self.on_reset()

    def on_reset(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._forwarded is not None:
            self._forwarded.upstream.http2.cancel(self._forwarded)
            self._forwarded.upstream.flush_soon()


class _Forwarded(ClientStream[_Head]):
    """The stream to a member that carries a client's request."""

    has_head = False

    def __init__(self, request: _Request, upstream: _Upstream) -> None:
        self.upstream = upstream
        self._request = request

    def on_open(self) -> None:
        self.upstream.http2.outbox.send_headers(self, encode(self._request.head))
        self.send()

    def send(self) -> None:
        outbox = self.upstream.http2.outbox
        for data, ended in self._request.unsent:
            if data:
                outbox.send_data(self, data)
            if ended:
                outbox.send_trailers(self, b"")
        self._request.unsent.clear()
        self.upstream.flush_soon()
        self.on_drained()

    def on_drained(self) -> None:
        if not self.pending:
            self._request.front.http2.credit(self._request)
            self._request.front.flush_soon()

    def on_head(self, head: _Head, ended: bool) -> None:
        request = self._request
        if not self.has_head and request.drop_response():
            return
        self.has_head = True
        if ended:
            request.front.http2.outbox.send_trailers(request, encode(head))
            request.on_reset()
        else:
            request.front.http2.outbox.send_headers(request, encode(head))
        request.front.flush_soon()

    def on_data(self, data: bytes, ended: bool) -> None:
        request = self._request
        request.front.http2.outbox.send_data(request, data)
        request.front.flush_soon()
        request.on_drained()

    def on_failure(self, failure: StreamFailure) -> None:
        if self.has_head or not self._request.drop_response():
            self._request.fail(502)
