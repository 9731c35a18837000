"""The built-in HTTP/2 transport of the asyncio client."""

import asyncio
import weakref
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Final, Self

from ....http2.client import GoAway
from ....http2.delivery import Delivery
from ....protos.errors import Code
from ....protos.rpc import Rpc
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import ConnectivityState
from ...channel.failure_reason import SERVER_CLOSED, cause
from ...channel.subchannel import Subchannel, SubchannelChanged
from ...process.clock import monotonic, request_clock
from ...runtime.flow import (
    CLOSED_BEFORE_SEND,
    CLOSED_UNDER_STREAM,
    AttemptFailed,
    Metadata,
)
from .async_dialer import connect
from .async_socket import Wire
from .awaited_call import AwaitedCall
from .calls import StreamCall, parsed
from .overdue_timer import OverdueTimer
from .setup import ConnectionSetup
from .subchannels import Http2Subchannels, SubchannelReport

LOST_AT_ONCE: Final = f"{SERVER_CLOSED} immediately"


class Http2Transport(Http2Subchannels):
    """Opens and closes the connections of one client's subchannels."""

    def __init__(
        self,
        endpoint_set: EndpointSet[ConnectionSetup],
        in_background: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]],
    ) -> None:
        """``in_background`` runs a coroutine in a separate task."""
        super().__init__(endpoint_set)
        self._in_background = in_background
        self._overdue_timer = OverdueTimer()

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel; see :meth:`.Runtime.open`."""
        setup, report = self.prepare(subchannel, changed)
        connection = Http2Connection(setup, report, self._overdue_timer)
        subchannel.attach(connection)
        self._open.add(connection)
        connection.dialing = self._in_background(connection.connect())

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel's connection."""
        connection = subchannel.detach()
        if connection is not None:
            connection.close()
            if connection.dialing:  # unset while an eager task takes its first step
                connection.dialing.cancel()

    async def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close these subchannels. The caller waits for the tasks."""
        for subchannel in subchannels:
            self.close(subchannel)
        self._overdue_timer.cancel()
        await asyncio.sleep(0)  # lets asyncio close the sockets

    async def close_orphans(self, subchannels: list[Subchannel]) -> None:
        """Close subchannels whose event loop is closed and whose tasks no longer run."""
        for subchannel in subchannels:
            connection = subchannel.detach()
            if connection is not None:
                connection.discard()


class Http2Connection:
    """One connection to an endpoint; see :class:`.Connection`."""

    def __init__(
        self,
        setup: ConnectionSetup,
        report: SubchannelReport,
        overdue_timer: OverdueTimer,
    ) -> None:
        self._overdue_timer = overdue_timer
        self._setup: Final = setup
        self._report = report
        self.dialing: asyncio.Task[None] | None = None
        self._wire: Wire | None = None
        self._failed: str | None = None
        """Why connecting failed or was abandoned."""
        self._settled: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Done when connecting has succeeded or failed."""

    async def connect(self) -> None:
        """Connect once and report the result. A later connection loss is reported too."""
        try:
            wire = await connect(self._setup)
        except asyncio.CancelledError:
            self._settle(CLOSED_BEFORE_SEND)
            raise
        except Exception as error:  # includes transient lack of memory or file descriptors
            self._settle(cause(error))
            self._report(ConnectivityState.FAILING, cause(error))
            return
        if self._failed is not None:
            wire.close()
            return
        if not wire.is_connected:  # lost before this task resumed
            self._settle(LOST_AT_ONCE)
            self._report(ConnectivityState.FAILING, LOST_AT_ONCE)
            return
        self._wire = wire
        self._overdue_timer.wires[wire] = None
        wire.on_lost, wire.on_goaway = self._on_lost, self._on_goaway
        self._settle(None)
        self._report.connected(wire.session, partial(_await_early_call, wire))
        if wire.http2.goaway is not None:
            self._on_goaway(wire.http2.goaway)

    def _settle(self, failed: str | None) -> None:
        self._failed = self._failed or failed
        if not self._settled.done():
            self._settled.set_result(None)

    def _on_lost(self, text: str) -> None:
        self._report(ConnectivityState.CLOSED, text)

    def _on_goaway(self, goaway: GoAway) -> None:
        assert self._wire is not None
        self._report.of_goaway(goaway, self._wire.http2)()

    def close(self) -> None:
        """Close the connection and fail its calls."""
        self._settle(CLOSED_BEFORE_SEND)
        wire = self._wire
        if wire is not None:
            wire.on_lost = wire.on_goaway = None
            wire.close()

    def discard(self) -> None:
        """Close the socket without using the event loop."""
        self._failed = CLOSED_BEFORE_SEND
        if self._wire is not None:
            self._wire.discard()

    @property
    def is_settled(self) -> bool:
        """Whether connecting has succeeded or failed."""
        return self._settled.done()

    async def _connected(self, timeout_seconds: float | None) -> None:
        """Wait for the connection. Raises AttemptFailed on failure or timeout."""
        if not self._settled.done():
            await asyncio.wait((self._settled,), timeout=timeout_seconds)
        if self._wire is None:
            text = self._failed or "timed out waiting for the connection"
            raise AttemptFailed(Code.UNAVAILABLE, text, Delivery.NOT_SENT)

    # Calls

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        heads, parse = self._setup.heads(rpc), rpc.reply.FromString
        max_bytes, overdue_timer = self._setup.max_receive_bytes, self._overdue_timer
        clock = request_clock()

        def send(
            request: Any,
            timeout: float | None,
            metadata: Metadata | None,
            overdue_after: float | None = None,
        ) -> Awaitable[Any]:
            wire = self._wire
            if wire is None:
                return send_when_connected(request, timeout, metadata)
            block = heads.block(timeout, metadata)
            call = AwaitedCall(wire, block, max_bytes, request.SerializeToString(), parse)
            now = clock()
            if overdue_after is not None:
                call.detach_at = detach_at = now + overdue_after
                if detach_at <= now:
                    call.detach()
                elif detach_at < overdue_timer.fires_at:
                    overdue_timer.fire_at(detach_at)
            if timeout is not None:
                call.deadline = deadline = now + timeout
                if deadline < wire.expires_at:
                    wire.expire_at(deadline)
            wire.http2.start(call)
            wire.flush_soon()
            return call

        async def send_when_connected(
            request: Any,
            timeout: float | None,
            metadata: Metadata | None,
        ) -> Any:
            began = clock()
            await self._connected(timeout)
            left = None if timeout is None else max(timeout - (clock() - began), 0.0)
            return await send(request, left, metadata)

        return send

    def stream(
        self,
        rpc: Rpc[Any, Any],
        metadata: Metadata,
        timeout_seconds: float | None = None,
        *,
        only: Any = None,
    ) -> Http2Stream:
        if self._wire is None:
            raise AttemptFailed(
                Code.UNAVAILABLE, self._failed or CLOSED_BEFORE_SEND, Delivery.NOT_SENT
            )
        block = self._setup.heads(rpc).block(timeout_seconds, metadata)
        call = _Stream(self._wire.http2, block, self._setup.max_bytes(rpc))
        stream = Http2Stream(self._wire, call, rpc)
        if timeout_seconds is not None:
            call.deadline = monotonic() + timeout_seconds
            if call.deadline < self._wire.expires_at:
                self._wire.expire_at(call.deadline)
        if only is not None:
            call.send(only.SerializeToString())
            call.end_requests()
        return stream


