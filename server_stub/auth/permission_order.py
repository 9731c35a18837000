"""The order in which etcd keeps a role's permissions.

etcd appends a new permission and sorts the list by key with Go's ``sort.Sort``, which is not
stable. The order of equal keys decides which permission a later grant updates, and it shapes the
interval tree, so every member must arrive at the same order.

Since Go 1.19 that sort is pattern-defeating quicksort (Orson Peters, arXiv:2106.05123). For a
sorted list with one appended element it acts as a stable insertion, unless the list has 13 to 49
elements. This module implements only the steps that lists of that size can reach.
"""

from bisect import insort
from collections.abc import Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Final

from ...protos.authpb import Permission

_MAX_INSERTION_SORT: Final = 12
"""Go sorts a span of up to this length by insertion, which is stable."""
_MIN_SHIFTING: Final = 50
"""From this length on, Go shifts a single misplaced element into place, which is also stable."""
_UINT64: Final = 2**64 - 1
_KEY: Final = attrgetter("key")


def with_permission(permissions: Sequence[Permission], added: Permission) -> list[Permission]:
    """Return `permissions`, which must be sorted by key, plus `added`, in etcd's order."""
    result = list(permissions)
    if len(result) + 1 >= _MIN_SHIFTING:
        insort(result, added, key=_KEY)
    else:
        result.append(added)
        _sort(result, 0, len(result), len(result).bit_length())
    return result


def _sort(items: list[Permission], start: int, end: int, budget: int) -> None:
    """Sort ``items[start:end]``, switching to heapsort after `budget` unbalanced rounds."""
    is_balanced = looks_sorted = True
    while (length := end - start) > _MAX_INSERTION_SORT:
        if budget == 0:
            items[start:end] = _heapsorted(items[start:end])
            return
        if not is_balanced:
            _scramble_middle(items, start, length)
            budget -= 1
        quartiles = [start + length // 4 * each for each in (1, 2, 3)]
        if is_balanced and looks_sorted and _is_sorted(items[start:end]):
            return
        _swap(items, start, sorted(quartiles, key=lambda at: items[at].key)[1])
        if start > 0 and items[start - 1].key >= items[start].key:
            # The pivot is the smallest key of the span, so its equals need no further sorting.
            start = _partition(items, start, end, equal_goes_left=True)[0]
            continue
        boundary, looks_sorted = _partition(items, start, end, equal_goes_left=False)
        pivot = boundary - 1
        _swap(items, start, pivot)
        left, right = pivot - start, end - pivot
        is_balanced = min(left, right) >= length // 8
        if left < right:
            _sort(items, start, pivot, budget)
            start = boundary
        else:
            _sort(items, boundary, end, budget)
            end = pivot
    items[start:end] = sorted(items[start:end], key=_KEY)


def _partition(
    items: list[Permission], start: int, end: int, *, equal_goes_left: bool
) -> tuple[int, bool]:
    """Partition a span around its first element, which stays in place.

    Returns:
        The start of the right part, and whether the span was already partitioned.
    """
    pivot = items[start].key

    def goes_left(at: int) -> bool:
        return items[at].key < pivot or (equal_goes_left and items[at].key == pivot)

    boundary = start + 1 + sum(map(goes_left, range(start + 1, end)))
    too_large = [at for at in range(start + 1, boundary) if not goes_left(at)]
    too_small = [at for at in reversed(range(boundary, end)) if goes_left(at)]
    for one, other in zip(too_large, too_small, strict=True):
        _swap(items, one, other)
    return boundary, not too_large


def _scramble_middle(items: list[Permission], start: int, length: int) -> None:
    """Swap the three middle elements with ones chosen by a xorshift seeded with the length."""
    state, middle = length, start + length // 4 * 2
    for at in (middle - 1, middle, middle + 1):
        state ^= (state << 13) & _UINT64
        state ^= state >> 7
        state ^= (state << 17) & _UINT64
        _swap(items, at, start + state % 2 ** length.bit_length() % length)


def _heapsorted(heap: list[Permission]) -> list[Permission]:
    """Sort with a max-heap that prefers the left child among equals."""

    def sink(at: int, size: int) -> None:
        while children := range(2 * at + 1, min(2 * at + 3, size)):
            child = max(children, key=lambda each: heap[each].key)
            if heap[child].key <= heap[at].key:
                return
            _swap(heap, at, child)
            at = child

    for parent in reversed(range(len(heap) // 2)):
        sink(parent, len(heap))
    for last in reversed(range(len(heap))):
        _swap(heap, 0, last)
        sink(0, last)
    return heap


def _is_sorted(items: list[Permission]) -> bool:
    return all(one.key <= other.key for one, other in pairwise(items))


def _swap(items: list[Permission], one: int, other: int) -> None:
    items[one], items[other] = items[other], items[one]
