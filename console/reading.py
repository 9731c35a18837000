"""Paged reads of many keys, with bounded response sizes."""

import sys
from collections.abc import AsyncIterator, Mapping
from itertools import batched
from typing import Final

from ..client.results import KeyValue, RangeResult
from .key_range import KeyRange
from .reader import Reader

PAGE_BYTES: Final = 4 << 20
FIRST_KEYS: Final = 10
"""The size of the first page, which shows how large the values are."""
GROWTH: Final = 8
"""The most that a page grows over the previous one, in case the next values are larger."""
MAX_KEYS: Final = 1_000
KEYS_ONLY_PAGE: Final = 5_000
"""The page size for reads without values."""
MAX_GETS: Final = 50
"""The most individual keys that one transaction reads."""


async def pages(
    etcd: Reader, keys: KeyRange, *, revision: int = 0, limit: int = 0
) -> AsyncIterator[RangeResult]:
    """Yield the keys and values of a range at one revision, in pages of about 4 MiB.

    A ``revision`` of 0 uses the first page's revision. A ``limit`` of 0 reads all keys.
    """
    left = limit or sys.maxsize

    def next_size(page: RangeResult) -> int:
        mean = sum(len(kv.value) for kv in page) / len(page)
        size = min(PAGE_BYTES / max(mean, 1), len(page) * GROWTH, MAX_KEYS, left - len(page))
        return max(round(size), 1)

    async for page in etcd.scan(
        keys.start,
        keys.end,
        page_size=min(FIRST_KEYS, left),
        revision=revision,
        next_size=next_size,
    ):
        yield page
        left -= len(page)
        if left <= 0:
            return


async def names_in(etcd: Reader, keys: KeyRange, *, revision: int = 0) -> set[bytes]:
    """Return all keys of a range, without their values."""
    found: set[bytes] = set()
    read = etcd.pages(
        keys.start, keys.end, page_size=KEYS_ONLY_PAGE, revision=revision, keys_only=True
    )
    async for page in read:
        found.update(kv.key for kv in page)
    return found


async def each_at(
    etcd: Reader, revisions: Mapping[bytes, int]
) -> AsyncIterator[tuple[bytes, KeyValue | None]]:
    """Yield each key with its state at the given revision, where 0 means the latest."""
    for batch in batched(list(revisions.items()), MAX_GETS, strict=False):
        for found in (await etcd.get_each(dict(batch))).items():
            yield found
