"""An HTTP/2 connection shared between threads with the leader/followers pattern.

A thread that waits for a response becomes the *reader* if there is none. It polls the socket and
wakes the other threads when their responses arrive. Once it has its own response, it hands the role
to one of them. A single-threaded application therefore reads its own responses, with no handoff
between threads. Writes are combined in the same way: data that is sent while a thread is writing
goes out with that thread's next write.

Invariants:

1. The lock guards all state and is never held across a blocking system call. The socket is
   non-blocking.
2. If any threads are waiting, one of them is the reader or has been woken to become it.
3. A connection loss is reported before the calls fail, so that retries pick another connection.
"""

import math
import socket
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, Protocol

from ....base import environment
from ....http2.client import DEFERRED_FLUSH_SECONDS, GoAway
from ...channel.failure_reason import NO_RESPONSE, SERVER_CLOSED
from ...platforms import MAX_WAIT_SECONDS, POLLIN, POLLOUT
from ...process.clock import request_clock
from ...process.interrupts import SignalDeferred, max_wait_seconds, resumable_wait, run_handlers
from ...process.jobs import locked
from .calls import GrpcCall
from .keep_alive import EARLY_PING_SECONDS
from .polling import close_poll, new_poll
from .session import Http2Session
from .thread_dialer import READ_BYTES

BUSY_SECONDS: Final = 0.2
"""The time that :meth:`SharedSocket.watch` leaves the socket to the callers between checks."""
FRESH_SECONDS: Final = 0.001
"""A socket that was read so recently need not be checked before a call."""
CLOSED: Final = "the connection was closed"


class Waiter(Protocol):
    """A call that a thread waits for."""

    wake: Any
    """The lock that the thread sleeps on, or None if it is not sleeping."""

    @property
    def is_settled(self) -> bool:
        """Whether a result or an error is available."""
        raise NotImplementedError


class _IdleReader:
    """Placeholder for a reader that is not waiting for a response."""

    wake: Any = None
    is_settled = False


_IDLE_READER: Final = _IdleReader()


