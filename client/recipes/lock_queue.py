"""Key layout and transactions of the wait queue behind locks and elections (sans-I/O).

A claim is a key under the queue's prefix, named after its lease: ``<name>/<lease ID in hex>``. The
oldest claim holds the lock. Every other claim waits for its predecessor, so releasing a claim wakes
only one client. clientv3's ``concurrency`` package, and therefore etcdctl, uses the same protocol.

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

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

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
        return Txn().when(is_new).then(create, get(key), oldest).otherwise(get(key), oldest)

    def look(self, own: KeyValue) -> Txn:
        """Read a claim and its blockers at one revision. :class:`Position` parses the result."""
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
        """The operation that reads the oldest blocking claim."""
        return get(*self.rivals, sort_by="create_revision", order="ascend", limit=1)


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

    @classmethod
    def of(cls, response: TxnResult) -> Joined:
        own, oldest = _ranges(response)[-2:]
        return cls(own[0], response.revision, oldest[0] if oldest.kvs else None)

    @property
    def holds(self) -> bool:
        return self.holder is None or self.holder.create_revision >= self.own.create_revision


@dataclass(frozen=True, slots=True)
class Position:
    """A claim's position in the queue."""

    revision: int
    """The revision of the read."""
    own: KeyValue | None
    """The claim, or None if its key was deleted or re-created."""
    ahead: tuple[KeyValue, ...]
    """The claims ahead of it. With a limit of 1, only its immediate predecessor."""
    holder: KeyValue | None

    @classmethod
    def of(cls, response: TxnResult, own: KeyValue) -> Position:
        found, ahead, oldest = _ranges(response)
        holder = oldest[0] if oldest.kvs else None
        return cls(response.revision, _same_claim(found, own), ahead.kvs, holder)


def holder_among(claims: Iterable[KeyValue]) -> KeyValue | None:
    """Return the oldest claim, which is the holder."""
    return min(claims, key=lambda kv: (kv.create_revision, kv.key), default=None)


def _same_claim(found: RangeResult, own: KeyValue) -> KeyValue | None:
    exists = found.kvs and found[0].create_revision == own.create_revision
    return found[0] if exists else None


def _ranges(response: TxnResult) -> list[RangeResult]:
    return [each for each in response.responses if isinstance(each, RangeResult)]
