"""Long work in slices, so that other tasks run in between.

Work whose length depends on the store is a generator: it yields after each slice and returns the
result. :func:`run_to_end` runs it in one go. Where heartbeats and small calls must not wait, the
event loop runs one slice per turn: log entries in :mod:`..replication.consensus`, reads in
:mod:`..api.slice_runner`.
"""

from __future__ import annotations

from collections.abc import Generator, Iterator
from typing import Final, TypeAlias, TypeVar

T = TypeVar("T")

Work: TypeAlias = Generator[None, None, T]
"""Yields after each slice; returns the result."""

KEYS_PER_SLICE: Final = 500
BYTES_PER_SLICE: Final = 2 * 2**20
"""Keys, and bytes of values, to read or delete in one slice: a few milliseconds."""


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


def run_to_end(work: Work[T]) -> T:
    """Run a work to its end and return its result."""
    while True:
        try:
            next(work)
        except StopIteration as done:
            result: T = done.value
            return result


def drain(items: list[T], count: int) -> Iterator[list[T]]:
    """Yield all items, `count` at a time, and remove them: freeing a million at once takes long."""
    items.reverse()
    while items:
        page = items[: -count - 1 : -1]
        del items[-count:]
        yield page


def drain_values(values: list[bytes], count: int) -> Iterator[list[bytes]]:
    """Yield as :func:`drain` does, but fewer at a time if they are large."""
    values.reverse()
    while values:
        page = values[: -count - 1 : -1]
        size_bytes = sum(map(len, page))
        if size_bytes > BYTES_PER_SLICE:
            page = page[: len(page) * BYTES_PER_SLICE // size_bytes or 1]
        del values[-len(page) :]
        yield page
