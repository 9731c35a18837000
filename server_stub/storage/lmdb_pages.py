"""Structural validation of an LMDB file before LMDB opens it.

LMDB trusts its file, so a corrupt page makes it abort the process or read out of bounds. This
module checks everything that LMDB relies on in each reachable page: its number, its type and the
bounds of its contents. It cannot check values, because LMDB has no checksums.

Source: mdb.c in LMDB 0.9 (MDB_page, MDB_node, MDB_db, MDB_meta), 64-bit little-endian layout.
"""

import os
import struct
import sys
from pathlib import Path
from typing import Final, NamedTuple

from ..system import pread

_HEADER_BYTES: Final = 16
_NODE_BYTES: Final = 8
_MAGIC: Final = 0xBEEFC0DE
_NO_PAGE: Final = 2**64 - 1

_BRANCH, _LEAF, _OVERFLOW, _META = 1, 2, 4, 8
_KINDS: Final = _BRANCH | _LEAF | _OVERFLOW | _META
_BIG_DATA, _SUB_DATABASE = 1, 2

_page_header = struct.Struct("<QHHHH")  # number, padding, flags, lower, upper
_overflow_header = struct.Struct("<QHHI")  # number, padding, flags, pages
_meta = struct.Struct("<IIQQ")  # magic, version, address, size of the map
_last_page = struct.Struct("<QQ")  # last page, transaction
_database = struct.Struct("<IHHQQQQQ")  # padding, flags, depth, 3 x pages, entries, root
_number = struct.Struct("<Q")
_EVEN: Final = bytes(range(0, 256, 2))
_META_BYTES: Final = _meta.size + 2 * _database.size + _last_page.size


class PageDamaged(Exception):
    """A corrupt page that LMDB must not read. ``page`` is the page number."""

    def __init__(self, page: int, reason: str) -> None:
        super().__init__(f"page {page} {reason}")
        self.page = page


class _Tree(NamedTuple):
    depth: int
    pages: int
    """The number of branch and leaf pages, excluding overflow pages."""
    root: int

    @classmethod
    def read(cls, data: bytes | memoryview, offset: int) -> _Tree:
        _, _, depth, branches, leaves, _, _, root = _database.unpack_from(data, offset)
        return cls(depth, branches + leaves, root)


def check_pages(path: Path) -> None:
    """Check all pages in use. Raises :class:`PageDamaged` or ``OSError``.

    A file in another format passes, because LMDB itself rejects it with an error.
    """
    with path.open("rb", buffering=0) as file:
        _File(file.fileno()).check()


def length_of_pages(path: Path) -> int:
    """Return the length of a file without any space after its last page. Raises ``OSError``."""
    with path.open("rb", buffering=0) as file:
        return _File(file.fileno()).length_of_pages()


