"""A member's background tasks."""

import asyncio
import logging
from collections.abc import Coroutine
from typing import Any

from ..replication.consensus import Consensus

log = logging.getLogger(__name__)


class BackgroundTasks:
    """Tasks that run until the member stops. If a task fails, the member stops."""

    def __init__(self, consensus: Consensus) -> None:
        self._consensus = consensus
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, work: Coroutine[Any, Any, None]) -> None:
        """Run ``work`` as a background task."""
        task = asyncio.create_task(work)
        task.add_done_callback(self._on_done)
        self._tasks.append(task)

    async def stop(self) -> None:
        """Cancel all tasks and wait for them. Each must be safe to cancel."""
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)

    def _on_done(self, task: asyncio.Task[None]) -> None:
        """Stop the member if a task raised an exception, which means a disk failure or a bug."""
        if not task.cancelled() and (error := task.exception()) is not None:
            log.critical("a background task failed", exc_info=error)
            self._consensus.fail(error)
