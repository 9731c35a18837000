"""Synchronization primitives for tasks. waiting.py has the same interface for threads."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from inspect import isawaitable
from typing import Any, ParamSpec, TypeVar

from .callbacks import report

P = ParamSpec("P")
T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])


async def sleep(seconds: float) -> None:
    """Sleep, unless the task is canceled."""
    await asyncio.sleep(seconds)


def running() -> object:
    """Return the current task."""
    return asyncio.current_task() or object()


class Condition:
    """A condition variable for one event loop. Tasks run one at a time, so it needs no lock."""

    def __init__(self) -> None:
        self._waiting: list[asyncio.Future[None]] = []

    def __enter__(self) -> None: ...

    def __exit__(self, *_: object) -> None: ...

    async def wait(self, seconds: float = math.inf) -> bool:
        """Wait for a notification. Return False on timeout."""
        notified = asyncio.get_running_loop().create_future()
        self._waiting.append(notified)
        try:
            if seconds == math.inf:
                await notified
            else:
                await asyncio.wait((notified,), timeout=seconds)
            return notified.done()
        finally:
            if notified in self._waiting:
                self._waiting.remove(notified)

    def notify_all(self) -> None:
        """Wake all waiting tasks."""
        waiting, self._waiting = self._waiting, []
        for notified in waiting:
            if not notified.done():
                notified.set_result(None)


class Event:
    """An asyncio.Event whose ``wait`` takes a timeout."""

    def __init__(self) -> None:
        self._changed = Condition()
        self._is_set = False

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        self._changed.notify_all()

    async def wait(self, seconds: float = math.inf) -> bool:
        """Wait until the event is set. Return False on timeout."""
        return self._is_set or await self._changed.wait(seconds)


async def run_until(
    ended: Callable[[], Awaitable[object]], work: Callable[[], Awaitable[T]]
) -> T | None:
    """Run ``work`` and return its result. If ``ended`` returns first, cancel it and return None."""
    working, ending = asyncio.ensure_future(work()), asyncio.ensure_future(ended())
    try:
        await asyncio.wait((working, ending), return_when=asyncio.FIRST_COMPLETED)
        return working.result() if working.done() else None
    finally:
        working.cancel()
        ending.cancel()
        await asyncio.wait((working, ending))


async def call(function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
    """Call an application function, and await the result if it is awaitable."""
    result = function(*args, **kwargs)
    return await result if isawaitable(result) else result


async def result_of(function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
    """Call an application function. Return its result, or the exception that it raised."""
    try:
        return await call(function, *args, **kwargs)
    except asyncio.CancelledError as error:
        task = asyncio.current_task()
        if task is None or task.cancelling():
            raise
        return error  # something that the function awaited was canceled, not this task
    except Exception as error:
        return error


async def call_back(function: Callable[[T], object], argument: T) -> None:
    """Call an application function. Exceptions go to the loop's exception handler."""
    if isinstance(result := await result_of(function, argument), BaseException):
        report(result)


async def run_blocking(function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Run a blocking function, such as a file write, on another thread."""
    return await asyncio.to_thread(function, *args, **kwargs)


def shielded(work: F) -> F:
    """Mark a function that signal handlers must not interrupt in the blocking client.

    This is a no-op for asyncio, because a task can be canceled only at an ``await``.
    """
    return work


closes = postponable = shielded


def undone_by(undo: Callable[[Any, Any], object]) -> Callable[[F], F]:
    """Mark a method whose result is rolled back if a signal keeps it from reaching the caller.

    Like :func:`shielded`, this is a no-op for asyncio.
    """
    return shielded
