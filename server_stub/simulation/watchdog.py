"""Detection of a simulated thread that waits for something real, which stops the whole simulation.

Real time is counted in short ticks, so a process that was suspended does not look stuck.
"""

import sys
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from itertools import takewhile
from types import FrameType
from typing import Final
lazy from ctypes import c_ulong, py_object, pythonapi

from ...base.environment import SimulationError

STUCK_SECONDS: Final = 10.0
_TICK_SECONDS: Final = 0.005
_MAX_TICK_SECONDS: Final = 0.05
_LONG_TURN_SECONDS: Final = 0.5
_LOOP_TICKS: Final = 10
_BREAKPOINTS: Final = ("Pdb.interaction", "PyDB.do_wait_suspend")
"""The functions in which pdb, PyCharm and VS Code wait for the user."""
_ADVICE: Final = """\
Only one simulated thread runs at a time, so it must not wait for real.
  Instead of time.sleep(), use cluster.sleep().
  Instead of Thread or concurrent.futures, use cluster.submit(), and
  call result() on each future.
  Instead of Lock, Event or Queue, use cluster.new_lock(), new_event()
  or new_queue().
If the code is merely slow, raise stuck_seconds."""


class Watchdog:
    """The real-time limits on the turns of one simulated thread."""

    def __init__(self, stuck_seconds: float) -> None:
        self._stuck_seconds = stuck_seconds
        self._idle_seconds = 0.0
        """The real time without CPU use in the current virtual second. It exposes a loop around
        ``time.sleep`` and a call of the client, although each of its turns ends."""
        self._virtual_second = 0

    def await_turn_end(
        self, ended: threading.Lock, thread: threading.Thread, name: object, now: float
    ) -> None:
        """Wait on the event loop for a thread's turn to end, or raise ``SimulationError``."""
        __tracebackhide__ = True
        if ended.acquire(timeout=_TICK_SECONDS / 2):  # most turns need no bookkeeping
            return
        if self._virtual_second != int(now):
            self._virtual_second, self._idle_seconds = int(now), 0.0
        turn_seconds = 0.0
        while True:
            real, cpu = time.perf_counter(), time.process_time()
            if ended.acquire(timeout=_TICK_SECONDS):
                return
            seconds = min(max(time.perf_counter() - real, _TICK_SECONDS), _MAX_TICK_SECONDS)
            turn_seconds += seconds
            if time.process_time() - cpu < seconds / 10:
                self._idle_seconds += _TICK_SECONDS
            # Reading a running thread's frames could change when its locals are freed
            if turn_seconds >= _LONG_TURN_SECONDS and _is_in_debugger(thread):
                turn_seconds = self._idle_seconds = 0.0
            if max(turn_seconds, self._idle_seconds) >= self._stuck_seconds:
                raise self._error(f"the thread {name}", thread)

    def await_turn(
        self, begins: threading.Lock, loop: threading.Thread, progress: Callable[[], object]
    ) -> SimulationError | None:
        """Wait on a thread for its turn. Return an error if the event loop makes no progress."""
        ticks, last = 0, None
        while not begins.acquire(timeout=self._stuck_seconds / _LOOP_TICKS):
            before, last = last, progress()
            ticks = ticks + 1 if last == before and not _is_in_debugger(loop) else 0
            if ticks >= _LOOP_TICKS:
                return self._error("the event loop", loop)
        return None

    def _error(self, subject: str, thread: threading.Thread) -> SimulationError:
        return SimulationError(
            f"{subject} was stuck for {self._stuck_seconds:g} real s:\n"
            f"{format_stack(thread)}{_ADVICE}"
        )


def frames_of(thread: threading.Thread) -> list[FrameType]:
    """Return a thread's stack, innermost first."""
    innermost = sys._current_frames().get(thread.ident or 0)
    return [frame for frame, _ in traceback.walk_stack(innermost)] if innermost else []


def module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def format_stack(thread: threading.Thread) -> str:
    """Format the part of a thread's stack that the simulation has called."""
    frames, package = frames_of(thread), __name__.rpartition(".")[0]
    shown = list(takewhile(lambda frame: not module_of(frame).startswith(package), frames))
    places = ((frame, frame.f_lineno) for frame in reversed(shown or frames))
    return "".join(traceback.StackSummary.extract(places).format())


def raise_in(thread: threading.Thread, error: type[BaseException]) -> None:
    """Raise an exception in a thread as soon as it runs Python code, which ends a busy loop."""
    with suppress(ImportError):  # some builds have no ctypes
        pythonapi.PyThreadState_SetAsyncExc(c_ulong(thread.ident or 0), py_object(error))


def _is_in_debugger(thread: threading.Thread) -> bool:
    return any(frame.f_code.co_qualname in _BREAKPOINTS for frame in frames_of(thread))
