"""Key layout and transactions of the wait queue behind locks and elections (sans-I/O).

A claim is a key under the queue's prefix, named after its lease: ``<name>/<lease ID in hex>``. The
oldest claim holds the lock. Every other claim waits for its predecessor, so releasing a claim wakes
only one client. clientv3's ``concurrency`` package, and therefore etcdctl, uses the same protocol.

A semaphore admits a claim once fewer than ``limit`` older claims remain. Of any ``limit`` older
claims, at least one must leave before that, so a waiter watches only the nearest ones. It depends
on no action of another waiter, which may be hung or belong to another release.

Later claims get higher create revisions, so a holder keeps the lock as long as its key exists with
the same create revision. That revision is the claim's fencing token (``fence``), which increases
from one holder to the next.

Every write here is idempotent:

* Joining creates the key only if it is missing, and otherwise reads it.
* A new value is written only if the key still has the last known revision.
* Leaving deletes only the key that was created.

These writes are therefore retried after a lost response, regardless of how other writes are
retried, and the retry reveals what the first attempt did.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, TypeAlias

from ...base import environment
from ..arguments import flag, whole_number
from ..errors import InvalidArgument
from ..keys import KeyLike, prefix_end, to_bytes
from ..operations.compare import create_revision, mod_revision
from ..operations.txn import Op, Txn, delete, get, put
from ..results import KeyValue, RangeResult, TxnResult

SHARED: Final = b"shared/"
"""Name prefix of shared claims. It sorts after all hex digits, so exclusive claims form one
contiguous range."""
MAX_WATCHES: Final = 8
"""The most watches that one waiter opens on the claims ahead of it."""
MAX_READ_LIMIT: Final = 2**31
"""Keeps the limit of a range request valid for any number of slots."""

Span: TypeAlias = tuple[bytes, bytes | None]
"""A key and None, or the start and the exclusive end of a range."""


def prefix_of(name: KeyLike, kind: str = "") -> bytes:
    """Return the key prefix of a lock or an election.

    Other recipes pass a ``kind`` suffix, so that a lock of the same name does not mistake their
    keys for claims.
    """
    if not (prefix := to_bytes(name, "name")):
        raise InvalidArgument("name must not be empty")
    return b"%s%s/" % (prefix, kind.encode())


def holder_value(value: KeyLike | None) -> bytes:
    """Return the description of a holder or a member. None means the hostname and process ID."""
    if value is None:
        return environment.current().process_name().encode()
    return to_bytes(value, "value")


@dataclass(frozen=True, slots=True)
class LockQueue:
    """A wait queue, and the rule for which claims block a new claim."""

    prefix: bytes
    is_shared: bool = False
    """Whether a claim waits only for exclusive claims."""
    limit: int = 1
    """The maximum number of concurrent holders."""

    @classmethod
    def of(cls, name: KeyLike, *, shared: bool = False, limit: int = 1) -> LockQueue:
        """Return the queue of a lock, a semaphore or an election. Raises InvalidArgument."""
        return cls(prefix_of(name), flag("shared", shared), whole_number("limit", limit, 1))

    @property
    def name(self) -> str:
        """The name of the lock or election, for error messages."""
        return self.prefix[:-1].decode(errors="replace")

    def key_of(self, lease_id: int) -> bytes:
        """Return the key of a lease's claim."""
        return self.prefix + (SHARED if self.is_shared else b"") + b"%x" % lease_id

    def is_claim(self, kv: KeyValue) -> bool:
        """Return whether a key under the prefix is a claim. Other keys there block claims too."""
        name = kv.key.removeprefix(self.prefix).removeprefix(SHARED)
        return bool(kv.lease) and name == b"%x" % kv.lease

    @property
    def rivals(self) -> tuple[bytes, bytes]:
        """The key range in which older claims block this queue's claims."""
        end = self.prefix + SHARED if self.is_shared else prefix_end(self.prefix)
        return self.prefix, end

    def join(self, lease_id: int, value: bytes) -> Txn:
        """Create the lease's claim or read the existing one. :class:`Joined` parses the result."""
        key, oldest = self.key_of(lease_id), self._oldest
        create = put(key, value, lease=lease_id)
        is_new = create_revision(key) == 0
        joining = Txn().when(is_new).then(create, get(key), oldest, self._newest(0))
        return joining.otherwise(get(key), oldest)

    def look(self, own: KeyValue) -> Txn:
        """Read a claim and its blockers at one revision. :class:`Position` parses the result."""
        return Txn().then(get(own.key), self._newest(own.create_revision - 1))

    def recheck(self, own: KeyValue, watched: Iterable[Span], *, with_holder: bool) -> Txn:
        """Read a claim and its watched blockers. :class:`Recheck` parses the result.

        Only the holder makes etcd load the whole queue.
        """
        before = own.create_revision - 1
        older = (get(*span, max_create_revision=before, keys_only=True) for span in watched)
        return Txn().then(get(own.key), *older, *[self._oldest] if with_holder else [])

    def _newest(self, max_create_revision: int) -> Op:
        """Return the operation that reads the newest blocking claims, up to a revision if not 0."""
        return get(
            *self.rivals,
            sort_by="create_revision",
            order="descend",
            limit=min(2 * self.limit, MAX_READ_LIMIT),
            max_create_revision=max_create_revision,
            keys_only=True,
        )

    def to_watch(self, position: Position, *, is_first: bool) -> tuple[set[bytes], list[Span]]:
        """Return the claims that a blocked claim watches, and the spans that cover them.

        It reads the queue again when fewer than ``limit`` of them remain. If holders release in
        order, the first deletion among the nearest ``limit`` claims admits it. If that did not, it
        watches more claims, so that each further read takes ``limit`` deletions.
        """
        count = self.limit if is_first else 2 * self.limit - 1
        keys = {kv.key for kv in position.ahead[:count]}
        # Any other key between these is a later claim, which can leave first only by giving up.
        is_whole_queue = position.is_complete and len(position.ahead) <= count
        return keys, spans(keys, 1 if is_whole_queue else MAX_WATCHES)

    @property
    def _oldest(self) -> Op:
        """The operation that reads the oldest blocking claim."""
        return get(*self.rivals, sort_by="create_revision", order="ascend", limit=1)


