"""Helper threads that run the main thread's work out of reach of signal handlers.

The main thread only enqueues a :class:`Job` and waits for it to finish, and both steps run in C. A
signal handler therefore never runs while a lock is held, and can safely raise or start another job.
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


class _ThreadState(threading.local):
    job: Job | None = None
    """The job that this thread is running."""


here: Final = _ThreadState()


def _nothing() -> None:
    """Do nothing. This is the abort callback of a job that is not waiting."""


class Job:
    """A unit of work that can be interrupted while it waits.

    A job runs on a helper thread on behalf of the main thread, or on a background thread.
    """

    def __init__(self, work: Callable[[], Any], *, cancels_calls: bool = False) -> None:
        self.done: Final = locked()
        """Released when the job is done."""
        self.result: Any = None
        self.error: BaseException | None = None
        self.abandoned = False
        """Whether the result is no longer needed, so that the job must abort at its next wait."""
        self.cancels_calls: Final = cancels_calls
        """Whether an interrupt also cancels an RPC that has a timeout, instead of awaiting it."""
        self._work = work
        self._context = copy_context()
        self._lock = allocate_lock()
        self._begun = False
        self._ended = threading.Event()
        self._was_interrupted = False
        self._end_wait: Callable[[], object] | None = _nothing

    def run(self) -> None:
        """Run the job on the current thread."""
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

    def end(self, undo: Callable[[Any], object] | None) -> None:
        """Abort the job and roll back its result. This method must run as a separate job.

        A job that cannot be interrupted is left to finish in the background.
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


class HelperPool:
    """A thread pool that always keeps a spare thread, so that a new job never has to wait.

    Raises:
        RuntimeError: No thread can be started, as at interpreter shutdown.
    """

    def __init__(self) -> None:
        self._jobs: SimpleQueue[Job | None] = SimpleQueue()
        self._lock = allocate_lock()
        self._idle: set[threading.Thread] = set()
        start_new_thread(self._begin, ())  # an interrupt could leave Thread.start half done

    def take(self, job: Job) -> None:
        """Submit a job to the pool."""
        self._jobs.put(job)

    def shutdown(self) -> None:
        """Stop and join the idle threads. Busy threads exit after their job, and are not joined."""
        self._jobs.put(None)
        for thread in list(self._idle):
            thread.join()

    def _begin(self) -> None:
        if not self._add():
            self._serve()

    def _add(self) -> bool:
        """Start another thread. Return False if that is not possible."""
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
            job.run()
            with self._lock:
                self._idle.add(me)
            job.done.release()
            del job
        self._jobs.put(None)  # pass the stop sentinel to the next thread


def locked() -> Any:
    """Return a new lock that is already acquired."""
    lock = allocate_lock()
    lock.acquire()
    return lock
