"""The socket of one HTTP/2 connection, on an event loop."""

from __future__ import annotations

import asyncio
import math
import socket
from collections import deque
from collections.abc import Callable, Generator
from contextlib import suppress
from typing import Any, Protocol

from ....http2.client import PATIENCE_SECONDS, GoAway
from ...runtime.clock import monotonic
from .calls import GrpcCall
from .keep_alive import SOON_SECONDS
from .session import Http2Session
from .setup import ConnectionSetup


class Resumable(Protocol):
    """A call that a task awaits."""

    def resume(self) -> None:
        """Let the task go on."""


class Wire(asyncio.Protocol):
    """The socket of an :class:`.Http2Session`. Writes are batched per loop iteration."""

    def __init__(self, setup: ConnectionSetup, connecting: socket.socket) -> None:
        """``connecting``: its socket; asyncio looks after it once it is connected."""
        self._socket = connecting
        self.loop = asyncio.get_running_loop()
        self.session = Http2Session(setup, monotonic, self._goes_away)
        self.http2 = self.session.http2
        self.opened: asyncio.Future[None] = self.loop.create_future()
        """Done when calls can be sent, or with the reason why not."""
        self.on_lost: Callable[[str], None] | None = None
        """Called once when the connection is lost, before its calls fail."""
        self.on_goaway: Callable[[GoAway], None] | None = None
        self._opening: Generator[bytes, bytes, None] | None = self.session.opening()
        self._transport: asyncio.Transport | None = None
        self._flush_scheduled = False
        self._is_reading = False
        """Whether the settled calls are resumed without asking for it."""
        self._settled: deque[Resumable] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._check_at = 0.0
        """When to see next whether the server is still there."""
        self.expires_at = math.inf
        """When to look for calls whose time is up: not after the first of their deadlines."""
        self._expiry: asyncio.TimerHandle | None = None
        self._patience: asyncio.TimerHandle | None = None

    # Called by asyncio

    def connection_made(self, transport: Any) -> None:  # uvloop's is no asyncio.Transport
        self._transport = transport
        self._go_on(None)

    def data_received(self, data: bytes) -> None:
        if self._opening is not None:
            self._go_on(data)
            return
        self._is_reading = self._flush_scheduled = True
        try:
            self.session.receive(data)
        except Exception as error:  # a violation of HTTP/2, TLS, or a bug: the calls get the text
            self._fail(error)
        except BaseException:  # Ctrl-C: a frame may be handled in part
            self._fail(ConnectionError("interrupted while reading"))
            raise
        finally:
            self._resume()

    def pause_writing(self) -> None:
        self.http2.outbox.writable = False

    def resume_writing(self) -> None:
        self.http2.outbox.writable = True
        self.flush_soon()

    def connection_lost(self, exc: Exception | None) -> None:
        reason = "the server closed the connection" if exc is None else str(exc)
        self._end(f"the connection was lost: {reason}")

    # Connecting

    @property
    def is_connected(self) -> bool:
        """Whether there is a socket that asyncio looks after."""
        return self._transport is not None

    def _go_on(self, received: Any) -> None:
        """Go on connecting with what was read; None: nothing yet."""
        assert self._opening is not None
        try:
            data = self._opening.send(received)
        except StopIteration:
            self._opening = None
            if not self.opened.done():
                self.opened.set_result(None)
            self.flush()
            self._check_alive()
        except Exception as error:
            if not self.opened.done():
                self.opened.set_exception(error)
            self.close(error)
        else:
            if data and self._transport is not None:
                self._transport.write(data)

    # Resuming tasks

    def resume_soon(self, call: Resumable) -> None:
        """Resume the task that awaits a call: after reading, or in the next turn of the loop."""
        self._settled.append(call)
        if not self._is_reading:
            self._is_reading = True
            self.loop.call_soon(self._resume)

    def _resume(self) -> None:
        """Resume the tasks whose calls are settled, and write what they send."""
        settled = self._settled
        try:
            while settled:
                settled.popleft().resume()
        finally:  # Ctrl-C raises here
            self._is_reading = self._flush_scheduled = False
            if settled:
                self.loop.call_soon(self._resume)
            if not self.http2.can_wait:
                self.flush()
            elif self._patience is None:
                self._patience = self.loop.call_later(PATIENCE_SECONDS, self._end_patience)

    def _end_patience(self) -> None:
        self._patience = None
        self.flush()

    # Writing

    def flush_soon(self) -> None:
        """Write at the end of this turn of the loop, together with everything else sent in it."""
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self.loop.call_soon(self._flush_scheduled_data)

    def _flush_scheduled_data(self) -> None:
        self._flush_scheduled = False
        self.flush()

    def flush(self) -> None:
        """Write what was sent."""
        if self._transport is None:
            return
        data = self.session.take()
        if data:
            self._transport.write(data)
        if self.http2.outbox.has_more:
            self.flush_soon()

    # Ending

    def expire_at(self, deadline: float) -> None:
        """Look for calls whose time is up at that moment, and not later.

        Nearly all calls end long before their deadline. So they are not registered with a timer
        each, but looked through when the first deadline has come, which may be that of an ended
        call.
        """
        if self._expiry is not None:
            self._expiry.cancel()
        self.expires_at = deadline
        now = monotonic()
        self._expiry = self.loop.call_later(max(deadline - now, 0.0), self._expire)
        if self._check_at > now + SOON_SECONDS:  # the first call after a pause
            self._check_alive_at(now + SOON_SECONDS, now)

    def _expire(self) -> None:
        now = monotonic()
        calls: list[Any] = [*self.http2.streams.values(), *self.http2.waiting]
        for call in calls:
            if call.deadline <= now:
                call.expire()
        self.flush()
        self.expires_at = min((call.deadline for call in calls if not call.ended), default=math.inf)
        if self.expires_at < math.inf:
            self.expire_at(self.expires_at)

    def close(self, error: Exception | None = None) -> None:
        """Close the connection; its calls fail. The server is told why if it reads."""
        transport = self._transport
        if transport is None:
            return
        with suppress(Exception):  # the encryption may be what has failed
            transport.write(self.session.last_words(error))
        if transport.get_write_buffer_size():  # closing would wait for a server that does not read
            transport.abort()
        else:
            transport.close()
        self._end(f"the connection was closed: {error}" if error else "the connection was closed")

    def cancel(self, call: GrpcCall) -> None:
        """End a call whose task was cancelled."""
        self.http2.cancel(call)
        self.flush_soon()

    def discard(self) -> None:
        """Close the socket of a closed event loop, whose transport cannot do so any more."""
        transport: Any = self._transport
        self._transport = None
        self._socket.close()
        if hasattr(transport, "_sock"):
            transport._sock = None  # or asyncio warns of it

    def _fail(self, error: Exception) -> None:
        try:
            self._report_loss(str(error))
        finally:
            self.close(error)

    def _end(self, text: str) -> None:
        self._transport = None
        for timer in (self._timer, self._expiry, self._patience):
            if timer is not None:
                timer.cancel()
        if not self.opened.done():
            self.opened.set_exception(ConnectionError(text.partition(": ")[2] or text))
        try:
            self._report_loss(text)  # first, so that calls that are retried go elsewhere
        finally:
            self.http2.end(text)

    def _report_loss(self, text: str) -> None:
        on_lost, self.on_lost = self.on_lost, None
        if on_lost is not None:
            on_lost(text)

    def _goes_away(self, goaway: GoAway) -> None:
        if self.on_goaway is not None:
            self.loop.call_soon(self.on_goaway, goaway)  # its frames are still being read

    def _check_alive(self) -> None:
        """Ping a silent server, or give it up."""
        now = monotonic()
        is_there, again_at = self.session.check_alive(now)
        if not is_there:
            self._fail(ConnectionError("no answer to a ping"))
        elif self._transport is not None:
            self.flush()
            self._check_alive_at(again_at, now)

    def _check_alive_at(self, moment: float, now: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._check_at = moment
        if moment < now + 1e6:
            self._timer = self.loop.call_later(moment - now, self._check_alive)
