"""Synchronization primitives for tasks. waiting.py has the same interface for threads."""

import asyncio
import math
import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import wraps
from inspect import isawaitable
from typing import Any, cast

from .. import arguments
from .async_loop import get_running_loop
from .callbacks import report
from .flow import GRACE_SECONDS


async def sleep(seconds: float) -> None:
    """Sleep, unless the task is canceled."""
    await asyncio.sleep(seconds)


def running() -> object:
    """Return the current task."""
    return asyncio.current_task(get_running_loop()) or object()


def may_be_working(runner: object) -> bool:
    """Return whether a result of :func:`running` is another task that has not ended."""
    return isinstance(runner, asyncio.Task) and not runner.done() and runner is not running()


def can_wait() -> bool:
    """Return whether the caller may wait for other tasks, which it always may."""
    return True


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


def cleanup[F: Callable[..., Any]](work: F) -> F:
    """Let a coroutine function finish its cleanup inside a canceled anyio cancel scope.

    asyncio cancels a task once. anyio, which Starlette and FastAPI use, cancels it again at every
    ``await`` until it leaves the scope. ``Task.cancel`` can still interrupt the function.
    """

    @wraps(work)
    async def protected(*args: Any, **kwargs: Any) -> Any:
        with _anyio_shield():
            return await work(*args, **kwargs)

    return cast("F", protected)


@contextmanager
def _anyio_shield() -> Iterator[None]:
    make_scope = getattr(sys.modules.get("anyio"), "CancelScope", None)
    if make_scope is None or (task := _current_task()) is None:
        yield
        return
    scope = make_scope(shield=True)
    scope.__enter__()
    try:
        yield
    finally:
        if _current_task() is task:  # not when the garbage collector closes an abandoned coroutine
            scope.__exit__(None, None, None)


def _current_task() -> asyncio.Task[Any] | None:
    try:
        return asyncio.current_task()
    except RuntimeError:  # no event loop is running
        return None


async def run_until[T](
    ended: Callable[[], Awaitable[object]], work: Callable[[], Awaitable[T]]
) -> T | None:
    """Run ``work`` and return its result. If ``ended`` returns first, cancel it and return None.

    The work has always ended when this returns or raises, however often this task is canceled.
    """
    working, ending = asyncio.ensure_future(work()), asyncio.ensure_future(ended())
    try:
        await asyncio.wait((working, ending), return_when=asyncio.FIRST_COMPLETED)
        return working.result() if working.done() else None
    finally:
        await _cancel_and_wait(working, ending)


@cleanup
async def _cancel_and_wait(*tasks: asyncio.Future[Any]) -> None:
    """Cancel tasks and wait until they end. Further cancellations are passed on to them."""
    canceled: asyncio.CancelledError | None = None
    while pending := [task for task in tasks if not task.done()]:
        for task in pending:
            task.cancel()
        try:
            await asyncio.wait(pending)
        except asyncio.CancelledError as error:
            canceled = error
    if canceled is not None:
        raise canceled


async def run_to_completion[T](
    work: Callable[[], Awaitable[T]], *, also_on_signal: bool = False
) -> T:
    """Run a write. If this task is canceled, give the write a grace period to finish first.

    Canceling a request does not undo it, and the request that cleans up can overtake it. A second
    cancellation ends the grace period. ``also_on_signal`` applies only to the blocking client.
    """
    working = asyncio.ensure_future(work())
    working.add_done_callback(lambda task: task.cancelled() or task.exception())  # retrieves it
    try:
        await asyncio.wait((working,))
    except asyncio.CancelledError:
        await _wait_or_cancel(working, GRACE_SECONDS)
        raise
    return working.result()


@cleanup
async def _wait_or_cancel(task: asyncio.Future[Any], seconds: float) -> None:
    try:
        await asyncio.wait((task,), timeout=seconds)
    finally:
        await _cancel_and_wait(task)


def check_callback[T](field: str, function: T) -> T:
    """Validate an application function for :func:`call`. Raises InvalidArgument."""
    return arguments.callback(field, function, can_await=True)


async def call[**P](function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
    """Call an application function, and await the result if it is awaitable."""
    result = function(*args, **kwargs)
    return await result if isawaitable(result) else result


def check_not_canceled() -> None:
    """Raise CancelledError if an application function has suppressed this task's cancellation."""
    if (task := asyncio.current_task()) and task.cancelling():
        raise asyncio.CancelledError("the function suppressed a cancellation without uncancel()")


async def result_of[**P](function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> Any:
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


async def call_back[T](function: Callable[[T], object], argument: T) -> None:
    """Call an application function. Exceptions go to the loop's exception handler."""
    if isinstance(result := await result_of(function, argument), BaseException):
        report(result)


async def run_blocking[**P, T](function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Run a blocking function, such as a file write, on another thread."""
    return await asyncio.to_thread(function, *args, **kwargs)


def shielded[F: Callable[..., Any]](work: F) -> F:
    """Mark a function that signal handlers must not interrupt in the blocking client.

    This is a no-op for asyncio, because a task can be canceled only at an ``await``.
    """
    return work


closes = postponable = shielded


def undone_by[F: Callable[..., Any]](undo: Callable[[Any, Any], object]) -> Callable[[F], F]:
    """Mark a method whose result is rolled back if a signal keeps it from reaching the caller.

    Like :func:`shielded`, this is a no-op for asyncio.
    """
    return shielded
