"""Cancellation-safe execution of blocking work in a thread."""

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress


async def in_thread[T](work: Callable[[], T], *, cancelled: threading.Event | None = None) -> T:
    """Run ``work`` in a thread, and defer any cancellation until the thread has finished.

    The caller's cleanup therefore never races with the thread, for example over a file.

    Args:
        work: The blocking function.
        cancelled: An event that is set on cancellation, so that long work can stop early.
    """
    working = asyncio.ensure_future(asyncio.to_thread(work))
    try:
        return await asyncio.shield(working)
    except asyncio.CancelledError:
        if cancelled is not None:
            cancelled.set()
        while not working.done():
            with suppress(asyncio.CancelledError):  # the caller may be canceled again
                await asyncio.wait({working})
        if not working.cancelled():
            working.exception()  # mark it as retrieved, so that asyncio does not log it
        raise
