"""A background event loop for blocking callers."""

import asyncio
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from typing import Any

from ..system import new_event_loop, raise_open_file_limit


class LoopThread:
    """An event loop in a dedicated thread. Call its methods from other threads only."""

    def __init__(self, name: str) -> None:
        raise_open_file_limit()  # members and proxies share this process's descriptors
        self._loop = new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name=name, daemon=True)
        self._thread.start()

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> Future[T]:
        """Schedule a coroutine on the loop without waiting for it."""
        return asyncio.run_coroutine_threadsafe(work, self._loop)

    def run[T](self, work: Coroutine[Any, Any, T], timeout_seconds: float | None = None) -> T:
        """Run a coroutine on the loop and return its result. Cancel it on timeout or interrupt."""
        future = self.spawn(work)
        try:
            return future.result(timeout_seconds)
        except BaseException:
            future.cancel()
            raise

    def call[T](self, work: Callable[[], T]) -> T:
        """Call a function on the loop, and return its result."""

        async def called() -> T:
            return work()

        return self.run(called())

    def close(self) -> None:
        """Cancel all tasks and stop the thread. This method is idempotent."""
        if self._loop.is_closed():
            return
        self.run(self._cancel_all())
        # Run this on the loop's thread, because the calling thread may be running another loop.
        self.run(self._loop.shutdown_default_executor())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _cancel_all(self) -> None:
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)
