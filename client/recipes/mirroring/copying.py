"""Computation of the writes that replicate one cluster's keys to another (sans-I/O)."""

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from operator import attrgetter
from typing import Final, NamedTuple

from ...operations.txn import Op, Txn, delete, put
from ...results import KeyValue, RangeResult
from ...watch.watch import EventType, WatchBatch
from .leased_keys import UNKNOWN_TTL, record_value, records_prefix
from .progress import OWN_KEYS

PAGE_KEYS: Final = 1000
PAGE_BYTES: Final = 1 << 20
"""Approximate size of one write request. etcd rejects requests above 1.5 MiB."""
FIRST_PAGE_KEYS: Final = 100
READ_BYTES: Final = 4 << 20
"""Approximate size of one read."""


class Write(NamedTuple):
    """One change to make in the destination."""

    key: bytes
    """The key's name in the source."""
    value: bytes | None
    """The new value, or None to delete the key."""
    lease: int = 0
    """The ID of the key's lease in the source, or 0."""
    ttl_seconds: int = UNKNOWN_TTL
    """The TTL of that lease, once :func:`with_ttls` has added it."""
    copied_at: int = 0
    """The mod_revision of an existing copy. If it is set, only the key's record is written."""


def with_ttls(writes: Iterable[Write], ttls: Mapping[int, int]) -> list[Write]:
    """Add the TTLs, given by lease ID, to the writes of leased keys. Some may be missing."""
    return [
        each._replace(ttl_seconds=ttls[each.lease]) if each.lease in ttls else each
        for each in writes
    ]


def known_ttls(recorded: Iterable[Write], batches: Iterable[WatchBatch]) -> dict[int, int]:
    """Return the recorded TTL of each lease that keeps a copied key throughout some revisions.

    Any other lease may have ended, and its ID may have been granted again with a longer TTL.
    """
    intact = {each.key: each for each in recorded if each.ttl_seconds != UNKNOWN_TTL}
    for batch in batches:
        for event in batch.events:
            lease = event.kv.lease if event.type is EventType.PUT else 0
            if event.key in intact and intact[event.key].lease != lease:
                del intact[event.key]
    return {each.lease: each.ttl_seconds for each in intact.values()}


@dataclass(frozen=True, slots=True)
class Page:
    """A page of keys from either cluster, indexed by their names in the source."""

    kvs: Mapping[bytes, KeyValue]
    last: bytes | None
    """The last key read, or None on the last page."""


@dataclass(frozen=True, slots=True)
class Route:
    """The mapping from source keys to destination keys."""

    prefix: bytes
    dest_prefix: bytes

    def there(self, key: bytes) -> bytes:
        """Return the destination key for a source key."""
        return self.dest_prefix + key[len(self.prefix) :]

    def is_copied(self, key: bytes) -> bool:
        """Return whether a source key is copied.

        The client's internal keys are skipped on both sides. So is a key whose destination name
        would be empty, which happens if it equals the prefix and ``dest_prefix`` is empty.
        """
        dest_key = self.there(key)
        is_internal = key.startswith(OWN_KEYS) or dest_key.startswith(OWN_KEYS)
        return bool(dest_key) and not is_internal

    def op(self, write: Write) -> Op:
        """Return the operation that applies a write to the destination."""
        dest_key = self.there(write.key)
        return delete(dest_key) if write.value is None else put(dest_key, write.value)

    def record_op(self, write: Write, scope: bytes) -> Op:
        """Return the operation that records a write's lease, or that it has none (leased_keys.py).

        ``scope`` identifies the mirror. Each source lease maps to its own ID in the destination.
        The source's ID would not do, because it may be in use there, or be renewed by its owner.
        """
        record_key = records_prefix(self.dest_prefix) + write.key[len(self.prefix) :]
        if not write.lease:
            return delete(record_key)
        digest = sha256(b"%d %d %s" % (write.lease, write.ttl_seconds, scope)).digest()
        lease_id = int.from_bytes(digest[:8]) >> 1 or 1
        return put(
            record_key, record_value(lease_id, write.ttl_seconds, write.lease, write.copied_at)
        )

    def source_page(self, found: RangeResult) -> Page:
        """Convert a range read of the source to a page."""
        return self._page([(kv.key, kv) for kv in found], more=found.more)

    def dest_page(self, found: RangeResult) -> Page:
        """Convert a range read of the destination to a page."""
        start = len(self.dest_prefix)
        return self._page([(self.prefix + kv.key[start:], kv) for kv in found], more=found.more)

    def _page(self, kvs: list[tuple[bytes, KeyValue]], *, more: bool) -> Page:
        copied = {key: kv for key, kv in kvs if self.is_copied(key)}
        return Page(copied, kvs[-1][0] if more and kvs else None)


