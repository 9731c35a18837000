"""Timers for the blocking client."""

from __future__ import annotations

import threading
from collections.abc import Callable

from .callbacks import call_back
from .clock import clock_that_counts_sleep
from .interrupts import wait
from .threads import ClientThread, wait_seconds


class Timers:
    """Calls functions at given times, on a thread that lives while any are set."""

    def __init__(self, clock: Callable[[], float] = clock_that_counts_sleep) -> None:
        self._clock = clock
        self._changed = threading.Condition()
        self._times: dict[Callable[[], None], float] = {}
        self._thread: threading.Thread | None = None
        """The latest; it may have ended."""
        self._is_running = False
        """Whether it will look at the times again."""
        self._has_ended = False

    def set(self, wake: Callable[[], None], moment: float | None) -> None:
        """Call ``wake`` at that moment, and not at its earlier one; None: not at all.

        Raises RuntimeError if no thread can be started. Then it is called once there is one, or
        by a :meth:`stand_in`.
        """
        with self._changed:
            if moment is None or self._has_ended:
                self._times.pop(wake, None)
            else:
                self._times[wake] = moment
                if not self._is_running:
                    thread = ClientThread(self._run, "timers")
                    thread.start()  # it first waits for the lock
                    self._thread, self._is_running = thread, True
            self._changed.notify()

    def stand_in(self) -> None:
        """Serve the timers on this thread, which would end now, if no other does."""
        with self._changed:
            if self._is_running or not self._times:
                return
            self._thread, self._is_running = threading.current_thread(), True
        self._run()

    def clear(self) -> None:
        """Cancel all timers, which ends the thread."""
        with self._changed:
            self._times.clear()
            self._changed.notify()

    def end(self) -> None:
        """Set no timers from now on, and wait for the thread to end.

        A call that closing has ended may still want to set one.
        """
        with self._changed:
            self._has_ended = True
        self.join()

    def join(self) -> None:
        """Cancel all timers, and wait for the thread to end."""
        self.clear()
        thread = self._thread
        if thread is not None and thread is not threading.current_thread():
            wait(None, thread.join)

    def _run(self) -> None:
        while (wake := self._next()) is not None:
            call_back(wake)

    def _next(self) -> Callable[[], None] | None:
        """Wait for the next timer; None when there are no more."""
        with self._changed:
            while self._times:
                wake = min(self._times, key=self._times.__getitem__)
                left = self._times[wake] - self._clock()
                if left <= 0:
                    del self._times[wake]
                    return wake
                self._changed.wait(wait_seconds(left))
            self._is_running = False
            return None
