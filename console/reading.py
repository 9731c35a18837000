"""Reads many keys in pieces, however large their values are."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from typing import Final

from ..client.results import KeyValue, RangeResult
from .key_range import KeyRange
from .reader import Reader

PAGE_BYTES: Final = 4 << 20
FIRST_KEYS: Final = 10
"""How many keys are read first. After that it is known how large they are."""
GROWTH: Final = 8
"""By how much a page may have more keys than the one before: the next values may be larger."""
MAX_KEYS: Final = 1_000
NAMES: Final = 5_000
"""How many keys are read at once without their values."""
MAX_TOGETHER: Final = 50
"""How many single keys are read in one call."""


async def pages(
    etcd: Reader, keys: KeyRange, *, revision: int = 0, limit: int = 0
) -> AsyncIterator[RangeResult]:
    """Yield the keys and values of a range, as of one revision, in pages of about 4 MiB.

    ``revision``: 0: the one of the first page. ``limit``: the most keys; 0: all.
    """
    start, size, left = keys.start, FIRST_KEYS, limit
    while True:
        wanted = min(size, left) if limit else size
        page = await etcd.range(start, keys.end, limit=wanted, revision=revision)
        yield page
        left -= len(page)
        if not page.more or not page.kvs or (limit and left <= 0):
            return
        revision = revision or page.revision
        start = page.kvs[-1].key + b"\0"
        mean = sum(len(kv.value) for kv in page) / len(page)
        size = round(min(max(PAGE_BYTES / max(mean, 1), 1), size * GROWTH, MAX_KEYS))


async def names_in(etcd: Reader, keys: KeyRange, *, revision: int = 0) -> set[bytes]:
    """Return all keys of a range, without their values."""
    found: set[bytes] = set()
    read = etcd.pages(keys.start, keys.end, page_size=NAMES, revision=revision, keys_only=True)
    async for page in read:
        found.update(kv.key for kv in page)
    return found


async def each_at(
    etcd: Reader, revisions: Mapping[bytes, int]
) -> AsyncIterator[tuple[bytes, KeyValue | None]]:
    """Yield keys and what they were, each at a revision of its own; 0: now."""
    keys = list(revisions)
    for start in range(0, len(keys), MAX_TOGETHER):
        part = {key: revisions[key] for key in keys[start : start + MAX_TOGETHER]}
        for found in (await etcd.get_each(part)).items():
            yield found
