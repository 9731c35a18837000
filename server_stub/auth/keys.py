"""The keys that a user's permissions cover."""

from bisect import bisect_right
from collections.abc import Callable, Iterable

from .permission_tree import FROM_KEY, PermissionTree

__all__ = ["FROM_KEY", "KeySet", "PermittedKeys", "is_well_formed"]


def is_well_formed(key: bytes, range_end: bytes) -> bool:
    """Return whether a range has a key and is neither empty nor inverted."""
    return bool(key) and (not range_end or key < range_end or range_end == FROM_KEY)


class KeySet:
    """A union of key ranges in wire format, where an empty ``range_end`` selects a single key.

    Invariant: the stored ranges are sorted, and no two of them touch.
    """

    def __init__(self, ranges: Iterable[tuple[bytes, bytes]]) -> None:
        self._starts: list[bytes] = []
        self._ends: list[bytes | None] = []
        """None for a range without an upper bound."""
        for key, range_end in sorted(ranges):
            end = _end_of(key, range_end)
            if end is not None and end <= key:
                continue
            if self._starts and _reaches(self._ends[-1], key):
                self._ends[-1] = _later(self._ends[-1], end)
            else:
                self._starts.append(key)
                self._ends.append(end)

    def covers(self, key: bytes, range_end: bytes) -> bool:
        """Return whether the set contains every key of a range."""
        position = bisect_right(self._starts, key) - 1
        if position < 0:
            return False
        limit, end = self._ends[position], _end_of(key, range_end)
        return limit is None or (end is not None and key < limit and end <= limit)


class PermittedKeys:
    """The keys that one user may read, or may write, with etcd's result for every range.

    Well-formed ranges take a binary search in :attr:`union`. The others need the model of etcd's
    interval tree, which is built on first use.
    """

    def __init__(
        self, ranges: Iterable[tuple[bytes, bytes]], orders_by_end: Callable[[], bool]
    ) -> None:
        """See :class:`.PermissionTree` for the arguments."""
        self._ranges = list(ranges)
        self._orders_by_end = orders_by_end
        self._is_well_formed = all(is_well_formed(*each) for each in self._ranges)
        self._trees: dict[bool, PermissionTree] = {}
        self.union = KeySet(self._ranges)

    def covers(self, key: bytes, range_end: bytes) -> bool:
        """Return whether etcd permits access to a key or range."""
        if self._is_well_formed and is_well_formed(key, range_end):
            return self.union.covers(key, range_end)
        by_end = self._orders_by_end()
        if by_end not in self._trees:
            self._trees[by_end] = PermissionTree(self._ranges, orders_by_end=by_end)
        return self._trees[by_end].covers(key, range_end)


def _end_of(key: bytes, range_end: bytes) -> bytes | None:
    """Return the first key after a range, or None if the range has no upper bound."""
    if not range_end:
        return key + b"\0"
    return None if range_end == FROM_KEY else range_end


def _reaches(end: bytes | None, start: bytes) -> bool:
    return end is None or start <= end


def _later(one: bytes | None, other: bytes | None) -> bytes | None:
    return None if one is None or other is None else max(one, other)
