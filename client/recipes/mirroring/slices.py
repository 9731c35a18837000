"""The division of a cached range into slices, for reads that ignore their limit."""

import math
from collections.abc import Iterable
from itertools import pairwise
from typing import Final

from ...keys import bytes_of

SLICE_KEYS: Final = 1000
"""As many as a page of the initial load, so etcd needs no more memory for a slice than for that."""
MAX_SLICES: Final = 10
"""Each slice takes a round trip, during which the cache applies no events or ``sync()`` waits."""


def needs_slices(count: int) -> bool:
    """Return whether a range with this many keys has more than one slice."""
    return count > SLICE_KEYS


def slices(start: bytes, end: bytes, keys: Iterable[str]) -> list[tuple[bytes, bytes]]:
    """Split a range into consecutive ranges with equal shares of its known keys."""
    names = sorted(keys)
    size = max(SLICE_KEYS, math.ceil(len(names) / MAX_SLICES))
    # Keys that are not UTF-8 have another order as text
    bounds = sorted({start, *map(bytes_of, names[size::size])})
    return list(pairwise([*bounds, end]))
