"""The store: every revision of every key, until it is compacted.

The index (:mod:`.index`), which is in memory, maps each key to its revisions. The B+tree
(:mod:`.backend`) maps each revision to its ``mvccpb.KeyValue``. One :class:`WriteTxn` creates at
most one revision of the store.

A write with many changes and a read of many keys may take several turns of the event loop
(:mod:`.slices`). Until such a write ends, only the transaction itself sees its changes; all other
reads return the revision before it, which the index and the B+tree still have.
"""

from __future__ import annotations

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
"""Ranges of up to this many keys are counted key by key."""
_FEW_CHANGES: Final = 5_000
_FEW_BYTES: Final = 8 * 2**20
_KEYS_PER_CHANGE: Final = 40
"""Looking at this many keys takes as long as undoing one change."""
_BYTES_PER_KEY: Final = 256
"""Reading this many bytes takes as long as looking at one key."""
_MISSING_ROW: Final = "the index refers to a revision that is missing from the B+tree"
KEPT_HASHES: Final = 10
"""How many hashes of compactions are kept, as in etcd."""
MAX_PUBLISHED_CHANGES: Final = 1_000
"""Watchers get the changes of a revision from memory up to this number, and else from the
B+tree."""


class KeyLeases(Protocol):
    """The leases that keys are attached to: the part of the lessor that the store needs."""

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
    """The answer to a range request."""

    values: list[bytes]
    """``mvccpb.KeyValue`` messages as stored, in key order, at most ``limit`` of them."""
    count: int
    """How many keys are in the range, regardless of the limit."""
    revision: int
    """The store's current revision, not the requested one."""

    @property
    def kvs(self) -> list[KeyValue]:
        """The values, parsed."""
        return [KeyValue.FromString(value) for value in self.values]


@dataclass(slots=True)
class Counters:
    """What the store has done since it was opened, counted as etcd's metrics do."""

    ranges: int = 0
    puts: int = 0
    put_bytes: int = 0
    deletes: int = 0
    """Delete requests, regardless of how many keys they deleted."""
    txns: int = 0
    """Write transactions with more than one operation."""


