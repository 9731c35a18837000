"""The queue of a lock or an election: its keys, and the transactions of a claim. No I/O.

A claim is a key under the queue's prefix, named for the lease that it depends on: ``<name>/<lease
id in hex>``. The claim whose key was created first holds the lock. Each of the others waits for the
one created just before it, so that the end of one claim wakes one client. clientv3's
``concurrency`` package does the same for elections and mutexes, and etcdctl with it.

A claim that holds the lock does so for as long as its key exists with the same create revision,
because later claims get larger ones. So that revision is the claim's *fence*: it grows from one
holder to the next.

Every write here may be repeated (idempotent). Joining creates the key only if it does not exist,
and reads it otherwise; a new value is put only over the last known revision; leaving deletes only
the key that was created. So these writes are sent again after a lost answer, whatever the balancing
policy does with other writes, and find out what the first attempt did.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from ..arguments import flag, whole_number
from ..errors import InvalidArgument
from ..keys import KeyLike, prefix_end, to_bytes
from ..operations.compare import create_revision, lease, mod_revision
from ..operations.txn import Op, Txn, delete, get, put
from ..results import KeyValue, RangeResult, TxnResult

SHARED: Final = b"shared/"
"""What the names of shared claims begin with. It is after all hexadecimal numbers, so the others
are a range of their own."""


def prefix_of(name: KeyLike, kind: str = "") -> bytes:
    """Return the prefix of the keys of a lock or an election.

    ``kind``: of another recipe, whose keys must not count as claims of a lock with its name.
    """
    if not (prefix := to_bytes(name, "name")):
        raise InvalidArgument("a name is needed: that of the election or the lock")
    return b"%s%s/" % (prefix, kind.encode())


@dataclass(frozen=True, slots=True)
class LockQueue:
    """A queue, and what a claim has to wait for."""

    prefix: bytes
    is_shared: bool = False
    """Whether a claim waits only for those that are not shared."""
    limit: int = 1
    """How many claims hold at the same time."""

    @classmethod
    def of(cls, name: KeyLike, *, shared: bool = False, limit: int = 1) -> LockQueue:
        """Return the queue of a lock, a semaphore or an election. Raises InvalidArgument."""
        return cls(prefix_of(name), flag("shared", shared), whole_number("limit", limit, 1))

    @property
    def name(self) -> str:
        """The lock's or election's name, for error texts."""
        return self.prefix[:-1].decode(errors="replace")

    def key_of(self, lease_id: int) -> bytes:
        """Return the key of a lease's claim."""
        return self.prefix + (SHARED if self.is_shared else b"") + b"%x" % lease_id

    @property
    def rivals(self) -> tuple[bytes, bytes]:
        """The range of the claims that a claim waits for, if they were created before it."""
        end = self.prefix + SHARED if self.is_shared else prefix_end(self.prefix)
        return self.prefix, end

    def join(self, lease_id: int, value: bytes) -> Txn:
        """Create the lease's claim, or find it; :class:`Joined` reads the answer."""
        key, oldest = self.key_of(lease_id), self._oldest
        create = put(key, value, lease=lease_id)
        is_new = create_revision(key) == 0
        return Txn().when(is_new).then(create, get(key), oldest).otherwise(get(key), oldest)

    def look(self, own: KeyValue) -> Txn:
        """Read, at one revision, what a claim waits for; :class:`Position` reads the answer."""
        ahead = get(
            *self.rivals,
            sort_by="create_revision",
            order="descend",
            limit=1 if self.limit == 1 else 0,
            max_create_revision=own.create_revision - 1,
            keys_only=True,
        )
        return Txn().then(get(own.key), ahead, self._oldest)

    @property
    def _oldest(self) -> Op:
        """The operation that reads the oldest claim that others wait for."""
        return get(*self.rivals, sort_by="create_revision", order="ascend", limit=1)


def change(known: KeyValue, lease_id: int, value: bytes) -> Txn:
    """Give a claim another value, unless its key has changed since it was read.

    So a request that arrives late, after its repetition or after the next value, changes nothing.
    """
    is_unchanged = (
        create_revision(known.key) == known.create_revision,
        mod_revision(known.key) == known.mod_revision,
    )
    write = put(known.key, value, lease=lease_id)
    return Txn().when(*is_unchanged).then(write, get(known.key)).otherwise(get(known.key))


def changed(answer: TxnResult, known: KeyValue) -> KeyValue | None:
    """Return the claim after :func:`change`; None: it is gone."""
    return _same_claim(_ranges(answer)[-1], known)


def leave(key: bytes, lease_id: int, fence: int | None) -> Txn:
    """Delete a claim; ``fence`` None: it is not known whether it was created."""
    own = lease(key) == lease_id if fence is None else create_revision(key) == fence
    return Txn().when(own).then(delete(key))


@dataclass(frozen=True, slots=True)
class Joined:
    """A claim that has joined the queue, now or earlier."""

    own: KeyValue
    revision: int
    """The revision at which this was read."""
    holder: KeyValue | None
    """The oldest claim that it may have to wait for, or itself."""

    @classmethod
    def of(cls, answer: TxnResult) -> Joined:
        own, oldest = _ranges(answer)[-2:]
        return cls(own[0], answer.revision, oldest[0] if oldest.kvs else None)

    @property
    def holds(self) -> bool:
        return self.holder is None or self.holder.create_revision >= self.own.create_revision


@dataclass(frozen=True, slots=True)
class Position:
    """A claim's position in the queue."""

    revision: int
    """The revision at which this was read."""
    own: KeyValue | None
    """The claim; None: it is gone, or its key was created again by another."""
    ahead: tuple[KeyValue, ...]
    """Those that it waits for. If only one may hold, just the latest of them."""
    holder: KeyValue | None

    @classmethod
    def of(cls, answer: TxnResult, own: KeyValue) -> Position:
        found, ahead, oldest = _ranges(answer)
        holder = oldest[0] if oldest.kvs else None
        return cls(answer.revision, _same_claim(found, own), ahead.kvs, holder)


def holder_among(claims: Iterable[KeyValue]) -> KeyValue | None:
    """Return the holder's claim: the one that was created first."""
    return min(claims, key=lambda kv: (kv.create_revision, kv.key), default=None)


def _same_claim(found: RangeResult, own: KeyValue) -> KeyValue | None:
    exists = found.kvs and found[0].create_revision == own.create_revision
    return found[0] if exists else None


def _ranges(answer: TxnResult) -> list[RangeResult]:
    return [each for each in answer.responses if isinstance(each, RangeResult)]
