"""Cooperative slicing of long-running work, so that other tasks can run in between.

Work whose cost depends on the size of the store is a generator that yields after each slice and
returns its result. :func:`run_to_end` runs it without pausing. To keep heartbeats and small
requests responsive, :mod:`..replication.consensus` (log entries) and :mod:`..api.slice_runner`
(reads) return to the event loop between slices.
"""

from collections.abc import Generator, Iterator
from typing import Final

type Work[T] = Generator[None, None, T]
"""A generator that yields after each slice and returns the result."""

KEYS_PER_SLICE: Final = 500
BYTES_PER_SLICE: Final = 2 * 2**20
"""The keys and value bytes to read or delete in one slice, which takes a few milliseconds."""


class Pacer:
    """Counter that ends a slice after many small operations."""

    __slots__ = ("_keys",)

    def __init__(self) -> None:
        self._keys = 0

    def is_due(self, keys: int = 1) -> bool:
        """Count operations on `keys` more keys, and return whether the caller should yield."""
        self._keys += keys
        if self._keys < KEYS_PER_SLICE:
            return False
        self._keys = 0
        return True


def run_to_end[T](work: Work[T]) -> T:
    """Run all slices of `work` and return its result."""
    while True:
        try:
            next(work)
        except StopIteration as done:
            result: T = done.value
            return result


def drain[T](items: list[T], count: int) -> Iterator[list[T]]:
    """Remove and yield `count` items at a time, because freeing a million at once is slow."""
    items.reverse()
    while items:
        page = items[: -count - 1 : -1]
        del items[-count:]
        yield page


def drain_values(values: list[bytes], count: int) -> Iterator[list[bytes]]:
    """Remove and yield values like :func:`drain`, in smaller pages if the values are large."""
    values.reverse()
    while values:
        page = values[: -count - 1 : -1]
        size_bytes = sum(map(len, page))
        if size_bytes > BYTES_PER_SLICE:
            page = page[: len(page) * BYTES_PER_SLICE // size_bytes or 1]
        del values[-len(page) :]
        yield page