class SharedSocket:
    """Performs the I/O of an :class:`.Http2Session` for all threads that use it."""

    def __init__(
        self,
        connected: socket.socket,
        session: Http2Session,
        on_lost: Callable[[str], None],
        on_goaway: Callable[[GoAway], None],
    ) -> None:
        """``on_lost`` and ``on_goaway`` are each called at most once, without the lock."""
        self.lock: Final = environment.new_lock()
        self.http2: Final = session.http2
        self.session: Final = session
        self._clock = request_clock()
        self._socket = connected
        self._on_lost = on_lost
        self._on_goaway = on_goaway
        self._unsent = b""
        """Output that the socket has not accepted yet."""
        self._is_writing = False
        self._reader: Waiter | None = None
        self._followers: dict[Waiter, None] = {}
        self._check_at = 0.0
        """The time of the next keepalive check."""
        self._is_draining = False
        """Whether the server's GOAWAY was reported."""
        self._is_lost = False
        self._has_ended = False
        self._is_watched = True
        self._watcher_wakes_at = math.inf
        """The latest time at which :meth:`watch` wakes up and flushes deferred output."""
        self._watcher_events = POLLIN
        self._watcher_sleep = locked()
        """Released to end :meth:`watch`, which sleeps on it."""
        self._woken, self._waker = environment.current().socket_pair()
        """A socket pair that interrupts threads blocked in ``poll``."""
        self._woken.setblocking(False)
        self._poll = self._make_poll()
        self.send(lambda: None)

    # For calls

    def start(self, call: GrpcCall) -> None:
        """Start a call and flush the pending output.

        If the server has closed the connection, that is detected before the request is written.
        """
        if self._reader is None and self._clock() - self.session.received_at > FRESH_SECONDS:
            self._read_available()
        with self.lock:
            self.http2.start(call)
            data = self._take()
        if data:
            self._write(data)

    def send(self, action: Callable[[], None]) -> None:
        """Run ``action`` under the lock, then flush the pending output."""
        with self.lock:
            action()
            data = self._take()
        if data:
            self._write(data)

    def end(self, call: GrpcCall, action: Callable[[], None]) -> None:
        """End a call from any thread by running ``action``, and wake the thread that waits."""
        self.send(action)
        if self._reader is call:  # type: ignore[comparison-overlap]
            self._interrupt()

    def await_settled(self, waiter: Waiter, deadline: float) -> bool:
        """Wait for a call's result. Return False if the deadline passes first."""
        while True:
            wake: Any = None
            has_signal = False
            with self.lock:
                if waiter.is_settled:
                    return True
                if self._reader is None:
                    self._reader = waiter
                else:
                    waiter.wake = wake = locked()
                    self._followers[waiter] = None
            try:
                if wake is None:
                    return self._read_until(waiter, deadline)
                left = max(deadline - self._clock(), 0.0)
                seconds = min(left, max_wait_seconds())
                if (
                    not resumable_wait(wake.release, wake.acquire, True, seconds)
                    and seconds == left
                ):
                    return False
            except SignalDeferred:
                has_signal = True
            finally:
                with self.lock:
                    self._leave(waiter, reads=wake is None)
            if has_signal:
                run_handlers()

    def _leave(self, waiter: Waiter, *, reads: bool) -> None:
        """Stop waiting, and promote a follower if there is no reader. Requires the lock."""
        if reads:
            self._reader = None
        else:
            waiter.wake = None
            del self._followers[waiter]
        if self._reader is None:
            if self._followers:
                release(next(iter(self._followers)).wake)
            elif self._unsent and self._watcher_events == POLLIN:
                self._interrupt()  # the reader may have consumed the watcher's interrupt
            if self._has_ended:
                self._close_if_unused()

    def _read_until(self, waiter: Waiter, deadline: float) -> bool:
        """Read for all threads until ``waiter`` has a result. Return False on timeout."""
        self._check_at = min(self._check_at, self._clock() + EARLY_PING_SECONDS)
        while not waiter.is_settled:
            now = self._clock()
            if now >= deadline:
                return False
            if now >= self._check_at:
                self._check_alive(now)
            until = min(deadline, self._check_at, now + max_wait_seconds())
            if resumable_wait(self._interrupt, self._poll.poll, _milliseconds(until - now)):
                self._read()
        return True

    def _read_available(self) -> None:
        """Read without blocking, unless another thread is the reader."""
        with self.lock:
            if self._reader is not None or self._has_ended:
                return
            self._reader = _IDLE_READER
        try:
            if self._poll.poll(0):
                self._read()
        finally:
            with self.lock:
                self._leave(_IDLE_READER, reads=True)

    # For the connection's background thread

    def watch(self) -> None:
        """Read while no caller does, until the connection ends or :meth:`unwatch` is called."""
        poll = self._make_poll()
        while True:
            with self.lock:
                if self._has_ended or not self._is_watched or sys.is_finalizing():
                    self._is_watched = False
                    self._watcher_wakes_at = math.inf
                    self._close_if_unused()
                    return
                is_busy = self._reader is not None
                self._watcher_events = self._events()
                poll.modify(self._socket, self._watcher_events)
            if is_busy:
                self._watcher_wakes_at = self._clock() + BUSY_SECONDS
                self._watcher_sleep.acquire(True, BUSY_SECONDS)
                continue
            now = self._clock()
            if now >= self._check_at:
                self._check_alive(now)
            self._watcher_wakes_at = self._check_at
            if poll.poll(_milliseconds(self._check_at - now)):
                self._read_available()

    def unwatch(self) -> None:
        """Stop :meth:`watch` but keep the connection open."""
        with self.lock:
            self._is_watched = False
            release(self._watcher_sleep)
            self._interrupt()

    # Shutdown

    def close(self, error: Exception | None = None) -> None:
        """Close the connection and fail its calls, after a best-effort GOAWAY."""
        with self.lock:
            if self._has_ended:
                return
            self._has_ended = True
            with suppress(Exception):  # the failure may be in the TLS layer
                self._unsent += self.session.closing_bytes(error)
            if not self._is_writing:
                with suppress(OSError):
                    self._socket.send(self._unsent)
            self.http2.end(CLOSED if error is None else lost(error))
            with suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
            release(self._watcher_sleep)
            self._interrupt()
            self._close_if_unused()

    def discard(self) -> None:
        """Close the descriptors without sending anything, which is safe in a forked child."""
        close_poll(self._poll)
        for each in (self._socket, self._woken, self._waker):
            each.close()

    def _lose(self, error: Exception) -> None:
        """Report the connection as lost, then fail its calls. Call this without the lock."""
        with self.lock:
            is_first, self._is_lost = not self._is_lost and not self._has_ended, True
            self.http2.take_no_more()
        if is_first:
            try:
                self._on_lost(lost(error))
            finally:
                self.close(error)

    def _close_if_unused(self) -> None:
        """Close the sockets once no thread uses them. Requires the lock."""
        is_used = self._is_writing or self._is_watched or self._reader is not None
        if self._has_ended and not is_used:
            self.discard()

    # Reading and writing, without the lock

    def _read(self) -> None:
        """Read and process the available input. Only the reader may call this."""
        try:
            data = self._socket.recv(READ_BYTES)
        except BlockingIOError:  # woken by _interrupt
            with suppress(BlockingIOError):
                self._woken.recv(READ_BYTES)
            self.send(lambda: None)
            return
        except OSError as error:
            self._lose(error)
            return
        if not data:
            self._lose(ConnectionError(SERVER_CLOSED))
            return
        try:
            with self.lock:
                self.session.receive(data)
                goaway = None if self._is_draining else self.http2.goaway
                self._is_draining = self.http2.goaway is not None
                if can_wait := self.http2.can_wait or self._can_wait_for_a_call():
                    self._check_at = min(
                        self._check_at, self.session.received_at + DEFERRED_FLUSH_SECONDS
                    )
                unsent = b"" if can_wait else self._take()
        except Exception as error:  # HTTP/2 or TLS error, or a bug: the calls fail with its message
            self._lose(error)
            return
        if unsent:
            self._write(unsent)
        if goaway is not None:
            self._on_goaway(goaway)

    def _can_wait_for_a_call(self) -> bool:
        """Return whether a ping acknowledgment can be deferred until the next call.

        If no call follows, the acknowledgment is delayed by at most ``BUSY_SECONDS``.
        """
        is_soon = self._watcher_wakes_at - self.session.received_at <= BUSY_SECONDS
        return is_soon and self.http2.can_wait_for_a_call

    def _take(self) -> bytes:
        """Claim the pending output, unless another thread is writing. Requires the lock."""
        if self._is_writing or self._has_ended:
            return b""
        data = self._unsent or self.session.take()
        self._is_writing = bool(data)
        return data

    def _write(self, data: bytes) -> None:
        """Write the output from :meth:`_take`, and anything that other threads send meanwhile.

        The reader writes the remainder if the socket's buffer fills up.
        """
        while data:
            try:
                sent = self._socket.send(data)
            except BlockingIOError:
                sent = 0
            except OSError:  # the next read reports the cause
                sent = len(data)
            with self.lock:
                self._is_writing = False
                was_blocked, self._unsent = bool(self._unsent), data[sent:]
                if was_blocked != bool(self._unsent):
                    self._await_writable(not was_blocked)
                has_more = was_blocked or not self.http2.outbox.is_empty
                data = self._take() if has_more and not self._unsent else b""
                if self._has_ended:
                    self._close_if_unused()

    def _await_writable(self, is_blocked: bool) -> None:
        """Start or stop polling the socket for writability. Requires the lock."""
        self.http2.outbox.writable = not is_blocked
        if not self._has_ended:
            self._poll.modify(self._socket, self._events())
            self._interrupt()

    def _events(self) -> int:
        return POLLIN | POLLOUT if self._unsent else POLLIN

    def _check_alive(self, now: float) -> None:
        """Ping a silent server, or fail the connection if the ping has timed out."""
        is_alive = True

        def check() -> None:
            nonlocal is_alive
            is_alive, self._check_at = self.session.check_alive(now)

        self.send(check)
        if not is_alive:
            self._lose(ConnectionError(f"{NO_RESPONSE} to a ping"))

    def _make_poll(self) -> Any:
        poll = new_poll()
        poll.register(self._socket, POLLIN)
        poll.register(self._woken, POLLIN)
        return poll

    def _interrupt(self) -> None:
        with suppress(OSError):
            self._waker.send(b"\0")


def lost(error: Exception | None) -> str:
    """Return the error message for calls on a lost connection."""
    return f"the connection was lost: {error}"


def release(lock: Any) -> None:
    """Release a lock that may be free already."""
    with suppress(RuntimeError):
        lock.release()


def _milliseconds(seconds: float) -> int:
    """Convert a timeout to milliseconds for ``poll``, rounding up."""
    return math.ceil(min(max(seconds, 0.0), MAX_WAIT_SECONDS) * 1000)
