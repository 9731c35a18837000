"""The lessor, which tracks lease expiry and attached keys.

The lessor is sans-I/O. Callers pass ``now`` in seconds of any monotonic clock. The applier persists
a lease in the batch that grants it, and the member proposes the revocation of each lease that
:meth:`Lessor.expired` returns.

Leases expire only on the *primary* lessor, which is the leader's. On other members, a lease exists
until a log entry revokes it, so members never disagree about which leases exist.
"""

import heapq
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from itertools import count
from math import ceil, inf
from typing import Final

from ...protos import leasepb
from ...protos.errors import (
    LEADER_CHANGED,
    LEASE_EXISTS,
    LEASE_NOT_FOUND,
    LEASE_TTL_TOO_LARGE,
    Refused,
)
from ..latencies import TTL_BOUNDS_SECONDS, Latencies

NO_LEASE: Final = 0
MAX_TTL_SECONDS: Final = 9_000_000_000
REVOKES_PER_SECOND: Final = 1000
"""The maximum revocation rate, so that a mass expiry does not flood the log."""
CHECKPOINT_INTERVAL_SECONDS: Final = 300
MAX_CHECKPOINTS_PER_BATCH: Final = 1000
_MAX_STALE_ENTRIES: Final = 1000
"""The heap is rebuilt when its removed leases outnumber both this and the live leases."""


@dataclass(slots=True)
class Lease:
    """A lease and its attached keys."""

    id: int
    ttl_seconds: int
    remaining_seconds: int = 0
    """The remaining TTL at the last checkpoint, or 0 if there is no checkpoint."""
    expiry: float = inf
    """The expiry time on the primary. Infinite on all other members."""
    keys: set[bytes] = field(default_factory=set)
    first_key: bytes = b""
    last_key: bytes = b""
    """With ``first_key``, the inclusive bounds of ``keys``. Detaching does not narrow them."""

    def attach(self, key: bytes) -> None:
        """Add a key."""
        if not self.keys:
            self.first_key = self.last_key = key
        elif key < self.first_key:
            self.first_key = key
        elif key > self.last_key:
            self.last_key = key
        self.keys.add(key)

    @property
    def span_seconds(self) -> int:
        """The lease's lifetime after a refresh."""
        return self.remaining_seconds or self.ttl_seconds

    def to_record(self) -> leasepb.Lease:
        """Return the backend's record. It has no expiry time, so a restart renews every lease."""
        return leasepb.Lease(ID=self.id, TTL=self.ttl_seconds, RemainingTTL=self.remaining_seconds)


@dataclass(slots=True)
class Counters:
    """Counts of lease events since startup, for metrics."""

    granted: int = 0
    revoked: int = 0
    renewed: int = 0
    expired: int = 0


