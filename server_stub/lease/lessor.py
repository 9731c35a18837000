"""Leases: their expiry and their keys.

The lessor only decides. It reads no clock: ``now`` is an argument, in seconds of any monotonic
clock. It writes nothing: the applier saves a lease in the batch that grants it. It revokes nothing:
the member proposes to revoke the leases that :meth:`Lessor.expired` returns.

Leases expire only at the *primary* lessor, the leader's. Everywhere else a lease exists until the
log revokes it, so two members never disagree about it.
"""

from __future__ import annotations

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
"""The maximum rate of revocations, so that a mass expiry does not flood the log."""
CHECKPOINT_INTERVAL_SECONDS: Final = 300
MAX_CHECKPOINTS_PER_BATCH: Final = 1000
_MAX_STALE_ENTRIES: Final = 1000
"""The heap may contain this many removed leases, or as many as there are leases."""


@dataclass(slots=True)
class Lease:
    """One lease and its keys."""

    id: int
    ttl_seconds: int
    remaining_seconds: int = 0
    """The remaining TTL according to the last checkpoint; 0: no checkpoint, so the whole TTL."""
    expiry: float = inf
    """When it expires at the primary; infinite at all other members."""
    keys: set[bytes] = field(default_factory=set)
    first_key: bytes = b""
    last_key: bytes = b""
    """All keys are from ``first_key`` to ``last_key``, which may be attached no more themselves."""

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
        """How long the lease lasts after a refresh."""
        return self.remaining_seconds or self.ttl_seconds

    def to_record(self) -> leasepb.Lease:
        """Return the backend's record. It has no expiry time, so a restart renews every lease."""
        return leasepb.Lease(ID=self.id, TTL=self.ttl_seconds, RemainingTTL=self.remaining_seconds)


@dataclass(slots=True)
class Counters:
    """Number of lease events since the start, for metrics."""

    granted: int = 0
    revoked: int = 0
    renewed: int = 0
    expired: int = 0


