"""Non-blocking sockets and ``poll`` for simulated threads."""

import errno
import os
from copy import copy
from selectors import EVENT_READ, SelectorKey
from typing import Any, Final, Self, TypeAlias

from .loop import Process
from .sockets import StreamSocket, Tcp
from .threads import Scheduler, Waiters

_PARTIAL_CHANCE: Final = 0.03
"""The chance that a write or read transfers fewer bytes than it could, as POSIX allows."""


class PolledSocket:
    """A non-blocking TCP socket with a limited send buffer."""

    def __init__(self, scheduler: Scheduler, tcp: Tcp, process: Process) -> None:
        self.waiters = Waiters()
        self._scheduler = scheduler
        self._socket = inner = StreamSocket(tcp, process)
        self._unread = b""
        self._is_connecting = True
        inner.on_event = self._on_event
        self.setblocking, self.setsockopt = inner.setblocking, inner.setsockopt
        self.connect, self.shutdown, self.close = inner.connect, inner.shutdown, inner.close

    def _on_event(self) -> None:
        self._is_connecting = False
        self.waiters.wake()

    @property
    def is_readable(self) -> bool:
        return bool(self._unread) or self._socket.is_readable

    @property
    def is_writable(self) -> bool:
        inner = self._socket
        return not self._is_connecting and bool(inner.error or inner.outgoing.free_bytes)

    def getsockopt(self, *_: object) -> int | None:
        """Return ``SO_ERROR``."""
        return self._socket.error.errno if self._socket.error else 0

    def send(self, data: bytes) -> int:
        self._scheduler.preempt()
        # A finalizer may send after the simulation has ended
        if self._socket.error or self._socket.outgoing.link.loop.is_closed():
            raise BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE))
        pipe = self._socket.outgoing
        if not pipe.free_bytes:
            raise BlockingIOError
        size = self._shortened(min(len(data), pipe.free_bytes))
        pipe.on_progress = None
        self._socket.send(bytes(data[:size]))
        if not pipe.free_bytes:
            pipe.on_progress = self.waiters.wake
        return size

    def recv(self, size: int) -> bytes:
        self._scheduler.preempt()
        data = self._unread or self._socket.read()
        if not data and not self._socket.at_eof:
            raise copy(self._socket.error) or BlockingIOError()
        size = self._shortened(min(len(data), size))
        self._unread = data[size:]
        return data[:size]

    def _shortened(self, size: int) -> int:
        random = self._scheduler.random
        return random.randrange(1, size) if size > 1 and random.random() < _PARTIAL_CHANCE else size


class Waker:
    """Both ends of a socket pair that only interrupts ``poll``."""

    is_writable = True

    def __init__(self, scheduler: Scheduler) -> None:
        self.waiters = Waiters()
        self.is_readable = False
        self._scheduler = scheduler

    def send(self, data: bytes) -> int:
        self._scheduler.preempt()
        self.is_readable = True
        self.waiters.wake()
        return len(data)

    def recv(self, size: int) -> bytes:
        self._scheduler.preempt()
        if not self.is_readable:
            raise BlockingIOError
        self.is_readable = False
        return b"\0"

    def setblocking(self, flag: bool) -> None:
        """Do nothing, because no method blocks."""

    def close(self) -> None:
        """Do nothing, because there is no descriptor."""


Pollable: TypeAlias = PolledSocket | Waker


class Poll:
    """A ``select.poll`` object and a selector. For both, 1 means readable, and others writable."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._keys: dict[Pollable, SelectorKey] = {}

    def register(self, polled: Any, events: int, data: object = None) -> None:
        self._keys[polled] = SelectorKey(polled, -1, events, data)

    modify = register

    def unregister(self, polled: Pollable) -> None:
        del self._keys[polled]

    def select(self, seconds: float) -> list[tuple[SelectorKey, int]]:
        self._scheduler.preempt()
        keys = self._keys.copy()  # as in poll(2), a later change does not affect this call

        def ready() -> list[tuple[SelectorKey, int]]:
            return [
                (key, key.events)
                for polled, key in keys.items()
                if (key.events & EVENT_READ and polled.is_readable)
                or (key.events & ~EVENT_READ and polled.is_writable)
            ]

        is_ready = self._scheduler.wait(ready, [polled.waiters for polled in keys], seconds)
        return ready() if is_ready else []

    def poll(self, milliseconds: float) -> list[tuple[SelectorKey, int]]:
        return self.select(milliseconds / 1000)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._keys.clear()
