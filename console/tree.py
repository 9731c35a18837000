"""The keys as a tree of prefixes, read one level at a time."""

import asyncio
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from heapq import nlargest
from itertools import batched
from typing import Final

from ..client.keys import prefix_end
from .key_range import KeyRange
from .names import folder_name, name_of
from .reader import Reader

FIRST_ENTRIES: Final = 200
MAX_ENTRIES: Final = 20_000
"""The entries per request. The page starts small and asks for more as the user scrolls."""
PAGE_KEYS: Final = 100
"""The keys per read. The next read skips the rest of the last prefix found."""
MAX_PAGE_KEYS: Final = 5_000
"""The most keys per read while there are no prefixes to skip."""
MAX_DELETED: Final = 100
"""The most deleted entries shown, latest first. A queue can have any number of them."""


@dataclass(frozen=True, slots=True)
class Entry:
    """A key or a prefix in the tree."""

    name: str
    """The full name. A prefix's name ends with a slash."""
    count: int
    """The number of keys."""
    is_gone: bool = False
    """Whether the entry was deleted and can be restored."""


@dataclass(frozen=True, slots=True)
class Level:
    """A page of a prefix's children, in key order."""

    entries: list[Entry]
    next: str
    """The start of the next page, or an empty string on the last page."""


def child_of(prefix: bytes, key: bytes) -> bytes:
    """Return the child of a prefix that holds a key: the key itself or a longer prefix."""
    return key[: key.find(b"/", len(prefix)) + 1] or key


async def level(
    etcd: Reader,
    prefix: bytes,
    readable: Iterable[KeyRange],
    deleted: Mapping[bytes, int],
    *,
    begin: bytes = b"",
    revision: int = 0,
    limit: int = FIRST_ENTRIES,
) -> Level:
    """Read a page of a prefix's children. A child prefix of any size costs two small reads.

    Args:
        etcd: The client to read with.
        prefix: The prefix to list.
        readable: The ranges that the user may read.
        deleted: Deleted keys, with the revisions that deleted them.
        begin: The key to continue from.
        revision: The revision to read at, or 0 for the latest.
        limit: The approximate number of entries.
    """
    counts: Counter[bytes] = Counter()
    position = begin
    for part in filter(None, (each.part(KeyRange.prefix(prefix)) for each in readable)):
        if len(counts) >= limit:
            break
        position = max(part.start, begin)
        prefixes: list[bytes] = []
        size, has_more = PAGE_KEYS, True
        while has_more and position in part and len(counts) < limit:
            page = await etcd.range(
                position, part.end, limit=size, keys_only=True, revision=revision
            )
            revision, has_more = revision or page.revision, page.more
            found = []
            for kv in page:
                if kv.key < position:
                    continue  # The key is under the previous prefix.
                child = child_of(prefix, kv.key)
                is_prefix = _is_prefix(prefix, child)
                position = prefix_end(child) if is_prefix else kv.key + b"\0"
                counts[child] += not is_prefix
                found += [child] if is_prefix else []
            prefixes += found
            size = PAGE_KEYS if found else min(4 * size, MAX_PAGE_KEYS)
        counts.update(await _counts(etcd, prefixes, part, revision))
    is_last = len(counts) < limit
    entries = {child: Entry(_name(prefix, child), count) for child, count in counts.items()}
    for child, count in _deleted_children(prefix, deleted).items():
        if child not in entries and child >= begin and (is_last or child < position):
            entries[child] = Entry(_name(prefix, child), count, is_gone=True)
    following = "" if is_last else name_of(position)
    return Level([entries[child] for child in sorted(entries)], following)


async def _counts(
    etcd: Reader, prefixes: Sequence[bytes], part: KeyRange, revision: int
) -> Counter[bytes]:
    """Count the keys of each prefix within a readable range."""
    found: Counter[bytes] = Counter()
    for batch in batched(prefixes, PAGE_KEYS, strict=False):
        parts = [each for prefix in batch if (each := part.part(KeyRange.prefix(prefix)))]
        reads = (etcd.count(each.start, each.end, revision=revision) for each in parts)
        found.update(dict(zip(batch, await asyncio.gather(*reads), strict=True)))
    return found


def _deleted_children(prefix: bytes, deleted: Mapping[bytes, int]) -> Mapping[bytes, int]:
    """Count the deleted keys of the children with the latest deletions."""
    counts: Counter[bytes] = Counter()
    latest: dict[bytes, int] = {}
    for key, revision in deleted.items():
        child = child_of(prefix, key)
        counts[child] += 1
        latest[child] = max(latest.get(child, 0), revision)
    return {child: counts[child] for child in nlargest(MAX_DELETED, latest, key=latest.__getitem__)}


def _is_prefix(prefix: bytes, child: bytes) -> bool:
    """Check whether a child is a prefix. A key can be equal to its parent prefix."""
    return child.endswith(b"/") and child != prefix


def _name(prefix: bytes, child: bytes) -> str:
    return folder_name(child) if _is_prefix(prefix, child) else name_of(child)