def next_page_keys(limit: int, page: Sequence[KeyValue], *, was_quick: bool) -> int:
    """Return the key limit for the next read, given the last page and its limit.

    The limit adapts because values range from a few bytes to a megabyte, and 1,000 large values
    would overload a member.
    """
    size = sum(len(kv.value) for kv in page)
    if size > READ_BYTES:
        return max(1, len(page) * READ_BYTES // size)
    return min(PAGE_KEYS, 2 * limit) if was_quick else limit


@dataclass(frozen=True, slots=True)
class PageDiff:
    """The writes that make one key range of the destination match the source."""

    writes: list[Write]
    keys: int
    """The number of source keys compared."""
    next_key: bytes | None
    """The start of the next range, or None if this was the last one."""
    latest: tuple[bytes, int] | None
    """The most recently modified source key, and its mod_revision."""


def compare(source: Page, destination: Page, recorded: Container[bytes] = ()) -> PageDiff:
    """Compare two pages that start at the same key, over the range that both cover.

    ``recorded`` has the keys for which the destination has a lease record.
    """
    last = min((each.last for each in (source, destination) if each.last is not None), default=None)
    wanted = {key: kv for key, kv in source.kvs.items() if last is None or key <= last}
    present = {key: kv for key, kv in destination.kvs.items() if last is None or key <= last}
    writes = [Write(key, None) for key in present.keys() - wanted.keys()]
    for key, kv in wanted.items():
        found = present.get(key)
        is_equal = found is not None and found.value == kv.value and not found.lease
        # The pages do not show whether a record is current, so it is written again with its key
        needs_record = kv.lease or key in recorded
        if needs_record or not is_equal:
            writes.append(Write(key, kv.value, kv.lease))
    latest = max(((kv.mod_revision, key) for key, kv in wanted.items()), default=None)
    return PageDiff(
        sorted(writes, key=attrgetter("key")),
        len(wanted),
        None if last is None else last + b"\0",
        latest and (latest[1], latest[0]),
    )


def only_leases(
    difference: PageDiff, source: Page, destination: Page, snapshot_revision: int
) -> list[Write]:
    """Return the writes that record a lease.

    They change no value. But they bring back a key that the source had at ``snapshot_revision``
    (0 without a snapshot), because the leases of a restored snapshot expire in the destination.
    """
    writes = []
    for each in difference.writes:
        if not each.lease:
            continue
        if (copy := destination.kvs.get(each.key)) is not None:
            is_current = copy.value == each.value
        else:
            is_current = source.kvs[each.key].mod_revision <= snapshot_revision
        if is_current:
            writes.append(each)
    return writes


@dataclass(frozen=True, slots=True)
class RevisionDelta:
    """The net effect of one or more source revisions on the destination."""

    revision: int
    """The last of these revisions."""
    writes: list[Write]
    growth: int
    """The net change in the number of keys."""
    witness: tuple[bytes, int] | None
    """The most recently put key, and the revision of that put."""


def step(
    batches: Iterable[WatchBatch],
    route: Route,
    known: tuple[bytes, int] | None = None,
    end: bytes | None = None,
) -> RevisionDelta:
    """Coalesce consecutive revisions into one set of writes.

    ``known`` is the witness before these revisions. Keys from ``end`` on, if given, are skipped.
    """
    writes: dict[bytes, Write] = {}
    revision = growth = 0
    for batch in batches:
        revision = batch.revision
        for event in batch.events:
            if not route.is_copied(event.key) or (end is not None and event.key >= end):
                continue
            is_put = event.type is EventType.PUT
            value, lease = (event.value, event.kv.lease) if is_put else (None, 0)
            writes[event.key] = Write(event.key, value, lease)
            growth += event.is_create if is_put else -1
            if is_put:
                known = event.key, event.revision
    return RevisionDelta(revision, list(writes.values()), growth, known)


def share(batch: WatchBatch) -> float:
    """Return the fraction of a transaction that a revision fills. A total of 1 means full."""
    size = sum(len(event.key) + len(event.value) for event in batch.events)
    return max(len(batch.events) / PAGE_KEYS, size / (PAGE_BYTES // 2))


def in_parts(writes: Iterable[Write]) -> list[list[Write]]:
    """Split writes that need not be atomic into batches below etcd's request limit."""
    parts: list[list[Write]] = [[]]
    size = 0
    for write in writes:
        length = len(write.key) + len(write.value or b"")
        if parts[-1] and size + length > PAGE_BYTES:
            parts.append([])
            size = 0
        parts[-1].append(write)
        size += length
    return parts


def nested(ops: Sequence[Op | Txn], max_ops: int) -> Sequence[Op | Txn]:
    """Fit operations into at most ``max_ops`` entries by nesting transactions.

    etcd allows 128 operations per transaction, and a nested transaction gets whatever the outer one
    leaves unused. 64 outer entries thus hold 4,096 operations, or more with deeper nesting, all in
    one revision. ``ops`` must not be longer than :func:`max_nested` allows.
    """
    if len(ops) <= max_ops:
        return ops
    outside = max_ops // 2
    size = -(-len(ops) // outside)
    groups = [ops[start : start + size] for start in range(0, len(ops), size)]
    return [Txn().then(*nested(group, max_ops - outside)) for group in groups]


def max_nested(max_ops: int) -> int:
    """Return the maximum number of operations that :func:`nested` accepts."""
    outside = max_ops // 2
    return max(max_ops, outside * max_nested(max_ops - outside)) if outside > 1 else max_ops
