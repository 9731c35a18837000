"""Virtual time, which advances from one scheduled event to the next."""

from __future__ import annotations

import heapq
from collections.abc import Callable
from typing import Any

from .violation import require

MAX_EVENTS = 100_000
"""More than any run needs, unless events repeat forever without time passing."""


class Clock:
    """Virtual seconds and scheduled events. Simultaneous events run in scheduling order."""

    def __init__(self) -> None:
        self.now = 0.0
        self.events = 0
        """Number of events so far."""
        self._planned: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self._serial = 0

    def after(self, seconds: float, action: Callable[..., None], *arguments: Any) -> None:
        """Schedule ``action(*arguments)``."""
        self._serial += 1
        heapq.heappush(self._planned, (self.now + seconds, self._serial, action, arguments))

    def step(self) -> bool:
        """Run the next event. Return False if none is scheduled."""
        if not self._planned:
            return False
        self.now, _, action, arguments = heapq.heappop(self._planned)
        self.events += 1
        require(
            self.events < MAX_EVENTS, "time passes", f"{self.events} events by {self.now:.4f} s"
        )
        action(*arguments)
        return True

    def run_until(self, at: float) -> None:
        """Run all events due up to ``at``, and advance the time to it."""
        while self._planned and self._planned[0][0] <= at:
            self.step()
        self.now = max(self.now, at)
