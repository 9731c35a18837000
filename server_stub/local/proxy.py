"""A TCP proxy that can delay or hold back each direction of a connection, or reset it.

Dropping bytes would corrupt the stream, so the proxy holds them back instead. To the application,
that looks like packet loss and retransmission. The classes are not thread-safe and must run on one
event loop.
"""

import asyncio
import math
import socket
import struct
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final, cast

from ..acceptor import ProtocolServer, bind
from .errors import LocalMemberError
from .ports import HOST, ReservedPorts

_RESET_ON_CLOSE: Final = struct.pack("ii", 1, 0)  # SO_LINGER: on, 0 seconds
_MAX_EARLY_BYTES: Final = 1 << 16


def check_delay(seconds: float) -> None:
    """Raise LocalMemberError unless a proxy can delay data by this many seconds."""
    if not 0 <= seconds < math.inf:
        raise LocalMemberError(
            f"delay must be a finite, non-negative number of seconds; got {seconds!r}"
        )


class Side(asyncio.Protocol):
    """One socket of a proxied connection. It forwards the data that it reads to the other side.

    Invariant: a side reads if and only if it is not held and the other side can take the data.
    Until the other side is connected, a bounded buffer takes its place.
    """

    def __init__(self, connection: Connection) -> None:
        self.bytes_read = 0
        self.is_held = False
        self.delay_seconds = 0.0
        """The delay before data read from this side is written to the other side."""
        self._delayed: deque[tuple[float, bytes]] = deque()
        """Delayed chunks with their arrival times."""
        self._timer: asyncio.TimerHandle | None = None
        """The timer for the next delayed chunk. It is set if there is one, unless held."""
        self._connection = connection
        self._transport: asyncio.Transport | None = None
        self._early = bytearray()
        self._has_backpressure = False
        self._is_joined = False
        self._at_eof = False
        self._end: tuple[Exception | None] | None = None

    @property
    def _other(self) -> Side:
        return self._connection.other(self)

    @property
    def early(self) -> bytes:
        """Data received before the other side was connected."""
        return bytes(self._early)

    @property
    def port(self) -> int | None:
        """The remote port, or None after the connection has closed."""
        if self._transport is None:
            return None
        number: int = self._transport.get_extra_info("peername")[1]
        return number

    def hold(self, held: bool) -> None:
        """Suspend or resume forwarding. Resuming also forwards a close that was held back."""
        self.is_held = held
        self._update_reading()
        self._forward_delayed()
        if not held and self._end is not None:
            self._forward_end()

    def join(self) -> None:
        """Flush the early data to the other side, and start forwarding."""
        self._is_joined = True
        if self._early:
            self._forward(bytes(self._early))
            self._early.clear()
        if self._at_eof:
            self._forward_delayed(flush=True)
            self._other.write_eof()
        self._update_reading()

    def write(self, data: bytes) -> None:
        if self._transport is not None and not self._transport.is_closing():
            self._transport.write(data)

    def write_eof(self) -> None:
        if self._transport is not None and not self._transport.is_closing():
            with suppress(OSError):
                self._transport.write_eof()

    def close(self) -> None:
        """Close after sending the buffered data."""
        if self._transport is not None:
            self._transport.close()

    def reset(self) -> None:
        """Close with a TCP reset."""
        if self._transport is None:
            return
        connection: socket.socket = self._transport.get_extra_info("socket")
        with suppress(OSError):
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
        self._transport.abort()

    # Called by the event loop

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        # Nagle's algorithm would hold a response back until the previous frame is acknowledged.
        with suppress(OSError):
            connection: socket.socket = transport.get_extra_info("socket")
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._connection.made(self)

    def data_received(self, data: bytes) -> None:
        self.bytes_read += len(data)
        if self._is_joined:
            self._forward(data)
            return
        self._early += data
        self._update_reading()
        self._connection.changed.set()

    def eof_received(self) -> bool:
        self._at_eof = True
        self._connection.changed.set()
        if self._is_joined:
            self._forward_delayed(flush=True)
            self._other.write_eof()
            if self._other._at_eof:
                self._connection.close()
        return True

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport = None
        self._end = (exc,)
        self._connection.changed.set()
        if not self.is_held:
            self._forward_end()

    def pause_writing(self) -> None:
        self._other._set_backpressure(True)

    def resume_writing(self) -> None:
        self._other._set_backpressure(False)

    def _forward(self, data: bytes) -> None:
        if not self.delay_seconds and not self._delayed:
            self._other.write(data)
            return
        self._delayed.append((asyncio.get_running_loop().time(), data))
        if self._timer is None:
            self._forward_delayed()

    def _forward_delayed(self, *, flush: bool = False) -> None:
        """Forward the delayed chunks that are due, or all of them if the stream has ended."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self.is_held or not self._delayed:
            return
        loop = asyncio.get_running_loop()
        cutoff = math.inf if flush else loop.time() - self.delay_seconds
        while self._delayed and self._delayed[0][0] <= cutoff:
            self._other.write(self._delayed.popleft()[1])
        if self._delayed:
            self._timer = loop.call_at(
                self._delayed[0][0] + self.delay_seconds, self._forward_delayed
            )

    def _set_backpressure(self, active: bool) -> None:
        self._has_backpressure = active
        self._update_reading()

    def _update_reading(self) -> None:
        if self._transport is None or self._transport.is_closing() or self._at_eof:
            return
        has_room = self._is_joined or len(self._early) < _MAX_EARLY_BYTES
        wanted = has_room and not self.is_held and not self._has_backpressure
        if wanted and not self._transport.is_reading():
            self._transport.resume_reading()
        elif not wanted and self._transport.is_reading():
            self._transport.pause_reading()

    def _forward_end(self) -> None:
        assert self._end is not None
        (error,) = self._end
        self._forward_delayed(flush=True)
        self._connection.lost(self, error)


class Connection:
    """A proxied connection, with one side facing the caller and one facing the target."""

    def __init__(self, proxy: Proxy) -> None:
        self.caller = Side(self)
        self.target = Side(self)
        self.changed = asyncio.Event()
        """Set when early data or EOF arrives, or when the connection closes."""
        self.is_over = False
        self._proxy = proxy

    def other(self, side: Side) -> Side:
        return self.target if side is self.caller else self.caller

    def made(self, side: Side) -> None:
        """Register the connection with the proxy once the caller's side is connected."""
        if side is self.caller:
            self._proxy.opened(self)

    def lost(self, side: Side, error: Exception | None) -> None:
        """Propagate one side's close or reset to the other side."""
        self.is_over = True
        if error is None:
            self.other(side).close()
        else:
            self.other(side).reset()
        self._proxy.closed(self)

    def close(self) -> None:
        """Close both sides after sending the buffered data."""
        self.is_over = True
        self.caller.close()
        self.target.close()

    def reset(self) -> None:
        """Reset both sides."""
        self.is_over = True
        for side in (self.caller, self.target):
            side.hold(False)
            side.reset()

    async def reach(self, port: int) -> None:
        """Connect to the target and start forwarding. Raises ``OSError``."""
        loop = asyncio.get_running_loop()
        await loop.create_connection(lambda: self.target, HOST, port)
        if self.is_over:
            self.target.close()
            return
        self.target.join()
        self.caller.join()