async def _await_early_call(wire: Wire, timeout_seconds: float, parse: Callable[[Any], Any]) -> Any:
    call: AwaitedCall = wire.session.early_call
    call.deadline = monotonic() + timeout_seconds
    if not call.ended and call.deadline < wire.expires_at:
        wire.expire_at(call.deadline)
    return parsed(parse, await call)


class _Stream(StreamCall):
    """A stream that one task reads."""

    waiter: asyncio.Future[None] | None = None

    def on_readable(self) -> None:
        waiter, self.waiter = self.waiter, None
        if waiter is not None and not waiter.done():
            waiter.set_result(None)

    on_end = on_readable


class Http2Stream:
    """An open stream; see :class:`.MessageStream`."""

    def __init__(self, wire: Wire, call: _Stream, rpc: Rpc[Any, Any]) -> None:
        self._wire = wire
        self._call = call
        self._parse = rpc.reply.FromString
        wire.http2.start(call)
        wire.flush_soon()
        if wire.session.setup.may_close:  # such a client sends few calls that would start a ping
            wire.expect_response(monotonic())

    @property
    def missing_bytes(self) -> int:
        return self._call.missing_bytes

    def send(self, message: Any) -> None:
        self._call.send(message.SerializeToString())
        self._wire.flush_soon()

    def cancel(self) -> None:
        if not self._call.ended:
            with suppress(RuntimeError):  # the event loop is closed, which has ended the stream too
                self._call.abort(AttemptFailed(Code.CANCELLED, CLOSED_UNDER_STREAM))
                self._wire.flush_soon()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Any:
        call = self._call
        while (message := call.take()) is None:
            if call.ended:
                if call.failed is None:
                    raise StopAsyncIteration
                raise call.failed
            call.waiter = asyncio.get_running_loop().create_future()
            await call.waiter
        self._wire.flush_soon()
        return parsed(self._parse, message)
