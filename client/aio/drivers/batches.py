"""The I/O of a bulk operation in the asyncio client: a task for each batch in flight."""

import asyncio

from ...errors import ClientClosed
from ...operations.batching import Batch
from ...operations.bulk import Operation, Outcome
from ...operations.bulk_input import BulkInput
from .core import AsyncCore


class AsyncBatchSender:
    """Consumes the input of one bulk operation, and sends its batches concurrently."""

    def __init__(self, core: AsyncCore, source: BulkInput) -> None:
        source.open(allow_async=True)
        self._core = core
        self._source = source
        self._tasks: dict[asyncio.Task[Outcome], Batch] = {}

    async def fill(self) -> None:
        """Consume the input for the next batch."""
        if self._source.is_async:
            await self._source.fill_async()
        else:
            self._source.fill()

    async def send(self, operation: Operation) -> Outcome:
        """Send a batch from the calling task."""
        try:
            return await self._core.execute(operation)
        except Exception as error:
            return error

    async def start(self, batch: Batch, operation: Operation) -> None:
        """Send a batch from a new task, which inherits the caller's context."""
        self._tasks[asyncio.create_task(self.send(operation))] = batch

    async def wait(self) -> None:
        """Wait until a batch has ended."""
        await asyncio.wait(self._tasks, return_when=asyncio.FIRST_COMPLETED)

    def ended(self) -> list[tuple[Batch, Outcome]]:
        """Remove and return the batches that have ended."""
        done = [task for task in self._tasks if task.done()]
        return [(self._tasks.pop(task), _outcome(task)) for task in done]

    def stop(self) -> None:
        """Cancel the batches in flight. None of them makes another attempt.

        The tasks end in the loop's next iteration. Awaiting them here would let a second
        cancellation, such as that of an anyio cancel scope, discard the operation's report.
        """
        for task in self._tasks:
            if not task.get_loop().is_closed():
                task.cancel()


def _outcome(task: asyncio.Task[Outcome]) -> Outcome:
    if task.cancelled():  # for example, by a shutdown handler that cancels all other tasks
        return ClientClosed("the task that was sending a batch was canceled")
    return task.result()
