"""Runs blocking work in a thread, and waits for its end even when cancelled."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


async def in_thread(work: Callable[[], T], *, cancelled: threading.Event | None = None) -> T:
    """Run ``work`` in a thread. A cancellation is raised only when the thread is done.

    So cleaning up afterwards never races with the thread for the same file. ``cancelled`` is set
    then, for long work that can end early.
    """
    working = asyncio.ensure_future(asyncio.to_thread(work))
    try:
        return await asyncio.shield(working)
    except asyncio.CancelledError:
        if cancelled is not None:
            cancelled.set()
        await asyncio.wait({working})
        if not working.cancelled():
            working.exception()  # retrieved, so that asyncio does not log it
        raise
