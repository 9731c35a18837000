"""What the client has to tell the program, in order."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable
from typing import TypeAlias

Report: TypeAlias = Callable[[], None]
"""Tells the program one thing when called."""


class Reports:
    """Reports of many threads; one of them tells what all have added."""

    def __init__(self) -> None:
        self._untold: deque[Report] = deque()
        self._telling = threading.Lock()

    def add(self, reports: Iterable[Report]) -> None:
        """Add reports, which are told later."""
        self._untold.extend(reports)

    def tell(self) -> None:
        """Tell what there is, unless another thread does so."""
        while self._untold and self._telling.acquire(blocking=False):
            try:
                while self._untold:
                    self._untold.popleft()()
            finally:
                self._telling.release()

    @property
    def is_telling(self) -> bool:
        """Whether a thread will tell what is added now."""
        return self._telling.locked()
