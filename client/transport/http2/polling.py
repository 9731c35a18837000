"""Waits for sockets, also where eventlet has taken ``poll`` out of the module ``select``."""

from __future__ import annotations

import os
import select
import socket
from typing import Any


def new_poll() -> Any:
    """Return a ``select.poll`` object, or one with as much of it as is needed here."""
    return select.poll() if hasattr(select, "poll") else SelectPoll()


def close_poll(poll: Any) -> None:
    """Let go of what :func:`new_poll` has returned."""
    if isinstance(poll, SelectPoll):
        poll.close()


class SelectPoll:
    """``poll`` made of ``select``.

    eventlet lets only one green thread wait for a file descriptor, so each object has its own.
    """

    def __init__(self) -> None:
        self._own: dict[socket.socket, int] = {}
        self._events: dict[int, int] = {}

    def register(self, waited: socket.socket, events: int) -> None:
        """Wait for a socket from now on."""
        self._own[waited] = own = os.dup(waited.fileno())
        self._events[own] = events

    def modify(self, waited: socket.socket, events: int) -> None:
        """Wait for other events of a socket."""
        self._events[self._own[waited]] = events

    def poll(self, milliseconds: float) -> list[int]:
        """Return the descriptors that are ready; none when time is up."""
        reads = [own for own, events in self._events.items() if events & select.POLLIN]
        writes = [own for own, events in self._events.items() if events & select.POLLOUT]
        readable, writable, _ = select.select(reads, writes, (), milliseconds / 1000)
        return [*readable, *writable]

    def close(self) -> None:
        """Close its descriptors."""
        self._own.clear()
        while self._events:
            os.close(self._events.popitem()[0])

    __del__ = close
