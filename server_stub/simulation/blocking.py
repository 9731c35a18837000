"""The bridge between simulated threads and tasks."""

import asyncio
import threading
from collections.abc import Callable, Coroutine, Generator
from concurrent.futures import Future
from contextvars import Context
from functools import wraps
from typing import Any, cast

from .loop import Process
from .threads import Scheduler, SimulatedThread, ThreadExit, Waiters


class ThreadFuture[T](Future[T]):
    """The result of a simulated thread. Threads call ``result()``, and tasks await it."""

    def __init__(
        self,
        scheduler: Scheduler,
        process: Process,
        context: Context,
        name: str,
        function: Callable[[], T],
    ) -> None:
        super().__init__()
        self._scheduler = scheduler
        self.set_running_or_notify_cancel()
        thread = threading.Thread(target=self._run, args=[function], name=name, daemon=True)
        self._thread = SimulatedThread(scheduler, process, context, thread, thread.start)
        self._thread.is_application = True

    def _run(self, function: Callable[[], T]) -> None:
        __tracebackhide__ = True
        try:
            result = function()
        except BaseException as error:
            if not self._thread.is_killed:  # otherwise the loop may be running, or closed
                if not isinstance(error, ThreadExit):
                    self._scheduler.unseen_errors[self._thread] = error
                self.set_exception(error)
        else:
            self.set_result(result)

    def done(self) -> bool:
        # Takes no lock, because a thread that spins on this is stopped at an arbitrary point
        return self._state == "FINISHED"

    def result(self, timeout: float | None = None) -> T:
        __tracebackhide__ = True
        if (error := self.exception(timeout)) is not None:
            raise error
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        if not self._scheduler.wait(self.done, [self._thread.joiners], timeout):
            raise TimeoutError(f"the thread {self._thread} did not finish within {timeout} s")
        self._scheduler.unseen_errors.pop(self._thread, None)
        return super().exception()

    def __await__(self) -> Generator[Any, None, T]:
        __tracebackhide__ = True
        if not self.done():
            ended = asyncio.Event()
            self.add_done_callback(lambda _: ended.set())
            yield from ended.wait().__await__()
        return self.result()


def blocks_in_threads[Method: Callable[..., Coroutine[Any, Any, Any]]](method: Method) -> Method:
    """Make an async method of a cluster or a member a blocking one for simulated threads."""
    return cast("Method", _DualMethod(method))


class _DualMethod:
    """A descriptor instead of a wrapper, so that tasks and mocks still see an async function."""

    def __init__(self, method: Any) -> None:
        self.__func__ = self.__wrapped__ = method

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        bound = self.__wrapped__.__get__(instance, owner)
        if instance is None or instance._loop.scheduler.current() is None:
            return bound

        @wraps(bound)
        def call(*args: Any, **kwargs: Any) -> Any:
            __tracebackhide__ = True
            scheduler, coroutine = instance._loop.scheduler, bound(*args, **kwargs)
            return _run_task(scheduler, coroutine) if scheduler.current() else coroutine

        return call


def _run_task[T](scheduler: Scheduler, coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine on the calling thread's host, and wait for its result."""
    __tracebackhide__ = True
    task: asyncio.Task[T] = scheduler.loop.create_task(coroutine)
    waiters = Waiters()
    task.add_done_callback(lambda _: waiters.wake())
    try:
        # Only the shutdown cancels the task, and it then interrupts this thread
        scheduler.wait(lambda: task.done() and not task.cancelled(), [waiters])
    except BaseException:
        task.cancel()
        raise
    return task.result()
