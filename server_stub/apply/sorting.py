"""A sample sort that runs in slices, because ``list.sort`` cannot pause.

A sample of the rows provides bounds that split them into many small buckets, which are sorted
separately. The sample is random, because taking every n-th row could match a pattern in the data.
"""

from bisect import bisect_left
from operator import itemgetter
from random import Random
from typing import Any, Final, TypeAlias

from ..mvcc.slices import Work, drain

Row: TypeAlias = tuple[Any, bytes]
"""A sort key and the item."""

ROWS_PER_SLICE: Final = 2_000
"""The rows to distribute or sort in one slice, which takes a few milliseconds."""
_SAMPLES_PER_BUCKET: Final = 8
"""Enough samples that a bucket rarely exceeds twice the average size."""
_field = itemgetter(0)


def sort_in_slices(rows: list[Row], *, descending: bool) -> Work[list[bytes]]:
    """Return the items in stable sorted order. May empty `rows`."""
    if len(rows) <= ROWS_PER_SLICE:
        return _items_in_order(rows, descending)
    sampled = _SAMPLES_PER_BUCKET * len(rows) // ROWS_PER_SLICE
    sample = sorted(field for field, _ in Random(sampled).choices(rows, k=sampled))
    bounds = sorted(set(sample[_SAMPLES_PER_BUCKET::_SAMPLES_PER_BUCKET]))
    # Rows that equal a bound get an odd bucket to themselves. It may be large, but needs no sort.
    buckets: list[list[Row]] = [[] for _ in range(2 * len(bounds) + 1)]
    for page in drain(rows, ROWS_PER_SLICE):
        for row in page:
            position = bisect_left(bounds, row[0])
            is_bound = position < len(bounds) and bounds[position] == row[0]
            buckets[2 * position + is_bound].append(row)
        yield
    in_order: list[bytes] = []
    numbers = range(len(buckets))
    for number in reversed(numbers) if descending else numbers:
        if number % 2:
            for page in drain(buckets[number], ROWS_PER_SLICE):
                in_order += [item for _, item in page]
                if buckets[number]:
                    yield
        else:
            in_order += _items_in_order(buckets[number], descending)
            buckets[number].clear()
            yield
    return in_order


def _items_in_order(rows: list[Row], descending: bool) -> list[bytes]:
    return [item for _, item in sorted(rows, key=_field, reverse=descending)]
