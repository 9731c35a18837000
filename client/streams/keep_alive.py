"""The state machine that renews leases on a shared stream and detects lease loss.

It performs no I/O. See stream.py.

A lease is renewed after a third of its TTL. The client tracks a local deadline: the send time of
the last *acknowledged* renewal plus the TTL in its response. The server counts from when the
renewal arrived, so the local deadline is never later than the server's, however long the response
takes. ``now`` includes system sleep but timers do not, so deadlines are checked every second.

If a renewal gets no response within a sixth of the TTL, the stream is reopened, on another endpoint
if possible, and all leases are renewed there. This detects a half-open connection while there is
still time to retry, instead of when TCP gives up after 15 minutes. A lease is lost only when its
deadline passes.

Since 3.4.42, 3.5.28, 3.6.9 and 3.7.0, etcd ends the whole stream if a renewed lease has a key that
the user may not write. etcd responds in order, so the denied request is the oldest outstanding one.
That lease is retried after all the others until its deadline, because the user may regain the
permission.
"""

from __future__ import annotations

import heapq
from collections import deque
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import count
from random import Random
from typing import Final

from ...protos.errors import Code
from ...protos.etcdserverpb import LeaseKeepAliveRequest, LeaseKeepAliveResponse
from ...protos.rpcs import LEASE_LEASE_KEEP_ALIVE
from ..error_handler.classification import is_about_token, nothing_came_of
from ..errors import PermissionDenied, TimedOut, Unauthenticated
from .stream import Actions, Notify, Phase, StreamMachine

_NEVER: Final = float("inf")
MIN_RESPONSE_SECONDS: Final = 0.5
MAX_RESPONSE_SECONDS: Final = 30.0
UNKNOWN_TTL_RESPONSE_SECONDS: Final = 2.0
CHECK_SECONDS: Final = 1.0
"""The interval between deadline checks, which bounds how late a loss is noticed after sleep."""


class LossReason(StrEnum):
    """The reason why a lease is no longer kept alive, or a lock or leadership has ended."""

    EXPIRED = "expired"
    """The lease no longer exists on the server. It expired, or another client revoked it."""
    UNANSWERED = "unanswered"
    """No renewal was acknowledged before the client's deadline. The lease may still exist."""
    REVOKED = "revoked"
    """The lease was revoked through this object."""
    DENIED = "denied"
    """The lease was not renewed in time, because the user may not write a key attached to it."""
    CLOSED = "closed"
    """This object or its client was closed.

    Closing this object leaves the lease to expire. Closing the client revokes the leases that the
    client granted.
    """
    DELETED = "deleted"
    """The lock's or candidate's key was deleted, either directly or together with its lease."""
    RESIGNED = "resigned"
    """The lock was released, or the leader resigned, through this object."""


@dataclass(eq=False, slots=True)
class Renewal:
    """The renewal state of one lease. Renewal is periodic unless ``once`` is set."""

    lease_id: int
    ttl_seconds: int | None
    """The lease's TTL, or None if it is unknown until the first response."""
    deadline: float = _NEVER
    """The time at which the lease counts as lost. It only moves forward."""
    next_send: float = 0.0
    once: bool = False
    is_over: bool = False
    """Whether the lease is lost, or its single renewal has completed."""
    loss: LossReason | None = None
    cause: Exception | None = None
    """The stream's last error when the lease was lost."""
    renewed_ttl_seconds: int | None = None
    """The TTL in the last response."""
    attempts: int = 0
    """The number of requests that the server may have applied, with or without a response."""
    stream_attempts: int = 0
    """The number of those requests that were sent on the current stream."""
    added_at: float = 0.0
    response_deadline: float = _NEVER
    """The time at which to abandon the stream. Infinite while no response is outstanding."""
    is_interrupted: bool = False
    """Whether the lease has been without a stream since its last response."""

    @classmethod
    def granted(cls, lease_id: int, ttl_seconds: int, sent_at: float) -> Renewal:
        """Return the renewal of a lease whose grant was requested at ``sent_at``."""
        return cls(lease_id, ttl_seconds, sent_at + ttl_seconds, sent_at + ttl_seconds / 3)

    @property
    def due(self) -> float:
        """The next time at which the machine must act on this renewal."""
        return min(self.deadline, self.next_send, self.response_deadline)

    @property
    def response_timeout_seconds(self) -> float:
        """The time to wait for a response before abandoning the stream."""
        if self.ttl_seconds is None:
            return UNKNOWN_TTL_RESPONSE_SECONDS
        return min(max(self.ttl_seconds / 6, MIN_RESPONSE_SECONDS), MAX_RESPONSE_SECONDS)

    def sent(self, now: float) -> None:
        self.attempts += 1
        self.stream_attempts += 1
        self.next_send = _NEVER
        self.response_deadline = min(self.response_deadline, now + self.response_timeout_seconds)

    def record_response(self, ttl_seconds: int, sent_at: float) -> None:
        self.ttl_seconds = self.renewed_ttl_seconds = ttl_seconds
        known = self.deadline if self.deadline != _NEVER else 0.0
        self.deadline = max(known, sent_at + ttl_seconds)
        self.next_send = sent_at + ttl_seconds / 3
        self.response_deadline = _NEVER

    def interrupted(self, *, maybe_applied: bool) -> None:
        """Record that the stream was lost. The next stream starts by renewing every lease.

        ``maybe_applied`` is whether the server may have applied the unacknowledged requests.
        """
        if not maybe_applied:
            self.attempts -= self.stream_attempts
        self.stream_attempts = 0
        self.next_send = self.response_deadline = _NEVER
        self.is_interrupted = True


