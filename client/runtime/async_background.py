"""Work in the background, as a task. sync/drivers/background.py has the same names, for threads."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeAlias

from .callbacks import report

Work: TypeAlias = Callable[[], Coroutine[Any, Any, None]]


class Background:
    """Work that goes on until it ends, is stopped, or the client is closed."""

    def __init__(self, work: Work, running: set[Background]) -> None:
        self._work = work
        self._is_interrupted = False
        self.is_ending = False
        """Whether it has stopped itself, e.g. in a callback; then it ends when that is over."""
        running.add(self)
        self._task = asyncio.get_running_loop().create_task(self._run())
        self._task.add_done_callback(lambda _: running.discard(self))  # also if it never began

    async def _run(self) -> None:
        try:
            await self._work()
        except Exception as error:
            report(error)

    @property
    def is_caller(self) -> bool:
        """Whether this work itself is running."""
        return self._task is asyncio.current_task()

    def interrupt(self) -> None:
        """Interrupt it where it waits; its clean-up goes on, also when this is called again."""
        if self.is_caller:
            self.is_ending = True
        elif not self._is_interrupted:
            self._is_interrupted = True
            self._task.cancel()

    async def stop(self) -> None:
        """Interrupt it, and wait for it to end, unless it is what calls this."""
        self.interrupt()
        if not self.is_caller:
            await asyncio.wait((self._task,))


async def stop_all(running: set[Background], seconds: float) -> bool:
    """Stop everything that a client does in the background; return whether there was anything.

    ``seconds``: how long to wait for it to end.
    """
    stopping = list(running)
    for each in stopping:
        each.interrupt()
    if others := [each._task for each in stopping if not each.is_caller]:
        await asyncio.wait(others, timeout=seconds)
    return bool(stopping)
