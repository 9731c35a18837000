"""A race between some work and the condition that cancels it."""

import asyncio
from collections.abc import Awaitable
from typing import Any


async def completes(work: Awaitable[Any], *, before: Awaitable[Any]) -> bool:
    """Await ``work``, and cancel it if ``before`` finishes first.

    Both have finished when this function returns. An exception from either one propagates, and
    the one from ``before`` takes precedence.

    Returns:
        Whether ``work`` completed.
    """
    working, stopping = asyncio.ensure_future(work), asyncio.ensure_future(before)
    try:
        await asyncio.wait({working, stopping}, return_when=asyncio.FIRST_COMPLETED)
    finally:
        working.cancel()
        stopping.cancel()
        await asyncio.gather(working, stopping, return_exceptions=True)
    if not stopping.cancelled():
        stopping.result()
    if working.cancelled():
        return False
    working.result()
    return True
