"""Work in the background, on a thread. aio/drivers/background.py has the same names, for tasks."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Final, TypeAlias

from . import uwsgi
from .callbacks import report
from .clock import monotonic
from .helper_threads import Job
from .interrupts import wait
from .threads import ClientThread, wait_seconds

Work: TypeAlias = Callable[[], None]

STOP_SECONDS: Final = 4.0
"""How long to wait for a thread that does not end, because a callback of the program blocks it."""


class Background:
    """Work that goes on until it ends, is stopped, or the client is closed."""

    def __init__(self, work: Work, running: set[Background]) -> None:
        uwsgi.check_threads()
        self._work = work
        self._running = running
        self._is_interrupted = False
        self.is_ending = False
        """Whether it has stopped itself, e.g. in a callback; then it ends when that is over."""
        self._job = Job(self._run, cancels_calls=True)
        self._thread = ClientThread(self._job.carry_out, "background")
        running.add(self)
        try:
            self._thread.start()
        except BaseException:
            running.discard(self)
            raise

    def _run(self) -> None:
        try:
            self._work()
        except Exception as error:
            report(error)
        finally:
            self._running.discard(self)

    @property
    def is_caller(self) -> bool:
        """Whether this work itself is running."""
        return self._thread is threading.current_thread()

    def interrupt(self) -> None:
        """Interrupt it where it waits; its clean-up goes on, also when this is called again."""
        if self.is_caller:
            self.is_ending = True
        elif not self._is_interrupted and self._thread.is_alive():  # in a forked child it is not
            self._is_interrupted = True
            self._job.interrupt()

    def stop(self, seconds: float = STOP_SECONDS) -> None:
        """Interrupt it, and wait for it to end, unless it is what calls this."""
        self.interrupt()
        if not self.is_caller:
            wait(None, self._thread.join, wait_seconds(seconds))


def stop_all(running: set[Background], seconds: float) -> bool:
    """Stop everything that a client does in the background; return whether there was anything.

    ``seconds``: how long to wait for it to end.
    """
    stopping = list(running)
    deadline = monotonic() + seconds
    for each in stopping:
        each.interrupt()
    for each in stopping:
        each.stop(max(deadline - monotonic(), 0.0))
    return bool(stopping)
