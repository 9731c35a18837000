"""A writer that builds a bbolt file from buckets with sorted keys.

It keeps only a few pages in memory, plus the first key of each branch page.
"""

import struct
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import BinaryIO

from .pages import (
    BRANCH,
    FREELIST,
    INLINE,
    IS_BUCKET,
    LEAF,
    MAGIC,
    META,
    PAGE_BYTES,
    VERSION,
    branch_element,
    bucket_header,
    checksum,
    checksum_of,
    leaf_element,
    meta,
    page_header,
)

Row = tuple[bytes, bytes]
Child = tuple[bytes, int]
"""The first key of a page, and its number."""


class BboltWriter:
    """A bbolt file in progress. Add each bucket once, in any order, then call :meth:`finish`."""

    def __init__(self, file: BinaryIO) -> None:
        """``file`` must be empty and seekable."""
        self._file = file
        self._next_page = 2
        self._buckets: list[Row] = []
        file.seek(2 * PAGE_BYTES)

    def add_bucket(self, name: bytes, rows: Iterable[Row]) -> None:
        """Write a bucket. Its keys must be sorted and unique."""
        level = self._write_parents(
            (page[0][0], self._write(LEAF, len(page), _leaf(page, flags=0)))
            for page in _leaves(rows)
        )
        if not level:
            empty_leaf = page_header.pack(0, LEAF, 0, 0)
            self._buckets.append((name, bucket_header.pack(INLINE, 0) + empty_leaf))
            return
        while len(level) > 1:
            level = self._write_parents(level)
        self._buckets.append((name, bucket_header.pack(level[0][1], 0)))

    def _write_parents(self, level: Iterable[Child]) -> list[Child]:
        """Stream a level's pages into parent pages, and return those, or the level's only page."""
        return [
            children[0]
            if len(children) == 1
            else (children[0][0], self._write(BRANCH, len(children), _branch(children)))
            for children in _branches(level)
        ]

    def finish(self) -> None:
        """Write the root bucket, the freelist and the meta pages."""
        buckets = sorted(self._buckets)
        root = self._write(LEAF, len(buckets), _leaf(buckets, flags=IS_BUCKET))
        freelist = self._write(FREELIST, 0, b"")
        self._file.seek(0)
        for transaction in (0, 1):
            content = meta.pack(
                *(MAGIC, VERSION, PAGE_BYTES, 0, root, 0),
                *(freelist, self._next_page, transaction),
            )
            head = page_header.pack(transaction, META, 0, 0)
            page = head + content + checksum.pack(checksum_of(content))
            self._file.write(page.ljust(PAGE_BYTES, b"\0"))
        self._file.flush()

    def _write(self, kind: int, count: int, body: bytes) -> int:
        """Write a page, with overflow pages for a large body, and return its number."""
        number = self._next_page
        pages = -(-(page_header.size + len(body)) // PAGE_BYTES)
        content = page_header.pack(number, kind, count, pages - 1) + body
        self._file.write(content.ljust(pages * PAGE_BYTES, b"\0"))
        self._next_page += pages
        return number


def _leaves(rows: Iterable[Row]) -> Iterator[list[Row]]:
    """Group rows into leaf pages. An oversized row gets a separate page."""
    page: list[Row] = []
    size = page_header.size
    for row in rows:
        row_size = leaf_element.size + len(row[0]) + len(row[1])
        if page and size + row_size > PAGE_BYTES:
            yield page
            page, size = [], page_header.size
        page.append(row)
        size += row_size
    if page:
        yield page


def _branches(children: Iterable[Child]) -> Iterator[list[Child]]:
    """Group the pages of a level under branch pages.

    bbolt requires at least two children per branch, so a single leftover child joins the previous
    group. Only a level with one page yields a group of one.
    """
    full: list[Child] = []
    page: list[Child] = []
    size = page_header.size
    for child in children:
        child_size = branch_element.size + len(child[0])
        if size + child_size > PAGE_BYTES and len(page) >= 2:
            if full:
                yield full
            full, page, size = page, [], page_header.size
        page.append(child)
        size += child_size
    if len(page) == 1:
        full, page = full + page, []
    yield from filter(None, (full, page))


def _leaf(rows: Sequence[Row], *, flags: int) -> bytes:
    """Return a leaf's body: its element headers, followed by the keys and values."""
    numbers: list[int] = []
    offset = leaf_element.size * len(rows)
    for key, value in rows:
        numbers += (flags, offset, len(key), len(value))
        offset += len(key) + len(value) - leaf_element.size  # relative to each element
    return struct.pack(f"<{len(numbers)}I", *numbers) + b"".join(chain.from_iterable(rows))


def _branch(children: Sequence[Child]) -> bytes:
    elements = []
    offset = branch_element.size * len(children)
    for key, page in children:
        elements.append(branch_element.pack(offset, len(key), page))
        offset += len(key) - branch_element.size
    return b"".join([*elements, *(key for key, _ in children)])
