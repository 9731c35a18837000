"""An ordered queue of log records and other notifications for the application."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable
from typing import TypeAlias

Report: TypeAlias = Callable[[], None]
"""A callable that delivers one notification to the application."""


class Reports:
    """A queue that any thread can add to, and that one thread at a time flushes."""

    def __init__(self) -> None:
        self._untold: deque[Report] = deque()
        self._telling = threading.Lock()

    def add(self, reports: Iterable[Report]) -> None:
        """Queue reports for later delivery."""
        self._untold.extend(reports)

    def tell(self) -> None:
        """Deliver the queued reports, unless another thread is already doing so."""
        while self._untold and self._telling.acquire(blocking=False):
            try:
                while self._untold:
                    self._untold.popleft()()
            finally:
                self._telling.release()

    @property
    def is_telling(self) -> bool:
        """Whether a flush is in progress, which will also deliver reports that are added now."""
        return self._telling.locked()
