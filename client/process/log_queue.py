"""An ordered queue of log records and other notifications for the application."""

import threading
from collections import deque
from collections.abc import Callable, Iterable
from typing import TypeAlias

Report: TypeAlias = Callable[[], None]
"""A callable that delivers one notification to the application."""


class Reports:
    """A queue that any thread can add to, and that one thread at a time flushes."""

    def __init__(self) -> None:
        self._pending: deque[Report] = deque()
        self._flushing = threading.Lock()

    def add(self, reports: Iterable[Report]) -> None:
        """Queue reports for later delivery."""
        self._pending.extend(reports)

    def tell(self) -> None:
        """Deliver the queued reports, unless another thread is already doing so."""
        while self._pending and self._flushing.acquire(blocking=False):
            try:
                while self._pending:
                    self._pending.popleft()()
            finally:
                self._flushing.release()

    @property
    def is_flushing(self) -> bool:
        """Whether a flush is in progress, which will also deliver reports that are added now."""
        return self._flushing.locked()