class Store:
    """Every revision of every key since the last compaction.

    Ranges are [key, end) as in etcd's API: an ``end`` of ``b""`` means the single key, ``b"\\0"``
    every key from `key` on, and an end at or before `key` an empty range. A ``revision`` of 0 means
    the current one.

    Invariant: compacted_revision <= revision, and the index matches the bucket KEY.
    """

    def __init__(self, backend: Backend, leases: KeyLeases) -> None:
        """Restore the store from `backend`; `leases` must already have its leases.

        If a compaction was interrupted, the rest of it is in :attr:`unfinished_compaction`.
        """
        self._leases = leases
        self.counters = Counters()
        self._compaction_hashes: dict[int, KVHash] = {}
        """What the last compactions have found, by their revisions."""
        self.revision: int
        self.compacted_revision: int
        """The oldest revision that can be read; -1 if the store was never compacted."""
        self.unfinished_compaction: Compaction | None
        """A compaction that a crash interrupted; the owner steps it to its end."""
        self._load(backend, restore(backend))

    def restore(self, backend: Backend, restored: Restored | None = None) -> None:
        """Replace the contents with those of another backend, received as a snapshot.

        The lessor must already have that backend's leases. ``restored`` is the result of
        :func:`.restoring.restore` if the caller has it. Running compactions end here: `backend`
        records which of its own are unfinished.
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
        """Where the changes of the open write transaction begin; only that transaction sees
        them."""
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
        """Number of keys that exist now."""
        return self._index.living_count

    def range(
        self, key: bytes, end: bytes, *, revision: int = 0, limit: int = 0, count_only: bool = False
    ) -> RangeResult:
        """Read [key, end) as of `revision`, at most `limit` keys unless it is 0.

        Raises ``Refused`` (COMPACTED, FUTURE_REVISION). The compacted revision itself can be read.
        """
        before = self._bound(revision)
        return self._range(key, end, before, self.revision, limit, count_only)

    def get(self, key: bytes) -> bytes | None:
        """Return the current ``KeyValue`` of `key` in serialized form, or None."""
        self.counters.ranges += 1
        revision = self._index.get(key, self._open_from)
        return None if revision is None else self._backend.get(_KEY, revision)

    def read(self) -> ReadTxn:
        """Return a view of the current revision, for reads that take several turns of the event
        loop.
        """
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
        """Read the state just before the revision key `before` (None: now), in one go."""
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

        For reading a large range page by page: the cost depends on the page, not on the range.
        Raises as :meth:`range` does.
        """
        return self._values(self._index.first_revisions(key, end, self._bound(revision), limit))

    def write(self) -> WriteTxn:
        """Return a write transaction, to be used in a ``with`` statement. Only one may be open."""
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

        Set `is_legacy` while a member of release 68782b6 may apply the same compaction. That
        release continues to hash the values that `revision` recreated; see :mod:`.hashing`.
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
        """Return what the compaction to `revision` has found, if it is one of the last ten.

        It is about the store as it was before that compaction, and is never computed again.
        """
        found = self._compaction_hashes.get(revision)
        return None if found is None else found._replace(current_revision=self.revision)

    def hashes_of_compactions(self) -> list[KVHash]:
        """Return what the last ten compactions have found, the newest first."""
        return [found for _, found in sorted(self._compaction_hashes.items(), reverse=True)]

    def _keep_hash(self, found: KVHash) -> None:
        """Keep what a compaction has found, and drop the oldest of too many."""
        self._compaction_hashes[found.hash_revision] = found
        if len(self._compaction_hashes) > KEPT_HASHES:
            del self._compaction_hashes[min(self._compaction_hashes)]

    def hash_by_revision(self, revision: int = 0) -> KVHash:
        """Return etcd's HashKV: a checksum of the store's contents as of `revision` (0: now).

        It is equal on all members, whether or not they have finished their compactions. Raises
        ``Refused`` (COMPACTED, FUTURE_REVISION).
        """
        hashing = self.hashing(revision)
        while hashing.step():
            pass
        return hashing.result()

    def hashing(self, revision: int = 0) -> KVHashing:
        """Return the work of :meth:`hash_by_revision`, to be done step by step.

        Raises the same errors. A later step also raises COMPACTED if `revision` is compacted
        meanwhile.
        """
        self._bound(revision)
        return KVHashing(self, self._backend, self._index, revision or self.revision)

    def _bound(self, revision: int) -> RevisionKey | None:
        """Return the revision key that a read of `revision` ends before; None: no bound.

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
        """Count the keys of a range; None if that means looking at each key.

        The index counts quickly only the keys that exist now. For a recent revision, start from
        that count and undo the changes since: a client that reads page by page asks for the count
        with every page. Undoing reads the whole values of the changed keys, so it does not pay if
        the range has few keys or if too much has changed.
        """
        if before is None or not end or self._index.has_same_keys_since(before):
            return self._index.count(key, end, before)
        known = self._index.count_with_deleted(key, end)
        if known <= _FEW_KEYS:
            return None
        most_changes = min(known // _KEYS_PER_CHANGE + 1, _FEW_CHANGES)
        most_bytes = min(known * _BYTES_PER_KEY, _FEW_BYTES)
        since = self._backend.range(_KEY, before, None, most_changes, most_bytes)
        size_bytes = sum(len(stored_key) + len(value) for stored_key, value in since)
        if len(since) == most_changes or size_bytes >= most_bytes:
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
        """Publish the changes of a new revision: see :class:`.watchable.WatchableStore`."""

    def _publish_large(self) -> None:
        """Publish a new revision with more than ``MAX_PUBLISHED_CHANGES`` changes."""

    def _check(self) -> None:
        self._index._check()
        assert self.compacted_revision <= self.revision


class ReadTxn:
    """The store as of one revision, for reads that take many turns of the event loop."""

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
        """Read as :meth:`Store.range` does, in slices.

        Raises ``Refused``, also when the revision is compacted during the read.
        """
        before = self._store._bound(revision if revision > 0 else self.revision)
        return self._store._range_in_slices(
            key, end, before, self.revision, limit, count_only, descending
        )


class WriteTxn:
    """A write transaction: it creates at most one revision, whose changes share the main revision.

    It sees its own changes at once; others see them when it ends. There is no rollback: validate
    before writing. If an exception ends the ``with`` block, the changes made so far become the
    revision.
    """

    __slots__ = ("_backend", "_count", "_main", "_operations", "_store", "changes")

    def __init__(self, store: Store) -> None:
        self._store = store
        self._backend = store._backend
        self._main = store.revision + 1
        self._operations: int = 0
        self._count: int = 0
        self.changes: list[KeyValue] = []
        """The first ``MAX_PUBLISHED_CHANGES`` changes; a deletion has only key and mod_revision."""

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
        if self._operations > 1:  # as etcd does: a single operation is no txn
            store.counters.txns += 1
        if self._count > MAX_PUBLISHED_CHANGES:
            store._publish_large()
        elif self._count:
            store._publish(self.changes)

    @property
    def revision(self) -> int:
        """The store's revision as this transaction sees it: one higher after its first change."""
        return self._main if self._count else self._main - 1

    def range(
        self, key: bytes, end: bytes, *, revision: int = 0, limit: int = 0, count_only: bool = False
    ) -> RangeResult:
        """Read as :meth:`Store.range` does, with the changes of this transaction."""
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
        """Read as :meth:`ReadTxn.range_in_slices` does, with the changes of this transaction."""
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
        """Delete the keys of [key, end); return their number."""
        return run_to_end(self.delete_range_in_slices(key, end))

    def delete_range_in_slices(self, key: bytes, end: bytes) -> Work[int]:
        """Delete as :meth:`delete_range` does, in slices."""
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
        """Write tombstones for existing keys; return their number."""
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
        """Return the revision key that a read of `revision` ends before; None: no bound."""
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
