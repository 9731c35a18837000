"""The call of a scenario: async, blocking, or a plain function that returns a coroutine."""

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
from typing import Any, Final

from ...base import environment
from .blocking import ThreadFuture
from .cluster import SimulatedCluster
from .threads import SimulatedThread

_ACTIONS: Final = frozenset(
    {"move_leader", "promote", "remove", "replace", "restart", "sleep", "start", "stop"}
)
"""The async methods of a cluster or member whose result a blocking scenario hardly passes on."""
_OTHER_BLOCKING: Final = frozenset(
    {"Client", "add_learner", "add_member", "compact", "restore", "snapshot", "wait_for_leader"}
)
_LOADS: Final = ("LOAD_FAST", "LOAD_GLOBAL", "LOAD_DEREF", "LOAD_ATTR", "LOAD_METHOD")


class Scenario:
    """A scenario's function, and how to call it.

    Args:
        function: The function.
        blocking: Whether it runs on a simulated thread. None guesses that from its code.
    """

    def __init__(self, function: Callable[[SimulatedCluster], Any], blocking: bool | None) -> None:
        if not callable(function):
            raise TypeError(f"scenario must be a plain or async function; got {function!r}")
        if blocking is not None and not isinstance(blocking, bool):
            raise TypeError(f"blocking must be True, False or None; got {blocking!r}")
        inner = inspect.unwrap(function.func if isinstance(function, partial) else function)
        is_async = any(map(inspect.iscoroutinefunction, (function, type(inner).__call__)))
        if blocking and is_async:
            raise TypeError(f"blocking=True requires a plain function; got {function!r}")
        self._function, self._blocking = function, blocking
        self._is_guess = blocking is None and not is_async
        self._runs_on_thread = not _returns_awaitable(inner) if self._is_guess else bool(blocking)
        self._names_client = (code := _code_of(inner)) is not None and "Client" in code.co_names
        self._thread: SimulatedThread | None = None
        self._has_started = False

    async def run(self, cluster: SimulatedCluster) -> Any:
        """Run on the current host, and return the result."""
        __tracebackhide__ = True
        self._has_started = True
        if self._runs_on_thread:
            result = await self.call_on_thread(cluster)
        else:
            result = self._function(cluster)
        if inspect.isawaitable(result):
            return await result
        if self._blocking is False:
            raise TypeError(
                f"with blocking=False, scenario must return an awaitable; got {result!r}."
                " Pass blocking=True to run it on a simulated thread"
            )
        return result

    def describe_guess(self) -> str:
        """Return advice for a failed run, if a wrong guess may have caused the failure."""
        if not (self._is_guess and self._has_started):
            return ""
        if self._thread is None:
            return (
                "\nThe scenario seemed to return an awaitable, so it ran on the event loop."
                "\nIf its calls must block, pass blocking=True to simulate()."
            )
        if self._thread.has_used_client:
            return ""
        return (
            "\nThe scenario seemed to be blocking, so it ran on a simulated thread."
            "\nIf it only builds an awaitable, pass blocking=False to simulate()."
        )

    async def call_on_thread(self, cluster: SimulatedCluster) -> Any:
        """Call a plain function on a simulated thread.

        Unless it is known to block, the function may only be preparing a coroutine. Until it first
        blocks, it therefore runs as if this task had called it: at once, without preemption, and
        with a running event loop.
        """
        __tracebackhide__ = True
        loop, context, loop_thread = cluster._loop, copy_context(), get_native_id()

        def call() -> Any:
            __tracebackhide__ = True
            asyncio._set_running_loop(loop)
            if self._blocking or self._names_client:
                thread.begin_blocking()
            return self._function(cluster)

        def leave_loop() -> None:
            if get_native_id() != loop_thread:  # green threads share the running loop
                asyncio._set_running_loop(None)  # Django rejects blocking calls in a loop
            environment.is_simulated_work.set(True)
            thread.is_preemptible = True

        future = ThreadFuture(loop.scheduler, loop.current_process(), context, "scenario", call)
        thread = self._thread = future._thread
        thread.is_preemptible, thread.on_first_block = False, leave_loop
        thread.run_turn()
        result = await future
        for variable, value in context.items():
            variable.set(value)
        return result


