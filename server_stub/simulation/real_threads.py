"""Work on real threads, such as FastAPI's ``def`` endpoints, which virtual time must not outrun.

While the simulation waits for such work, the clock advances no faster than real time. It cannot
simply stop, because the work may be waiting for the simulation, as with ``anyio.from_thread.run``.

A task certainly waits for a thread while it is in ``asyncio.wrap_future`` or in a library that runs
every call on a thread. Any other thread counts only while it is busy, and while the application
waits for something that a thread could complete. Polling looks like any other sleep, so a busy
thread gets a short time even without such a wait.
"""

import asyncio
import threading
import warnings
from collections.abc import Iterator
from concurrent.futures import Future
from types import FrameType
from typing import Any, Final

from ...base import environment
from .loop import Task
from .threads import Scheduler
from .waits import await_chain, is_in_get, open_wait_of_task, open_wait_of_thread, package_of
from .watchdog import frames_of, module_of

_POLL_SECONDS: Final = 0.002
_UNCHECKED_SECONDS: Final = 0.01
"""The virtual time that may pass between two searches for real work."""
_START_SECONDS: Final = 1.0
"""The real time after which a future that no pool has started counts as a task's to complete."""
_DAEMON_SECONDS: Final = 0.5
"""The real time after which a daemon thread counts as a library's endless background thread."""
_UNAWAITED_SECONDS: Final = 2.0
"""The real time for which a busy thread holds the clock although nothing seems to wait for it."""
_WAKE_SECONDS: Final = 0.05
"""The real time that a thread in ``SimpleQueue.get`` is given to pick up the work of a new wait."""
_MAX_WAKE_SECONDS: Final = 0.5
"""The limit on the sum of those times. After that, the thread gets only ``_YIELD_SECONDS``."""
_YIELD_SECONDS: Final = 0.0003
"""The real time for which such a thread may take the GIL before the clock advances."""
_IDLE_MODULES: Final = ("threading", "selectors", "concurrent.futures.thread")
"""A thread whose innermost frame is in one of these modules waits for work."""
_THREADED_MODULES: Final = ("anyio.to_thread.", "aiosqlite.")
"""A task that is suspended in one of these modules waits for one of that library's threads."""
_THREADED_PACKAGES: Final = frozenset(name.partition(".")[0] for name in _THREADED_MODULES)


