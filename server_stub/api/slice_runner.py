"""Long work on the event loop that does not hold up other calls."""

from __future__ import annotations

import asyncio
from typing import TypeVar

from ..mvcc.slices import Work

T = TypeVar("T")


class SliceRunner:
    """Does long work in slices: one slice in each turn of the loop, however many callers there are.

    The first slice is done at once: small work has no others, and never waits.
    """

    def __init__(self) -> None:
        self._turn = asyncio.Lock()

    async def run(self, work: Work[T]) -> T:
        """Return the result of `work`. Raises what it raises."""
        while True:
            try:
                next(work)
            except StopIteration as done:
                result: T = done.value
                return result
            async with self._turn:
                await asyncio.sleep(0)
