"""The call of a scenario: async, blocking, or a plain function that returns a coroutine."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable
from contextvars import copy_context
from functools import partial
from typing import Any

from .blocking import ThreadFuture
from .cluster import SimulatedCluster


async def run_scenario(
    scenario: Callable[[SimulatedCluster], Any], cluster: SimulatedCluster
) -> Any:
    """Run a scenario on the current host, and return its result."""
    __tracebackhide__ = True
    if _is_async(scenario):
        result = scenario(cluster)
    else:
        result = await call_on_thread(scenario, cluster)
    return await result if inspect.isawaitable(result) else result


def _is_async(scenario: Callable[..., Any]) -> bool:
    """Return whether a scenario is known to return an awaitable, without calling it."""
    function = inspect.unwrap(scenario.func if isinstance(scenario, partial) else scenario)
    if getattr(function, "__name__", None) != "<lambda>":
        return any(map(inspect.iscoroutinefunction, (scenario, function, type(function).__call__)))
    # In `lambda cluster: asyncio.gather(cluster[0].stop(), ...)`, stop() must not block
    variables = inspect.getclosurevars(function)
    return any(
        each is asyncio or each is asyncio.gather or inspect.iscoroutinefunction(each)
        for each in (*variables.nonlocals.values(), *variables.globals.values())
    )


async def call_on_thread(scenario: Callable[..., Any], cluster: SimulatedCluster) -> Any:
    """Call a plain function on a simulated thread.

    The function may only be preparing a coroutine. Until it first blocks, it therefore runs as if
    this task had called it: at once, without preemption, and with a running event loop.
    """
    __tracebackhide__ = True
    loop, context = cluster._loop, copy_context()

    def call() -> Any:
        __tracebackhide__ = True
        asyncio._set_running_loop(loop)
        return scenario(cluster)

    def leave_loop() -> None:
        asyncio._set_running_loop(None)  # Django, for one, rejects blocking calls in a loop
        thread.is_preemptible = True

    future = ThreadFuture(loop.scheduler, loop.current_process(), context, "scenario", call)
    thread = future._thread
    thread.is_preemptible, thread.on_first_block = False, leave_loop
    thread.run_turn()
    result = await future
    for variable, value in context.items():
        variable.set(value)
    return result