class Lessor:
    """The lease table of a member.

    Invariants: ``lease_of(key) == id`` iff ``key in lease(id).keys``. On the primary, each lease
    has exactly one entry in the expiry heap, at or before its expiry.
    """

    def __init__(
        self, min_ttl_seconds: int, *, retry_seconds: float = 3.0, checkpoints: bool = False
    ) -> None:
        """Create an empty lessor.

        Args:
            min_ttl_seconds: The minimum TTL. Shorter TTLs are raised to it.
            retry_seconds: The delay before a revocation or a failed checkpoint is retried.
            checkpoints: Whether to checkpoint the remaining TTL of long leases, so that a new
                leader does not reset them (etcd's LeaseCheckpoint feature gate).
        """
        self._min_ttl_seconds = min_ttl_seconds
        self._retry_seconds = retry_seconds
        self._checkpoints = checkpoints
        self.counters = Counters()
        self.ttls = Latencies(TTL_BOUNDS_SECONDS)
        """Histogram of granted TTLs."""
        self._leases: dict[int, Lease] = {}
        self._lease_of: dict[bytes, int] = {}
        self._primary = False
        self._due: list[tuple[float, int, Lease]] = []
        self._stale_entries = 0
        """Number of heap entries that belong to removed leases."""
        self._serial = count()
        self._next_checkpoint: dict[int, float] = {}
        self._proposed_checkpoints: set[int] = set()
        """Leases with a proposed checkpoint whose outcome is unknown."""

    # Called by the store.

    def exists(self, lease_id: int) -> bool:
        return lease_id in self._leases

    def attach(self, lease_id: int, key: bytes) -> None:
        """Attach `key` to a lease, and detach it from its previous one."""
        lease = self.lease(lease_id)
        self.detach(key)
        lease.attach(key)
        self._lease_of[key] = lease_id

    def detach(self, key: bytes) -> None:
        """Detach `key` from its lease, if it has one."""
        lease_id = self._lease_of.pop(key, NO_LEASE)
        if lease_id:
            self._leases[lease_id].keys.discard(key)

    def keys_of(self, lease_id: int) -> Collection[bytes]:
        """Return the keys attached to a lease, or no keys if the lease does not exist."""
        lease = self._leases.get(lease_id)
        return () if lease is None else lease.keys

    def range_of(self, lease_id: int) -> tuple[bytes, bytes]:
        """Return a range that covers every key of a non-empty lease, and possibly other keys."""
        lease = self._leases[lease_id]
        return lease.first_key, lease.last_key + b"\0"

    def lease_of(self, key: bytes) -> int:
        """Return the ID of the lease that `key` is attached to, or 0."""
        return self._lease_of.get(key, NO_LEASE)

    # Called when log entries are applied.

    def recover(self, records: Iterable[leasepb.Lease]) -> None:
        """Replace all leases with the backend's records. Call this before restoring the store.

        A running member does this after it installs another member's snapshot.
        """
        self.demote()
        self._leases.clear()
        self._lease_of.clear()
        for record in records:
            ttl_seconds = max(record.TTL, self._min_ttl_seconds)
            self._leases[record.ID] = Lease(record.ID, ttl_seconds, record.RemainingTTL)

    def grant(self, lease_id: int, ttl_seconds: int, now: float) -> Lease:
        """Create a lease, raising its TTL to the minimum if necessary."""
        if lease_id == NO_LEASE:
            raise Refused(LEASE_NOT_FOUND)
        if ttl_seconds > MAX_TTL_SECONDS:
            raise Refused(LEASE_TTL_TOO_LARGE)
        if lease_id in self._leases:
            raise Refused(LEASE_EXISTS)
        lease = Lease(lease_id, max(ttl_seconds, self._min_ttl_seconds))
        self._leases[lease_id] = lease
        self.counters.granted += 1
        self.ttls.observe(lease.ttl_seconds)
        if self._primary:
            self._refresh(lease, now)
            heapq.heappush(self._due, self._due_entry(lease))
        return lease

    def remove(self, lease_id: int) -> None:
        """Remove a lease whose keys were deleted."""
        lease = self.lease(lease_id)
        for key in lease.keys:
            del self._lease_of[key]
        del self._leases[lease_id]
        if self._primary:
            self._stale_entries += 1
            if self._stale_entries > max(len(self._leases), _MAX_STALE_ENTRIES):
                self._drop_stale_entries()
        self.counters.revoked += 1
        self._next_checkpoint.pop(lease_id, None)
        self._proposed_checkpoints.discard(lease_id)

    def checkpoint(self, lease_id: int, remaining_seconds: int, now: float) -> Lease | None:
        """Record a lease's remaining TTL. Return the lease, or None if it no longer exists."""
        lease = self._leases.get(lease_id)
        if lease is not None:
            lease.remaining_seconds = remaining_seconds
            self._proposed_checkpoints.discard(lease_id)
            self._schedule_checkpoint(lease, now)
        return lease

    # Called for client requests.

    def lease(self, lease_id: int) -> Lease:
        """Return a lease, or raise ``Refused(LEASE_NOT_FOUND)``."""
        try:
            return self._leases[lease_id]
        except KeyError:
            raise Refused(LEASE_NOT_FOUND) from None

    def leases(self) -> list[Lease]:
        """Return all leases, in order of expiry."""
        return sorted(self._leases.values(), key=lambda lease: lease.expiry)

    def time_to_live(self, lease_id: int, now: float) -> int:
        """Return the seconds until the lease expires, rounded toward zero as in etcd.

        Raises ``Refused(LEADER_CHANGED)`` unless this lessor is the primary.
        """
        self._check_primary()
        remaining = self.lease(lease_id).expiry - now
        return int(min(remaining, MAX_TTL_SECONDS))

    def has_expired(self, lease_id: int, now: float) -> bool:
        """Return whether a lease has expired but is not revoked yet."""
        return self.lease(lease_id).expiry <= now

    def renew(self, lease_id: int, now: float) -> int:
        """Reset a lease to its full TTL, and return the TTL in seconds.

        An expired lease cannot be renewed, because a client may already have seen it expire. The
        caller should wait for its removal (see :meth:`has_expired`). The caller must also clear
        any checkpoint through the log first (see :meth:`must_clear_checkpoint`).

        Raises ``Refused(LEADER_CHANGED)`` unless this lessor is the primary.
        """
        self._check_primary()
        lease = self.lease(lease_id)
        if lease.expiry <= now:
            raise Refused(LEASE_NOT_FOUND)
        lease.remaining_seconds = 0
        self._refresh(lease, now)
        self.counters.renewed += 1
        return lease.ttl_seconds

    def must_clear_checkpoint(self, lease_id: int, now: float) -> bool:
        """Return whether a checkpoint below the full TTL is in the log or in flight.

        If so, a checkpoint of 0 must be applied before the renewal, or the next leader would use
        the shorter TTL. This call postpones the lease's next periodic checkpoint.
        """
        lease = self.lease(lease_id)
        if not (lease.remaining_seconds or lease_id in self._proposed_checkpoints):
            return False
        self._schedule_checkpoint(lease, now)
        return True

    # Called by the leader.

    @property
    def is_primary(self) -> bool:
        return self._primary

    def promote(self, now: float, extend_seconds: float) -> None:
        """Become the primary, and set each lease to expire after its TTL plus `extend_seconds`.

        The extension, one election timeout, compensates for renewals lost with the old leader. If
        many leases would expire together, their expiry is spread out so that the revocations do
        not starve other requests.
        """
        self._primary = True
        for lease in self._leases.values():
            self._refresh(lease, now, extend_seconds)
        if len(self._leases) >= REVOKES_PER_SECOND:
            self._spread(now, extend_seconds)
        self._due = [self._due_entry(lease) for lease in self._leases.values()]
        heapq.heapify(self._due)
        self._stale_entries = 0

    def demote(self) -> None:
        """Stop being the primary, so that leases no longer expire on this member."""
        self._primary = False
        self._due.clear()
        self._stale_entries = 0
        self._next_checkpoint.clear()
        self._proposed_checkpoints.clear()
        for lease in self._leases.values():
            lease.expiry = inf

    def has_due(self, now: float) -> bool:
        """Return whether a revocation or a checkpoint may be due."""
        has_expired = bool(self._due) and self._due[0][0] <= now
        return has_expired or any(at <= now for at in self._next_checkpoint.values())

    def expired(self, now: float, limit: int = REVOKES_PER_SECOND // 2) -> list[int]:
        """Return at most `limit` leases to revoke now.

        A lease is returned once, and again after ``retry_seconds`` if it still exists.
        """
        found: list[int] = []
        while self._due and self._due[0][0] <= now and len(found) < limit:
            _, serial, lease = self._due[0]
            if self._leases.get(lease.id) is not lease:
                heapq.heappop(self._due)
                self._stale_entries -= 1
            elif lease.expiry > now:  # renewed since it was pushed
                heapq.heapreplace(self._due, (lease.expiry, serial, lease))
            else:
                found.append(lease.id)
                self.counters.expired += 1
                heapq.heapreplace(self._due, (now + self._retry_seconds, serial, lease))
        return found

    def due_checkpoints(self, now: float) -> list[tuple[int, int]]:
        """Return the due checkpoints of long leases as (lease ID, remaining seconds).

        Each checkpoint is returned once, unless it is passed to :meth:`checkpoints_failed`.
        """
        due = [id_ for id_, at in self._next_checkpoint.items() if at <= now]
        checkpoints: list[tuple[int, int]] = []
        for lease_id in due[:MAX_CHECKPOINTS_PER_BATCH]:
            del self._next_checkpoint[lease_id]
            lease = self._leases[lease_id]
            remaining_seconds = ceil(lease.expiry - now)
            if 0 < remaining_seconds < lease.ttl_seconds:
                checkpoints.append((lease_id, remaining_seconds))
                self._proposed_checkpoints.add(lease_id)
        return checkpoints

    def checkpoints_failed(self, lease_ids: Iterable[int], now: float) -> None:
        """Retry these checkpoints after ``retry_seconds``. Their outcome is unknown."""
        for lease_id in lease_ids:
            if self._primary and lease_id in self._leases:
                self._next_checkpoint.setdefault(lease_id, now + self._retry_seconds)

    def _check_primary(self) -> None:
        if not self._primary:
            raise Refused(LEADER_CHANGED)

    def _refresh(self, lease: Lease, now: float, extend_seconds: float = 0.0) -> None:
        lease.expiry = now + extend_seconds + lease.span_seconds
        self._schedule_checkpoint(lease, now)

    def _drop_stale_entries(self) -> None:
        """Drop the heap entries of removed leases, which would otherwise stay until they expire."""
        self._due = [entry for entry in self._due if self._leases.get(entry[2].id) is entry[2]]
        heapq.heapify(self._due)
        self._stale_entries = 0

    def _due_entry(self, lease: Lease) -> tuple[float, int, Lease]:
        return (lease.expiry, next(self._serial), lease)

    def _schedule_checkpoint(self, lease: Lease, now: float) -> None:
        if not (self._primary and self._checkpoints):
            return
        if lease.span_seconds > CHECKPOINT_INTERVAL_SECONDS:
            self._next_checkpoint[lease.id] = now + CHECKPOINT_INTERVAL_SECONDS

    def _spread(self, now: float, extend_seconds: float) -> None:
        """Delay leases so that they expire at no more than 75% of the maximum revocation rate."""
        target_per_second = 3 * REVOKES_PER_SECOND // 4
        leases = self.leases()
        window_start = leases[0].expiry - now
        window_end = window_start + 1.0
        expiring = 0
        for lease in leases:
            remaining = lease.expiry - now
            if remaining > window_end:
                window_start, window_end, expiring = remaining, remaining + 1.0, 1
                continue
            expiring += 1
            if expiring <= target_per_second:
                continue
            delay = expiring / target_per_second - (remaining - window_start)
            window_end = window_start + delay
            self._refresh(lease, now, delay + extend_seconds)

    def _check(self) -> None:
        """Assert the invariants, for tests."""
        attached = {key: lease.id for lease in self._leases.values() for key in lease.keys}
        assert attached == self._lease_of
        entries = [lease.id for _, _, lease in self._due if self._leases.get(lease.id) is lease]
        assert len(self._due) == len(entries) + self._stale_entries
        assert self._stale_entries <= max(len(self._leases), _MAX_STALE_ENTRIES)
        assert sorted(entries) == (sorted(self._leases) if self._primary else [])
