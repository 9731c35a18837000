"""The asyncio driver of an HTTP/2 connection: reads, writes, timers and shutdown."""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from ...base.ordered_set import OrderedSet
from ...http2 import frames
from ...http2.connection import ConnectionFailed
from ...http2.flood_limits import PingPolicy
from ...http2.frames import ErrorCode
from ...http2.server import Listener, ServerSide
from ...http2.stream import Stream
from ...protos import errors
from .context import ListenerContext, common_name, peer_name
from .grpc_call import GrpcCall, ManyRequestsCall, OneRequestCall
from .http2_request import PlainRequest
from .http_dispatch import path_of
from .limits import Limits
from .linger import linger
from .rejections import RejectedStream, rejection_for
from .request_head import HeadParser, RequestHead

_log = logging.getLogger(__name__)

_KEEPALIVE_PING: Final = b"pinwheel"
_DRAIN_PING: Final = b"draining"
_DRAIN_SECONDS: Final = 1.0
"""The timeout for acknowledging the ping that follows the first GOAWAY of a shutdown."""
_CANCEL_SECONDS: Final = 1.0
"""The minimum time that canceled methods get to clean up."""


def server_side(
    listener: Listener[RequestHead], limits: Limits, clock: Callable[[], float]
) -> ServerSide[RequestHead]:
    """Return the HTTP/2 state machine for a connection with these limits."""
    return ServerSide(
        listener,
        HeadParser(),
        PingPolicy(limits.keepalive_min_seconds, limits.keepalive_permit_without_stream),
        clock,
        max_streams=limits.max_concurrent_streams,
        max_header_list_bytes=limits.max_header_list_bytes,
    )


