"""Inspection of what a task or a thread waits for."""

import asyncio
import dis
import gc
import inspect
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import takewhile
from types import CodeType, FrameType
from typing import Any, Final

from . import locks
from .watchdog import module_of

_PACKAGE: Final = __name__.partition(".")[0]
_PLUMBING: Final = (_PACKAGE, "asyncio", "contextlib")
_OPEN_MODULES: Final = ("asyncio.locks", "asyncio.queues", "asyncio.streams", "asyncio.tasks")
_OPEN_METHODS: Final = (locks.Event.wait.__code__, locks.Queue.get.__code__)
_SLEEP: Final = asyncio.sleep.__code__
_CARRIERS: Final = (asyncio.Future, dict, list, set)
_HOPS_TO_TASK: Final = 4
"""The references from ``await gather()`` to its future, its attributes, a list and a task."""


def await_chain(awaitable: Any) -> Iterator[FrameType]:
    """Yield the frames of a suspended coroutine and of what it awaits, outermost first."""
    return (frame for _, frame in _links(awaitable) if frame is not None)


def _links(awaitable: Any) -> Iterator[tuple[Any, FrameType | None]]:
    while awaitable is not None:
        if inspect.iscoroutine(awaitable):
            frame, inner = awaitable.cr_frame, awaitable.cr_await
        elif inspect.isasyncgen(awaitable):
            frame, inner = awaitable.ag_frame, awaitable.ag_await
        elif inspect.isgenerator(awaitable):
            frame, inner = awaitable.gi_frame, awaitable.gi_yieldfrom
        else:  # the results of anext() and __await__() have no attribute for what they wrap
            frame, inner = None, next(filter(_is_resumable, gc.get_referents(awaitable)), None)
        yield awaitable, frame
        awaitable = inner


def _is_resumable(value: object) -> bool:
    return inspect.isasyncgen(value) or inspect.iscoroutine(value)


def package_of(frame: FrameType) -> str:
    return module_of(frame).partition(".")[0]


def open_wait_of_task(task: asyncio.Task[Any]) -> object | None:
    """Return an object that identifies a task's wait, if a real thread could end that wait.

    That is possible for a future, an event or a queue of the application. Only the simulation ends
    a sleep, a call of the client, or a wait for other tasks.
    """
    return _open_wait(task) if _runs_application(task) else None


def _runs_application(task: asyncio.Task[Any]) -> bool:
    return any(package_of(frame) not in _PLUMBING for frame in await_chain(task.get_coro()))


def _open_wait(task: asyncio.Task[Any]) -> object | None:
    links = list(_links(task.get_coro()))
    inner = _called_by_application([frame for _, frame in reversed(links) if frame is not None])
    if any(package_of(frame) == _PACKAGE or frame.f_code is _SLEEP for frame in inner):
        return None
    if inner and module_of(inner[0]) not in _OPEN_MODULES:
        return None
    awaited: object = links[-2 if inner and len(links) > 1 else -1][0]
    # A future also refers to the task that awaits it
    if not (tasks := [each for each in _tasks_behind(awaited) if each is not task]):
        return awaited
    # A task such as create_task(event.wait()) is the application's only through this wait
    waits = (_open_wait(each) for each in tasks if not _runs_application(each))
    return next((wait for wait in waits if wait is not None), None)


def open_wait_of_thread(frames: Sequence[FrameType]) -> object | None:
    """Do the same for the stack of a simulated thread, innermost first."""
    inner = _called_by_application(frames)
    return inner[-1] if inner and inner[-1].f_code in _OPEN_METHODS else None


def _called_by_application(frames: Sequence[FrameType]) -> list[FrameType]:
    return list(takewhile(lambda frame: package_of(frame) in _PLUMBING, frames))


def _tasks_behind(awaited: object) -> list[asyncio.Task[Any]]:
    """Return the unfinished tasks that are awaited directly, or by ``gather``, ``wait`` etc."""
    found, tasks = [awaited], list[asyncio.Task[Any]]()
    for _ in range(_HOPS_TO_TASK):
        found = [part for each in found for part in _parts(each) if isinstance(part, _CARRIERS)]
        tasks += [each for each in found if isinstance(each, asyncio.Task) and not each.done()]
    return tasks


def _parts(value: object) -> list[Any]:
    if not isinstance(value, asyncio.Future):
        return gc.get_referents(value)
    is_gathering = type(value).__module__ == asyncio.gather.__module__
    return gc.get_referents(value) if is_gathering else []


def is_in_get(frame: FrameType) -> bool:
    """Return whether an innermost frame is calling ``get()``. A ``SimpleQueue`` has no frame."""
    return _called_name(frame.f_code, frame.f_lasti) == "get"


@lru_cache(maxsize=256)
def _called_name(code: CodeType, offset: int) -> object:
    """Return the name of the method that the instruction at an offset calls, if any."""
    *before, call = (each for each in dis.Bytecode(code) if each.offset <= offset)
    # Unlike its arguments, the called expression starts where the call does
    parts = [
        each
        for each in before
        if _start(each) == _start(call)
        and each.positions != call.positions
        and each.opname != "LOAD_CONST"  # the names of keyword arguments
    ]
    is_method = "CALL" in call.opname and parts and parts[-1].opname == "LOAD_ATTR"
    return parts[-1].argval if is_method else None


def _start(instruction: dis.Instruction) -> tuple[int | None, int | None]:
    where = instruction.positions or dis.Positions()
    return where.lineno, where.col_offset
