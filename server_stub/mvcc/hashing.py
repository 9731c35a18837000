"""HashKV and Hash: checksums for comparing the data of members, including etcd members.

HashKV is bit-exact with etcd's. It is the CRC-32C of the bucket name ``key``, followed by the
revision key and the value of each stored row up to the requested revision. Rows at or below the
compacted revision are included only if they are visible at the requested revision.

A key is *recreated* in a revision if one transaction deletes it and puts it again. etcd looks only
at the key's tombstone in that revision, which has two consequences:

- If the requested revision has no visible keys other than recreated ones, etcd does not filter the
  old rows. It hashes every value that the compaction left.
- A compaction to exactly that revision deletes the new value, and etcd crashes on the next read of
  the key. This store keeps the value, but lists it under ``UNHASHED_KEY`` so that hashes skip it.

Source: etcd's server/storage/mvcc/hash.go and key_index.go, and the 38 constants in its tests.
"""

from collections.abc import Generator, Iterator, Sequence, Set
from typing import Final, NamedTuple, Protocol

from google_crc32c import extend

from ...protos.errors import COMPACTED, Refused
from .backend import UNHASHED_KEY, Backend, Bucket, Rows, pages
from .index import FROM_KEY, Index
from .revision import REVISION_KEY_BYTES, RevisionKey, revision_key

_NOT_HASHED: Final = frozenset({b"consistent_index", b"term", b"storageVersion"})
"""Keys in META that differ between members with equal data."""
_INITIAL_HASH: Final[int] = extend(0, Bucket.KEY.encode())


class KVHash(NamedTuple):
    """The result of HashKV."""

    hash: int
    compact_revision: int
    """The compaction that the hash takes into account; -1 if there was none."""
    hash_revision: int
    current_revision: int
    """The store's revision at the time of the read."""
    has_only_recreated_keys: bool = False
    """Whether the hash includes the old rows because every visible key is a recreated one."""


class _Revisions(Protocol):
    """The part of the store that hashing needs."""

    revision: int
    compacted_revision: int


class KVHashing:
    """One HashKV computation, in steps that are short enough for an event loop."""

    def __init__(self, store: _Revisions, backend: Backend, index: Index, revision: int) -> None:
        self._store = store
        self._backend = backend
        self._index = index
        self._requested = revision
        self._revision = max(revision, -1)  # etcd hashes no rows at a negative revision
        self._restart()

    def _restart(self) -> None:
        self._compacted = self._store.compacted_revision
        self._current = self._store.revision
        self._hash = _INITIAL_HASH
        self._has_only_recreated_keys = False
        self._work = self._run()
        self._is_done = False

    def step(self) -> bool:
        """Hash one page; return whether work remains.

        Starts again if the store was compacted since the last step. Raises ``Refused`` (COMPACTED)
        if that compaction removed the requested revision.
        """
        if self._is_done:
            return False
        if self._compacted != self._store.compacted_revision:
            if self._revision < self._store.compacted_revision:
                raise Refused(COMPACTED)
            self._restart()
        self._is_done = next(self._work, None) is None
        return not self._is_done

    def result(self) -> KVHash:
        """Return the checksum, after :meth:`step` has returned False."""
        assert self._is_done
        return KVHash(
            self._hash,
            self._compacted,
            self._requested,
            self._current,
            self._has_only_recreated_keys,
        )

    def _run(self) -> Iterator[bool]:
        """Compute the hash, yielding after each page."""
        included: set[RevisionKey] = set()
        if 0 < self._compacted <= self._revision:
            visible, included = yield from self._old_rows_visible_at(self._revision)
            recreated = len(self._index.recreated_at(self._revision))
            if visible == recreated and self._revision > self._compacted:
                # Use the rows that the compaction will leave, even if it has not finished yet.
                _, included = yield from self._old_rows_visible_at(self._compacted)
                self._has_only_recreated_keys = recreated > 0
            included -= load_unhashed(self._backend)
        floor = revision_key(max(self._compacted, 0) + 1)
        for rows in pages(self._backend, Bucket.KEY, revision_key(self._revision + 1)):
            hashed = rows
            if rows[0][0] < floor:
                hashed = [row for row in rows if row[0] >= floor or row[0] in included]
            self._hash = _extended(self._hash, hashed)
            yield True

    def _old_rows_visible_at(self, main: int) -> Generator[bool, None, tuple[int, set[bytes]]]:
        """Return the number of keys at `main`, and their rows up to the compacted revision."""
        floor = revision_key(self._compacted + 1)
        visible, old = 0, set[bytes]()
        for revisions in self._index.revision_slices(b"", FROM_KEY, revision_key(main + 1)):
            visible += len(revisions)
            old.update(revision for revision in revisions if revision < floor)
            yield True
        return visible, old


class CompactionHash:
    """The hash that a compaction to `revision` computes from the rows that it scans.

    It describes the store before this compaction and after the `previous` one.
    """

    def __init__(self, previous: int, revision: int, unhashed: Set[RevisionKey]) -> None:
        self._previous = previous
        self._revision = revision
        self._unhashed = unhashed
        self._hash = _INITIAL_HASH

    def add(self, rows: Sequence[tuple[bytes, bytes]], obsolete: Sequence[bytes]) -> None:
        """Hash the next page of rows, of which the compaction will delete the `obsolete` ones."""
        floor = revision_key(max(self._previous, 0) + 1)
        if rows and rows[0][0] < floor:
            deleted, unhashed = set(obsolete), self._unhashed
            rows = [
                row
                for row in rows
                if row[0] >= floor or not (row[0] in deleted or row[0] in unhashed)
            ]
        self._hash = _extended(self._hash, rows)

    def result(self) -> KVHash:
        """Return the checksum of the rows added so far."""
        return KVHash(self._hash, self._previous, self._revision, self._revision)


def _extended(checksum: int, rows: Sequence[tuple[bytes, bytes]]) -> int:
    extended: int = extend(checksum, b"".join(map(b"".join, rows)))
    return extended


def load_unhashed(backend: Rows) -> set[RevisionKey]:
    """Return the rows that this store keeps although etcd's compaction deletes them."""
    stored = backend.get(Bucket.META, UNHASHED_KEY) or b""
    starts = range(0, len(stored), REVISION_KEY_BYTES)
    return {stored[start : start + REVISION_KEY_BYTES] for start in starts}


def save_unhashed(backend: Backend, rows: Set[RevisionKey]) -> None:
    """Replace the set that :func:`load_unhashed` returns."""
    if rows:
        backend.put(Bucket.META, UNHASHED_KEY, b"".join(sorted(rows)))
    else:
        backend.delete(Bucket.META, UNHASHED_KEY)


def prune_unhashed(backend: Backend) -> None:
    """Remove the rows that no longer exist from the set of unhashed rows."""
    rows = load_unhashed(backend)
    remaining = {row for row in rows if backend.get(Bucket.KEY, row) is not None}
    if remaining != rows:
        save_unhashed(backend, remaining)


def hash_buckets(backend: Rows) -> int:
    """Return the CRC-32C of all buckets in name order: each name, then its keys and values.

    Keys that differ between members with equal data are left out.
    """
    checksum = 0
    for bucket in sorted(Bucket):
        checksum = extend(checksum, bucket.encode())
        skipped = _NOT_HASHED if bucket is Bucket.META else frozenset()
        for rows in pages(backend, bucket):
            hashed = (key + value for key, value in rows if key not in skipped)
            checksum = extend(checksum, b"".join(hashed))
    return checksum
