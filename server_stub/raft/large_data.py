"""Eviction of large entry payloads. Recent ones stay in memory, and the rest are read from disk."""

from bisect import bisect_left, bisect_right
from collections import deque
from typing import Final, Protocol

from ...protos import raftpb

LARGE_BYTES: Final = 16_384
"""Minimum size of a payload that can be evicted. Smaller ones are not worth a disk read."""
MAX_BYTES_IN_MEMORY: Final = 32 * 2**20
"""Memory budget for large payloads, which are kept for members that lag slightly."""


class StoredEntries(Protocol):
    """The on-disk copies of large entries."""

    def size(self, index: int, /) -> int:
        """Return the payload size of the large entry at `index`, or 0 if there is none."""
        ...

    def read(self, index: int, /) -> raftpb.Entry:
        """Read an entry from disk. An exception means a failing disk, and stops the member."""
        ...

    def forget_to(self, index: int, /) -> None:
        """Forget the entries up to `index`, which will not be read again."""
        ...


class LargeData:
    """An index of which large payloads are in memory and which are only on disk.

    Invariant: every large entry is in one of the two lists, and the evicted entries precede the
    others.
    """

    __slots__ = ("_bytes", "_in_memory", "_on_disk", "stored")

    def __init__(self, stored: StoredEntries) -> None:
        self.stored = stored
        self._in_memory: deque[tuple[int, int]] = deque()
        """(index, size) pairs, oldest first."""
        self._bytes = 0
        """Total size of the payloads in memory."""
        self._on_disk: list[int] = []

    def added(self, index: int, size: int, *, has_data: bool) -> None:
        """Add a large entry at the end of the log."""
        if has_data:
            self._in_memory.append((index, size))
            self._bytes += size
        else:
            self._on_disk.append(index)

    def truncate(self, index: int) -> None:
        """Forget the entry at `index` and all later ones."""
        while self._in_memory and self._in_memory[-1][0] >= index:
            self._bytes -= self._in_memory.pop()[1]
        del self._on_disk[bisect_left(self._on_disk, index) :]

    def compact(self, index: int) -> None:
        """Forget the entries up to `index`."""
        while self._in_memory and self._in_memory[0][0] <= index:
            self._bytes -= self._in_memory.popleft()[1]
        del self._on_disk[: bisect_right(self._on_disk, index)]
        self.stored.forget_to(index)

    def evict(self, saved: int) -> list[int]:
        """Evict the oldest saved payloads until the budget is met, and return their indexes."""
        found = []
        while self._bytes > MAX_BYTES_IN_MEMORY and self._in_memory[0][0] <= saved:
            index, size = self._in_memory.popleft()
            self._bytes -= size
            found.append(index)
        self._on_disk += found
        return found

    def on_disk(self, low: int, high: int) -> list[int]:
        """Return the evicted indexes in ``low <= index < high``."""
        known = self._on_disk
        return known[bisect_left(known, low) : bisect_left(known, high)] if known else []
