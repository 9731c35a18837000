"""What to write to one cluster, so that it has the keys of another one. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Final, NamedTuple

from ...operations.txn import Op, Txn, delete, put
from ...results import KeyValue, RangeResult
from ...streams.watch import EventType, WatchBatch
from .progress import OWN_KEYS

PAGE_KEYS: Final = 1000
PAGE_BYTES: Final = 1 << 20
"""About how much is written at once. etcd refuses requests of more than 1.5 MiB."""
FIRST_PAGE_KEYS: Final = 100
READ_BYTES: Final = 4 << 20
"""About how much is read at once."""


class Write(NamedTuple):
    """One change to make in the destination."""

    key: bytes
    """The key as the source has it."""
    value: bytes | None
    """None: delete it."""


@dataclass(frozen=True, slots=True)
class Page:
    """The next keys of one side, by their names in the source."""

    kvs: Mapping[bytes, KeyValue]
    last: bytes | None
    """The last key that was read; None: there are no more."""


@dataclass(frozen=True, slots=True)
class Route:
    """Which keys are copied, and what they are called in the destination.

    Leases are not copied: a key that has one goes when the source deletes it.
    """

    prefix: bytes
    dest_prefix: bytes

    def there(self, key: bytes) -> bytes:
        """Return the name in the destination of a key in the source."""
        return self.dest_prefix + key[len(self.prefix) :]

    def is_copied(self, key: bytes) -> bool:
        """Whether a key of the source is copied.

        Not if it is a client's own, on either side; and not if no name would be left of it, because
        it is called like the prefix, and that is left out.
        """
        there = self.there(key)
        return bool(there) and not (key.startswith(OWN_KEYS) or there.startswith(OWN_KEYS))

    def op(self, write: Write) -> Op:
        """Return the operation for the destination."""
        there = self.there(write.key)
        return delete(there) if write.value is None else put(there, write.value)

    def source_page(self, found: RangeResult) -> Page:
        """Return what was read in the source."""
        return self._page([(kv.key, kv) for kv in found], more=found.more)

    def dest_page(self, found: RangeResult) -> Page:
        """Return what was read in the destination."""
        start = len(self.dest_prefix)
        return self._page([(self.prefix + kv.key[start:], kv) for kv in found], more=found.more)

    def _page(self, kvs: list[tuple[bytes, KeyValue]], *, more: bool) -> Page:
        copied = {key: kv for key, kv in kvs if self.is_copied(key)}
        return Page(copied, kvs[-1][0] if more and kvs else None)


def next_page_keys(most: int, page: Sequence[KeyValue], *, was_quick: bool) -> int:
    """Return how many keys to read at once, after a page of at most ``most``.

    They may have a few bytes each, or a megabyte; then 1000 of them would be too much for a member.
    """
    size = sum(len(kv.value) for kv in page)
    if size > READ_BYTES:
        return max(1, len(page) * READ_BYTES // size)
    return min(PAGE_KEYS, 2 * most) if was_quick else most


@dataclass(frozen=True, slots=True)
class Difference:
    """What makes a part of the destination equal to the source."""

    writes: list[Write]
    keys: int
    """How many keys of the source were compared."""
    next_key: bytes | None
    """Where the next part begins; None: this was the last."""
    latest: tuple[bytes, int] | None
    """The key of the source that was changed last, and when."""


def compare(source: Page, destination: Page) -> Difference:
    """Compare two pages that begin at the same key, as far as both go."""
    last = min((each.last for each in (source, destination) if each.last is not None), default=None)
    wanted = {key: kv for key, kv in source.kvs.items() if last is None or key <= last}
    present = {key: kv for key, kv in destination.kvs.items() if last is None or key <= last}
    writes = [Write(key, None) for key in present.keys() - wanted.keys()]
    for key, kv in wanted.items():
        found = present.get(key)
        if found is None or found.value != kv.value or found.lease:
            writes.append(Write(key, kv.value))
    latest = max(((kv.mod_revision, key) for key, kv in wanted.items()), default=None)
    return Difference(
        sorted(writes, key=attrgetter("key")),
        len(wanted),
        None if last is None else last + b"\0",
        latest and (latest[1], latest[0]),
    )


@dataclass(frozen=True, slots=True)
class Step:
    """What one or more revisions of the source change in the destination."""

    revision: int
    """The last of them."""
    writes: list[Write]
    growth: int
    """By how many keys the copy grows."""
    witness: tuple[bytes, int] | None
    """The key that was put last, and the revision of that."""


def step(
    batches: Iterable[WatchBatch],
    route: Route,
    known: tuple[bytes, int] | None = None,
    end: bytes | None = None,
) -> Step:
    """Return what some revisions change together.

    ``known``: the witness before them. ``end``: only keys before this one; None: all.
    """
    values: dict[bytes, bytes | None] = {}
    revision = growth = 0
    for batch in batches:
        revision = batch.revision
        for event in batch.events:
            if not route.is_copied(event.key) or (end is not None and event.key >= end):
                continue
            is_put = event.type is EventType.PUT
            values[event.key] = event.value if is_put else None
            growth += event.is_create if is_put else -1
            if is_put:
                known = event.key, event.revision
    return Step(revision, [Write(*each) for each in values.items()], growth, known)


def share(batch: WatchBatch) -> float:
    """Return which part of a transaction a revision fills; with 1 in all it is enough."""
    size = sum(len(event.key) + len(event.value) for event in batch.events)
    return max(len(batch.events) / PAGE_KEYS, size / (PAGE_BYTES // 2))


def in_parts(writes: Iterable[Write]) -> list[list[Write]]:
    """Divide writes that need not happen together into parts that every etcd accepts."""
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


def nested(ops: Sequence[Op | Txn], most: int) -> Sequence[Op | Txn]:
    """Return operations as at most ``most``, by means of transactions within the transaction.

    etcd allows 128 operations in one transaction, and in one within it as many as the outer one has
    left: with 64 outside, that makes 4,096, or more with more levels. All are one revision. There
    must not be more than :func:`most_nested` says.
    """
    if len(ops) <= most:
        return ops
    outside = most // 2
    size = -(-len(ops) // outside)
    groups = [ops[start : start + size] for start in range(0, len(ops), size)]
    return [Txn().then(*nested(group, most - outside)) for group in groups]


def most_nested(most: int) -> int:
    """Return how many operations :func:`nested` can take."""
    outside = most // 2
    return max(most, outside * most_nested(most - outside)) if outside > 1 else most
