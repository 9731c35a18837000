"""Detection of a watch whose history etcd's grpc-proxy never delivers. No I/O.

The proxy hides the errors of its upstream stream. A response with up to 1,000 revisions can exceed
its ``--max-recv-bytes``, and the watch then stays silent forever. A quiet range looks the same, so
a read tells them apart. It cannot see deletions.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from .stream import FindChange
from .watcher import Watcher, WatcherState

SILENCE_SECONDS: Final = 15.0


class _Wait(NamedTuple):
    position: int
    attempts: int
    """Identifies the watch's creation."""
    until_revision: int
    due_at: float


class CatchUps:
    """The proxied watches that may have history to receive."""

    def __init__(self) -> None:
        self._waits: dict[Watcher, _Wait] = {}
        """In the order in which they are due."""
        self._reading: tuple[Watcher, _Wait] | None = None
        self._stalled_at: dict[Watcher, int] = {}

    @property
    def due_at(self) -> float | None:
        """The time of the next read, or None while one is in flight."""
        if self._reading:
            return None
        return next((wait.due_at for wait in self._waits.values()), None)

    def expect(self, watcher: Watcher, revision: int, now: float) -> None:
        """Expect the events up to a revision that the server has reported."""
        self._waits.pop(watcher, None)
        if watcher.next_revision <= revision and not watcher.request.filters:
            position, due_at = watcher.next_revision, now + SILENCE_SECONDS
            self._waits[watcher] = _Wait(position, watcher.attempts, revision, due_at)

    def discard(self, watcher: Watcher) -> None:
        """Forget a watch that has ended."""
        self._waits.pop(watcher, None)
        self._stalled_at.pop(watcher, None)

    def start_read(self, now: float) -> FindChange | None:
        """Return the next read that is due. One at a time, because each scans a range."""
        while (due_at := self.due_at) is not None and due_at <= now:
            watcher = next(iter(self._waits))
            wait = self._waits.pop(watcher)
            if _is_silent(watcher, wait):
                self._reading = watcher, wait
                keys = watcher.request
                return FindChange(keys.key, keys.range_end, wait.position, wait.until_revision)
        return None

    def finish_read(self, key: bytes | None) -> tuple[Watcher, bool] | None:
        """Return the watch if it has missed this key, and whether it stalled there before."""
        assert self._reading is not None
        (watcher, wait), self._reading = self._reading, None
        if key is None or watcher.hides(key) or not _is_silent(watcher, wait):
            return None
        is_repeated = self._stalled_at.get(watcher) == wait.position
        self._stalled_at[watcher] = wait.position
        return watcher, is_repeated


def _is_silent(watcher: Watcher, wait: _Wait) -> bool:
    is_same = (watcher.next_revision, watcher.attempts) == (wait.position, wait.attempts)
    return is_same and watcher.state is WatcherState.LIVE
