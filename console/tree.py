"""The keys as a tree of folders, read level by level."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from heapq import nlargest
from typing import Final

from ..client.keys import prefix_end
from .key_range import KeyRange
from .names import folder_name, name_of
from .reader import Reader

FIRST_ENTRIES: Final = 200
MAX_ENTRIES: Final = 20_000
"""How many entries of a folder are read at once: first few, then more and more."""
PAGE_KEYS: Final = 100
"""How many keys are read to find the next entries. Then reading jumps over the last folder."""
MAX_PAGE_KEYS: Final = 5_000
"""How many where there are no folders to jump over."""
MAX_GONE: Final = 100
"""How many deleted entries are shown, the latest ones: a queue may have had any number."""


@dataclass(frozen=True, slots=True)
class Entry:
    """A key or a folder within another folder."""

    name: str
    """The whole name; that of a folder ends with a slash."""
    count: int
    """How many keys it has."""
    is_gone: bool = False
    """Whether it was deleted, and can be brought back."""


@dataclass(frozen=True, slots=True)
class Level:
    """Some entries of a folder, in their order."""

    entries: list[Entry]
    next: str
    """Where the next ones begin; empty: these are the last."""


def child_of(folder: bytes, key: bytes) -> bytes:
    """Return the entry of a folder that a key within it belongs to: itself, or another folder."""
    return key[: key.find(b"/", len(folder)) + 1] or key


async def level(
    etcd: Reader,
    folder: bytes,
    readable: Iterable[KeyRange],
    gone: Mapping[bytes, int],
    *,
    begin: bytes = b"",
    revision: int = 0,
    most: int = FIRST_ENTRIES,
) -> Level:
    """Read the entries of a folder. A folder among them costs two short reads, however large it is.

    ``readable``: the keys that may be read. ``gone``: keys that were deleted, and when. ``begin``:
    where to go on. ``revision``: 0: now. ``most``: about how many entries.
    """
    counts: Counter[bytes] = Counter()
    position = begin
    for part in filter(None, (each.part(KeyRange.prefix(folder)) for each in readable)):
        if len(counts) >= most:
            break
        position = max(part.start, begin)
        folders: list[bytes] = []
        size, has_more = PAGE_KEYS, True
        while has_more and position in part and len(counts) < most:
            page = await etcd.range(
                position, part.end, limit=size, keys_only=True, revision=revision
            )
            revision, has_more = revision or page.revision, page.more
            found = []
            for kv in page:
                if kv.key < position:
                    continue  # it is within the last folder
                child = child_of(folder, kv.key)
                is_folder = _is_folder(folder, child)
                position = prefix_end(child) if is_folder else kv.key + b"\0"
                counts[child] += not is_folder
                found += [child] if is_folder else []
            folders += found
            size = PAGE_KEYS if found else min(4 * size, MAX_PAGE_KEYS)
        counts.update(await _counts(etcd, folders, part, revision))
    is_last = len(counts) < most
    entries = {child: Entry(_name(folder, child), count) for child, count in counts.items()}
    for child, count in _gone(folder, gone).items():
        if child not in entries and child >= begin and (is_last or child < position):
            entries[child] = Entry(_name(folder, child), count, is_gone=True)
    following = "" if is_last else name_of(position)
    return Level([entries[child] for child in sorted(entries)], following)


async def _counts(
    etcd: Reader, folders: Sequence[bytes], part: KeyRange, revision: int
) -> Counter[bytes]:
    """Return how many keys each folder has, of those that may be read."""
    found: Counter[bytes] = Counter()
    for start in range(0, len(folders), PAGE_KEYS):
        some = folders[start : start + PAGE_KEYS]
        parts = [each for folder in some if (each := part.part(KeyRange.prefix(folder)))]
        reads = (etcd.count(each.start, each.end, revision=revision) for each in parts)
        found.update(dict(zip(some, await asyncio.gather(*reads), strict=True)))
    return found


def _gone(folder: bytes, gone: Mapping[bytes, int]) -> Mapping[bytes, int]:
    """Return the entries with deleted keys, the latest ones, and how many each has."""
    counts: Counter[bytes] = Counter()
    latest: dict[bytes, int] = {}
    for key, revision in gone.items():
        child = child_of(folder, key)
        counts[child] += 1
        latest[child] = max(latest.get(child, 0), revision)
    return {child: counts[child] for child in nlargest(MAX_GONE, latest, key=latest.__getitem__)}


def _is_folder(folder: bytes, child: bytes) -> bool:
    """Whether an entry is a folder. A key may have the same name as the folder that it is in."""
    return child.endswith(b"/") and child != folder


def _name(folder: bytes, child: bytes) -> str:
    return folder_name(child) if _is_folder(folder, child) else name_of(child)
