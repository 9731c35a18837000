"""Threads that do the main thread's work, so that no signal handler can interrupt it halfway.

The main thread only puts a :class:`Job` into a queue and waits for its end, both in C. So a signal
handler finds it holding no lock: it may raise, or start another job.
"""

from __future__ import annotations

import threading
from _thread import allocate_lock, start_new_thread
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any, Final, ParamSpec, TypeVar

from . import reentrancy
from .threads import ClientThread

P = ParamSpec("P")
T = TypeVar("T")


class Interrupted(BaseException):
    """Raised in a job's wait after a signal handler has raised in the main thread."""


class _Here(threading.local):
    job: Job | None = None
    """The job of this thread."""


here: Final = _Here()


def _nothing() -> None:
    """The end of no wait."""


class Job:
    """A piece of work that can be interrupted where it waits.

    Another thread does it for the main thread, or it goes on in the background.
    """

    def __init__(self, work: Callable[[], Any], *, cancels_calls: bool = False) -> None:
        self.over: Final = locked()
        """Released when the job is done."""
        self.result: Any = None
        self.error: BaseException | None = None
        self.left = False
        """Whether it has to end at its next wait: nobody needs its result any more."""
        self.cancels_calls: Final = cancels_calls
        """Whether an interrupt also cancels a call that has a timeout, instead of awaiting it."""
        self._work = work
        self._context = copy_context()
        self._lock = allocate_lock()
        self._begun = False
        self._ended = threading.Event()
        self._was_told = False
        self._end_wait: Callable[[], object] | None = _nothing

    def carry_out(self) -> None:
        """Do the work, on this thread."""
        if not self._begins():
            return
        here.job = self
        try:
            self.result = reentrancy.work(partial(self._context.run, self._work))
        except BaseException as error:
            self.error = error
        finally:
            here.job = None
            self._ended.set()

    def wait(
        self,
        end: Callable[[], object] | None,
        function: Callable[P, T],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Wait within the job; see :func:`.interrupts.wait`."""
        if self._was_told:  # then this is part of the clean-up
            return function(*args, **kwargs)
        self._end_wait = end
        try:
            self._check()
            try:
                return function(*args, **kwargs)
            finally:
                self._check()  # also instead of the error that a cancelled call raises
        finally:
            self._end_wait = _nothing

    def _check(self) -> None:
        if self.left:
            self._was_told = True
            raise Interrupted

    def interrupt(self) -> bool:
        """End its present wait, or else its next one; False: it cannot be ended."""
        self.left = True
        end_wait = self._end_wait
        if end_wait is None:
            return False
        with suppress(RuntimeError):  # the lock was released already
            end_wait()
        return True

    def end(self, undo: Callable[[Any], object] | None) -> None:
        """End the job and clean up after it; this is a job of its own.

        What cannot be interrupted goes on until it ends, and is not waited for.
        """
        if self._begins():
            return
        if not self._ended.is_set():
            if not self.interrupt():
                return
            assert here.job is not None
            here.job.wait(self._ended.set, self._ended.wait)  # another signal may interrupt it
        if undo is not None and self.error is None:
            undo(self.result)

    def _begins(self) -> bool:
        with self._lock:
            begins, self._begun = not self._begun, True
            return begins


class Helpers:
    """Threads that wait for jobs; always one more than there are jobs, so that none has to wait.

    Raises RuntimeError when no thread can be started, as while Python exits.
    """

    def __init__(self) -> None:
        self._jobs: SimpleQueue[Job | None] = SimpleQueue()
        self._lock = allocate_lock()
        self._idle: set[threading.Thread] = set()
        start_new_thread(self._begin, ())  # an interrupt could leave Thread.start half done

    def take(self, job: Job) -> None:
        """Have a thread do a job."""
        self._jobs.put(job)

    def dismiss(self) -> None:
        """End the idle threads. Those with a job end after it, and are not waited for."""
        self._jobs.put(None)
        for thread in list(self._idle):
            with suppress(RuntimeError):  # not started yet
                thread.join()

    def _begin(self) -> None:
        if not self._add():
            self._serve()

    def _add(self) -> bool:
        """Start another thread; return False if that is not possible."""
        thread = ClientThread(self._serve, "main")
        with self._lock:
            self._idle.add(thread)
        try:
            thread.start()
        except RuntimeError:
            with self._lock:
                self._idle.discard(thread)
            return False
        return True

    def _serve(self) -> None:
        me = threading.current_thread()
        while (job := self._jobs.get()) is not None:
            with self._lock:
                self._idle.discard(me)
                is_last = not self._idle
            if is_last:
                self._add()
            job.carry_out()
            with self._lock:
                self._idle.add(me)
            job.over.release()
            del job
        self._jobs.put(None)  # for the next thread


def locked() -> Any:
    """Return a new lock that is taken."""
    lock = allocate_lock()
    lock.acquire()
    return lock
