"""Closing a client when its process is asked to end. For asyncio: aio/drivers."""

from __future__ import annotations

import signal
from collections.abc import Callable
from types import FrameType


def close_on_signal(close: Callable[[], None], number: int) -> None:
    """Close a client at a signal; then do what the process would have done without this.

    If that is to end at once, SystemExit is raised instead, so that ``finally`` clauses run. Raises
    ValueError outside the main thread.
    """
    earlier = signal.getsignal(number)

    def received(_: int, frame: FrameType | None) -> None:
        try:
            close()
        finally:
            if callable(earlier):
                earlier(number, frame)
            elif earlier != signal.SIG_IGN:
                raise SystemExit(128 + number)

    signal.signal(number, received)
