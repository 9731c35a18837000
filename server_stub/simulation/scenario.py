"""The call of a scenario: async, blocking, or a plain function that returns a coroutine."""

from __future__ import annotations

import asyncio
import dis
import inspect
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from itertools import pairwise
from threading import get_native_id
from types import CodeType
from typing import Any

from ... import environment
from .blocking import ThreadFuture
from .cluster import SimulatedCluster


async def run_scenario(
    scenario: Callable[[SimulatedCluster], Any], cluster: SimulatedCluster
) -> Any:
    """Run a scenario on the current host, and return its result."""
    __tracebackhide__ = True
    function = inspect.unwrap(scenario.func if isinstance(scenario, partial) else scenario)
    candidates = scenario, function, type(function).__call__
    if any(map(inspect.iscoroutinefunction, candidates)) or _returns_awaitable(function):
        result = scenario(cluster)
    else:
        uses_client = hasattr(function, "__code__") and "Client" in function.__code__.co_names
        result = await call_on_thread(scenario, cluster, is_blocking=uses_client)
    return await result if inspect.isawaitable(result) else result


def _returns_awaitable(function: Any) -> bool:
    """Return whether a plain function's result is built from asyncio or an async function.

    Calling the function would tell too late: in ``asyncio.gather(cluster[0].stop(), ...)``,
    ``stop()`` must not block.
    """
    if not hasattr(function, "__code__"):
        return False
    names = _returned_names(function.__code__)
    variables = dict(function.__globals__)
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # it is not assigned yet
            variables[name] = cell.cell_contents
    values = [variables[name] for name in names if name in variables]
    values += [inspect.getattr_static(each, name, None) for each in values for name in names]
    return not names.isdisjoint(("asyncio", "create_task", "gather")) or any(
        inspect.isfunction(each) and inspect.iscoroutinefunction(each) for each in values
    )


def _returned_names(code: CodeType) -> set[str]:
    """Return the variables and attributes in a function's ``return`` statements."""
    instructions = [(each, each.positions or dis.Positions()) for each in dis.Bytecode(code)]
    lines = {
        line
        for (before, _), (each, where) in pairwise(instructions)
        if each.opname == "RETURN_VALUE" and before.opname.startswith("CALL")
        for line in range(where.lineno or 0, (where.end_lineno or 0) + 1)
    }
    return {
        each.argval
        for each, where in instructions
        if each.opname in ("LOAD_GLOBAL", "LOAD_DEREF", "LOAD_ATTR", "LOAD_METHOD")
        and (where.lineno in lines or code.co_name == "<lambda>")
    }


async def call_on_thread(
    scenario: Callable[..., Any], cluster: SimulatedCluster, *, is_blocking: bool
) -> Any:
    """Call a plain function on a simulated thread.

    Unless it is known to block, the function may only be preparing a coroutine. Until it first
    blocks, it therefore runs as if this task had called it: at once, without preemption, and with
    a running event loop.
    """
    __tracebackhide__ = True
    loop, context, loop_thread = cluster._loop, copy_context(), get_native_id()

    def call() -> Any:
        __tracebackhide__ = True
        asyncio._set_running_loop(loop)
        if is_blocking:
            thread.begin_blocking()
        return scenario(cluster)

    def leave_loop() -> None:
        if get_native_id() != loop_thread:  # green threads share the running loop
            asyncio._set_running_loop(None)  # Django rejects blocking calls in a loop
        environment.is_simulated_work.set(True)
        thread.is_preemptible = True

    future = ThreadFuture(loop.scheduler, loop.current_process(), context, "scenario", call)
    thread = future._thread
    thread.is_preemptible, thread.on_first_block = False, leave_loop
    thread.run_turn()
    result = await future
    for variable, value in context.items():
        variable.set(value)
    return result
