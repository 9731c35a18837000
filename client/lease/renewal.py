"""The renewal state of one lease, and the queue of due renewals. keep_alive.py drives them."""

import heapq
from dataclasses import dataclass
from enum import StrEnum
from itertools import count
from math import inf
from typing import Final, NamedTuple

from ..error_handler.classification import is_about_token
from ..errors import PermissionDenied, Unauthenticated

MIN_RESPONSE_SECONDS: Final = 0.5
MAX_RESPONSE_SECONDS: Final = 30.0
UNKNOWN_TTL_RESPONSE_SECONDS: Final = 2.0


class LossReason(StrEnum):
    """The reason why a lease is no longer kept alive, or a lock or leadership has ended."""

    EXPIRED = "expired"
    """The lease no longer exists. It expired, or was revoked other than through this object."""
    UNANSWERED = "unanswered"
    """No renewal was acknowledged, or no read found the claim's key, before the client's deadline.

    The lease or the key may still exist.
    """
    REVOKED = "revoked"
    """The lease was revoked through this object."""
    DENIED = "denied"
    """Like ``UNANSWERED``, because etcd rejected the password or the user lacks a permission."""
    CLOSED = "closed"
    """This object or its client was closed.

    Closing this object leaves the lease to expire. Closing the client revokes the leases that the
    client granted.
    """
    DELETED = "deleted"
    """The lock's or candidate's key was deleted, either directly or together with its lease."""
    RESIGNED = "resigned"
    """The lock was released, or the leader resigned, through this object."""

    @classmethod
    def after(cls, cause: Exception | None) -> LossReason:
        """Return the reason for a missed deadline, given the last error.

        :meta private:
        """
        # A rejected token only calls for a login, which may be slow
        is_denied = isinstance(cause, PermissionDenied | Unauthenticated) and not is_about_token(
            cause
        )
        return cls.DENIED if is_denied else cls.UNANSWERED


@dataclass(eq=False, slots=True)
class Renewal:
    """The renewal state of one lease. Renewal is periodic unless ``once`` is set."""

    lease_id: int
    ttl_seconds: int | None
    """The lease's TTL, or None if it is unknown until the first response."""
    deadline: float = inf
    """The time at which the lease counts as lost. Only a revocation moves it backward."""
    next_send: float = 0.0
    """The time at which the lease is due. Infinite while it is in the backlog."""
    once: bool = False
    is_over: bool = False
    """Whether the lease is lost, or its single renewal has completed."""
    loss: LossReason | None = None
    cause: Exception | None = None
    """The stream's last error when the lease was lost."""
    is_revoked_here: bool = False
    """Whether the application has asked this client to revoke it, so its loss is no incident."""
    renewed_ttl_seconds: int | None = None
    """The TTL in the response to a single renewal."""
    attempts: int = 0
    """The number of requests that the server may have applied, with or without a response."""
    added_at: float = 0.0
    sent_at: float = -inf
    """The send time of the latest request."""
    renewed_at: float = -inf
    """The send time of the latest acknowledged request."""
    scheduled_at: float = inf
    """The time of this renewal's valid entry in the machine's schedule."""

    @classmethod
    def granted(cls, lease_id: int, ttl_seconds: int, sent_at: float) -> Renewal:
        """Return the renewal of a lease whose grant was requested at ``sent_at``."""
        return cls(lease_id, ttl_seconds, sent_at + ttl_seconds, sent_at + ttl_seconds / 3)

    @property
    def response_timeout_seconds(self) -> float:
        """The time to wait for a response before trying another stream."""
        if self.ttl_seconds is None:
            return UNKNOWN_TTL_RESPONSE_SECONDS
        return min(max(self.ttl_seconds / 6, MIN_RESPONSE_SECONDS), MAX_RESPONSE_SECONDS)

    def record_response(self, ttl_seconds: int, sent_at: float) -> None:
        """Record the response to a request that was sent at ``sent_at``."""
        self.ttl_seconds = ttl_seconds
        self.deadline = max(self.deadline, sent_at + ttl_seconds)
        self.renewed_at = sent_at
        self.next_send = sent_at + ttl_seconds / 3
        if self.sent_at > sent_at:  # a later request is still in flight
            self.next_send = max(self.next_send, self.sent_at + self.response_timeout_seconds)


class _Entry(NamedTuple):
    """A renewal in the backlog. The leading fields are its sort key."""

    is_denied: bool
    deadline: float
    order: int
    added_at: float
    renewal: Renewal


class Backlog:
    """The due renewals that are not sent yet, by deadline."""

    def __init__(self) -> None:
        self._entries: dict[Renewal, _Entry] = {}
        self._heap: list[_Entry] = []
        """The entries, including discarded ones."""
        self._order = count()

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, renewal: Renewal, now: float, *, is_denied: bool) -> None:
        """Add a renewal, unless it is already waiting."""
        if renewal in self._entries:
            return
        # A single renewal has no known deadline, but its caller is waiting
        single_deadline = renewal.added_at + UNKNOWN_TTL_RESPONSE_SECONDS
        deadline = single_deadline if renewal.once else renewal.deadline
        entry = _Entry(is_denied, deadline, next(self._order), now, renewal)
        self._entries[renewal] = entry
        heapq.heappush(self._heap, entry)

    def discard(self, renewal: Renewal) -> None:
        """Remove a renewal if it is waiting."""
        if self._entries.pop(renewal, None) and len(self._heap) > 2 * len(self._entries):
            self._heap = sorted(self._entries.values())

    def first(self) -> Renewal:
        """Return the most urgent renewal. The backlog must not be empty."""
        while self._entries.get(self._heap[0].renewal) is not self._heap[0]:
            heapq.heappop(self._heap)
        return self._heap[0].renewal

    def is_late(self, now: float) -> bool:
        """Return whether the most urgent renewal has waited for a twelfth of its TTL."""
        if not self._entries:
            return False
        first = self.first()
        ttl_seconds = first.ttl_seconds or UNKNOWN_TTL_RESPONSE_SECONDS
        return now - self._entries[first].added_at >= ttl_seconds / 12
