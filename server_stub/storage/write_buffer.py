"""Buffered writes, and reads that include them."""

from bisect import bisect_left
from collections.abc import Iterator
from itertools import islice
from typing import TypeAlias

from ..mvcc.backend import Bucket

Row: TypeAlias = tuple[bytes, bytes]
Change: TypeAlias = tuple[bytes, bytes | None]
"""A key and its new value, or None for a deletion."""


class Changes(dict[bytes, bytes | None]):
    """The last buffered change of each key in one bucket. Keys are never removed.

    A batch that is held for a large transaction may have millions of changes, so a range read must
    not examine them all. The keys are sorted on demand, and revisions mostly arrive in order.
    """

    __slots__ = ("_sorted_keys",)

    def __init__(self) -> None:
        super().__init__()
        self._sorted_keys: list[bytes] = []

    def between(self, start: bytes, end: bytes | None) -> Iterator[Change]:
        """Yield the changes with start <= key < end, in key order."""
        keys = self._sorted()
        stop = len(keys) if end is None else bisect_left(keys, end)
        for position in range(bisect_left(keys, start), stop):
            yield keys[position], self[keys[position]]

    def _sorted(self) -> list[bytes]:
        keys = self._sorted_keys
        if added := sorted(islice(reversed(self), len(self) - len(keys))):
            is_in_order = not keys or keys[-1] < added[0]
            keys += added
            if not is_in_order:
                keys.sort()
        return keys


WriteBatch: TypeAlias = dict[Bucket, Changes]
"""The buffered changes of every bucket."""


def empty_batch() -> WriteBatch:
    """Return an empty batch."""
    return {bucket: Changes() for bucket in Bucket}


def merged_batch(older: WriteBatch, newer: WriteBatch) -> WriteBatch:
    """Return a batch with the changes of both batches."""
    batch = empty_batch()
    for bucket, changes in batch.items():
        changes.update(older[bucket])
        changes.update(newer[bucket])
    return batch


def merged(stored: Iterator[Row], changes: Iterator[Change]) -> Iterator[Row]:
    """Return the rows of `stored` with `changes` applied. Both must be in key order."""
    first = next(changes, None)
    return stored if first is None else _merged(stored, first, changes)


def _merged(
    stored: Iterator[Row], changed: Change | None, upcoming: Iterator[Change]
) -> Iterator[Row]:
    for row in stored:
        while changed is not None and changed[0] < row[0]:
            yield from _as_row(changed)
            changed = next(upcoming, None)
        if changed is None or changed[0] != row[0]:
            yield row
    while changed is not None:
        yield from _as_row(changed)
        changed = next(upcoming, None)


def first_of(rows: Iterator[Row], limit: int, limit_bytes: int) -> list[Row]:
    """Return at most `limit` rows, ending with the row that reaches `limit_bytes` (0: no limit)."""
    bounded = islice(rows, limit or None)
    if not limit_bytes:
        return list(bounded)
    found: list[Row] = []
    size_bytes = 0
    for row in bounded:
        found.append(row)
        size_bytes += len(row[0]) + len(row[1])
        if size_bytes >= limit_bytes:
            break
    return found


def _as_row(change: Change) -> Iterator[Row]:
    """Yield the row after a change, unless it is a deletion."""
    key, value = change
    if value is not None:
        yield key, value