class Lessor:
    """All leases of a member.

    Invariants: ``lease_of(key) == id`` iff ``key in lease(id).keys``. While primary, each lease has
    exactly one entry in the expiry heap, at or before its expiry.
    """

    def __init__(
        self, min_ttl_seconds: int, *, retry_seconds: float = 3.0, checkpoints: bool = False
    ) -> None:
        """Start without leases.

        ``retry_seconds`` is the delay before an expired lease that still exists is returned again,
        or a failed checkpoint is repeated. ``checkpoints`` enables regular checkpoints of the
        remaining TTL of long leases, so that a new leader does not restart them (etcd's
        LeaseCheckpoint gate, off by default).
        """
        self._min_ttl_seconds = min_ttl_seconds
        self._retry_seconds = retry_seconds
        self._checkpoints = checkpoints
        self.counters = Counters()
        self.ttls = Latencies(TTL_BOUNDS_SECONDS)
        """Of the leases granted."""
        self._leases: dict[int, Lease] = {}
        self._lease_of: dict[bytes, int] = {}
        self._primary = False
        self._due: list[tuple[float, int, Lease]] = []
        self._stale_entries = 0
        """Number of entries of removed leases in the heap."""
        self._serial = count()
        self._next_checkpoint: dict[int, float] = {}
        self._proposed_checkpoints: set[int] = set()
        """Leases with a proposed checkpoint whose outcome is unknown."""

    # The store's side.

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
        """Return the keys attached to a lease; none if it does not exist."""
        lease = self._leases.get(lease_id)
        return () if lease is None else lease.keys

    def range_of(self, lease_id: int) -> tuple[bytes, bytes]:
        """Return a range that has all keys of a lease with keys, and perhaps others."""
        lease = self._leases[lease_id]
        return lease.first_key, lease.last_key + b"\0"

    def lease_of(self, key: bytes) -> int:
        """Return the lease that `key` is attached to; 0 if none."""
        return self._lease_of.get(key, NO_LEASE)

    # The log's side.

    def recover(self, records: Iterable[leasepb.Lease]) -> None:
        """Load the leases of the backend; call this before the store is restored.

        All previous leases are dropped: on a running member, the backend has another member's state
        now.
        """
        self.demote()
        self._leases.clear()
        self._lease_of.clear()
        for record in records:
            ttl_seconds = max(record.TTL, self._min_ttl_seconds)
            self._leases[record.ID] = Lease(record.ID, ttl_seconds, record.RemainingTTL)

    def grant(self, lease_id: int, ttl_seconds: int, now: float) -> Lease:
        """Create a lease; a TTL below the minimum is raised to it."""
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
        """Record a checkpoint of the remaining TTL; return None if the lease is gone."""
        lease = self._leases.get(lease_id)
        if lease is not None:
            lease.remaining_seconds = remaining_seconds
            self._proposed_checkpoints.discard(lease_id)
            self._schedule_checkpoint(lease, now)
        return lease

    # The client's side.

    def lease(self, lease_id: int) -> Lease:
        """Return the lease; raises ``Refused(LEASE_NOT_FOUND)``."""
        try:
            return self._leases[lease_id]
        except KeyError:
            raise Refused(LEASE_NOT_FOUND) from None

    def leases(self) -> list[Lease]:
        """Return all leases, in order of expiry."""
        return sorted(self._leases.values(), key=lambda lease: lease.expiry)

    def time_to_live(self, lease_id: int, now: float) -> int:
        """Return the whole seconds until the lease expires, rounded towards zero as in etcd.

        Only the primary knows. Other members raise ``Refused(LEADER_CHANGED)``.
        """
        self._check_primary()
        remaining = self.lease(lease_id).expiry - now
        return int(min(remaining, MAX_TTL_SECONDS))

    def has_expired(self, lease_id: int, now: float) -> bool:
        """Return whether a lease has expired but is not revoked yet."""
        return self.lease(lease_id).expiry <= now

    def renew(self, lease_id: int, now: float) -> int:
        """Renew a lease for its whole TTL; return the TTL in seconds.

        An expired lease must not be renewed, because a client may already know that it is gone.
        Wait until it is removed (see :meth:`has_expired`). A checkpoint must be cleared through the
        log first (see :meth:`must_clear_checkpoint`). Only the primary renews. Other members raise
        ``Refused(LEADER_CHANGED)``.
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
        """Return whether the log has, or may get, a checkpoint of less than the whole TTL.

        If so, a checkpoint of 0 must be applied before a renewal. Otherwise the next leader would
        not know that the lease has its whole TTL again. No other checkpoint is due before that.
        """
        lease = self.lease(lease_id)
        if not (lease.remaining_seconds or lease_id in self._proposed_checkpoints):
            return False
        self._schedule_checkpoint(lease, now)
        return True

    # The leader's side.

    @property
    def is_primary(self) -> bool:
        return self._primary

    def promote(self, now: float, extend_seconds: float) -> None:
        """Become primary: all leases start to expire, `extend_seconds` later than their TTL.

        The extension (an election timeout) makes up for renewals lost with the old leader. If many
        leases would expire together, their expiry is spread, so that revoking them leaves room for
        other requests.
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
        """Stop being primary: leases no longer expire here."""
        self._primary = False
        self._due.clear()
        self._stale_entries = 0
        self._next_checkpoint.clear()
        self._proposed_checkpoints.clear()
        for lease in self._leases.values():
            lease.expiry = inf

    def has_due(self, now: float) -> bool:
        """Return whether there may be leases to revoke or to checkpoint now."""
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
            elif lease.expiry > now:  # it was renewed since
                heapq.heapreplace(self._due, (lease.expiry, serial, lease))
            else:
                found.append(lease.id)
                self.counters.expired += 1
                heapq.heapreplace(self._due, (now + self._retry_seconds, serial, lease))
        return found

    def due_checkpoints(self, now: float) -> list[tuple[int, int]]:
        """Return the due checkpoints of long leases, as (lease, remaining seconds).

        Each is returned once; see :meth:`checkpoints_failed`.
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
        """Repeat these checkpoints after ``retry_seconds``; they may or may not be in the log."""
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
        """Drop the heap entries of removed leases, which would stay until their expiry."""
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
        """Spread the expiry of leases: per second at most three quarters of the revoke rate."""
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