class RealThreads:
    """The work that a simulation has given to real threads."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._wrapped: dict[Future[Any], asyncio.Future[Any]] = {}
        self._scheduler = scheduler
        self._ignored = {
            thread
            for thread in threading.enumerate()
            if thread is scheduler.loop_thread or not _belongs_to_library(frames_of(thread))
        }
        self._waited_seconds: dict[object, float] = {}
        self._busy: list[threading.Thread] = []
        self._may_wake = False
        self._wake_seconds_left = _MAX_WAKE_SECONDS
        self._checked_until = 0.0
        self._never = threading.Event()  # applications often mock time.sleep

    def add(self, source: Future[Any], wrapper: asyncio.Future[Any]) -> None:
        """Track the work behind ``asyncio.wrap_future``, whose pool may predate the simulation."""
        if type(source) is Future:  # the simulation's own futures are subclasses
            self._wrapped[source] = wrapper

    def hold_clock(self, moment: float) -> None:
        """Wait until the clock may advance to a moment, or a real thread schedules a callback."""
        loop = self._scheduler.loop
        if moment <= self._checked_until:
            return
        if self._may_wake:
            self._never.wait(_YIELD_SECONDS)
        left_seconds = moment - loop.now
        while left_seconds > 0 and not loop.ready:
            seconds = min(left_seconds, _POLL_SECONDS)
            if not self._charge(seconds):
                self._checked_until = loop.now + _UNCHECKED_SECONDS
                return
            self._never.wait(seconds)
            self._wake_seconds_left -= seconds if self._may_wake and not self._busy else 0
            left_seconds -= seconds

    def on_callback(self) -> None:
        """Note that the calling real thread has delivered a result, so it is not stuck."""
        thread, waited = threading.current_thread(), self._waited_seconds
        waited.pop(thread, None)
        if _belongs_to_library(frames_of(thread)):  # it could be working for any library call
            for work, seconds in waited.copy().items():
                if isinstance(work, FrameType) and seconds < self._scheduler.stuck_seconds:
                    waited.pop(work, None)

    def _charge(self, seconds: float) -> bool:
        """Add a wait to each pending piece of work. Return whether any is still worth it."""
        pending, is_pending = dict(self._pending()), False
        before, self._waited_seconds = self._waited_seconds, {}
        for work, patience in pending.items():
            limit = patience or self._scheduler.stuck_seconds
            waited = before.get(work, 0.0)
            self._waited_seconds[work] = waited + seconds
            is_pending |= waited < limit
            if patience is None and waited < limit <= waited + seconds:
                text = (
                    f"work on a real thread did not finish within {limit:g} real s, so virtual"
                    " time now runs ahead of it; use cluster.submit(), or raise stuck_seconds"
                )
                warnings.warn(text, RuntimeWarning, stacklevel=1)
        return is_pending

    def _pending(self) -> Iterator[tuple[object, float | None]]:
        """Yield each piece of awaited work, and its real seconds. None means ``stuck_seconds``."""
        for source, wrapper in list(self._wrapped.items()):
            is_overdue = self._waited_seconds.get(source, 0.0) > _START_SECONDS
            if wrapper.done() or (is_overdue and not (source.running() or source.done())):
                del self._wrapped[source]
            else:
                yield source, None
        self._busy, self._may_wake, has_library = [], False, False
        for thread, frames in self._stacks():
            has_library |= _belongs_to_library(frames)
            if is_in_get(frames[0]):
                self._may_wake = True
            elif not _is_idle(frames):
                self._busy.append(thread)
        if has_library or self._busy:  # a thread that is still starting may be a library's
            yield from ((call, None) for call in self._library_calls())
        is_awaited = any(not each.daemon for each in self._busy) and self._open_waits()
        seconds = None if is_awaited else _UNAWAITED_SECONDS
        yield from ((each, _DAEMON_SECONDS if each.daemon else seconds) for each in self._busy)
        if self._may_wake and self._wake_seconds_left > 0:
            yield from ((wait, _WAKE_SECONDS) for wait in self._open_waits())

    def _stacks(self) -> Iterator[tuple[threading.Thread, list[FrameType]]]:
        """Yield the application's real threads, with their frames."""
        for thread in set(threading.enumerate()).difference(self._ignored, self._scheduler.threads):
            if thread.ident in environment.simulations or thread.name.startswith("etcd-pinwheel"):
                continue
            if frames := frames_of(thread):
                yield thread, frames

    def _tasks(self) -> list[Task]:
        return [task for task in self._scheduler.loop.tasks if not task.process.is_paused]

    def _library_calls(self) -> Iterator[FrameType]:
        for task in self._tasks():
            for frame in await_chain(task.get_coro()):
                if f"{module_of(frame)}.".startswith(_THREADED_MODULES):
                    yield frame

    def _open_waits(self) -> list[object]:
        """Identify the application's waits that a real thread could end."""
        waits = [open_wait_of_task(task) for task in self._tasks()]
        waits += [
            open_wait_of_thread(frames_of(each.thread))
            for each in self._scheduler.threads.values()
            if each.is_application and not each.process.is_paused
        ]
        return [wait for wait in waits if wait is not None]


def _belongs_to_library(frames: list[FrameType]) -> bool:
    return any(package_of(frame) in _THREADED_PACKAGES for frame in frames)


def _is_idle(frames: list[FrameType]) -> bool:
    is_starting = all(frame.f_code.co_name not in ("wait", "select", "_worker") for frame in frames)
    return not is_starting and module_of(frames[0]) in _IDLE_MODULES