def _code_of(function: object) -> CodeType | None:
    """Return a function's code. A mock has a ``__code__`` that is not one."""
    code = getattr(function, "__code__", None)
    return code if type(code) is CodeType else None


def _returns_awaitable(function: Any) -> bool:
    """Return whether a plain function's result seems to be built from asyncio or an async function.

    Calling the function would tell too late: in ``asyncio.gather(cluster[0].stop(), ...)``,
    ``stop()`` must not block.
    """
    if inspect.iscoroutinefunction(function):  # behind a plain decorator
        return True
    if (code := _code_of(function)) is None:
        return False
    variables = dict(function.__globals__)
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # it is not assigned yet
            variables[name] = cell.cell_contents
    lines = _lines_of_calls(code, lambda each: each.opname == "RETURN_VALUE")
    if _names_async(_names(code, lines, _LOADS[1:]), variables):
        return True
    # An awaitable from a local variable or a default argument may also follow blocking calls. It
    # counts only if the function's sole use of the cluster is to pass actions to that awaitable.
    returned = _names(code, _return_lines(code), ("LOAD_FAST",))
    lines |= _lines_of_calls(
        code, lambda each: each.opname == "STORE_FAST" and each.argval in returned
    )
    for name, parameter in inspect.signature(function).parameters.items():
        variables[name] = parameter.default
    inside = _names(code, lines)
    outside = _names(code, {line or 0 for _, _, line in code.co_lines()} - lines)
    return (
        _names_async(inside, variables)
        and not _ACTIONS.isdisjoint(_called_methods(code, lines))
        and _ACTIONS.isdisjoint(outside)
        and _OTHER_BLOCKING.isdisjoint(code.co_names)
    )


def _names_async(names: set[str], variables: dict[str, Any]) -> bool:
    values = [variables[name] for name in names if name in variables]
    values += [inspect.getattr_static(each, name, None) for each in values for name in names]
    return not names.isdisjoint(("asyncio", "create_task", "gather")) or any(
        inspect.isfunction(each) and inspect.iscoroutinefunction(each) for each in values
    )


def _lines_of_calls(code: CodeType, takes_result: Callable[[dis.Instruction], bool]) -> set[int]:
    """Return the lines of the calls whose result goes to certain instructions."""
    if code.co_name == "<lambda>":
        return {line or 0 for _, _, line in code.co_lines()}
    return {
        line
        for call, each in pairwise(dis.Bytecode(code))
        if call.opname.startswith("CALL") and takes_result(each)
        for line in (*_lines(call), *_lines(each))
    }


def _called_methods(code: CodeType, lines: set[int]) -> set[str]:
    """Return the methods that some lines call, rather than pass on."""
    return {
        each.argval
        for each in dis.Bytecode(code)
        if "|self" in each.argrepr and _lines(each).start in lines  # a flag of LOAD_ATTR
    }


def _return_lines(code: CodeType) -> set[int]:
    returns = (each for each in dis.Bytecode(code) if each.opname == "RETURN_VALUE")
    return {line for each in returns for line in _lines(each)}


def _lines(instruction: dis.Instruction) -> range:
    where = instruction.positions or dis.Positions()
    return range(where.lineno or 0, (where.end_lineno or 0) + 1)


def _names(code: CodeType, lines: set[int], kinds: tuple[str, ...] = _LOADS) -> set[str]:
    """Return the variables and attributes that some lines load."""
    return {
        name
        for each in dis.Bytecode(code)
        if each.opname.startswith(kinds) and _lines(each).start in lines
        # One instruction may load two variables
        for name in (each.argval if isinstance(each.argval, tuple) else [each.argval])
    }
