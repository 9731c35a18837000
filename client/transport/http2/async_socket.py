"""The asyncio protocol that performs the I/O of one HTTP/2 connection."""

import asyncio
import math
import socket
from collections import deque
from collections.abc import Callable, Generator
from contextlib import suppress
from functools import partial
from typing import Any, Final, Protocol

from ....base import environment
from ....http2.client import DEFERRED_FLUSH_SECONDS, GoAway
from ....http2.delivery import Delivery
from ...channel.failure_reason import NO_RESPONSE, SERVER_CLOSED
from ...process.clock import monotonic, request_clock
from .calls import GrpcCall
from .keep_alive import EARLY_PING_SECONDS
from .session import Http2Session
from .setup import ConnectionSetup

QUIET_SECONDS: Final = 0.1
"""The time without a flush after which the event loop may have missed the connection's end. A loop
that is merely busy stays below it, because waiting for its input would double the latency."""
MAX_DELAYED_FLUSHES: Final = 32
"""The number of times that requests wait for pending input, which may never run out."""


class Resumable(Protocol):
    """A call that a task awaits."""

    def resume(self) -> None:
        """Resume the awaiting task."""


class Wire(asyncio.Protocol):
    """The socket of an :class:`.Http2Session`. Writes are batched per loop iteration."""

    def __init__(self, setup: ConnectionSetup, connecting: socket.socket) -> None:
        """``connecting`` is the socket. asyncio takes ownership of it once it is connected."""
        self._socket = connecting
        self.loop = asyncio.get_running_loop()
        self.session = Http2Session(setup, request_clock(), self._on_goaway_frame)
        self.http2 = self.session.http2
        self.opened: asyncio.Future[None] = self.loop.create_future()
        """Done when the handshakes have completed or failed."""
        self.on_lost: Callable[[str], None] | None = None
        """Called once when the connection is lost, before its calls fail."""
        self.on_goaway: Callable[[GoAway], None] | None = None
        self._goaway_reports: list[Callable[[], None]] = []
        self._opening: Generator[bytes, bytes] | None = self.session.opening()
        self._transport: asyncio.Transport | None = None
        self._flush_scheduled = False
        self._clock = request_clock(counts_sleep=True)
        self._caught_up_at = self._clock()
        """When the event loop was last known to keep up with the input."""
        self._quiet_seconds = math.inf if environment.current().is_simulated else QUIET_SECONDS
        """A simulated loop reads all input as it arrives."""
        self._delayed_flushes = 0
        self._is_reading = False
        """Whether ``_resume`` is already going to run, so that it need not be scheduled."""
        self._settled: deque[Resumable] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._check_at = 0.0
        """The time of the next keepalive check."""
        self.expires_at = math.inf
        """The time of the next scan for expired calls, no later than the earliest deadline."""
        self._expiry: asyncio.TimerHandle | None = None
        self._deferred_flush: asyncio.TimerHandle | None = None

    # Called by asyncio

    def connection_made(self, transport: Any) -> None:  # uvloop's is not an asyncio.Transport
        self._transport = transport
        self._advance(None)

    def data_received(self, data: bytes) -> None:
        if self._opening is not None:
            self._advance(data)
            return
        self._is_reading = self._flush_scheduled = True
        try:
            self.session.receive(data)
        except Exception as error:  # HTTP/2 or TLS error, or a bug: the calls fail with its message
            self._fail(error)
        except BaseException:  # Ctrl-C may leave a frame half processed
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
        self._end("the connection was lost", SERVER_CLOSED if exc is None else str(exc))

    # Connecting

    @property
    def is_connected(self) -> bool:
        """Whether asyncio manages the socket."""
        return self._transport is not None

    def _advance(self, received: Any) -> None:
        """Advance the handshakes with the received bytes, or start them with None."""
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
        """Resume a call's task after the current read, or in the next loop iteration."""
        self._settled.append(call)
        if not self._is_reading:
            self._is_reading = True
            self.loop.call_soon(self._resume)

    def _resume(self) -> None:
        """Resume the tasks whose calls have finished, then flush the requests that they send."""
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
            elif self._deferred_flush is None:
                self._deferred_flush = self.loop.call_later(
                    DEFERRED_FLUSH_SECONDS, self._flush_deferred
                )

    def _flush_deferred(self) -> None:
        self._deferred_flush = None
        self.flush()

    # Writing

    def flush_soon(self) -> None:
        """Schedule one write for everything that is sent during this loop iteration."""
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self.loop.call_soon(self._flush_scheduled_data)

    def _flush_scheduled_data(self) -> None:
        self._flush_scheduled = False
        self.flush()

    def flush(self) -> None:
        """Write the pending output.

        The connection may have ended while the event loop was stopped or blocked, as between two
        serverless invocations. After a quiet period, a request therefore waits until the loop has
        read the pending input. It is safe to retry as long as it has not been written.
        """
        # A closing transport drops the data, and the requests would wrongly count as sent
        if self._transport is None or self._transport.is_closing():
            return
        now = self._clock()
        if now - self._caught_up_at <= self._quiet_seconds or not self._has_unread_input():
            self._caught_up_at, self._delayed_flushes = now, 0
        elif self._has_unsent_request() and self._delayed_flushes < MAX_DELAYED_FLUSHES:
            self._delayed_flushes += 1
            self.flush_soon()
            return
        data = self.session.take()
        if data:
            self._transport.write(data)
        if self.http2.outbox.has_more:
            self.flush_soon()

    def _has_unread_input(self) -> bool:
        """Return whether data, an error or the end of the connection awaits the event loop."""
        try:
            self._socket.recv(1, socket.MSG_PEEK)
        except OSError as error:
            return not isinstance(error, BlockingIOError)
        return True

    def _has_unsent_request(self) -> bool:
        newest = next(reversed(self.http2.streams.values()), None)
        return newest is not None and self.http2.delivery(newest) is Delivery.NOT_SENT

    # Deadlines and shutdown

    def expire_at(self, deadline: float) -> None:
        """Schedule a scan for expired calls at ``deadline``.

        Nearly all calls finish long before their deadline, so they have no individual timers. A
        single timer fires at the earliest deadline, even if that call has finished by then.
        """
        if self._transport is None:  # the call fails at once, and nothing would cancel the timer
            return
        if self._expiry is not None:
            self._expiry.cancel()
        self.expires_at = deadline
        now = monotonic()
        self._expiry = self.loop.call_later(max(deadline - now, 0.0), self._expire)
        self.expect_response(now)

    def expect_response(self, now: float) -> None:
        """Bring the keepalive check forward for the first call or stream after an idle period."""
        if self._check_at > now + EARLY_PING_SECONDS and self._transport is not None:
            self._check_alive_at(now + EARLY_PING_SECONDS, now)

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
        """Close the connection and fail its calls, after a best-effort GOAWAY."""
        transport = self._transport
        if transport is None:
            return
        with suppress(Exception):  # the failure may be in the TLS layer
            transport.write(self.session.closing_bytes(error))
        if transport.get_write_buffer_size():  # closing would wait for a server that does not read
            transport.abort()
        else:
            transport.close()
        self._end("the connection was closed", str(error or ""))

    def cancel(self, call: GrpcCall) -> None:
        """Cancel a call whose task was canceled."""
        self.http2.cancel(call)
        self.flush_soon()

    def discard(self) -> None:
        """Close the socket directly, because the transport of a closed event loop cannot."""
        transport: Any = self._transport
        self._transport = None
        self._socket.close()
        if hasattr(transport, "_sock"):
            transport._sock = None  # avoids asyncio's ResourceWarning

    def _fail(self, error: Exception) -> None:
        try:
            self._report_loss(str(error))
        finally:
            self.close(error)

    def _end(self, event: str, reason: str) -> None:
        text = f"{event}: {reason}" if reason else event
        self._transport = None
        for timer in (self._timer, self._expiry, self._deferred_flush):
            if timer is not None:
                timer.cancel()
        if not self.opened.done():
            self.opened.set_exception(ConnectionError(reason or event))
        try:
            self._report_loss(text)  # first, so that retries pick another connection
        finally:
            self.http2.end(text)

    def _report_loss(self, text: str) -> None:
        on_lost, self.on_lost = self.on_lost, None
        if on_lost is not None:
            on_lost(text)

    def _on_goaway_frame(self, goaway: GoAway) -> None:
        if self.on_goaway is not None:
            self._goaway_reports.append(partial(self.on_goaway, goaway))
            self.loop.call_soon(self.report_goaway)  # its frames are still being read

    def report_goaway(self) -> None:
        """Report the GOAWAY frames that have not been reported yet."""
        while self._goaway_reports:
            self._goaway_reports.pop(0)()

    def _check_alive(self) -> None:
        """Ping a silent server, or fail the connection if the ping has timed out."""
        now = monotonic()
        is_alive, next_check_at = self.session.check_alive(now)
        if not is_alive:
            self._fail(ConnectionError(f"{NO_RESPONSE} to a ping"))
        elif self._transport is not None:
            self.flush()
            self._check_alive_at(next_check_at, now)

    def _check_alive_at(self, moment: float, now: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._check_at = moment
        if moment < math.inf:
            self._timer = self.loop.call_later(moment - now, self._check_alive)
