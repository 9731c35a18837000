"""Background work on an asyncio task. background.py has the same interface for threads."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeAlias

from ...base.ordered_set import OrderedSet
from .async_waiting import cleanup
from .callbacks import report

Work: TypeAlias = Callable[[], Coroutine[Any, Any, None]]


class Background:
    """A task that runs until it finishes, is stopped, or the client is closed."""

    def __init__(self, work: Work, running: OrderedSet[Background]) -> None:
        self._work = work
        self._is_interrupted = self._has_begun = False
        self.is_ending = False
        """Whether the work has stopped itself, e.g. from a callback. It ends once that returns."""
        running.add(self)
        self._task = asyncio.get_running_loop().create_task(self._run())
        self._task.add_done_callback(lambda _: running.discard(self))  # even if it never started

    async def _run(self) -> None:
        self._has_begun = True
        if self._is_interrupted:  # takes effect at the first wait, so the work can clean up
            self._task.cancel()
        try:
            await self._work()
        except Exception as error:
            report(error)

    @property
    def is_caller(self) -> bool:
        """Whether the current task is this background task."""
        return self._task is asyncio.current_task()

    def interrupt(self) -> None:
        """Cancel the work at its current wait. Repeated calls do not interrupt its cleanup."""
        if self.is_caller:
            self.is_ending = True
        elif not self._is_interrupted:
            self._is_interrupted = True
            if self._has_begun:
                self._task.cancel()

    @cleanup
    async def stop(self) -> None:
        """Interrupt the work and wait for it to end. The work never waits for itself."""
        self.interrupt()
        if not self.is_caller:
            await asyncio.wait((self._task,))


async def stop_all(running: OrderedSet[Background], seconds: float) -> bool:
    """Stop all background work, waiting up to ``seconds``. Return whether there was any."""
    stopping = list(running)
    for each in stopping:
        each.interrupt()
    if others := [each._task for each in stopping if not each.is_caller]:
        await asyncio.wait(others, timeout=seconds)
    return bool(stopping)
