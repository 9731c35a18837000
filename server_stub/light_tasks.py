"""A cheaper way than ``asyncio.Task`` to run the calls that dominate the load: gets and puts.

Such a call waits once, together with many others, for a read index or a log entry. As a task it
would cost two event loop callbacks. A :class:`LightTask` starts at once, and all that wait for the
futures of one :class:`Wakeups` resume in a single callback.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any


class Wakeups:
    """A source of futures whose light tasks resume together, in the next event loop iteration."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._due: list[Callable[[], None]] = []

    def create_future(self) -> asyncio.Future[Any]:
        """Return a future that ordinary tasks can await too."""
        future: _BatchedFuture[Any] = _BatchedFuture(loop=self._loop)
        future.wakeups, future.resume = self, None
        return future

    def add(self, resume: Callable[[], None]) -> None:
        """Call `resume` in the next batch. It must not raise."""
        if not self._due:
            self._loop.call_soon(self._run)
        self._due.append(resume)

    def _run(self) -> None:
        due, self._due = self._due, []
        for resume in due:
            resume()


class _BatchedFuture[T](asyncio.Future[T]):
    """A future that resumes one light task through its :class:`Wakeups`, however it ends."""

    __slots__ = ("resume", "wakeups")

    wakeups: Wakeups
    resume: Callable[[], None] | None

    def set_result(self, result: T) -> None:
        super().set_result(result)
        self._wake()

    def set_exception(self, exception: type | BaseException) -> None:
        super().set_exception(exception)
        self._wake()

    def cancel(self, msg: Any = None) -> bool:
        cancelled = super().cancel(msg)
        self._wake()
        return cancelled

    def _wake(self) -> None:
        if self.resume is not None:
            self.wakeups.add(self.resume)
            self.resume = None


class LightTask:
    """A coroutine that runs without an ``asyncio.Task``, starting in the constructor.

    It can await any future and ``asyncio.sleep``. It cannot use what needs the current task:
    ``asyncio.timeout``, ``asyncio.wait_for``, task groups and context variables.
    """

    __slots__ = ("_awaited", "_coroutine", "_loop", "_must_cancel")

    def __init__(self, coroutine: Coroutine[Any, Any, None], loop: asyncio.AbstractEventLoop):
        self._coroutine = coroutine
        self._loop = loop
        self._awaited: asyncio.Future[Any] | None = None
        self._must_cancel = False
        self._step()

    def cancel(self) -> None:
        """Raise ``CancelledError`` in the coroutine when it resumes, as ``Task.cancel`` does."""
        if self._awaited is None or not self._awaited.cancel():
            self._must_cancel = True

    def _step(self, _done: object = None) -> None:
        """Run the coroutine until it waits or ends."""
        self._awaited = None
        try:
            if self._must_cancel:
                self._must_cancel = False
                awaited = self._coroutine.throw(asyncio.CancelledError())
            else:
                awaited = self._coroutine.send(None)
        except StopIteration, asyncio.CancelledError:
            return
        except Exception as error:
            self._loop.call_exception_handler({"message": "light task failed", "exception": error})
            return
        if awaited is None:  # asyncio.sleep(0)
            self._loop.call_soon(self._step)
            return
        self._awaited = awaited
        awaited._asyncio_future_blocking = False  # what a task does to accept a future
        if type(awaited) is _BatchedFuture and awaited.resume is None:
            awaited.resume = self._step
        else:
            awaited.add_done_callback(self._step)
        if self._must_cancel and awaited.cancel():  # canceled during this step
            self._must_cancel = False
