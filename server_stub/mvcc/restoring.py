"""Recovery of the index from the B+tree."""

from dataclasses import dataclass
from typing import Final

from ...protos.mvccpb import KeyValue
from .backend import FINISHED_COMPACT_KEY, SCHEDULED_COMPACT_KEY, Backend, Bucket, Rows, pages
from .index import Index
from .revision import REVISION_KEY_BYTES, main_of, revision_key

_FIRST_REVISION: Final = 1
_NEVER: Final = -1
_END: Final = 1 << 63


@dataclass(frozen=True, slots=True)
class Restored:
    """The state of a store, read from its B+tree."""

    index: Index
    revision: int
    compacted: int
    """The oldest revision that can be read; -1 if the store was never compacted."""
    compaction_is_unfinished: bool
    """Whether the B+tree may still contain revisions that the last compaction made obsolete."""
    leased: dict[bytes, int]
    """The lease of each key that has one."""


def restore(backend: Rows) -> Restored:
    """Scan the bucket KEY and return the state of the store.

    This takes seconds for millions of keys. It has no side effects, so it can run in any thread
    that may read `backend`.

    The store's revision is at least the compacted revision, because a compaction may have removed
    the tombstones of the latest transactions.
    """
    index = Index()
    leased: dict[bytes, int] = {}
    last = _FIRST_REVISION
    for rows in pages(backend, Bucket.KEY):
        _restore_rows(rows, index, leased)
        last = main_of(rows[-1][0])
    scheduled = _main_at(backend, SCHEDULED_COMPACT_KEY)
    finished = _main_at(backend, FINISHED_COMPACT_KEY)
    compacted = max(scheduled, finished)
    return Restored(index, max(last, compacted), compacted, scheduled > finished, leased)


def bump_revision(backend: Backend, amount: int) -> None:
    """Increase the revision of an offline store by `amount`, and compact it to that revision.

    After an old snapshot is restored, clients know revisions that the store has not reached. The
    bump makes those revisions compacted, so clients reload instead of waiting for the store to
    catch up.
    """
    scheduled = _main_at(backend, SCHEDULED_COMPACT_KEY)
    finished = _main_at(backend, FINISHED_COMPACT_KEY)
    revision = max(_FIRST_REVISION, _last_stored(backend), scheduled, finished) + amount
    backend.put(Bucket.META, SCHEDULED_COMPACT_KEY, revision_key(revision))


def _last_stored(backend: Rows) -> int:
    """Find the main revision of the last row in the bucket KEY by bisection; 0 if it is empty."""
    found, none_from = 0, _END
    while found + 1 < none_from:
        middle = (found + none_from) // 2
        if rows := backend.range(Bucket.KEY, revision_key(middle), None, 1):
            found = main_of(rows[0][0])
        else:
            none_from = middle
    return found


def _restore_rows(rows: list[tuple[bytes, bytes]], index: Index, leased: dict[bytes, int]) -> None:
    """Add stored revisions to the index, oldest first, and track the lease of each key."""
    parse = KeyValue.FromString
    restore_put = index.restore_put
    for stored_key, value in rows:
        kv = parse(value)
        key = kv.key
        if len(stored_key) > REVISION_KEY_BYTES:
            index.restore_tombstone(key, stored_key[:REVISION_KEY_BYTES])
            leased.pop(key, None)
            continue
        restore_put(key, stored_key, kv.create_revision, kv.version)
        if lease_id := kv.lease:
            leased[key] = lease_id
        elif leased:
            leased.pop(key, None)


def _main_at(backend: Rows, key: bytes) -> int:
    """Return the main revision stored in META under `key`, or -1."""
    stored = backend.get(Bucket.META, key)
    return _NEVER if stored is None else main_of(stored)
