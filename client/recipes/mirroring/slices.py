"""The division of a cached range into slices, for reads that ignore their limit."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise
from typing import Final

from ...keys import bytes_of

SLICE_KEYS: Final = 1000
"""As many as a page of the initial load, so etcd needs no more memory for a slice than for that."""


def slices(start: bytes, end: bytes, keys: Iterable[str]) -> list[tuple[bytes, bytes]]:
    """Split a range into consecutive ranges with about ``SLICE_KEYS`` of its known keys each."""
    bounds = sorted(map(bytes_of, sorted(keys)[SLICE_KEYS::SLICE_KEYS]))
    return list(pairwise([start, *bounds, end]))
