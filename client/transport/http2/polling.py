"""Socket polling, with a fallback for eventlet, which removes ``select.poll``."""

import os
import select
import socket
from typing import Any

from ....base import environment
from ...platforms import POLLIN, POLLOUT


def new_poll() -> Any:
    """Return a ``select.poll`` object, or a :class:`SelectPoll` if that is unavailable."""
    return environment.current().new_poll() or SelectPoll()


def close_poll(poll: Any) -> None:
    """Release an object returned by :func:`new_poll`."""
    if isinstance(poll, SelectPoll):
        poll.close()


class SelectPoll:
    """A subset of ``poll`` implemented with ``select``.

    eventlet allows only one green thread to wait on a descriptor, so each instance duplicates it.
    """

    def __init__(self) -> None:
        self._own: dict[socket.socket, int] = {}
        self._events: dict[int, int] = {}

    def register(self, waited: socket.socket, events: int) -> None:
        """Start polling a socket."""
        self._own[waited] = own = os.dup(waited.fileno())
        self._events[own] = events

    def modify(self, waited: socket.socket, events: int) -> None:
        """Change the events to poll a socket for."""
        self._events[self._own[waited]] = events

    def poll(self, milliseconds: float) -> list[int]:
        """Return the ready descriptors, or an empty list on timeout."""
        reads = [own for own, events in self._events.items() if events & POLLIN]
        writes = [own for own, events in self._events.items() if events & POLLOUT]
        readable, writable, _ = select.select(reads, writes, (), milliseconds / 1000)
        return [*readable, *writable]

    def close(self) -> None:
        """Close the duplicated descriptors."""
        self._own.clear()
        while self._events:
            os.close(self._events.popitem()[0])

    __del__ = close