class Http2Connection(asyncio.Protocol):
    """One client's HTTP/2 connection."""

    def __init__(self, context: ListenerContext) -> None:
        self.context = context
        self.running: OrderedSet[GrpcCall] = OrderedSet()
        self.peer = ""
        self.common_name = ""
        self.is_secure = False
        self.loop = asyncio.get_running_loop()
        self.http2 = server_side(self, context.limits, self.loop.time)
        self._transport: asyncio.Transport | None = None
        self._ended = False
        """Whether the connection has stopped reading and sending."""
        self._flush_scheduled = False
        self._write_waiters: list[asyncio.Future[None]] = []
        self._buffered_bytes = 0
        self._last_received = self.loop.time()
        self._head_timer: asyncio.TimerHandle | None = None
        self._keepalive_timer: asyncio.TimerHandle | None = None
        self._linger_timer: asyncio.TimerHandle | None = None
        self._drain_acknowledged = asyncio.Event()
        self._idle = asyncio.Event()
        self._lost = asyncio.Event()

    # Called by asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport
        self.peer = peer_name(transport)
        self.common_name = common_name(transport)
        self.is_secure = transport.get_extra_info("ssl_object") is not None
        self.context.connections.add(self)
        limits = self.context.limits
        self._head_timer = self.loop.call_later(limits.head_seconds, self._on_head_timeout)
        self._keepalive_timer = self.loop.call_later(
            limits.keepalive_interval_seconds, self._keep_alive
        )
        self.flush_soon()

    def data_received(self, data: bytes) -> None:
        if self._ended:
            return
        self._last_received = self.loop.time()
        self.context.traffic.received += len(data)
        try:
            self.http2.receive(data)
        except ConnectionFailed as failure:
            self._fail(failure.code, str(failure))
        except Exception:
            _log.exception("%s: unexpected error in a connection", self.peer)
            self._fail(ErrorCode.INTERNAL_ERROR, "internal error")
        else:
            self._update_head_timer()
            self.flush_soon()

    def pause_writing(self) -> None:
        """Stop reading from a client that does not read its responses."""
        self.http2.outbox.writable = False
        if self._transport is not None and not self._ended:
            self._transport.pause_reading()

    def resume_writing(self) -> None:
        self.http2.outbox.writable = True
        if self._transport is not None and not self._ended:
            self._transport.resume_reading()
            self.flush_soon()

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport = None
        self._stop()
        if self._linger_timer is not None:
            self._linger_timer.cancel()
        self.context.connections.discard(self)
        for event in (self._drain_acknowledged, self._idle, self._lost):
            event.set()

    # Called by streams

    def new_stream(self, stream_id: int, head: RequestHead) -> Stream:
        if head.is_grpc and head.method == "POST" and head.refusal is None:
            method = self.context.methods.get(head.path)
            if method is not None:
                kind = ManyRequestsCall if method.rpc.client_streaming else OneRequestCall
                return kind(stream_id, self, method, head)
        elif not head.is_grpc and (
            head.method != "POST" or path_of(head.path) in self.context.routes
        ):
            return PlainRequest(stream_id, self, head)
        return RejectedStream(
            stream_id, self.http2.outbox, rejection_for(head, self.context.services)
        )

    def flush_soon(self) -> None:
        """Schedule one write for all output of this event loop iteration."""
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self.loop.call_soon(self._flush)

    def next_write(self) -> asyncio.Future[None]:
        """Return a future for the next write. It never completes if the connection is lost."""
        waiter = self.loop.create_future()
        self._write_waiters.append(waiter)
        return waiter

    def count_buffered(self, change: int) -> None:
        """Adjust the number of received but unconsumed bytes. Raises ``ConnectionFailed``."""
        self._buffered_bytes += change
        if change > 0 and self._buffered_bytes > self.context.limits.max_buffered_bytes:
            text = "too much unconsumed request data"
            raise ConnectionFailed(ErrorCode.ENHANCE_YOUR_CALM, text)

    def on_ping_ack(self, data: bytes) -> None:
        if data == _DRAIN_PING:
            self._drain_acknowledged.set()

    def _flush(self) -> None:
        self._flush_scheduled = False
        if self._ended or self._transport is None:
            return
        outbox = self.http2.outbox
        data = outbox.take()
        if data:
            self._transport.write(data)
            self.context.traffic.sent += len(data)
        if outbox.has_more:
            self.flush_soon()
        for waiter in self._write_waiters:
            if not waiter.done():
                waiter.set_result(None)
        self._write_waiters.clear()
        if not self.http2.streams and self._drain_acknowledged.is_set():
            self._idle.set()

    # Closing

    async def close(self, grace_seconds: float) -> None:
        """Stop accepting calls, and close when the last one ends or the grace period expires.

        GOAWAY is sent twice (RFC 9113, 6.8), so calls that cross the first one are still served.
        """
        end = self.loop.time() + grace_seconds
        if not self._ended:
            self.http2.goaway(ErrorCode.NO_ERROR, "", last_stream_id=frames.MAX_STREAM_ID)
            self.http2.outbox.send_frame(frames.ping(_DRAIN_PING))
            self._flush()
            await _wait(self._drain_acknowledged, min(_DRAIN_SECONDS, grace_seconds))
        if not self._ended:
            self._drain_acknowledged.set()
            self.http2.goaway(ErrorCode.NO_ERROR, "")
            self._flush()
            await _wait(self._idle, end - self.loop.time())
        if not self._ended:
            for stream in list(self.http2.streams.values()):
                if isinstance(stream, GrpcCall):
                    stream.abort(errors.STOPPED)
            self._end()
        await _wait(self._lost, self.context.limits.linger_seconds)
        if self._transport is not None:
            self._transport.abort()
        tasks = [call.task for call in self.running if isinstance(call.task, asyncio.Task)]
        if tasks:
            await asyncio.wait(tasks, timeout=max(end - self.loop.time(), _CANCEL_SECONDS))

    def abort(self) -> None:
        """Close immediately."""
        if self._transport is not None:
            self._transport.abort()

    def _fail(self, code: ErrorCode, text: str) -> None:
        """Disconnect the client with a GOAWAY that gives the reason."""
        _log.warning("%s: disconnected: %s (%s)", self.peer, text, code.name)
        self.http2.goaway(code, text)
        self._end()

    def _end(self) -> None:
        """Write the queued output, and close in a way that delivers it (see ``linger``)."""
        transport = self._transport
        if self._ended or transport is None:
            return
        transport.write(self.http2.outbox.take())
        self._stop()
        self._linger_timer = linger(transport, self.context.limits.linger_seconds)

    def _stop(self) -> None:
        """Cancel the timers and calls."""
        self._ended = True
        for timer in (self._head_timer, self._keepalive_timer):
            if timer is not None:
                timer.cancel()
        for stream in list(self.http2.streams.values()):
            self.http2.outbox.forget(stream)
            stream.on_reset()

    # Timers

    def _update_head_timer(self) -> None:
        if not self.http2.in_head:
            if self._head_timer is not None:
                self._head_timer.cancel()
                self._head_timer = None
        elif self._head_timer is None:
            seconds = self.context.limits.head_seconds
            self._head_timer = self.loop.call_later(seconds, self._on_head_timeout)

    def _on_head_timeout(self) -> None:
        self._fail(ErrorCode.ENHANCE_YOUR_CALM, "headers took too long")

    def _keep_alive(self) -> None:
        """Ping the client if nothing has arrived for the keep-alive interval."""
        limits = self.context.limits
        remaining = self._last_received + limits.keepalive_interval_seconds - self.loop.time()
        if remaining > 0:
            self._keepalive_timer = self.loop.call_later(remaining, self._keep_alive)
            return
        self.http2.outbox.send_frame(frames.ping(_KEEPALIVE_PING))
        self._flush()
        self._keepalive_timer = self.loop.call_later(
            limits.keepalive_timeout_seconds, self._check_alive, self._last_received
        )

    def _check_alive(self, received_before: float) -> None:
        if self._last_received > received_before:
            self._keep_alive()
        elif self._transport is not None:
            _log.info("%s: disconnected: keepalive ping timed out", self.peer)
            self._transport.abort()


async def _wait(event: asyncio.Event, seconds: float) -> None:
    """Wait for an event, but no longer than `seconds`."""
    try:
        async with asyncio.timeout(max(seconds, 0.0)):
            await event.wait()
    except TimeoutError:
        pass
