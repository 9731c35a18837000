"""Work on real threads, such as FastAPI's ``def`` endpoints, which virtual time must not outrun.

While such work is pending, the clock advances no faster than real time. It cannot simply stop,
because the work may be waiting for the simulation, as with ``anyio.from_thread.run``.
"""

from __future__ import annotations

import asyncio
import threading
import warnings
from collections.abc import Iterator
from concurrent.futures import Future
from typing import Any, Final

from ... import environment
from .threads import Scheduler
from .watchdog import frames_of, module_of

_POLL_SECONDS: Final = 0.002
_UNCHECKED_SECONDS: Final = 0.01
"""The virtual time that may pass between two searches for real work."""
_START_SECONDS: Final = 1.0
"""The real time after which a future that no pool has started counts as a task's to complete."""
_DAEMON_SECONDS: Final = 0.5
"""The real time after which a daemon thread counts as a library's endless background thread."""
_IDLE_MODULES: Final = ("threading", "selectors", "concurrent.futures.thread")
"""A thread whose innermost frame is in one of these modules waits for work."""


class RealThreads:
    """The work that a simulation has given to real threads."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._wrapped: dict[Future[Any], asyncio.Future[Any]] = {}
        self._scheduler = scheduler
        self._ignored = set(threading.enumerate())
        self._waited_seconds: dict[object, float] = {}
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
        left_seconds = moment - loop.now
        while left_seconds > 0 and not loop.ready:
            seconds = min(left_seconds, _POLL_SECONDS)
            if not self._charge(seconds):
                self._checked_until = loop.now + _UNCHECKED_SECONDS
                return
            self._never.wait(seconds)
            left_seconds -= seconds

    def on_callback(self) -> None:
        """Note that the calling real thread has delivered a result, so it is not stuck."""
        self._waited_seconds.pop(threading.current_thread(), None)

    def _charge(self, seconds: float) -> bool:
        """Add a wait to each pending piece of work. Return whether any is still worth it."""
        pending, is_pending = list(self._pending()), False
        before, self._waited_seconds = self._waited_seconds, {}
        for work, is_awaited in pending:
            limit = self._scheduler.stuck_seconds if is_awaited else _DAEMON_SECONDS
            waited = before.get(work, 0.0)
            self._waited_seconds[work] = waited + seconds
            is_pending |= waited < limit
            if is_awaited and waited < limit <= waited + seconds:
                text = (
                    f"work on a real thread did not finish within {limit:g} real s, so virtual"
                    " time now runs ahead of it; use cluster.submit(), or raise stuck_seconds"
                )
                warnings.warn(text, RuntimeWarning, stacklevel=1)
            elif waited >= limit and not is_awaited:
                self._ignored.add(work)
        return is_pending

    def _pending(self) -> Iterator[tuple[Any, bool]]:
        """Yield each busy thread or future, and whether a task probably waits for it."""
        for source, wrapper in list(self._wrapped.items()):
            is_overdue = self._waited_seconds.get(source, 0.0) > _START_SECONDS
            if wrapper.done() or (is_overdue and not (source.running() or source.done())):
                del self._wrapped[source]
            else:
                yield source, True
        thread: Any
        for thread in set(threading.enumerate()).difference(self._ignored, self._scheduler.threads):
            if type(thread).__module__.startswith("anyio.") and hasattr(thread, "queue"):
                if thread.loop is self._scheduler.loop and thread.queue.unfinished_tasks:
                    yield thread, True
            elif thread.ident not in environment.simulations and _is_busy(thread):
                yield thread, not thread.daemon


def _is_busy(thread: threading.Thread) -> bool:
    if thread.name.startswith("etcd-pinwheel") or not (frames := frames_of(thread)):
        return False
    is_starting = all(frame.f_code.co_name not in ("wait", "select", "_worker") for frame in frames)
    return is_starting or module_of(frames[0]) not in _IDLE_MODULES
