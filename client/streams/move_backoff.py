"""The time that a silent watch stream gets before its watches move. No I/O.

etcd sends nothing on a stream while it prepares a response, which takes seconds for a large
revision. A move discards that work, and etcd finishes it anyway. So each move that interrupts a
watch's catch-up multiplies the time limits, until the watches have caught up. Any response gets
through eventually, and one that takes up to 30 s needs at most three attempts on one connection.
"""

from math import inf
from typing import Final

from .watcher import Watcher

GROWTH: Final = 8
CATCH_UP_SECONDS: Final = 4.0
"""The time for which a stream keeps watches that are catching up after their first move."""
BUSY_SECONDS: Final = 30.0
"""The silence that a responsive member may cause. A proxy's link to it can also have failed."""


class MoveBackoff:
    """The time limits of one machine's streams. ``live`` is that machine's watches by ID."""

    def __init__(self, live: dict[int, Watcher]) -> None:
        self._live = live
        self._moves = 0
        self._opened_at = -inf

    @property
    def held_until(self) -> float:
        """The time before which silence must not move the watches."""
        if not (self._moves and self._is_catching_up()):
            return -inf
        return self._opened_at + CATCH_UP_SECONDS * float(GROWTH ** (self._moves - 1))

    @property
    def busy_seconds(self) -> float:
        """The longest silence of a stream whose member still responds to other requests."""
        return BUSY_SECONDS * float(GROWTH**self._moves)

    def stream_opened(self, now: float) -> None:
        self._opened_at = now

    def record_move(self) -> None:
        """Record that the watches are about to leave a silent stream."""
        if not self._moves or self._is_catching_up():
            self._moves += 1

    def reset(self) -> None:
        """Return to the first time limits, because the server has nothing left to prepare."""
        self._moves = 0

    def reset_if_caught_up(self) -> None:
        """Reset if the watches' positions allow it. No watch may be awaiting its creation."""
        if self._moves and not self._is_catching_up():
            self.reset()

    def _is_catching_up(self) -> bool:
        return any(each.is_catching_up for each in self._live.values())
