"""Work on a background thread that another thread can interrupt while it waits."""

import threading
from _thread import allocate_lock
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any, Final

from ...base import environment
from . import reentrancy


class Interrupted(BaseException):
    """The end of a wait whose job was interrupted, or during which a signal handler raised."""


class _ThreadState(threading.local):
    job: Job | None = None
    """The job that this thread is running."""


here: Final = _ThreadState()


def _nothing() -> None:
    """Do nothing. This is the abort callback of a job that is not waiting."""


class Job:
    """A unit of work that can be interrupted while it waits."""

    def __init__(self, work: Callable[[], Any]) -> None:
        self.done: Final = locked()
        """Released when the job is done."""
        self.result: Any = None
        self.error: BaseException | None = None
        self.abandoned = False
        """Whether the result is no longer needed, so that the job must abort at its next wait."""
        self._work = work
        self.context: Final = copy_context()
        self._was_interrupted = False
        self._end_wait: Callable[[], object] | None = _nothing

    def run(self) -> None:
        """Run the job on the current thread."""
        here.job = self
        try:
            self.result = reentrancy.work(partial(self.context.run, self._work))
        except BaseException as error:
            self.error = error
        finally:
            here.job = None

    def wait[**P, T](
        self,
        end: Callable[[], object] | None,
        function: Callable[P, T],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Block interruptibly inside the job. See :func:`.interrupts.wait`."""
        if self._was_interrupted:  # this wait is part of the cleanup
            return function(*args, **kwargs)
        self._end_wait = end
        try:
            self._check()
            try:
                return function(*args, **kwargs)
            finally:
                self._check()  # also replaces the error that a canceled call raises
        finally:
            self._end_wait = _nothing

    def _check(self) -> None:
        if self.abandoned:
            self._was_interrupted = True
            raise Interrupted

    def interrupt(self) -> bool:
        """Abort the current or next wait. Return False if the current wait cannot be aborted."""
        self.abandoned = True
        end_wait = self._end_wait
        if end_wait is None:
            return False
        with suppress(RuntimeError):  # the lock was already released
            end_wait()
        return True


def locked() -> Any:
    """Return a new lock that is already acquired."""
    lock = environment.new_lock() if environment.simulations else allocate_lock()
    lock.acquire()
    return lock
