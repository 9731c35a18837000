"""The MVCC store, which keeps every revision of every key until it is compacted.

The in-memory index (:mod:`.index`) maps each key to its revisions. The B+tree (:mod:`.backend`)
maps each revision to its ``mvccpb.KeyValue``. A :class:`WriteTxn` creates at most one revision.

Large writes and reads can span several event loop iterations (:mod:`.slices`). Until a write
transaction ends, only that transaction sees its changes. Other reads see the previous revision,
which is still in the index and the B+tree.
"""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass
from types import TracebackType
from typing import Final, Protocol

from ...protos.errors import COMPACTED, FUTURE_REVISION, Refused
from ...protos.mvccpb import KeyValue
from .backend import SCHEDULED_COMPACT_KEY, Backend, Bucket
from .compaction import Compaction
from .hashing import CompactionHash, KVHash, KVHashing, load_unhashed, save_unhashed
from .index import FROM_KEY
from .restoring import Restored, restore
from .revision import TOMBSTONE_MARK, RevisionKey, main_of, revision_key
from .slices import BYTES_PER_SLICE, Work, run_to_end

_KEY: Final = Bucket.KEY
_FEW_KEYS: Final = 500
"""At a past revision, a range with at most this many keys is counted key by key."""
_FEW_CHANGES: Final = 5_000
_FEW_BYTES: Final = 8 * 2**20
_KEYS_PER_CHANGE: Final = 40
"""Examining this many keys costs as much as undoing one change."""
_BYTES_PER_KEY: Final = 256
"""Reading this many bytes costs as much as examining one key."""
_MISSING_ROW: Final = "the index refers to a revision that is missing from the B+tree"
KEPT_HASHES: Final = 10
"""The number of compaction hashes to keep, as in etcd."""
MAX_PUBLISHED_CHANGES: Final = 1_000
"""The largest revision that watchers receive from memory instead of from the B+tree."""


class KeyLeases(Protocol):
    """The part of the lessor that the store needs to attach keys to leases."""

    def exists(self, lease_id: int, /) -> bool:
        """Return whether the lease exists."""
        ...

    def attach(self, lease_id: int, key: bytes, /) -> None:
        """Attach `key` to an existing lease."""
        ...

    def detach(self, key: bytes, /) -> None:
        """Detach `key` from its lease, if it has one."""
        ...

    def lease_of(self, key: bytes, /) -> int:
        """Return the lease that `key` is attached to, or 0."""
        ...


@dataclass(frozen=True, slots=True)
class RangeResult:
    """The result of a range read."""

    values: list[bytes]
    """At most ``limit`` serialized ``mvccpb.KeyValue`` messages, in the requested key order."""
    count: int
    """The number of keys in the range, regardless of the limit."""
    revision: int
    """The store's current revision, not the requested one."""

    @property
    def kvs(self) -> list[KeyValue]:
        """The parsed values."""
        return [KeyValue.FromString(value) for value in self.values]


@dataclass(slots=True)
class Counters:
    """Operation counts since the store was opened, defined like etcd's metrics."""

    ranges: int = 0
    puts: int = 0
    put_bytes: int = 0
    deletes: int = 0
    """Delete requests, regardless of how many keys they deleted."""
    txns: int = 0
    """Write transactions with more than one operation."""


