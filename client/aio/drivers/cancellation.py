"""Classification of task cancellation: a request to stop, or a failure of the work itself."""

import asyncio
import gc
from itertools import pairwise
from types import MethodType
from typing import Any


class Cancellation:
    """Observer of the cancellation of one ``async with`` block. Create it on entering the block.

    Inside an expired ``asyncio.timeout()``, a block sees the same CancelledError as in a shutdown.
    asyncio has no API that lists a task's timeouts, so they are looked up in its coroutines. A
    timeout that is not found there looks like a shutdown.
    """

    def __init__(self) -> None:
        self._task = asyncio.current_task()
        self._timeouts: list[asyncio.Timeout] = []
        # A running coroutine does not expose its stack, so wait until the task is suspended.
        asyncio.get_running_loop().call_soon(self._find_timeouts)

    def _find_timeouts(self) -> None:
        aexit = asyncio.Timeout.__aexit__
        coroutine: Any = self._task and self._task.get_coro()
        while coroutine is not None:
            # An active ``async with`` keeps its bound ``__aexit__`` on the coroutine's stack.
            referents = gc.get_referents(coroutine)
            owners = [each.__self__ for each in referents if type(each) is MethodType]
            # The stack may also hold the function and its ``self`` as two entries.
            owners += [owner for each, owner in pairwise(referents) if each is aexit]
            self._timeouts += [each for each in owners if type(each) is asyncio.Timeout]
            coroutine = getattr(coroutine, "cr_await", None)

    def is_shutdown(self, error: BaseException) -> bool:
        """Return whether the error is a cancellation of the task, other than by a timeout."""
        if not isinstance(error, asyncio.CancelledError):
            return False
        if self._task is not None and not self._task.done() and not self._task.cancelling():
            return False  # something that the block awaited was canceled, not its task
        return not any(timeout.expired() for timeout in self._timeouts)
