"""Classification of task cancellation: a request to stop, or a failure of the work itself."""

import asyncio


class Cancellation:
    """Observer of the cancellation of one ``async with`` block. Create it on entering the block.

    An expired ``asyncio.timeout()`` around the block cancels the task, so it counts as a shutdown.
    """

    def __init__(self) -> None:
        self._task = asyncio.current_task()

    def is_shutdown(self, error: BaseException) -> bool:
        """Return whether the error cancels the task, and not just something that it awaited."""
        if not isinstance(error, asyncio.CancelledError):
            return False
        return self._task is None or self._task.done() or self._task.cancelling() > 0
