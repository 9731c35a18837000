"""The in-memory index from each user key to its revisions.

Most keys in most stores are written once. For such a key, the index stores only the revision key of
its put instead of a :class:`KeyIndex`. That implies the create revision and version 1, and takes a
quarter of the memory. If the key is then deleted, the revision key of the tombstone is appended.
The encoding is private to :class:`Index`.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import chain, islice
from typing import Final, TypeAlias

from .key_index import KeyIndex
from .revision import REVISION_KEY_BYTES, RevisionKey, main_of, revision_key
from .slices import KEYS_PER_SLICE
from .sorted_map import SortedMap

FROM_KEY: Final = b"\0"
"""The range end that means no upper bound. An empty range end selects a single key."""

_Entry: TypeAlias = bytes | KeyIndex
"""The revision key of a put, optionally followed by that of its tombstone, or a full index."""


class Index:
    """All keys of the store, in key order.

    Ranges are [key, end), as in etcd's API. An empty `end` selects a single key, ``FROM_KEY``
    selects all keys from `key` on, and any other `end` at or before `key` selects nothing.

    `before` selects the state just before that revision key. None selects the current state.
    """

    def __init__(self) -> None:
        self._tree: SortedMap[_Entry] = SortedMap()
        self._deleted: SortedMap[None] = SortedMap()
        """The deleted keys in the tree. They let the index count live keys without a scan."""
        self._recreated: dict[int, set[bytes]] = {}
        """The keys that a revision deleted and then put again, by main revision."""
        self._keys_changed_at: RevisionKey = b""
        """The newest revision that created or deleted a key."""

    def __len__(self) -> int:
        """Return the number of keys, including deleted keys that are not compacted yet."""
        return len(self._tree)

    @property
    def live_count(self) -> int:
        """The number of keys that currently exist."""
        return len(self._tree) - len(self._deleted)

    def put(self, key: bytes, revision: RevisionKey) -> tuple[int, int]:
        """Add a put; return the key's create revision and version."""
        entry = self._tree.add(key, revision)
        if entry is not None:
            return self._put_again(key, entry, revision)
        self._keys_changed_at = revision
        return main_of(revision), 1

    def add_tombstones(self, keys: Sequence[bytes], revisions: Sequence[RevisionKey]) -> None:
        """Add a tombstone to each of `keys`, which must exist."""
        for key, revision in zip(keys, revisions, strict=True):
            entry = self._tree[key]
            if isinstance(entry, bytes):
                self._tree[key] = entry + revision
            else:
                entry.end_generation(revision)
            self._deleted[key] = None
            self._keys_changed_at = revision

    def restore_put(self, key: bytes, revision: RevisionKey, created: int, version: int) -> None:
        """Add a stored put. Earlier revisions of the key may have been compacted."""
        entry = revision if version == 1 else KeyIndex.restored(revision, created, version)
        known = self._tree.add(key, entry)
        if known is None:
            self._keys_changed_at = revision
        elif self._put_again(key, known, revision)[1] < version:
            index = self._expand(key, self._tree[key])
            index.created, index.version = created, version

    def restore_tombstone(self, key: bytes, revision: RevisionKey) -> None:
        """Add a stored tombstone. Earlier revisions of the key may have been compacted."""
        entry = self._tree.get(key)
        if entry is None:
            self._tree[key] = KeyIndex.restored_tombstone(revision)
            self._deleted[key] = None
        elif _revision_of(entry, None) is None:  # the put between two tombstones is gone
            self._expand(key, entry).end_generation(revision)
        else:
            self.add_tombstones((key,), (revision,))

    def get(self, key: bytes, before: RevisionKey | None = None) -> RevisionKey | None:
        """Return the revision of the key's value, or None."""
        entry = self._tree.get(key)
        return None if entry is None else _revision_of(entry, before)

    def revisions(
        self, key: bytes, end: bytes, before: RevisionKey | None = None
    ) -> list[RevisionKey]:
        """Return the revisions of the values in a range, in key order."""
        if not end:
            revision = self.get(key, before)
            return [] if revision is None else [revision]
        found = (_revision_of(entry, before) for entry in self._tree.values(*_bounds(key, end)))
        return [revision for revision in found if revision is not None]

    def revision_slices(
        self,
        key: bytes,
        end: bytes,
        before: RevisionKey | None,
        *,
        descending: bool = False,
        wanted: int = 0,
    ) -> Iterator[list[RevisionKey]]:
        """Yield the result of :meth:`revisions` for a range (not a single key), in slices.

        Keys may be added and removed between slices. If the caller needs only the first `wanted`
        results, the first slice examines only that many keys.
        """
        for page in self._slices(key, end, before, descending, wanted):
            yield [revision for _, revision in page]

    def key_slices(self, key: bytes, end: bytes) -> Iterator[list[bytes]]:
        """Yield the existing keys of a range (not a single key), in slices."""
        for page in self._slices(key, end, None):
            yield [name for name, _ in page]

    def has_same_keys_since(self, before: RevisionKey | None) -> bool:
        """Return whether no key was created or deleted since the state that `before` selects."""
        return before is None or self._keys_changed_at < before

    def count(self, key: bytes, end: bytes, before: RevisionKey | None = None) -> int:
        """Count the keys in a range. This scans the range if keys have changed since `before`."""
        if not end or not self.has_same_keys_since(before):
            return len(self.revisions(key, end, before))
        return self.count_with_deleted(key, end) - self.count_deleted(key, end)

    def count_with_deleted(self, key: bytes, end: bytes) -> int:
        """Count the keys in a range (not a single key), including deleted keys."""
        return self._tree.count(*_bounds(key, end))

    def count_deleted(self, key: bytes, end: bytes) -> int:
        """Count the deleted keys in a range (not a single key)."""
        return self._deleted.count(*_bounds(key, end))

    def first_revisions(
        self, key: bytes, end: bytes, before: RevisionKey | None, limit: int
    ) -> list[RevisionKey]:
        """Return the first `limit` results of :meth:`revisions`."""
        if not end:
            return self.revisions(key, end, before)
        slices = self.revision_slices(key, end, before, wanted=limit)
        return list(islice(chain.from_iterable(slices), limit))

    def recreated_at(self, main: int) -> list[RevisionKey]:
        """Return the revisions of the values that `main` put after deleting the same keys."""
        before = revision_key(main + 1)
        found = (self.get(key, before) for key in self._recreated.get(main, ()))
        return [revision for revision in found if revision is not None]

    def compact_key(self, key: bytes, main: int, row: bytes) -> bool:
        """Compact `key` to revision `main`; return whether it keeps `row`, a key in the B+tree.

        `row` must be at or below `main`. The call is idempotent.
        """
        entry = self._tree.get(key)
        if entry == row:
            return True
        if self._recreated and main_of(row) < main:
            self._recreated.pop(main_of(row), None)
        if entry is None:
            return False
        if isinstance(entry, bytes):
            if len(entry) == REVISION_KEY_BYTES or main_of(entry[REVISION_KEY_BYTES:]) > main:
                return entry[:REVISION_KEY_BYTES] == row
            entry = self._expand(key, entry)
        kept = entry.compact(main)
        self._shrink(key, entry)
        return row[:REVISION_KEY_BYTES] in kept

    def _slices(
        self,
        key: bytes,
        range_end: bytes,
        before: RevisionKey | None,
        descending: bool = False,
        wanted: int = 0,
    ) -> Iterator[list[tuple[bytes, RevisionKey]]]:
        """Yield the visible keys of a range (not a single key) with their revisions, in slices."""
        first, end = _bounds(key, range_end)
        items = self._tree.reversed_items if descending else self._tree.items
        size = min(wanted or KEYS_PER_SLICE, KEYS_PER_SLICE)
        while page := list(islice(items(first, end), size)):
            visible = [
                (name, revision)
                for name, entry in page
                if (revision := _revision_of(entry, before)) is not None
            ]
            last = page[-1][0]
            if not visible and self.has_same_keys_since(before):
                last = self._last_of_deleted_run(last, descending)
            yield visible
            if len(page) < size:
                return
            first, end = (first, last) if descending else (_next_after(last), end)
            size = KEYS_PER_SLICE

    def _last_of_deleted_run(self, key: bytes, descending: bool) -> bytes:
        """Return the farthest key that is reached from the deleted `key` over deleted keys only.

        A queue leaves long runs of deleted keys. Both maps list the same keys along such a run, so
        bisection finds its end.
        """
        tree, deleted = self._tree, self._deleted
        in_tree, in_deleted = tree.count(b"", key), deleted.count(b"", key)
        offsets = range(0, -in_deleted - 1, -1) if descending else range(len(deleted) - in_deleted)

        def is_past_the_run(offset: int) -> bool:
            return tree.key_at(in_tree + offset) != deleted.key_at(in_deleted + offset)

        length = bisect_left(offsets, True, key=is_past_the_run)
        return deleted.key_at(in_deleted + offsets[length - 1])

    def _put_again(self, key: bytes, entry: _Entry, revision: RevisionKey) -> tuple[int, int]:
        """Add a put to a key that is already in the index."""
        index = self._expand(key, entry)
        if not index.version:
            del self._deleted[key]
            self._keys_changed_at = revision
            if index.is_deleted_in(main_of(revision)):
                self._recreated.setdefault(main_of(revision), set()).add(key)
        return index.put(revision)

    def _expand(self, key: bytes, entry: _Entry) -> KeyIndex:
        """Return the key's :class:`KeyIndex`, converting a short entry if necessary."""
        if isinstance(entry, KeyIndex):
            return entry
        index = KeyIndex.restored(entry[:REVISION_KEY_BYTES], main_of(entry), 1)
        if len(entry) > REVISION_KEY_BYTES:
            index.end_generation(entry[REVISION_KEY_BYTES:])
        self._tree[key] = index
        return index

    def _shrink(self, key: bytes, index: KeyIndex) -> None:
        """Store a compacted key in its shortest form, or remove it if no revision is left."""
        if index.is_empty:
            del self._tree[key], self._deleted[key]
        elif index.version == 1 and len(index.generations) == 1:
            self._tree[key] = index.generations[0][0]

    def _check(self) -> None:
        self._tree._check()
        self._deleted._check()
        for entry in self._tree.values():
            if isinstance(entry, KeyIndex):
                entry._check()
                assert not entry.is_empty
            else:
                assert len(entry) in (REVISION_KEY_BYTES, 2 * REVISION_KEY_BYTES)
        deleted = [key for key, entry in self._tree.items() if _revision_of(entry, None) is None]
        assert list(self._deleted) == deleted


def _revision_of(entry: _Entry, before: RevisionKey | None) -> RevisionKey | None:
    """Return the revision of `entry` that is visible in the state that `before` selects."""
    if isinstance(entry, bytes):
        if len(entry) == REVISION_KEY_BYTES:
            return entry if before is None or entry < before else None
        put, tombstone = entry[:REVISION_KEY_BYTES], entry[REVISION_KEY_BYTES:]
        return put if before is not None and put < before <= tombstone else None
    return entry.newest() if before is None else entry.newest_before(before)


def _bounds(key: bytes, end: bytes) -> tuple[bytes, bytes | None]:
    """Convert a range (not a single key) to :class:`SortedMap` bounds."""
    return key, None if end == FROM_KEY else end


def _next_after(key: bytes) -> bytes:
    """Return the smallest key that is greater than `key`."""
    return key + b"\0"
