"""The trace of a run: a hash of all lines, and the last lines as text."""

import zlib
from collections import deque
from collections.abc import Callable

from .clock import Clock

KEPT_LINES = 60


class Trace:
    """The trace of a run. Two runs of one seed have the same hash."""

    def __init__(self, clock: Clock, show: Callable[[str], None] | None = None) -> None:
        """``show`` is called with every line."""
        self.hash = 0
        self.lines = 0
        self._clock = clock
        self._show = show
        self._tail: deque[tuple[float, str, str]] = deque(maxlen=KEPT_LINES)

    def note(self, who: str, what: str) -> None:
        """Add a line."""
        now = self._clock.now
        self.hash = zlib.crc32(f"{now:.6f}{who}{what}".encode(), self.hash)
        self.lines += 1
        self._tail.append((now, who, what))
        if self._show is not None:
            self._show(_line(now, who, what))

    def tail(self) -> str:
        """Return the last lines as text."""
        return "\n".join(_line(*line) for line in self._tail)


def _line(now: float, who: str, what: str) -> str:
    return f"{now:9.4f} {who:>4} {what}"
