"""A queue for events that come from signal handlers and from other threads."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from typing import Generic, TypeVar

T = TypeVar("T")


class Inbox(Generic[T]):
    """A queue with one reader, whose ``put`` is safe in a signal handler.

    ``queue.SimpleQueue`` is too. But before Python 3.13, its ``get`` blocks forever if a signal
    interrupts it and the timeout passes before it resumes, as can happen on a busy machine.
    """

    def __init__(self) -> None:
        self._items: deque[T] = deque()
        self._wakeup = threading.Lock()
        """Unlocked if an item has been added since the last wait."""
        self._wakeup.acquire()

    def put(self, item: T) -> None:
        self._items.append(item)
        with suppress(RuntimeError):  # an earlier item has unlocked it
            self._wakeup.release()

    def take(self, timeout_seconds: float) -> Iterator[T]:
        """Wait for an item or the timeout, and then yield all items. There may be none."""
        self._wakeup.acquire(timeout=timeout_seconds)
        while self._items:
            yield self._items.popleft()
