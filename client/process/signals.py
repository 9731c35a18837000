"""Graceful shutdown of the blocking client on a signal. See async_signals.py for asyncio."""

import atexit
import signal
from collections.abc import Callable
from contextvars import ContextVar
from types import FrameType
from typing import Final

from ...base import environment

is_in_handler: Final = ContextVar("is_in_handler", default=False)
"""Whether the current code runs for the signal handler, and not for the code that it interrupts."""


def close_on_signal(close: Callable[[], None], number: int) -> None:
    """Close a client on a signal, then chain to the previous handler.

    If the previous action was to terminate the process, SystemExit is raised instead, so that
    ``finally`` clauses run.

    Raises:
        ValueError: Called outside the main thread.
    """
    if environment.current().is_simulated:  # a real handler would outlive the simulation
        return
    previous = signal.getsignal(number)

    def received(_: int, frame: FrameType | None) -> None:
        # The main thread may never release a lock that it has opened, but then it has ended
        atexit.register(close)
        try:
            with is_in_handler.set(True):
                close()
        finally:
            if callable(previous):
                previous(number, frame)
            elif previous != signal.SIG_IGN:
                raise SystemExit(128 + number)

    signal.signal(number, received)
