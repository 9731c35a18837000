"""A reader for bbolt files that visits one page at a time.

Inconsistent pages raise an error. Corruption inside a key or value goes undetected, because bbolt
has no checksums for data. A snapshot's trailing SHA-256 covers that.
"""

import mmap
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final, Self

from .pages import (
    BRANCH,
    INLINE,
    IS_BUCKET,
    LEAF,
    MAGIC,
    VERSION,
    branch_element,
    bucket_header,
    checksum,
    checksum_of,
    leaf_element,
    meta,
    page_header,
)

_PAGE_SIZES: Final = tuple(2**power for power in range(9, 17))
_MAX_DEPTH: Final = 64

Row = tuple[bytes, bytes]


class BboltDamaged(Exception):
    """A file that is corrupt or not in bbolt format."""


class BboltReader:
    """A context manager for reading a bbolt file from a single thread."""

    def __init__(self, path: Path) -> None:
        """Open a file. Raises ``BboltDamaged``, ``OSError``."""
        with path.open("rb") as file:
            try:
                self._content = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
            except ValueError:
                raise BboltDamaged("it is empty") from None
        try:
            self._page_bytes, root, self._pages = self._newest_meta()
            self._roots = dict(_in_order(self._elements(root, wanted_flags=IS_BUCKET), "the file"))
        except BaseException:
            self._content.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._content.close()

    @property
    def buckets(self) -> tuple[bytes, ...]:
        """The names of the buckets."""
        return tuple(self._roots)

    @property
    def size_bytes(self) -> int:
        """The size of all pages; the file may be longer."""
        return self._pages * self._page_bytes

    def rows(self, bucket: bytes) -> Iterator[Row]:
        """Yield the keys and values of a bucket in order. A missing bucket yields nothing.

        Raises ``BboltDamaged``.
        """
        value = self._roots.get(bucket)
        if value is None:
            return
        if len(value) < bucket_header.size:
            raise BboltDamaged(f"bucket {bucket!r} has no root")
        root, _ = bucket_header.unpack_from(value)
        where = f"bucket {bucket!r}"
        if root == INLINE:
            rows = _leaf_rows(value, bucket_header.size, len(value), 0, where)
        else:
            rows = self._elements(root, wanted_flags=0)
        yield from _in_order(rows, where)

    def _newest_meta(self) -> tuple[int, int, int]:
        """Return the page size, root page and page count of the latest transaction."""
        found = []
        for offset in (0, *_PAGE_SIZES):
            start = offset + page_header.size
            end = start + meta.size
            if end + checksum.size > len(self._content):
                continue
            content = self._content[start:end]
            magic, version, page_bytes, _, root, _, _, pages, transaction = meta.unpack(content)
            (expected,) = checksum.unpack_from(self._content, end)
            if magic != MAGIC or checksum_of(content) != expected or offset not in (0, page_bytes):
                continue
            if version != VERSION:
                raise BboltDamaged(f"it has version {version} of the format, not {VERSION}")
            if page_bytes not in _PAGE_SIZES:
                raise BboltDamaged(f"it has pages of {page_bytes} bytes")
            found.append((transaction, page_bytes, root, pages))
        if not found:
            raise BboltDamaged("it has no valid meta page")
        _, page_bytes, root, pages = max(found)
        return page_bytes, root, pages

    def _elements(self, number: int, *, wanted_flags: int, depth: int = 0) -> Iterator[Row]:
        """Yield the keys and values of the subtree at a page."""
        start = number * self._page_bytes
        if not 2 <= number < self._pages or start + self._page_bytes > len(self._content):
            raise BboltDamaged(f"page {number} is outside the file")
        stored_number, kind, count, overflow = page_header.unpack_from(self._content, start)
        end = start + (overflow + 1) * self._page_bytes
        if stored_number != number or kind not in (BRANCH, LEAF) or end > len(self._content):
            raise BboltDamaged(f"page {number} is not a valid branch or leaf page")
        if depth > _MAX_DEPTH:
            raise BboltDamaged(f"page {number} is part of a cycle")
        if count == 0 and (depth or kind == BRANCH):
            raise BboltDamaged(f"page {number} is empty")
        if kind == LEAF:
            yield from _leaf_rows(self._content, start, end, wanted_flags, f"page {number}")
            return
        first = start + page_header.size
        if first + count * branch_element.size > end:
            raise BboltDamaged(f"page {number} has more elements than fit in it")
        for index in range(count):
            element = first + index * branch_element.size
            _, _, child = branch_element.unpack_from(self._content, element)
            yield from self._elements(child, wanted_flags=wanted_flags, depth=depth + 1)


def _leaf_rows(
    content: bytes | mmap.mmap, start: int, end: int, wanted_flags: int, where: str
) -> Iterator[Row]:
    """Yield the keys and values of one leaf, from ``start`` to ``end``."""
    try:
        _, kind, count, _ = page_header.unpack_from(content, start)
        first = start + page_header.size
        numbers = struct.unpack_from(f"<{4 * count}I", content, first)
    except struct.error:
        raise BboltDamaged(f"{where} is truncated") from None
    if kind != LEAF:
        raise BboltDamaged(f"{where} is not a leaf page")
    for index in range(count):
        flags, key_at, key_bytes, value_bytes = numbers[4 * index : 4 * index + 4]
        key_start = first + index * leaf_element.size + key_at
        value_start = key_start + key_bytes
        if value_start + value_bytes > end:
            raise BboltDamaged(f"{where} has a truncated value")
        if flags != wanted_flags:
            raise BboltDamaged(f"{where} has an element with unexpected flags")
        yield content[key_start:value_start], content[value_start : value_start + value_bytes]


def _in_order(rows: Iterator[Row], where: str) -> Iterator[Row]:
    """Yield rows, and raise if a key is out of order, as when a page is referenced twice."""
    last = b""
    for row in rows:
        if row[0] <= last:
            raise BboltDamaged(f"{where} has key {row[0]!r} after {last!r}")
        last = row[0]
        yield row
