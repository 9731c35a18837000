"""Timers for the blocking client."""

import threading
from collections.abc import Callable

from ...base import environment
from ..process.clock import clock_that_counts_sleep
from ..process.interrupts import join
from ..process.reentrancy import work
from ..process.threads import ClientThread, wait_seconds
from .callbacks import call_back


class Timers:
    """A scheduler for callbacks. Its thread runs only while a timer is pending."""

    def __init__(self, clock: Callable[[], float] = clock_that_counts_sleep) -> None:
        self._clock = clock
        self._environment = environment.current()
        self._changed = self._environment.new_condition()
        self._times: dict[Callable[[], None], float] = {}
        self._thread: threading.Thread | None = None
        """The most recent timer thread, which may have exited."""
        self._is_running = False
        """Whether a thread is serving the timers and will notice changes."""
        self._has_ended = False
        self._joiners = 0
        """The number of threads that are waiting in :meth:`join`."""

    def set(self, wake: Callable[[], None], moment: float | None) -> None:
        """Schedule ``wake`` for ``moment``, replacing its previous timer. None cancels the timer.

        Raises:
            RuntimeError: No thread can be started. The timer stays pending until a thread starts
                or :meth:`stand_in` is called.
        """
        with self._changed:
            if moment is None or self._has_ended or self._joiners:
                self._times.pop(wake, None)
            else:
                self._times[wake] = moment
                if not self._is_running:
                    thread = ClientThread(self._run, "timers", self._environment)
                    thread.start()  # blocks on the lock until this method returns
                    self._thread, self._is_running = thread, True
            self._changed.notify()

    def stand_in(self) -> None:
        """Serve the timers on a thread that is about to exit, if no timer thread is running."""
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
        """Ignore all future timers, and wait for the thread to exit.

        A call that was aborted by closing the client may still try to set a timer.
        """
        with self._changed:
            self._has_ended = True
        self.join()

    def join(self) -> None:
        """Cancel all timers, and wait for the thread to exit.

        Timers that are set during the wait are canceled too, because they would keep the thread
        alive. Later ones work as usual.
        """
        with self._changed:
            self._joiners += 1
        try:
            self.clear()
            thread = self._thread
            if thread is not None and thread is not threading.current_thread():
                join(thread)
        finally:
            with self._changed:
                self._joiners -= 1

    def _run(self) -> None:
        while (wake := self._next()) is not None:
            call_back(work, wake)  # a timer takes the client's locks, unlike other callbacks

    def _next(self) -> Callable[[], None] | None:
        """Wait until a timer is due and return its callback, or None if no timers remain."""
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
