"""Open loops that run for the duration of an ``async with`` block."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from ...base import environment
from .open_loop import OpenLoop

_UNTIL_STOPPED_SECONDS: Final = 1e9


@asynccontextmanager
async def in_background(*loops: OpenLoop) -> AsyncIterator[None]:
    """Run the loops until the block ends, then wait for the requests in flight.

    The loops start when the block first waits. Leaving it can take one more interval.
    """
    stopped = asyncio.Event()

    async def run(loop: OpenLoop) -> None:
        await loop.run(environment.monotonic(), _UNTIL_STOPPED_SECONDS, stopped)

    async with asyncio.TaskGroup() as group:
        for loop in loops:
            group.create_task(run(loop))
        yield
        stopped.set()
