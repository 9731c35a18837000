"""Graceful shutdown of the asyncio client on a signal. signals.py is the blocking version."""

import asyncio
import atexit
import signal
import sys
from collections.abc import Callable, Coroutine
from types import FrameType
from typing import Any, Final

from ...base import environment

WAKE_SECONDS: Final = 0.5
"""The interval at which an idle event loop wakes up to handle a pending signal.

A signal does not wake the loop if it arrives just before the loop blocks, or on another thread.
``loop.add_signal_handler`` would avoid that, but it replaces the application's handler and does
not exist on Windows.
"""


def close_on_signal(close: Callable[[], Coroutine[Any, Any, None]], number: int) -> None:
    """Close a client on a signal, then chain to the previous handler.

    If the previous action was to terminate the process, SystemExit stops the event loop instead, so
    that ``finally`` clauses run. A handler that the application registered on the loop is also
    called, without waiting for the client to close.

    Raises:
        ValueError: Called outside the main thread.
    """
    if environment.current().is_simulated:  # a real handler would outlive the simulation
        return
    loop = asyncio.get_running_loop()
    previous = signal.getsignal(number)
    closing: set[asyncio.Task[None]] = set()

    def at_exit() -> None:
        """Release the locks that a task has opened and never released, now that it has ended."""
        if loop.is_closed():
            asyncio.run(close())

    async def end() -> None:
        atexit.register(at_exit)
        try:
            await close()
        finally:  # run it outside this task, which would report SystemExit as its own failure
            if callable(previous):
                loop.call_soon(previous, number, None)
            elif previous != signal.SIG_IGN:
                loop.call_soon(sys.exit, 128 + number)

    def begin() -> None:
        if not closing:
            closing.add(loop.create_task(end()))

    def received(_: int, frame: FrameType | None) -> None:
        loop.call_soon_threadsafe(begin)  # also wakes the loop

    def keep_waking() -> None:
        if not closing:
            loop.call_later(WAKE_SECONDS, keep_waking)

    signal.signal(number, received)
    keep_waking()