class Store:
    """Every revision of every key since the last compaction.

    Ranges are [key, end), as in etcd's API. An empty `end` selects a single key, ``FROM_KEY``
    selects all keys from `key` on, and any other `end` at or before `key` selects nothing. A
    `revision` of 0 means the current revision.

    Invariants: compacted_revision <= revision, and every revision in the index is in the bucket
    KEY.
    """

    def __init__(self, backend: Backend, leases: KeyLeases) -> None:
        """Load the store from `backend`. `leases` must already contain the backend's leases.

        If a compaction was interrupted, :attr:`unfinished_compaction` has the remaining work.
        """
        self._leases = leases
        self.counters = Counters()
        self._compaction_hashes: dict[int, KVHash] = {}
        """The hashes that recent compactions computed, by revision."""
        self.revision: int
        self.compacted_revision: int
        """The oldest revision that can be read; -1 if the store was never compacted."""
        self.unfinished_compaction: Compaction | None
        """A compaction that a crash interrupted. The owner must run it to completion."""
        self._load(backend, restore(backend))

    def restore(self, backend: Backend, restored: Restored | None = None) -> None:
        """Replace the contents with those of `backend`, after a snapshot was installed.

        The lessor must already contain the backend's leases. Pass `restored` if the result of
        :func:`.restoring.restore` is available. Running compactions are canceled, because `backend`
        records its own unfinished compaction.
        """
        for compaction in self._compactions:
            compaction.is_done = True
        self._load(backend, restore(backend) if restored is None else restored)

    def _load(self, backend: Backend, restored: Restored) -> None:
        """Load the contents of `backend`, and attach the keys to their leases."""
        self._backend = backend
        for key, lease_id in restored.leased.items():
            if self._leases.exists(lease_id):
                self._leases.attach(lease_id, key)
        self._index = restored.index
        self._open_from: RevisionKey | None = None
        """The first revision key of the open write transaction, whose changes others must not see.
        """
        self.revision = restored.revision
        self.compacted_revision = restored.compacted
        self._compactions: deque[Compaction] = deque()
        self.unfinished_compaction = None
        if restored.compaction_is_unfinished:
            self.unfinished_compaction = Compaction(
                backend, restored.index, restored.compacted, self._compactions
            )

    @property
    def key_count(self) -> int:
        """The number of keys that currently exist."""
        return self._index.live_count

    def range(
        self, key: bytes, end: bytes, *, revision: int = 0, limit: int = 0, count_only: bool = False
    ) -> RangeResult:
        """Read at most `limit` keys of [key, end) at `revision`. A limit of 0 means no limit.

        Raises ``Refused`` (COMPACTED, FUTURE_REVISION). The compacted revision itself is readable.
        """
        before = self._bound(revision)
        return self._range(key, end, before, self.revision, limit, count_only)

    def get(self, key: bytes) -> bytes | None:
        """Return the current ``KeyValue`` of `key` in serialized form, or None."""
        self.counters.ranges += 1
        revision = self._index.get(key, self._open_from)
        return None if revision is None else self._backend.get(_KEY, revision)

    def read(self) -> ReadTxn:
        """Return a view of the current revision, for reads that span several loop iterations."""
        return ReadTxn(self)

    def _range(
        self,
        key: bytes,
        end: bytes,
        before: RevisionKey | None,
        revision: int,
        limit: int,
        count_only: bool,
    ) -> RangeResult:
        """Read the state just before the revision key `before` (None: now), without pausing."""
        self.counters.ranges += 1
        if count_only:
            return RangeResult([], self._count(key, end, before), revision)
        if limit <= 0:
            revisions = self._index.revisions(key, end, before)
        else:
            revisions = self._index.first_revisions(key, end, before, limit)
        count = len(revisions)
        if count == limit:
            count = self._count(key, end, before)
        return RangeResult(self._values(revisions), count, revision)

    def _range_in_slices(
        self,
        key: bytes,
        end: bytes,
        before: RevisionKey | None,
        revision: int,
        limit: int,
        count_only: bool,
        descending: bool,
    ) -> Work[RangeResult]:
        """Read like :meth:`_range`, in slices, and from the last key if `descending`."""
        if not end:
            return self._range(key, end, before, revision, limit, count_only)
        self.counters.ranges += 1
        count = self._quick_count(key, end, before)
        before = before or revision_key(revision + 1)  # every slice must read the same state
        wanted = 0 if count_only else limit if limit > 0 else len(self._index)
        if count is not None:
            wanted = min(wanted, count)
            if not wanted:
                return RangeResult([], count, revision)
        slices = self._index.revision_slices(
            key, end, before, descending=descending, wanted=0 if count is None else wanted
        )
        values: list[bytes] = []
        seen = 0
        for number, revisions in enumerate(slices):
            if number:
                yield from self._pause(before)
            seen += len(revisions)
            values += yield from self._values_in_slices(revisions[: wanted - len(values)], before)
            if count is not None and len(values) == wanted:
                return RangeResult(values, count, revision)
        return RangeResult(values, seen, revision)

    def _values_in_slices(
        self, revisions: list[RevisionKey], before: RevisionKey
    ) -> Work[list[bytes]]:
        """Return the stored values of `revisions`, pausing after each ``BYTES_PER_SLICE``."""
        get, size_bytes = self._backend.get, 0
        values: list[bytes] = []
        for revision in revisions:
            if size_bytes >= BYTES_PER_SLICE:
                size_bytes = 0
                yield from self._pause(before)
            value = get(_KEY, revision)
            assert value is not None, _MISSING_ROW
            values.append(value)
            size_bytes += len(value)
        return values

    def _pause(self, before: RevisionKey) -> Work[None]:
        """End a slice of a read. Raises ``Refused`` if its revision is compacted meanwhile."""
        yield
        if main_of(before) <= self.compacted_revision:
            raise Refused(COMPACTED)

    def range_page(self, key: bytes, end: bytes, *, revision: int, limit: int) -> list[bytes]:
        """Read the first `limit` serialized key-values of a range, without counting the rest.

        The cost depends on the page size instead of the range size. Raises like :meth:`range`.
        """
        return self._values(self._index.first_revisions(key, end, self._bound(revision), limit))

    def write(self) -> WriteTxn:
        """Return a write transaction to use in a ``with`` statement. Only one may be open."""
        return WriteTxn(self)

    def safe_compaction_for_etcd(self, revision: int) -> int:
        """Return the highest revision up to `revision` that an etcd can compact to.

        etcd loses the new value if it compacts to exactly the revision that deleted a key and put
        it again, and it exits on the next read of that key.
        """
        while revision > self.compacted_revision and self._index.recreated_at(revision):
            revision -= 1
        return revision

    def compact(self, revision: int, *, is_legacy: bool = False) -> Compaction:
        """Compact the store to `revision`; return the work of deleting the older revisions.

        Reads before `revision` are rejected from now on. The backend records the compaction, so a
        restart resumes it. Raises ``Refused`` (COMPACTED, FUTURE_REVISION).

        Set `is_legacy` to replay a compaction from before 1.0.0, after which the values that
        `revision` recreated are still hashed; see :mod:`.hashing`.
        """
        if revision <= self.compacted_revision:
            raise Refused(COMPACTED)
        if revision > self.revision:
            raise Refused(FUTURE_REVISION)
        self._backend.put(Bucket.META, SCHEDULED_COMPACT_KEY, revision_key(revision))
        previous, self.compacted_revision = self.compacted_revision, revision
        unhashed = load_unhashed(self._backend)
        if not is_legacy and (recreated := self._index.recreated_at(revision)):
            save_unhashed(self._backend, unhashed.union(recreated))
        return Compaction(
            self._backend,
            self._index,
            revision,
            self._compactions,
            checksum=CompactionHash(previous, revision, unhashed),
            on_hash=self._keep_hash,
        )

    def hash_of_compaction(self, revision: int) -> KVHash | None:
        """Return the hash that the compaction to `revision` computed, if it is among the last ten.

        The hash describes the store before that compaction and is never recomputed.
        """
        found = self._compaction_hashes.get(revision)
        return None if found is None else found._replace(current_revision=self.revision)

    def hashes_of_compactions(self) -> list[KVHash]:
        """Return the hashes of the last ten compactions, newest first."""
        return [found for _, found in sorted(self._compaction_hashes.items(), reverse=True)]

    def _keep_hash(self, found: KVHash) -> None:
        """Cache the hash of a compaction, evicting the oldest hash if the cache is full."""
        self._compaction_hashes[found.hash_revision] = found
        if len(self._compaction_hashes) > KEPT_HASHES:
            del self._compaction_hashes[min(self._compaction_hashes)]

    def hash_by_revision(self, revision: int = 0) -> KVHash:
        """Return etcd's HashKV, a checksum of the store at `revision` (0: the current revision).

        The hash does not depend on whether compactions have finished, so it is equal on all
        members. Raises ``Refused`` (COMPACTED, FUTURE_REVISION).
        """
        hashing = self.hashing(revision)
        while hashing.step():
            pass
        return hashing.result()

    def hashing(self, revision: int = 0) -> KVHashing:
        """Return the computation of :meth:`hash_by_revision`, to be run in steps.

        Raises the same errors. A later step also raises COMPACTED if `revision` is compacted
        meanwhile.
        """
        self._bound(revision)
        return KVHashing(self, self._backend, self._index, revision or self.revision)

    def _bound(self, revision: int) -> RevisionKey | None:
        """Return the exclusive upper revision key for a read at `revision`; None if unbounded.

        Raises ``Refused`` if the revision is compacted or in the future.
        """
        if revision <= 0 or revision == self.revision:
            return self._open_from
        if revision > self.revision:
            raise Refused(FUTURE_REVISION)
        if revision < self.compacted_revision:
            raise Refused(COMPACTED)
        return revision_key(revision + 1)

    def _count(self, key: bytes, end: bytes, before: RevisionKey | None) -> int:
        """Count the keys of a range."""
        count = self._quick_count(key, end, before)
        return self._index.count(key, end, before) if count is None else count

    def _quick_count(self, key: bytes, end: bytes, before: RevisionKey | None) -> int | None:
        """Count the keys in a range, or return None if that requires a scan.

        The index can count only the current keys quickly, but a paginating client gets a count at a
        past revision with every page. For a recent revision, start from the current count and undo
        the later changes. That reads the changed values, so a scan is cheaper for a small range or
        many changes.
        """
        if before is None or not end or self._index.has_same_keys_since(before):
            return self._index.count(key, end, before)
        known = self._index.count_with_deleted(key, end)
        if known <= _FEW_KEYS:
            return None
        max_changes = min(known // _KEYS_PER_CHANGE + 1, _FEW_CHANGES)
        max_bytes = min(known * _BYTES_PER_KEY, _FEW_BYTES)
        since = self._backend.range(_KEY, before, None, max_changes, max_bytes)
        size_bytes = sum(len(stored_key) + len(value) for stored_key, value in since)
        if len(since) == max_changes or size_bytes >= max_bytes:
            return None
        get = self._index.get
        changed = {KeyValue.FromString(value).key for _, value in since}
        inside = [name for name in changed if name >= key and (end == FROM_KEY or name < end)]
        then = sum(get(name, before) is not None for name in inside)
        now = sum(get(name) is not None for name in inside)
        return known - self._index.count_deleted(key, end) + then - now

    def _values(self, revisions: Iterable[RevisionKey]) -> list[bytes]:
        """Return the stored values of `revisions`."""
        get = self._backend.get
        values = [get(_KEY, revision) for revision in revisions]
        assert None not in values, _MISSING_ROW
        return values  # type: ignore[return-value]

    def _publish(self, changes: list[KeyValue]) -> None:
        """Publish the changes of a new revision. See :class:`.watchable.WatchableStore`."""

    def _publish_large(self) -> None:
        """Publish a new revision with more than ``MAX_PUBLISHED_CHANGES`` changes."""

    def _check(self) -> None:
        self._index._check()
        assert self.compacted_revision <= self.revision


class ReadTxn:
    """A view of the store at one revision, for reads that span several event loop iterations."""

    __slots__ = ("_store", "revision")

    def __init__(self, store: Store) -> None:
        self._store = store
        self.revision: int = store.revision

    @property
    def compacted_revision(self) -> int:
        """The oldest revision that can be read now."""
        return self._store.compacted_revision

    def range_in_slices(
        self,
        key: bytes,
        end: bytes,
        *,
        revision: int = 0,
        limit: int = 0,
        count_only: bool = False,
        descending: bool = False,
    ) -> Work[RangeResult]:
        """Read like :meth:`Store.range`, in slices, and from the last key if `descending`.

        Also raises ``Refused`` (COMPACTED) if the revision is compacted during the read.
        """
        before = self._store._bound(revision if revision > 0 else self.revision)
        return self._store._range_in_slices(
            key, end, before, self.revision, limit, count_only, descending
        )


class WriteTxn:
    """A write transaction, whose changes share one main revision.

    The transaction sees its own changes immediately, and other readers see them when it ends. There
    is no rollback, so validate before writing. If an exception ends the ``with`` block, the changes
    made so far become the revision.
    """

    __slots__ = ("_backend", "_count", "_main", "_operations", "_store", "changes")

    def __init__(self, store: Store) -> None:
        self._store = store
        self._backend = store._backend
        self._main = store.revision + 1
        self._operations: int = 0
        self._count: int = 0
        self.changes: list[KeyValue] = []
        """The first ``MAX_PUBLISHED_CHANGES`` changes. A deletion has only key and mod_revision."""

    def __enter__(self) -> WriteTxn:
        assert self._store._open_from is None, "another write transaction is open"
        self._store._open_from = revision_key(self._main)
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is GeneratorExit:  # abandoned between two slices: its changes stay invisible
            return
        store = self._store
        store._open_from = None
        store.revision = self.revision
        if self._operations > 1:  # etcd does not count a single operation as a txn
            store.counters.txns += 1
        if self._count > MAX_PUBLISHED_CHANGES:
            store._publish_large()
        elif self._count:
            store._publish(self.changes)

    @property
    def revision(self) -> int:
        """The store's revision as this transaction sees it, which increases on the first change."""
        return self._main if self._count else self._main - 1

    def range(
        self, key: bytes, end: bytes, *, revision: int = 0, limit: int = 0, count_only: bool = False
    ) -> RangeResult:
        """Read like :meth:`Store.range`, including this transaction's changes."""
        self._operations += 1
        before = self._bound(revision)
        return self._store._range(key, end, before, self.revision, limit, count_only)

    def range_in_slices(
        self,
        key: bytes,
        end: bytes,
        *,
        revision: int = 0,
        limit: int = 0,
        count_only: bool = False,
        descending: bool = False,
    ) -> Work[RangeResult]:
        """Read like :meth:`ReadTxn.range_in_slices`, including this transaction's changes."""
        self._operations += 1
        before = self._bound(revision)
        return self._store._range_in_slices(
            key, end, before, self.revision, limit, count_only, descending
        )

    def put(self, key: bytes, value: bytes, lease: int = 0) -> None:
        """Set `key` and attach it to `lease`, which must exist (0: no lease)."""
        store = self._store
        revision = self._next_revision()
        created, version = store._index.put(key, revision)
        kv = KeyValue(
            key=key,
            create_revision=created,
            mod_revision=self._main,
            version=version,
            value=value,
            lease=lease,
        )
        self._backend.put(_KEY, revision, kv.SerializeToString())
        if self._count < MAX_PUBLISHED_CHANGES:
            self.changes.append(kv)
        self._count += 1
        store.counters.puts += 1
        store.counters.put_bytes += len(key) + len(value)
        self._operations += 1
        if store._leases.lease_of(key):
            store._leases.detach(key)
        if lease:
            store._leases.attach(lease, key)

    def delete_range(self, key: bytes, end: bytes) -> int:
        """Delete the keys in [key, end); return how many were deleted."""
        return run_to_end(self.delete_range_in_slices(key, end))

    def delete_range_in_slices(self, key: bytes, end: bytes) -> Work[int]:
        """Delete like :meth:`delete_range`, in slices."""
        self._store.counters.deletes += 1
        self._operations += 1
        index = self._store._index
        if not end:
            return 0 if index.get(key) is None else self._delete([key])
        deleted, count = 0, index.count(key, end)
        slices = index.key_slices(key, end)
        while deleted < count:
            deleted += self._delete(next(slices))
            if deleted < count:
                yield
        return deleted

    def _delete(self, keys: list[bytes]) -> int:
        """Write tombstones for existing keys; return how many were written."""
        store, put, first = self._store, self._backend.put, self._count
        revisions = [revision_key(self._main, first + number) for number in range(len(keys))]
        store._index.add_tombstones(keys, revisions)
        for key, revision in zip(keys, revisions, strict=True):
            put(_KEY, revision + TOMBSTONE_MARK, _tombstone(key))
            store._leases.detach(key)
        published = keys[: max(MAX_PUBLISHED_CHANGES - first, 0)]
        self.changes += [KeyValue(key=key, mod_revision=self._main) for key in published]
        self._count += len(keys)
        return len(keys)

    def _next_revision(self) -> RevisionKey:
        """Return the revision of the next change."""
        return revision_key(self._main, self._count)

    def _bound(self, revision: int) -> RevisionKey | None:
        """Return the exclusive upper revision key for a read at `revision`; None if unbounded."""
        if revision <= 0 or revision == self.revision:
            return None
        if revision == self._main - 1:
            return revision_key(self._main)
        return self._store._bound(revision)


def _tombstone(key: bytes) -> bytes:
    """Return a serialized ``KeyValue`` that has only a key."""
    size = len(key)
    if 0 < size < 128:  # the length fits in one byte
        return b"\n%c%b" % (size, key)
    return KeyValue(key=key).SerializeToString()
