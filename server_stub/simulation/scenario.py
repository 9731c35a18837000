"""The call of a scenario, on the event loop or on a simulated thread."""

import inspect
from collections.abc import Callable
from contextvars import copy_context
from typing import Any, Final

from ...base import environment
from .blocking import ThreadFuture
from .cluster import SimulatedCluster

_THREAD_NOTE: Final = (
    "The scenario is not async, so it ran on a simulated thread.\n"
    "If it only builds an awaitable, pass blocking=False to simulate()."
)


class Scenario:
    """A scenario's function, and how to call it.

    Args:
        function: The function.
        blocking: Whether it runs on a simulated thread. With None, it does unless it is async.
    """

    def __init__(self, function: Callable[[SimulatedCluster], Any], blocking: bool | None) -> None:
        if not callable(function):
            raise TypeError(f"scenario must be a plain or async function; got {function!r}")
        if blocking is not None and not isinstance(blocking, bool):
            raise TypeError(f"blocking must be True, False or None; got {blocking!r}")
        is_async = inspect.iscoroutinefunction(function)
        if blocking and is_async:
            raise TypeError(f"blocking=True requires a plain function; got {function!r}")
        self._function = function
        self._is_on_thread_by_default = blocking is None and not is_async
        self._runs_on_thread = blocking or self._is_on_thread_by_default

    async def run(self, cluster: SimulatedCluster) -> Any:
        """Run on the current host, and return the result. An awaitable result is awaited."""
        __tracebackhide__ = True
        try:
            return await self._run(cluster)
        except (TypeError, RuntimeError) as error:
            # As from awaiting the result of a blocking method, or creating a task without a loop
            if self._is_on_thread_by_default and type(error) in (TypeError, RuntimeError):
                error.add_note(_THREAD_NOTE)
            raise

    async def _run(self, cluster: SimulatedCluster) -> Any:
        __tracebackhide__ = True
        if self._runs_on_thread:
            result = await self.call_on_thread(cluster)
        else:
            result = self._function(cluster)
        if inspect.isawaitable(result):
            return await result
        if not self._runs_on_thread:
            raise TypeError(
                f"with blocking=False, scenario must return an awaitable; got {result!r}."
                " Pass blocking=True to run it on a simulated thread"
            )
        return result

    async def call_on_thread(self, cluster: SimulatedCluster) -> Any:
        """Call a plain function on a simulated thread."""
        __tracebackhide__ = True
        loop, context = cluster._loop, copy_context()

        def call() -> Any:
            __tracebackhide__ = True
            with environment.is_simulated_work.set(True):
                return self._function(cluster)

        future = ThreadFuture(loop.scheduler, loop.current_process(), context, "scenario", call)
        future._thread.run_turn()
        result = await future
        # A coroutine that the function returns must see the variables that the function has set
        for variable, value in context.items():
            variable.set(value)
        return result