class _File:
    """An LMDB file read with system calls, so that a disk failure raises instead of signaling."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._size = os.fstat(descriptor).st_size
        self._page_bytes = 0
        self._last = 0

    def check(self) -> None:
        """Check both trees of the newest transaction, and all trees inside them."""
        trees = self._newest_trees()
        while trees:
            trees += self._check_tree(trees.pop())

    def length_of_pages(self) -> int:
        if not self._newest_trees():
            return self._size
        return min(self._size, (self._last + 1) * self._page_bytes)

    def _newest_trees(self) -> list[_Tree]:
        """Return the trees of the newest transaction; none if this is not an LMDB file."""
        if sys.byteorder != "little" or sys.maxsize < 2**32:
            return []  # LMDB uses the native layout, and only the common one is supported here
        found = []
        for page in (0, 1):
            meta = pread(self._descriptor, _META_BYTES, page * self._page_bytes + _HEADER_BYTES)
            if len(meta) < _META_BYTES or _meta.unpack_from(meta)[0] != _MAGIC:
                return []
            self._page_bytes = _database.unpack_from(meta, _meta.size)[0]
            last, transaction = _last_page.unpack_from(meta, _meta.size + 2 * _database.size)
            found.append((transaction, -page, last, meta))
        _, _, self._last, meta = max(found)
        return [_Tree.read(meta, _meta.size), _Tree.read(meta, _meta.size + _database.size)]

    def _check_tree(self, tree: _Tree) -> list[_Tree]:
        """Check the pages of one tree; return its subdatabases."""
        inner: list[_Tree] = []
        level, seen = [] if tree.root == _NO_PAGE else [tree.root], 0
        for depth in range(tree.depth, 0, -1):
            below: list[int] = []
            for number in level:
                if depth > 1:
                    below += self._children(number)
                else:
                    inner += self._check_leaf(number)
            seen += len(level)
            if seen > tree.pages:
                raise PageDamaged(tree.root, f"is the root of more than {tree.pages} pages")
            level = below
        if seen != tree.pages:
            raise PageDamaged(tree.root, f"is the root of {seen} pages; expected {tree.pages}")
        return inner

    def _page(self, number: int, kind: int) -> memoryview:
        """Return a page of a tree after checking its header."""
        page = self._read(number, self._page_bytes)
        found, _, flags, lower, upper = _page_header.unpack_from(page)
        if found != number or flags & _KINDS != kind:
            raise PageDamaged(number, f"has the header of page {found}, type {flags & _KINDS}")
        if not _HEADER_BYTES < lower <= upper <= len(page) or lower % 2 or upper % 2:
            raise PageDamaged(number, f"has invalid free space bounds {lower} and {upper}")
        return page

    def _read(self, number: int, size: int, *, pages: int = 1) -> memoryview:
        """Read `size` bytes of the first of `pages` pages, all of which must exist."""
        end = (number + pages) * self._page_bytes
        last = number + pages - 1
        if not 1 < number <= last <= self._last:
            raise PageDamaged(number, f"is out of range: the file has {self._last + 1} pages")
        if end > self._size:
            raise PageDamaged(number, f"is missing: the file is truncated at {self._size} bytes")
        return memoryview(pread(self._descriptor, size, number * self._page_bytes))

    def _nodes(self, number: int, page: memoryview) -> tuple[memoryview, list[int]]:
        """Return a page as 16-bit words, and the positions of its nodes in them."""
        words = page.cast("H")
        lower, upper = words[6], words[7]
        nodes = [offset >> 1 for offset in words[_HEADER_BYTES // 2 : lower // 2].tolist()]
        are_even = not page[_HEADER_BYTES:lower:2].tobytes().translate(None, _EVEN)
        if not are_even or 2 * min(nodes) < upper or 2 * max(nodes) > len(page) - _NODE_BYTES:
            raise PageDamaged(number, "has an invalid node offset")
        return words, nodes

    def _children(self, number: int) -> list[int]:
        """Return the child pages of a branch page."""
        page = self._page(number, _BRANCH)
        words, nodes = self._nodes(number, page)
        if max([2 * node + words[node + 3] for node in nodes]) > len(page) - _NODE_BYTES:
            raise PageDamaged(number, "has a key that extends past the end of the page")
        return [words[node] | words[node + 1] << 16 | words[node + 2] << 32 for node in nodes]

    def _check_leaf(self, number: int) -> list[_Tree]:
        """Check a leaf page and its overflow pages; return its subdatabases."""
        page = self._page(number, _LEAF)
        words, nodes = self._nodes(number, page)
        special = [node for node in nodes if words[node + 2] or words[node + 1]]
        if len(special) < len(nodes):
            ends = [
                2 * node + words[node] + words[node + 3] for node in nodes if not words[node + 2]
            ]
            if max(ends) > len(page) - _NODE_BYTES:
                raise PageDamaged(number, "has a node that extends past the end of the page")
        return [tree for node in special for tree in self._check_special(number, page, words, node)]

    def _check_special(
        self, number: int, page: memoryview, words: memoryview, node: int
    ) -> list[_Tree]:
        """Check a node whose value is in overflow pages or is a subdatabase, which is returned."""
        size, flags = words[node] | words[node + 1] << 16, words[node + 2]
        value = 2 * node + _NODE_BYTES + words[node + 3]
        if flags == _BIG_DATA and value + _number.size <= len(page):
            self._check_overflow(_number.unpack_from(page, value)[0], size)
            return []
        if flags == _SUB_DATABASE and size == _database.size and value + size <= len(page):
            return [_Tree.read(page, value)]
        raise PageDamaged(number, f"has an invalid node with flags {flags} and {size} bytes")

    def _check_overflow(self, number: int, size: int) -> None:
        """Check the overflow pages of one large value."""
        header = self._read(number, _HEADER_BYTES)
        found, _, flags, pages = _overflow_header.unpack_from(header)
        if found != number or flags & _KINDS != _OVERFLOW:
            raise PageDamaged(number, f"has the header of page {found}, type {flags & _KINDS}")
        if _HEADER_BYTES + size > pages * self._page_bytes:
            raise PageDamaged(
                number, f"has only {pages} overflow pages for a value of {size} bytes"
            )
        self._read(number, 0, pages=pages)