def spans(keys: Iterable[bytes], count: int) -> list[Span]:
    """Cover some keys with at most ``count`` spans, which leave out the widest gaps.

    Each member grants ascending lease IDs, so the keys of consecutive arrivals form one tight
    range per member. Other keys in a span cost needless events, but never a missed one.
    """
    ordered = sorted(keys)
    width = max(map(len, ordered))
    numbers = [int.from_bytes(key.ljust(width, b"\0")) for key in ordered]
    by_gap = sorted(range(1, len(ordered)), key=lambda at: numbers[at - 1] - numbers[at])
    cuts = [0, *sorted(by_gap[: count - 1]), len(ordered)]
    return [
        (ordered[start], ordered[end - 1] + b"\0" if end - start > 1 else None)
        for start, end in pairwise(cuts)
    ]


def change(known: KeyValue, lease_id: int, value: bytes) -> Txn:
    """Set a claim's value, unless its key has changed since it was read.

    The condition makes a delayed request a no-op if it arrives after its retry or a newer value.
    """
    is_unchanged = (
        create_revision(known.key) == known.create_revision,
        mod_revision(known.key) == known.mod_revision,
    )
    write = put(known.key, value, lease=lease_id)
    return Txn().when(*is_unchanged).then(write, get(known.key)).otherwise(get(known.key))


def changed(response: TxnResult, known: KeyValue) -> KeyValue | None:
    """Return the claim after :func:`change`, or None if it is gone."""
    return _same_claim(_ranges(response)[-1], known)


def leave(key: bytes, fence: int) -> Txn:
    """Delete a claim, unless its key has been deleted or re-created."""
    return Txn().when(create_revision(key) == fence).then(delete(key))


def find(key: bytes) -> Txn:
    """Read a claim that may have been created. :func:`found_on` parses the result.

    The deletion never runs. It sends the transaction through Raft, behind a write that is already
    proposed, whereas a read could overtake that write.
    """
    return Txn().when(create_revision(key) < 0).then(delete(key)).otherwise(get(key))


def found_on(response: TxnResult, lease_id: int) -> KeyValue | None:
    """Return the claim after :func:`find`, or None if the lease has no such key."""
    return next((kv for kv in _ranges(response)[-1] if kv.lease == lease_id), None)


@dataclass(frozen=True, slots=True)
class Joined:
    """The result of joining a queue, in this attempt or an earlier one."""

    own: KeyValue
    revision: int
    """The revision of the read."""
    holder: KeyValue | None
    """The oldest claim that can block this one, which may be the claim itself."""

    position: Position | None
    """The claim's position, or None if its key already existed."""

    @classmethod
    def of(cls, response: TxnResult) -> Joined:
        own, oldest, *newest = _ranges(response)
        position = Position.among(response.revision, own[0], newest[0]) if newest else None
        return cls(own[0], response.revision, oldest[0] if oldest.kvs else None, position)

    @property
    def holds(self) -> bool:
        """Whether no older claim can block this one."""
        return self.holder is None or self.holder.create_revision >= self.own.create_revision


@dataclass(frozen=True, slots=True)
class Position:
    """A claim's position in the queue."""

    revision: int
    """The revision of the read."""
    ahead: tuple[KeyValue, ...]
    """The nearest claims ahead of it, newest first and without their values."""
    is_complete: bool
    """Whether ``ahead`` has every claim that blocks this one."""

    @classmethod
    def of(cls, response: TxnResult, own: KeyValue) -> Position | None:
        """Parse a look at the queue. Return None if the key was deleted or re-created."""
        found, newest = _ranges(response)
        return cls.among(response.revision, own, newest) if _same_claim(found, own) else None

    @classmethod
    def among(cls, revision: int, own: KeyValue, newest: RangeResult) -> Position:
        ahead = tuple(kv for kv in newest if kv.create_revision < own.create_revision)
        return cls(revision, ahead, not newest.more)


@dataclass(frozen=True, slots=True)
class Recheck:
    """The state of a waiting claim's watched keys, after their watches have started."""

    remaining: set[bytes]
    """The older claims in the watched spans. Empty if the claim itself is gone."""
    holder: KeyValue | None
    """The oldest claim, if it was read."""

    @classmethod
    def of(cls, response: TxnResult, own: KeyValue, *, with_holder: bool) -> Recheck:
        found, *older = _ranges(response)
        holder = next(iter(older.pop()), None) if with_holder else None
        remaining = {kv.key for span in older for kv in span}
        return cls(remaining if _same_claim(found, own) else set(), holder)


def holder_among(claims: Iterable[KeyValue]) -> KeyValue | None:
    """Return the oldest claim, which is the holder."""
    return min(claims, key=lambda kv: (kv.create_revision, kv.key), default=None)


def _same_claim(found: RangeResult, own: KeyValue) -> KeyValue | None:
    exists = found.kvs and found[0].create_revision == own.create_revision
    return found[0] if exists else None


def _ranges(response: TxnResult) -> list[RangeResult]:
    return [each for each in response.responses if isinstance(each, RangeResult)]
