"""How threads wait for each other. aio/drivers/waiting.py has the same names, for tasks.

A signal handler that raises (Ctrl-C, ``sys.exit``) can interrupt these waits without harm; see
interrupts.py.
"""

from __future__ import annotations

import math
import sys
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import update_wrapper
from inspect import iscoroutine
from types import TracebackType
from typing import Any, ParamSpec, TypeVar

from ..errors import InvalidArgument
from . import callbacks, reentrancy
from .helper_threads import locked
from .interrupts import postponable as postponable
from .interrupts import rest, wait
from .interrupts import shielded as shielded
from .interrupts import undone_by as undone_by

P = ParamSpec("P")
T = TypeVar("T")


def sleep(seconds: float) -> None:
    """Sleep, unless a signal handler raises."""
    _acquire(locked(), seconds)


def running() -> object:
    """Return the thread that calls this; not within :func:`shielded`, where it may be a helper."""
    return threading.current_thread()


def _acquire(lock: Any, seconds: float) -> bool:
    """Wait until another thread releases a lock; return False when time is up."""
    timeout = min(max(seconds, 0), threading.TIMEOUT_MAX)
    got: bool = wait(lock.release, lock.acquire, timeout=timeout)
    return got


class Condition:
    """A threading.Condition whose lock is released properly when a signal handler raises."""

    def __init__(self, lock: threading.Lock | None = None) -> None:
        self._lock = lock or threading.Lock()
        self._waiting: deque[Any] = deque()

    def __enter__(self) -> None:
        self._lock.acquire()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._lock.release()

    def wait(self, seconds: float = math.inf) -> bool:
        """Release the lock until notified; return False when time is up."""
        notified = locked()
        self._waiting.append(notified)
        self._lock.release()
        try:
            return _acquire(notified, seconds)
        finally:
            self._lock.acquire()
            with suppress(ValueError):
                self._waiting.remove(notified)

    def notify_all(self) -> None:
        """Let all waiting threads go on."""
        while self._waiting:
            with suppress(RuntimeError):  # its wait was interrupted
                self._waiting.popleft().release()


class Event:
    """A threading.Event that works after a signal handler has interrupted it."""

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
        """Wait until it is set; return False when time is up."""
        with self._changed:
            return self._is_set or self._changed.wait(seconds)


def run_until(ended: Callable[[], object], work: Callable[[], T]) -> T | None:
    """Do some work; it has to find out for itself that it should end."""
    return work()


@reentrancy.reentrancy_safe
def call(function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
    """Call a function of the program's. Raises InvalidArgument if it is async."""
    result = function(*args, **kwargs)
    if iscoroutine(result):
        result.close()
        raise InvalidArgument(f"an async function needs an AsyncClient: {function!r}")
    return result


def result_of(function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
    """Call a function of the program's; return its result, or the exception that it has raised."""
    try:
        return call(function, *args, **kwargs)
    except (Exception, SystemExit) as error:  # this is no thread that could end the process
        return error


def call_back(function: Callable[[T], object], argument: T) -> None:
    """Call a function of the program's; exceptions go to threading.excepthook."""
    callbacks.call_back(call, function, argument)


def run_blocking(function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Call a function that blocks."""
    return function(*args, **kwargs)


def closes(work: Callable[P, None]) -> Callable[P, None]:
    """Shield a client's close, and end the threads that shielding has started.

    When Python ends, threads have stopped wherever they were: then it only revokes leases.
    """
    shielded_work = postponable(work)

    def method(*args: P.args, **kwargs: P.kwargs) -> None:
        if sys.is_finalizing():
            if streams := getattr(args[0], "_given", None):  # a command's client has none
                streams.revoke_held()
            return
        shielded_work(*args, **kwargs)
        rest()

    return update_wrapper(method, work)
