"""A TCP proxy that can delay or hold back each direction of a connection, or reset it.

Bytes are never dropped, which would corrupt the stream, but held back, as in a network that loses
packets and resends them. Not thread-safe: everything runs on one event loop.
"""

from __future__ import annotations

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
    """One end of a proxied connection, which forwards the data it reads to the other side.

    Invariant: it reads iff it is not held and the other side accepts data (or is not connected yet
    and the buffer has room).
    """

    def __init__(self, connection: Connection) -> None:
        self.bytes_read = 0
        self.is_held = False
        self.delay_seconds = 0.0
        """How much later the other side gets what this one reads."""
        self._late: deque[tuple[float, bytes]] = deque()
        """Delayed data, and when it came."""
        self._timer: asyncio.TimerHandle | None = None
        """Forwards the delayed data. Always set while there is some, unless the side is held."""
        self._connection = connection
        self._transport: asyncio.Transport | None = None
        self._early = bytearray()
        self._is_clogged = False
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
        """The remote port; None if the connection has ended."""
        if self._transport is None:
            return None
        number: int = self._transport.get_extra_info("peername")[1]
        return number

    def hold(self, held: bool) -> None:
        """Stop reading and forwarding, or continue, also with an end that came in the meantime."""
        self.is_held = held
        self._read_or_not()
        self._forward_late()
        if not held and self._end is not None:
            self._forward_end()

    def join(self) -> None:
        """Forward the buffered data, and all further data from now on."""
        self._is_joined = True
        if self._early:
            self._forward(bytes(self._early))
            self._early.clear()
        if self._at_eof:
            self._forward_late(all_of_it=True)
            self._other.write_eof()
        self._read_or_not()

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
        # Nagle's algorithm would hold a response back until the previous frame is acknowledged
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
        self._read_or_not()
        self._connection.changed.set()

    def eof_received(self) -> bool:
        self._at_eof = True
        self._connection.changed.set()
        if self._is_joined:
            self._forward_late(all_of_it=True)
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
        self._other._clog(True)

    def resume_writing(self) -> None:
        self._other._clog(False)

    def _forward(self, data: bytes) -> None:
        if not self.delay_seconds and not self._late:
            self._other.write(data)
            return
        self._late.append((asyncio.get_running_loop().time(), data))
        if self._timer is None:
            self._forward_late()

    def _forward_late(self, *, all_of_it: bool = False) -> None:
        """Forward the delayed data that is due; at the end of the connection, all of it."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self.is_held or not self._late:
            return
        loop = asyncio.get_running_loop()
        latest = math.inf if all_of_it else loop.time() - self.delay_seconds
        while self._late and self._late[0][0] <= latest:
            self._other.write(self._late.popleft()[1])
        if self._late:
            self._timer = loop.call_at(self._late[0][0] + self.delay_seconds, self._forward_late)

    def _clog(self, clogged: bool) -> None:
        self._is_clogged = clogged
        self._read_or_not()

    def _read_or_not(self) -> None:
        if self._transport is None or self._transport.is_closing() or self._at_eof:
            return
        has_room = self._is_joined or len(self._early) < _MAX_EARLY_BYTES
        wanted = has_room and not self.is_held and not self._is_clogged
        if wanted and not self._transport.is_reading():
            self._transport.resume_reading()
        elif not wanted and self._transport.is_reading():
            self._transport.pause_reading()

    def _forward_end(self) -> None:
        assert self._end is not None
        (error,) = self._end
        self._forward_late(all_of_it=True)
        self._connection.lost(self, error)


class Connection:
    """A proxied connection, with a side to the caller and one to the target."""

    def __init__(self, proxy: Proxy) -> None:
        self.caller = Side(self)
        self.target = Side(self)
        self.changed = asyncio.Event()
        """Set when data from the caller has arrived, or the connection has ended."""
        self.is_over = False
        self._proxy = proxy

    def other(self, side: Side) -> Side:
        return self.target if side is self.caller else self.caller

    def made(self, side: Side) -> None:
        """A side is connected."""
        if side is self.caller:
            self._proxy.opened(self)

    def lost(self, side: Side, error: Exception | None) -> None:
        """A side has ended: close or reset the other one as well."""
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
        """Connect to the target, and begin to forward data. Raises OSError."""
        loop = asyncio.get_running_loop()
        await loop.create_connection(lambda: self.target, HOST, port)
        if self.is_over:
            self.target.close()
            return
        self.target.join()
        self.caller.join()


class Proxy:
    """A port that forwards connections to ``target_port``.

    ``admit`` returns when a connection may be forwarded, or closes it; it can read the caller's
    first bytes in ``connection.caller.early``. ``on_closed`` is called when a connection has ended.
    """

    def __init__(
        self,
        target_port: int,
        admit: Callable[[Connection], Awaitable[None]],
        on_closed: Callable[[Connection], None] = lambda _: None,
    ) -> None:
        self.target_port = target_port
        self._reserved = ReservedPorts(1)
        (self.port,) = self._reserved.numbers
        self.connections: set[Connection] = set()
        self.accepted = 0
        """How many connections were accepted so far."""
        self._admit = admit
        self._listener: ProtocolServer | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._on_closed = on_closed

    async def listen(self) -> None:
        """Accept connections."""
        if self._listener is None:
            listener = await bind(HOST, self.port)
            self._listener = ProtocolServer(lambda: Connection(self).caller)
            self._listener.serve(listener)

    async def refuse(self) -> None:
        """Stop accepting connections. The port stays reserved, so that no other server gets it."""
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
        await asyncio.sleep(0)  # for the transports to close their sockets

    def opened(self, connection: Connection) -> None:
        """A caller has connected."""
        self.accepted += 1
        self.connections.add(connection)
        task = asyncio.ensure_future(self._serve(connection))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def closed(self, connection: Connection) -> None:
        """A connection has ended."""
        if connection in self.connections:
            self.connections.discard(connection)
            self._on_closed(connection)

    async def _serve(self, connection: Connection) -> None:
        try:
            await self._admit(connection)
            if not connection.is_over:
                await connection.reach(self.target_port)
        except OSError:
            connection.reset()
