"""An asyncio transport on a simulated socket."""

import asyncio
from collections.abc import Callable
from contextvars import copy_context
from typing import Any, Final

from .sockets import StreamSocket

_HIGH_WATER_BYTES: Final = 64 * 1024
"""asyncio's default."""


class SimulatedTransport(asyncio.Transport):
    """The connection of a protocol. It calls the protocol only in the socket's process."""

    def __init__(self, connected: StreamSocket, protocol: asyncio.BaseProtocol) -> None:
        super().__init__(
            {"socket": connected, "sockname": connected.local, "peername": connected.remote}
        )
        self._socket = connected
        self._pipe = connected.outgoing
        self._protocol: Any = protocol
        self._loop = connected.process.loop
        self._context = connected.process.adopt(copy_context())
        self._is_reading = True
        self._is_writing_paused = self._is_closing = self._is_lost = False
        self._is_poll_scheduled = self._has_seen_eof = False
        self.wait_for_cpu: Callable[[], asyncio.Future[None] | None] = lambda: None
        """Returns a future for the process's next turn on a core, or None if a core is idle."""
        self.set_write_buffer_limits()
        self._loop.call_soon(protocol.connection_made, self, context=self._context)
        connected.on_event = self._poll_soon
        self._poll_soon()

    def get_protocol(self) -> Any:
        return self._protocol

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol = protocol

    def _poll_soon(self) -> None:
        if not self._is_poll_scheduled:
            self._is_poll_scheduled = True
            self._loop.call_soon(self._poll_in_turn, context=self._context)

    def _poll_in_turn(self) -> None:
        if turn := self.wait_for_cpu():
            turn.add_done_callback(lambda _: self._poll(), context=self._context)
        else:
            self._poll()

    def _poll(self) -> None:
        """Pass the socket's events to the protocol."""
        self._is_poll_scheduled = False
        connected = self._socket
        if self.is_reading() and (data := connected.read()):
            self._protocol.data_received(data)
        if connected.at_eof and self.is_reading() and not self._has_seen_eof:
            self._has_seen_eof = True
            if not self._protocol.eof_received():
                self.close()
        if connected.error or (self._is_closing and not self._pipe.excess_bytes):
            self._lose(connected.error)
        elif self._is_writing_paused and self._pipe.excess_bytes <= self._low_bytes:
            self._is_writing_paused = False
            if not self._is_closing:
                self._pipe.on_progress = None
            self._protocol.resume_writing()

    # Reading

    def is_reading(self) -> bool:
        return self._is_reading and not self._is_closing

    def pause_reading(self) -> None:
        self._is_reading = False

    def resume_reading(self) -> None:
        if not self._is_reading:
            self._is_reading = True
            self._poll_soon()

    # Writing

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self._is_lost:
            return
        self._socket.send(bytes(data))
        if self._pipe.excess_bytes > self._high_bytes and not self._is_writing_paused:
            self._is_writing_paused = True
            self._pipe.on_progress = self._poll_soon
            self._protocol.pause_writing()

    def can_write_eof(self) -> bool:
        return True

    def write_eof(self) -> None:
        self._socket.send_eof()

    def get_write_buffer_size(self) -> int:
        return self._pipe.excess_bytes

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return self._low_bytes, self._high_bytes

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        if high is None:
            high = _HIGH_WATER_BYTES if low is None else 4 * low
        self._high_bytes: int = high
        self._low_bytes: int = high // 4 if low is None else low

    # Closing

    def is_closing(self) -> bool:
        return self._is_closing

    def close(self) -> None:
        self._is_closing = True
        if self._pipe.excess_bytes:
            self._pipe.on_progress = self._poll_soon
        else:
            self._lose(None)

    def abort(self) -> None:
        self._lose(None)

    def _lose(self, error: OSError | None) -> None:
        if not self._is_lost:
            self._is_closing = self._is_lost = True
            self._socket.on_event = self._pipe.on_progress = None
            self._socket.close()
            self._loop.call_soon(self._report_loss, error, context=self._context)

    def _report_loss(self, error: OSError | None) -> None:
        protocol, self._protocol = self._protocol, None
        protocol.connection_lost(error)