@dataclass(frozen=True, slots=True)
class Resumed:
    """The subject of a Notify that the cluster may have been restored from a snapshot.

    It follows a lease's first response after a reconnection, and a revision that went backward.
    """

    renewal: Renewal


@dataclass(slots=True)
class _Schedule:
    """A heap of renewals by due time. An entry is stale if its renewal's due time has changed."""

    _heap: list[tuple[float, int, Renewal]] = field(default_factory=list)
    _order: count[int] = field(default_factory=count)

    def put(self, renewal: Renewal, time: float) -> None:
        heapq.heappush(self._heap, (time, next(self._order), renewal))

    def first_time(self) -> float | None:
        return self._heap[0][0] if self._heap else None

    def pop_until(self, now: float) -> list[Renewal]:
        due = []
        while self._heap and self._heap[0][0] <= now:
            due.append(heapq.heappop(self._heap)[2])
        return due


class KeepAliveMachine(StreamMachine[LeaseKeepAliveRequest, LeaseKeepAliveResponse]):
    """The keep-alive state of all leases of a client."""

    def __init__(self, random: Random, *, linger_seconds: float = 30.0) -> None:
        super().__init__(random, linger_seconds=linger_seconds)
        self._renewals: dict[int, list[Renewal]] = {}
        """Invariant: no empty lists."""
        self._unanswered: dict[int, deque[float]] = {}
        """The send times of outstanding requests on this stream, by lease, oldest first. The server
        responds in order, so a response belongs to its lease's oldest request."""
        self._denied: dict[int, PermissionDenied] = {}
        """Leases whose last renewal was denied. Invariant: each is also in ``_renewals``."""
        self._schedule = _Schedule()
        self._checked_at = 0.0
        self._revision = 0
        """The revision in the last response."""

    # Requests from leases

    def add(self, renewal: Renewal, now: float) -> Actions[LeaseKeepAliveRequest]:
        """Start keeping a lease alive, or renew it once."""
        if self.closed_by is not None:
            renewal.loss, renewal.cause = LossReason.CLOSED, self.closed_by
            return ()
        renewal.added_at = self._checked_at = now
        renewal.is_interrupted = self.phase is not Phase.OPEN
        self._renewals.setdefault(renewal.lease_id, []).append(renewal)
        if self.phase is Phase.OPEN and renewal.next_send <= now:
            self._renew(renewal.lease_id, now)
        else:
            self._plan(renewal)
        return self._settle(now)

    def remove(
        self, renewal: Renewal, reason: LossReason, now: float
    ) -> Actions[LeaseKeepAliveRequest]:
        """Stop keeping a lease alive."""
        self._end(renewal, reason)
        return self._settle(now)

    def broke(self, error: Exception | None, now: float) -> Actions[LeaseKeepAliveRequest]:
        """Handle a stream that ended. A denied renewal is no stream failure, so reset backoff."""
        if isinstance(error, PermissionDenied):
            self._backoff.reset()
        return super().broke(error, now)

    # StreamMachine hooks

    def _wanted(self) -> bool:
        return bool(self._renewals)

    def _on_open(self, now: float) -> None:
        for lease_id in self._renewals:
            if lease_id not in self._denied:
                self._renew(lease_id, now)
        for lease_id in self._denied:  # last, because they may end the stream
            renewals = self._renewals[lease_id]
            if any(renewal.next_send <= now for renewal in renewals):
                self._renew(lease_id, now)
            else:
                for renewal in renewals:
                    self._plan(renewal)

    def _on_message(self, message: LeaseKeepAliveResponse, now: float) -> None:
        self._served(now)
        if message.header.revision < self._revision:
            for each in self._renewals.values():
                for renewal in each:
                    self._do(Notify(Resumed(renewal)))
        self._revision = message.header.revision
        sent = self._unanswered.get(message.ID)
        sent_at = sent.popleft() if sent else None
        if not sent:
            self._unanswered.pop(message.ID, None)
        self._denied.pop(message.ID, None)
        renewals = list(self._renewals.get(message.ID, ()))
        for renewal in renewals:
            if message.TTL <= 0:
                self._end(renewal, LossReason.EXPIRED)
            elif sent_at is not None:
                self._prolong(renewal, message.TTL, sent_at)

    def _on_loss(self, error: Exception | None, now: float) -> None:
        if isinstance(error, PermissionDenied) and self._unanswered:
            self._deny(min(self._unanswered, key=lambda each: self._unanswered[each][0]), error)
        self._unanswered.clear()
        maybe_applied = not nothing_came_of(error, self._requests)
        for renewals in self._renewals.values():
            for renewal in renewals:
                renewal.interrupted(maybe_applied=maybe_applied)
                if renewal.lease_id in self._denied:
                    renewal.next_send = now + renewal.response_timeout_seconds
                self._plan(renewal)
        if isinstance(error, Unauthenticated) and not is_about_token(error):
            self._end_single_renewals(error)

    def _deny(self, lease_id: int, error: PermissionDenied) -> None:
        """Record that renewing a lease was denied, and fail its single renewals with the error."""
        for renewal in list(self._renewals.get(lease_id, ())):
            if renewal.once:
                renewal.cause = error
                self._end(renewal, LossReason.DENIED)
        if lease_id in self._renewals:
            self._denied[lease_id] = error

    def _end_single_renewals(self, error: Unauthenticated) -> None:
        """Fail all single renewals because the username or password is wrong.

        Periodic renewals continue until their deadline, because the account may be fixed in time.
        """
        for renewal in [each for renewals in self._renewals.values() for each in renewals]:
            if renewal.once:
                renewal.cause = error
                self._end(renewal, LossReason.UNANSWERED)

    def _on_time(self, now: float) -> None:
        is_unanswered = False
        self._checked_at = now
        for renewal in self._schedule.pop_until(now):
            if renewal.is_over or renewal.due > now:
                continue
            if renewal.deadline <= now:
                denial = self._denied.get(renewal.lease_id)
                renewal.cause = denial or self.last_error
                self._end(renewal, LossReason.DENIED if denial else LossReason.UNANSWERED)
                continue
            is_unanswered = is_unanswered or renewal.response_deadline <= now
            if renewal.next_send <= now and self.phase is Phase.OPEN:
                self._renew(renewal.lease_id, now)
            else:
                self._plan(renewal)
        if is_unanswered:
            self._abandon_stream(_unanswered(), now)

    def _on_close(self, error: Exception) -> None:
        for renewals in list(self._renewals.values()):
            for renewal in list(renewals):
                renewal.cause = error
                self._end(renewal, LossReason.CLOSED)

    def _next_time(self) -> float | None:
        first = self._schedule.first_time()
        if first is None or not self._renewals:
            return first
        return min(first, self._checked_at + CHECK_SECONDS)

    # Internals

    def _renew(self, lease_id: int, now: float) -> None:
        self._unanswered.setdefault(lease_id, deque()).append(now)
        self._send(LeaseKeepAliveRequest(ID=lease_id))
        for renewal in self._renewals[lease_id]:
            renewal.sent(now)
            self._plan(renewal)

    def _prolong(self, renewal: Renewal, ttl_seconds: int, sent_at: float) -> None:
        if sent_at < renewal.added_at and renewal.once:
            return
        renewal.record_response(ttl_seconds, sent_at)
        if renewal.once:
            self._end(renewal, None)
            return
        self._plan(renewal)
        if renewal.is_interrupted:
            renewal.is_interrupted = False
            self._do(Notify(Resumed(renewal)))

    def _plan(self, renewal: Renewal) -> None:
        """Schedule the renewal's next step. Without an open stream, that is its deadline."""
        due = renewal.due if self.phase is Phase.OPEN else renewal.deadline
        if due != _NEVER:
            self._schedule.put(renewal, due)

    def _end(self, renewal: Renewal, reason: LossReason | None) -> None:
        renewals = self._renewals.get(renewal.lease_id, [])
        if renewal not in renewals:
            return
        renewals.remove(renewal)
        if not renewals:
            del self._renewals[renewal.lease_id]
            self._denied.pop(renewal.lease_id, None)
        renewal.is_over, renewal.loss = True, reason
        self._do(Notify(renewal))


def _unanswered() -> TimedOut:
    return TimedOut(
        "no response to the keep-alive request",
        code=Code.DEADLINE_EXCEEDED,
        rpc=LEASE_LEASE_KEEP_ALIVE.path,
        attempts=1,
    )
