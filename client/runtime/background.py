"""Background work on a thread. async_background.py has the same interface for tasks."""

import threading
from collections.abc import Callable
from typing import Final, TypeAlias

from ...base.ordered_set import OrderedSet
from ..process.clock import monotonic
from ..process.interrupts import join
from ..process.jobs import Job
from ..process.threads import ClientThread
from .callbacks import report

Work: TypeAlias = Callable[[], None]

STOP_SECONDS: Final = 4.0
"""The maximum wait for a thread to stop. An application callback may be blocking it."""


class Background:
    """A thread that runs until it finishes, is stopped, or the client is closed."""

    def __init__(self, work: Work, running: OrderedSet[Background]) -> None:
        self._work = work
        self._running = running
        self._is_interrupted = False
        self.is_ending = False
        """Whether the work has stopped itself, e.g. from a callback. It ends once that returns."""
        self._job = Job(self._run)
        self._thread = ClientThread(self._job.run, "background")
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
        """Whether the current thread is this background thread."""
        return self._thread is threading.current_thread()

    def interrupt(self) -> None:
        """Abort the work at its current wait. Repeated calls do not interrupt its cleanup."""
        if self.is_caller:
            self.is_ending = True
        # In a forked child, the thread is not alive and its wait belongs to the parent
        elif not self._is_interrupted and (self._thread.is_starting or self._thread.is_alive()):
            self._is_interrupted = True
            self._job.interrupt()

    def stop(self, seconds: float = STOP_SECONDS) -> None:
        """Interrupt the work and wait for it to end. The work never waits for itself."""
        self.interrupt()
        if not self.is_caller:
            join(self._thread, seconds)


def stop_all(running: OrderedSet[Background], seconds: float) -> bool:
    """Stop all background work, waiting up to ``seconds``. Return whether there was any."""
    stopping = list(running)
    deadline = monotonic() + seconds
    for each in stopping:
        each.interrupt()
    for each in stopping:
        each.stop(max(deadline - monotonic(), 0.0))
    return bool(stopping)
