"""The proposals of this member's callers, from request to response.

A write takes this path:

1. :meth:`Proposals.propose` queues it.
2. The next turn of :class:`.replication.consensus.Consensus` calls :meth:`Proposals.submit`, which
   passes it to Raft.
3. Once its entry is committed, persisted and applied, :meth:`Proposals.applied` wakes the caller.

A proposal waits in the queue while there is no leader, and it is submitted to Raft at most once.
After that, it can be lost silently, on its way to the leader or when the leader fails. The caller
then gets a timeout, and the request may or may not take effect.

An applied entry is matched to its caller by its data, which is unique because it contains a request
ID. A membership change is matched by its ID.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from itertools import takewhile
from typing import Any, Final

from google.protobuf.message import Message

from ...protos import raftpb
from ...protos.errors import (
    CORRUPT,
    LEADER_CHANGED,
    NO_SPACE,
    REQUEST_TOO_LARGE,
    STOPPED,
    TIMEOUT,
    TOO_MANY_REQUESTS,
    Refused,
)
from ...protos.etcdserverpb import NOSPACE, AlarmRequest, InternalRaftRequest
from ..apply.applied_entry import AppliedEntry
from ..apply.applier import Applier
from ..auth.user import MEMBER
from ..latencies import DISK_BOUNDS_SECONDS, LatenciesByKind
from ..light_tasks import Wakeups
from ..raft.core import ProposalDropped, Raft, Role
from .request_ids import RequestIds
from .timeouts import NOT_PROPOSED, Timeouts

log = logging.getLogger(__name__)

MAX_UNAPPLIED_ENTRIES: Final = 5000
"""The apply backlog above which new requests are rejected."""
MAX_UNAPPLIED_FOR_LEASES: Final = 2 * MAX_UNAPPLIED_ENTRIES
"""The higher limit for requests whose rejection would add to the load: revoking expired leases,
and clearing the checkpoints of renewed leases.
"""
EXPIRY_CHECK_SECONDS: Final = 0.25
"""The interval between checks for proposals that have timed out."""
_ALLOWED_WHILE_FENCED: Final = ("cluster_member_attr_set", "authenticate", "alarm")
"""The requests that a fenced member needs in order to start, and an operator to inspect it."""


@dataclass(slots=True)
class _Waiter:
    """A local caller, and its request before serialization."""

    request: InternalRaftRequest
    response: asyncio.Future[Message]
    started: float
    is_submitted: bool = False
    """Whether Raft has accepted the proposal, which may take effect from then on."""
    is_applying: bool = False
    """Whether the entry is being applied. A response is then certain, so there is no timeout."""


@dataclass(slots=True)
class _Change:
    """A local caller that is waiting for a membership change."""

    change: raftpb.ConfChange
    admit: Callable[[], None]
    done: asyncio.Future[None]
    started: float


class Proposals:
    """The only path by which this member changes the cluster's state.

    Invariant: each item of ``_waiting`` and ``_changes`` is either queued or submitted to Raft,
    never both.
    """

    def __init__(
        self,
        raft: Raft,
        applier: Applier,
        ids: RequestIds,
        clock: Callable[[], float],
        timeouts: Timeouts,
        *,
        timeout_seconds: float,
        max_request_bytes: int,
        wake: Callable[[], None],
    ) -> None:
        """``wake`` is :meth:`.replication.consensus.Consensus.wake`."""
        self.failed = 0
        """The number of proposals that ended without a result from the applier, for metrics."""
        self.durations = LatenciesByKind(DISK_BOUNDS_SECONDS)
        """Request latencies from call to response, including those of reads."""
        self._raft = raft
        self._applier = applier
        self._ids = ids
        self._clock = clock
        self._timeouts = timeouts
        self._timeout_seconds = timeout_seconds
        self._max_request_bytes = max_request_bytes
        self._wake = wake
        self._waiting: dict[bytes, _Waiter] = {}
        """Keyed by the entry's data, oldest first."""
        self._changes: dict[int, _Change] = {}
        """Keyed by the change's ID, oldest first."""
        self._queued: deque[bytes] = deque()
        self._queued_changes: deque[raftpb.ConfChange] = deque()
        self._loop = asyncio.get_running_loop()
        self._wakeups = Wakeups(self._loop)
        self._alarms_to_raise: set[asyncio.Task[None]] = set()
        self.check: Callable[[InternalRaftRequest], None] = lambda _: None
        """Raise ``Refused`` for a request that must stay out of the log."""
        self.is_fenced = False
        """Whether this member has diverged; see :mod:`.fence`."""
        self.is_open = True
        """Whether new proposals are accepted."""

    # Called by request handlers

    def propose(self, request: InternalRaftRequest) -> asyncio.Future[Message]:
        """Propose a request, and return a future for this member's response.

        Raises:
            Refused: Immediately or from the future, with the applier's error, REQUEST_TOO_LARGE,
                TOO_MANY_REQUESTS, CORRUPT, NOT_PROPOSED, STOPPED or one of the three TIMEOUT
                errors. After a TIMEOUT or STOPPED, the request may or may not take effect.
        """
        data, response = self._register(request)
        self._queued.append(data)
        self._wake()
        return response

    async def propose_as_leader(self, request: InternalRaftRequest) -> Message:
        """Propose a leader-only request, which is appended in the current term or not at all.

        The request bypasses the queue, from which it could be forwarded to another leader. It may
        therefore precede queued proposals in the log.

        Raises:
            Refused: As :meth:`propose` does. Also with LEADER_CHANGED if this member is not the
                leader, is transferring leadership, or is not accepting proposals.
        """
        if self._raft.role is not Role.LEADER:
            raise Refused(LEADER_CHANGED)
        data, response = self._register(request)
        try:
            self._raft.propose(data)
        except ProposalDropped:
            del self._waiting[data]
            raise Refused(LEADER_CHANGED) from None
        self._waiting[data].is_submitted = True
        self._wake()
        return await response

    def _register(self, request: InternalRaftRequest) -> tuple[bytes, asyncio.Future[Message]]:
        """Register a request's caller. Return the entry's data and a future for the response."""
        if not self.is_open:
            raise Refused(STOPPED)
        if self.is_fenced and not any(map(request.HasField, _ALLOWED_WHILE_FENCED)):
            raise Refused(CORRUPT)
        self.check(request)
        self._check_backlog(request)
        request.header.ID = self._ids.next()
        if not request.HasField("cluster_member_attr_set"):  # its markers are unknown fields
            # A client's field with the wrong wire type counts as unknown, and panics etcd 3.6
            request.DiscardUnknownFields()
        data = request.SerializeToString()
        if len(data) > self._max_request_bytes:
            raise Refused(REQUEST_TOO_LARGE)
        response: asyncio.Future[Message] = self._wakeups.create_future()
        self._waiting[data] = _Waiter(request, response, self._clock())
        return data, response

    def propose_change(
        self, change: raftpb.ConfChange, admit: Callable[[], None] = lambda: None
    ) -> asyncio.Future[None]:
        """Propose a membership change, and return a future that is done once it is applied here.

        Args:
            change: The change. Its ID is assigned here.
            admit: Raises ``Refused`` if the change must not be proposed. It is called now and again
                on submission to Raft, because another change may be applied in between.

        Raises:
            Refused: As :meth:`propose`, ``admit`` and ``Membership.validate`` do.
        """
        if not self.is_open:
            raise Refused(STOPPED)
        admit()
        change.id = self._ids.next()
        done: asyncio.Future[None] = self._loop.create_future()
        self._changes[change.id] = _Change(change, admit, done, self._clock())
        self._queued_changes.append(change)
        self._wake()
        return done

    @property
    def pending(self) -> int:
        """The number of this member's proposals that are waiting for a result."""
        return len(self._waiting) + len(self._changes)

    def _check_backlog(self, request: InternalRaftRequest) -> None:
        unapplied = self._raft.commit_index - self._applier.index
        if unapplied <= MAX_UNAPPLIED_ENTRIES:
            return
        is_for_leases = request.HasField("lease_revoke") or request.HasField("lease_checkpoint")
        if unapplied > MAX_UNAPPLIED_FOR_LEASES or not is_for_leases:
            raise Refused(TOO_MANY_REQUESTS)

    # Called by Consensus

    def submit(self) -> None:
        """Submit the queued proposals to Raft, until it drops one.

        Each turn calls this before it sends messages, so that a follower forwards its proposals
        before the leader can change.
        """
        while self._queued:
            data = self._queued[0]
            waiting = self._waiting.get(data)
            if waiting is not None:  # None if it has timed out
                try:
                    self._raft.propose(data)
                except ProposalDropped:
                    break
                waiting.is_submitted = True
            self._queued.popleft()
        while self._queued_changes:
            change = self._changes.get(self._queued_changes[0].id)
            if change is not None:
                try:
                    change.admit()
                    self._raft.propose_change(change.change)
                except ProposalDropped:
                    break
                except Refused as refused:
                    self._finish_change(change.change.id, refused)
            self._queued_changes.popleft()

    def request_of(self, data: bytes) -> InternalRaftRequest | None:
        """Return the request in an entry that is being applied, if its caller waits here."""
        waiter = self._waiting.get(data)
        if waiter is None:
            return None
        waiter.is_applying = True
        return waiter.request

    def applied(self, done: list[AppliedEntry]) -> None:
        """Deliver the results of applied entries to their callers."""
        pop, now = self._waiting.pop, self._clock()
        for applied in done:
            if applied.change is not None:
                self._finish_change(applied.change.id, applied.refused)
                continue
            waiter = pop(applied.entry.Data, None)
            if waiter is None:
                continue
            self.durations.observe(applied.kind, applied.refused is None, now - waiter.started)
            if applied.refused is not None:
                self._deliver_error(waiter, applied.refused)
            elif applied.response is not None and not waiter.response.done():
                waiter.response.set_result(applied.response)

    async def run_expiry(self) -> None:
        """Call :meth:`expire` periodically, until canceled."""
        while True:
            await asyncio.sleep(EXPIRY_CHECK_SECONDS)
            self.expire()

    def expire(self) -> None:
        """Fail the proposals that have timed out."""
        cutoff = self._clock() - self._timeout_seconds
        for data, oldest in list(
            takewhile(lambda each: each[1].started <= cutoff, self._waiting.items())
        ):
            if oldest.is_applying:
                continue
            del self._waiting[data]
            self._count_failure(oldest)
            reason = self._timeouts.reason(oldest.started) if oldest.is_submitted else NOT_PROPOSED
            _fail(oldest.response, Refused(reason))
        while self._changes:
            change_id, change = next(iter(self._changes.items()))
            if change.started > cutoff:
                break
            del self._changes[change_id]
            _fail(change.done, Refused(self._timeouts.reason(change.started)))

    def fence(self) -> None:
        """Reject writes from now on, and acknowledge none of those in flight.

        CORRUPT tells a client that nothing has changed, so a proposal that Raft already has fails
        with TIMEOUT instead.
        """
        self.is_fenced = True
        for data, waiter in list(self._waiting.items()):
            if not any(map(waiter.request.HasField, _ALLOWED_WHILE_FENCED)):
                del self._waiting[data]
                self._count_failure(waiter)
                _fail(waiter.response, Refused(TIMEOUT if waiter.is_submitted else CORRUPT))

    def close(self) -> None:
        """Reject new proposals. Pending proposals keep waiting."""
        self.is_open = False

    async def finish(self, timeout_seconds: float) -> None:
        """Wait up to ``timeout_seconds`` for all pending proposals to finish."""
        waits: list[asyncio.Future[Any]] = [each.response for each in self._waiting.values()]
        waits += [each.done for each in self._changes.values()]
        waits += self._alarms_to_raise
        if waits:
            await asyncio.wait(waits, timeout=timeout_seconds)

    def abort(self) -> None:
        """Reject new proposals, and fail the pending ones with STOPPED."""
        self.close()
        for waiter in self._waiting.values():
            self._count_failure(waiter)
            _fail(waiter.response, Refused(STOPPED))
        for change in self._changes.values():
            _fail(change.done, Refused(STOPPED))
        self._waiting.clear()
        self._changes.clear()

    def _count_failure(self, waiter: _Waiter) -> None:
        self.failed += 1
        fields = (field.name for field, _ in waiter.request.ListFields())
        kind = next(name for name in fields if name != "header")
        self.durations.observe(kind, False, self._clock() - waiter.started)

    # Results

    def _finish_change(self, change_id: int, refused: Refused | None) -> None:
        change = self._changes.pop(change_id, None)
        if change is None or change.done.done():
            return
        if refused is None:
            change.done.set_result(None)
        else:
            change.done.set_exception(refused)

    def _deliver_error(self, waiter: _Waiter, refused: Refused) -> None:
        """Deliver the applier's error. NO_SPACE is delayed until the alarm has been raised."""
        if refused.refusal is NO_SPACE and NOSPACE not in self._applier.alarms.active:
            task = asyncio.create_task(self._raise_alarm_and_fail(waiter, refused))
            self._alarms_to_raise.add(task)
            task.add_done_callback(self._alarms_to_raise.discard)
        else:
            _fail(waiter.response, refused)

    async def _raise_alarm_and_fail(self, waiter: _Waiter, refused: Refused) -> None:
        log.warning("request exceeded the backend's quota; raising alarm")
        try:
            await self._raise_no_space_alarm()
        except Refused as error:
            log.error("failed to raise the NOSPACE alarm", extra={"reason": str(error)})
        _fail(waiter.response, refused)

    async def check_room(self, cost_bytes: int) -> None:
        """Raise the NOSPACE alarm and then ``Refused(NO_SPACE)`` if a cost exceeds the quota."""
        if not self._applier.quota.has_room_for(cost_bytes):
            await self._raise_no_space_alarm()
            raise Refused(NO_SPACE)

    async def _raise_no_space_alarm(self) -> None:
        alarm = AlarmRequest(action=AlarmRequest.ACTIVATE, memberID=self._raft.id, alarm=NOSPACE)
        await self.propose(MEMBER.signed(InternalRaftRequest(alarm=alarm)))


def _fail(waiting: asyncio.Future[Message] | asyncio.Future[None], refused: Refused) -> None:
    if not waiting.done():
        waiting.set_exception(refused)
