"""Reusable threads of the blocking client.

``ThreadPoolExecutor`` does not fit. It rejects work once the main thread has returned, and a hung
request would keep the interpreter from exiting.
"""

import sys
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, TypeAlias

from ...base import environment
from ..process.jobs import locked
from .callbacks import report

Work: TypeAlias = Callable[[], None]

IDLE_SECONDS: Final = 60.0
"""The time after which an unused thread exits."""


def _nothing() -> None:
    """Do nothing."""


class Workers:
    """A pool whose threads start on demand. Thread-safe.

    Args:
        in_background: Runs a function on a new thread, or raises RuntimeError.
        is_reserved: Returns whether the last thread must stay although it is idle.
    """

    def __init__(
        self,
        in_background: Callable[[Work], None],
        is_reserved: Callable[[], bool] = bool,
    ) -> None:
        self._in_background = in_background
        self._is_reserved = is_reserved
        self._lock = environment.new_lock()
        self._queue: deque[tuple[Work, Work]] = deque()
        self._idle: list[Any] = []
        """The lock that each idle thread sleeps on, most recently used last."""
        self._threads = 0
        self._is_closed = False

    def start(self, work: Work, notify: Work = _nothing) -> None:
        """Start work at once, or raise RuntimeError if there is no thread for it.

        ``notify`` is called once the thread is free again, so a caller's next work reuses it.
        """
        with self._lock:
            self._wake_or_add()
            self._queue.append((work, notify))

    def enqueue(self, work: Work) -> None:
        """Like :meth:`start`, but wait for a busy thread if no other can be started."""
        with self._lock:
            try:
                self._wake_or_add()
            except RuntimeError:
                if not self._threads:
                    raise
            self._queue.append((work, _nothing))

    def reserve(self) -> None:
        """Start the first thread now, because that may be impossible when work arrives."""
        with self._lock, suppress(RuntimeError, MemoryError):
            if not self._threads:
                self._wake_or_add()

    def close(self) -> None:
        """Let every thread exit as soon as it is idle. Later work still runs."""
        with self._lock:
            self._is_closed = True
            while self._idle:
                self._idle.pop().release()

    def _wake_or_add(self) -> None:
        if self._idle:
            self._idle.pop().release()
        elif sys.is_finalizing():
            raise RuntimeError("cannot start a thread during interpreter shutdown")
        else:
            self._in_background(self._serve)
            self._threads += 1

    def _serve(self) -> None:
        wake = locked()
        while self._drain(wake):
            while not wake.acquire(timeout=IDLE_SECONDS):
                with self._lock:
                    if wake in self._idle and (self._threads > 1 or not self._is_reserved()):
                        self._idle.remove(wake)
                        self._threads -= 1
                        return

    def _drain(self, wake: Any) -> bool:
        """Run the queued work. Return True if this thread is then idle, or False to end it."""
        notify: Work = _nothing
        while True:
            with self._lock:
                stays = not self._is_closed
                item = self._queue.popleft() if self._queue else None
                if item is None and stays:
                    self._idle.append(wake)
                elif item is None:
                    self._threads -= 1
            notify()
            if item is None:
                return stays
            work, notify = item
            try:
                work()
            except BaseException as error:  # the pool still counts on this thread
                report(error)
