"""Synchronization primitives for threads. async_waiting.py has the same interface for tasks.

A signal handler that raises (Ctrl-C, ``sys.exit``) can safely interrupt these waits. See
interrupts.py.
"""

import math
import sys
import threading
import time
from _thread import get_ident
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import update_wrapper
from inspect import iscoroutine
from types import TracebackType
from typing import Any

from ...base import environment
from .. import arguments
from ..errors import InvalidArgument
from ..process import reentrancy, signals
from ..process.clock import monotonic
from ..process.interrupts import SIGNAL_POLL_SECONDS, max_wait_seconds, wait
from ..process.interrupts import postponable as postponable
from ..process.interrupts import shielded as shielded
from ..process.interrupts import undone_by as undone_by
from ..process.jobs import Job, locked
from ..process.shared_work import Latch
from ..process.threads import ClientThread
from . import callbacks
from .flow import GRACE_SECONDS


def sleep(seconds: float) -> None:
    """Sleep interruptibly."""
    reentrancy.flush_deferred_logs()  # a call may keep failing and sleeping for hours
    _acquire(locked(), seconds)


def await_latch(latch: Latch, seconds: float) -> bool:
    """Wait interruptibly until a latch is set. Return False on timeout."""
    lock = locked()
    latch.when_set(lock.release)
    if seconds == math.inf and max_wait_seconds() > SIGNAL_POLL_SECONDS:
        return bool(wait(lock.release, lock.acquire))  # saves the kernel a timer
    return _acquire(lock, seconds)


def running() -> object:
    """Return the current thread."""
    return threading.current_thread()


def may_be_working(runner: object) -> bool:
    """Return whether a result of :func:`running` is another thread that has not ended.

    For the handler of ``close_on_signal``, the thread that it has interrupted is another thread.
    """
    if runner is running():
        return signals.is_in_handler.get()
    return runner in threading.enumerate()


def can_wait() -> bool:
    """Return whether the caller may take the client's locks and wait for other threads.

    It may not in a re-entrant call (reentrancy.py) or during interpreter shutdown.
    """
    if sys.is_finalizing() or reentrancy.here.depth:
        return False
    return not reentrancy.is_reentrant(get_ident(), 1)


def _acquire(lock: Any, seconds: float) -> bool:
    """Wait until another thread releases the lock. Return False on timeout."""
    if sys.is_finalizing() and seconds < threading.TIMEOUT_MAX:
        time.sleep(max(seconds, 0))  # no other thread runs, so Python 3.15 rejects a lock wait
        return False
    longest = max_wait_seconds()
    while seconds > longest:
        started = monotonic()
        if wait(lock.release, lock.acquire, timeout=longest):
            return True
        seconds -= monotonic() - started
    got: bool = wait(lock.release, lock.acquire, timeout=max(seconds, 0))
    return got


class Condition:
    """A threading.Condition whose lock is released properly when a signal handler raises."""

    def __init__(self, lock: threading.Lock | None = None) -> None:
        self._lock = lock or environment.new_lock()
        self._waiting: deque[Any] = deque()

    def __enter__(self) -> None:
        self._lock.acquire()
        reentrancy.here.conditions += 1

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        reentrancy.here.conditions -= 1
        self._lock.release()

    def wait(self, seconds: float = math.inf) -> bool:
        """Release the lock and wait for a notification. Return False on timeout."""
        notified = locked()
        self._waiting.append(notified)
        self.__exit__(None, None, None)
        try:
            return _acquire(notified, seconds)
        finally:
            self.__enter__()
            with suppress(ValueError):
                self._waiting.remove(notified)

    def notify_all(self) -> None:
        """Wake all waiting threads."""
        while self._waiting:
            with suppress(RuntimeError):  # its wait was interrupted
                self._waiting.popleft().release()


class Event:
    """A threading.Event that stays usable after a signal handler interrupts it."""

    def __init__(self) -> None:
        self._changed = Condition()
        self._is_set = False

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        with self._changed:
            self._is_set = True
            self._changed.notify_all()

    def wait(self, seconds: float = math.inf) -> bool:
        """Wait until the event is set. Return False on timeout."""
        with self._changed:
            return self._is_set or self._changed.wait(seconds)


def run_until[T](ended: Callable[[], object], work: Callable[[], T]) -> T | None:
    """Run ``work``. Threads cannot be canceled, so the work itself must check when to stop."""
    return work()


def run_to_completion[T](work: Callable[[], T], *, also_on_signal: bool = False) -> T:
    """Run a write. See async_waiting.py.

    By default an interrupt aborts the write. With ``also_on_signal`` the write runs on another
    thread, where it gets a grace period.
    """
    if not also_on_signal:
        return work()
    job, ended = Job(work), Event()

    def run() -> None:
        job.run()
        ended.set()

    try:
        ClientThread(run, "write").start()
    except RuntimeError:  # no thread can start
        return work()
    try:
        ended.wait()
    except BaseException:
        ended.wait(GRACE_SECONDS)
        raise
    if job.error is not None:
        raise job.error
    result: T = job.result
    return result


def cleanup[**P, T](work: Callable[P, T]) -> Callable[P, T]:
    """Mark a function that anyio cancel scopes must not interrupt. This is a no-op for threads."""
    return work


def check_callback[T](field: str, function: T) -> T:
    """Validate an application function for :func:`call`. Raises InvalidArgument."""
    return arguments.callback(field, function, can_await=False)


@reentrancy.reentrancy_safe
def call[**P](function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
    """Call an application function. Raise InvalidArgument if it returns a coroutine."""
    result = function(*args, **kwargs)
    if iscoroutine(result):
        result.close()
        raise InvalidArgument(f"an async function requires AsyncClient; got {function!r}")
    return result


def check_not_canceled() -> None:
    """Do nothing, because threads cannot be canceled."""


def result_of[**P](function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
    """Call an application function. Return its result, or the exception that it raised."""
    try:
        return call(function, *args, **kwargs)
    except (Exception, SystemExit) as error:  # SystemExit cannot exit the process from this thread
        return error


def call_back[T](function: Callable[[T], object], argument: T) -> None:
    """Call an application function. Exceptions go to ``threading.excepthook``."""
    callbacks.call_back(call, function, argument)


def run_blocking[**P, T](function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Call a blocking function directly."""
    return function(*args, **kwargs)


def closes[**P](work: Callable[P, None]) -> Callable[P, None]:
    """Shield a client's ``close`` method.

    At interpreter shutdown the other threads have already stopped, so closing only revokes leases.
    """
    shielded_work = postponable(work)

    def method(*args: P.args, **kwargs: P.kwargs) -> None:
        client: Any = args[0]
        if (owner := client._bound_core.runtime.environment).has_ended:
            return
        if sys.is_finalizing():
            client._bound_core.revoke_held()
            return
        with environment.cleaning_up(owner):
            shielded_work(*args, **kwargs)

    return update_wrapper(method, work)
