"""Execution of long work on the event loop without blocking other calls."""

import asyncio
from contextlib import suppress

from ..mvcc.slices import Work


class SliceRunner:
    """A scheduler that runs one slice per event loop iteration, across all of its callers.

    The first slice runs immediately, so work that fits in one slice never waits.
    """

    def __init__(self) -> None:
        self._turn = asyncio.Lock()

    async def run[T](self, work: Work[T]) -> T:
        """Run `work` to completion and return its result. Its exceptions propagate."""
        while True:
            try:
                next(work)
            except StopIteration as done:
                result: T = done.value
                return result
            async with self._turn:
                await asyncio.sleep(0)


def run_detached(work: Work[None]) -> None:
    """Run the first slice of `work` now, and one more in each event loop iteration."""
    with suppress(StopIteration):
        next(work)
        asyncio.get_running_loop().call_soon(run_detached, work)