class Proxy:
    """A listener that forwards connections to ``target_port``.

    Each new connection waits for ``admit``, which may inspect the caller's first bytes in
    ``connection.caller.early`` and may close the connection. ``on_closed`` is called once for each
    connection that ends. If ``target_port`` is None, ``admit`` chooses and reaches the target.
    """

    def __init__(
        self,
        target_port: int | None,
        admit: Callable[[Connection], Awaitable[None]],
        on_closed: Callable[[Connection], None] = lambda _: None,
    ) -> None:
        self.target_port = target_port
        self._reserved = ReservedPorts(1)
        (self.port,) = self._reserved.numbers
        self.connections: set[Connection] = set()
        self.accepted = 0
        """The total number of accepted connections."""
        self._admit = admit
        self._listener: ProtocolServer | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._on_closed = on_closed

    async def listen(self) -> None:
        """Start accepting connections."""
        if self._listener is None:
            listener = await bind(HOST, self.port)
            self._listener = ProtocolServer(lambda: Connection(self).caller)
            self._listener.serve(listener)

    async def refuse(self) -> None:
        """Stop accepting connections, but keep the port reserved against other servers."""
        if self._listener is not None:
            listener, self._listener = self._listener, None
            await listener.close()

    def reset_all(self) -> None:
        """Reset every connection."""
        for connection in list(self.connections):
            connection.reset()

    async def close(self) -> None:
        """Stop accepting, reset every connection, and release the port."""
        await self.refuse()
        self._reserved.release()
        self.reset_all()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await asyncio.sleep(0)  # let the transports close their sockets

    def opened(self, connection: Connection) -> None:
        """Start serving a new connection."""
        self.accepted += 1
        self.connections.add(connection)
        task = asyncio.ensure_future(self._serve(connection))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def closed(self, connection: Connection) -> None:
        """Unregister a connection that has ended."""
        if connection in self.connections:
            self.connections.discard(connection)
            self._on_closed(connection)

    async def _serve(self, connection: Connection) -> None:
        try:
            await self._admit(connection)
            if not connection.is_over and self.target_port is not None:
                await connection.reach(self.target_port)
        except OSError:
            connection.reset()
