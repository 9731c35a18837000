"""Proposals of this member's callers: from the request to the answer.

The path of a write: :meth:`Proposals.propose` queues it; the next turn of
:class:`.replication.consensus.Consensus` calls :meth:`Proposals.submit`, which gives it to Raft;
once its entry is committed, saved and applied, :meth:`Proposals.applied` answers the caller.

Each proposal is given to Raft once, never again. While no member leads it waits here. Once Raft has
it, it may be lost on its way to the leader, or with the leader, without notice: then the caller
gets a timeout, and the request may take effect or not.

An applied entry is matched with its caller by its data, which has a request id and is therefore
unique; a change of the membership by its id.
"""

from __future__ import annotations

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
"""How far the log may be ahead of the applier before new requests are refused."""
MAX_UNAPPLIED_FOR_LEASES: Final = 2 * MAX_UNAPPLIED_ENTRIES
"""The same for requests whose refusal would make the load worse: revoking expired leases, and
clearing the checkpoints of leases that are renewed."""
EXPIRY_CHECK_SECONDS: Final = 0.25
"""How often proposals are looked through for those that took too long."""
_ALLOWED_WHILE_FENCED: Final = ("cluster_member_attr_set", "authenticate", "alarm")
"""The requests that a fenced member needs in order to start, and an operator to inspect it."""


@dataclass(slots=True)
class _Waiter:
    """A caller of this process, and the request before it was serialized."""

    request: InternalRaftRequest
    reply: asyncio.Future[Message]
    began: float
    is_given: bool = False
    """Whether Raft has it: from then on it may take effect."""
    is_applied: bool = False
    """Whether it is being applied: then an answer is sure to come, however long it takes."""


@dataclass(slots=True)
class _Change:
    """A caller that changes the membership."""

    change: raftpb.ConfChange
    admit: Callable[[], None]
    done: asyncio.Future[None]
    began: float


class Proposals:
    """The one way to change the state of the cluster through this member.

    Invariant: whatever is in ``_waiting`` or ``_changes`` was either given to Raft or is in one of
    the two queues, never both.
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
        """Proposals that were not answered by the applier, for metrics."""
        self.durations = LatenciesByKind(DISK_BOUNDS_SECONDS)
        """How long requests took, from the call to the answer, those of reads included."""
        self._raft = raft
        self._applier = applier
        self._ids = ids
        self._clock = clock
        self._timeouts = timeouts
        self._timeout_seconds = timeout_seconds
        self._max_request_bytes = max_request_bytes
        self._wake = wake
        self._waiting: dict[bytes, _Waiter] = {}
        """By the data of the entry, oldest first."""
        self._changes: dict[int, _Change] = {}
        """By the id of the change, oldest first."""
        self._queued: deque[bytes] = deque()
        self._queued_changes: deque[raftpb.ConfChange] = deque()
        self._loop = asyncio.get_running_loop()
        self._wakeups = Wakeups(self._loop)
        self._alarms_to_raise: set[asyncio.Task[None]] = set()
        self.is_fenced = False
        """Whether this member has diverged; see :mod:`.fence`."""
        self.is_open = True
        """Whether proposals are taken."""

    # What callers do

    def propose(self, request: InternalRaftRequest) -> asyncio.Future[Message]:
        """Have every member apply a request; return the future reply of this one.

        Raises ``Refused``, at once or from the future: the applier's refusal, REQUEST_TOO_LARGE,
        TOO_MANY_REQUESTS, one of the three TIMEOUT texts, NOT_PROPOSED, STOPPED. After a TIMEOUT or
        STOPPED the request may take effect or not.
        """
        data, reply = self._registered(request)
        self._queued.append(data)
        self._wake()
        return reply

    async def propose_as_leader(self, request: InternalRaftRequest) -> Message:
        """Propose what only the leader may: it is appended now, in this term, or never.

        It skips the queue, from which it could be forwarded to another leader. So it may come
        before queued proposals in the log.

        Raises ``Refused`` as :meth:`propose` does, and LEADER_CHANGED when this member does not
        lead, is transferring its leadership, or takes no proposals at the moment.
        """
        if self._raft.role is not Role.LEADER:
            raise Refused(LEADER_CHANGED)
        data, reply = self._registered(request)
        try:
            self._raft.propose(data)
        except ProposalDropped:
            del self._waiting[data]
            raise Refused(LEADER_CHANGED) from None
        self._waiting[data].is_given = True
        self._wake()
        return await reply

    def _registered(self, request: InternalRaftRequest) -> tuple[bytes, asyncio.Future[Message]]:
        """Register a request and its caller; return its data and the future reply."""
        if not self.is_open:
            raise Refused(STOPPED)
        if self.is_fenced and not any(map(request.HasField, _ALLOWED_WHILE_FENCED)):
            raise Refused(CORRUPT)
        self._refuse_if_behind(request)
        request.header.ID = self._ids.next()
        if not request.HasField("cluster_member_attr_set"):  # which has this server's own markers
            # A client's field with the wrong wire type counts as unknown, and panics etcd 3.6
            request.DiscardUnknownFields()
        data = request.SerializeToString()
        if len(data) > self._max_request_bytes:
            raise Refused(REQUEST_TOO_LARGE)
        reply: asyncio.Future[Message] = self._wakeups.create_future()
        self._waiting[data] = _Waiter(request, reply, self._clock())
        return data, reply

    def propose_change(
        self, change: raftpb.ConfChange, admit: Callable[[], None] = lambda: None
    ) -> asyncio.Future[None]:
        """Propose a change of the membership; the future is done when it is applied here.

        ``change`` gets an id. ``admit`` raises ``Refused`` if the change must not be proposed now;
        it is called at once, and again when Raft is given the change, as another change may have
        been applied by then. Raises ``Refused`` as :meth:`propose` and ``admit`` do; the applier
        refuses what ``Membership.validate`` refuses.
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
        """How many proposals of this member wait for an answer."""
        return len(self._waiting) + len(self._changes)

    def _refuse_if_behind(self, request: InternalRaftRequest) -> None:
        unapplied = self._raft.commit_index - self._applier.index
        if unapplied <= MAX_UNAPPLIED_ENTRIES:
            return
        is_for_leases = request.HasField("lease_revoke") or request.HasField("lease_checkpoint")
        if unapplied > MAX_UNAPPLIED_FOR_LEASES or not is_for_leases:
            raise Refused(TOO_MANY_REQUESTS)

    # What consensus calls

    def submit(self) -> None:
        """Give Raft the queued proposals, as far as it takes them.

        Called first in every turn, before sending: what a follower forwards to its leader must be
        sent before the leader can change.
        """
        while self._queued:
            data = self._queued[0]
            waiting = self._waiting.get(data)
            if waiting is not None:  # else it has timed out
                try:
                    self._raft.propose(data)
                except ProposalDropped:
                    break
                waiting.is_given = True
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
                    self._answer_change(change.change.id, refused)
            self._queued_changes.popleft()

    def request_of(self, data: bytes) -> InternalRaftRequest | None:
        """Return the request in an entry that is being applied, if its caller waits here."""
        waiter = self._waiting.get(data)
        if waiter is None:
            return None
        waiter.is_applied = True
        return waiter.request

    def applied(self, done: list[AppliedEntry]) -> None:
        """Answer the callers whose entries were applied."""
        pop, now = self._waiting.pop, self._clock()
        for applied in done:
            if applied.change is not None:
                self._answer_change(applied.change.id, applied.refused)
                continue
            waiter = pop(applied.entry.Data, None)
            if waiter is None:
                continue
            self.durations.observe(applied.kind, applied.refused is None, now - waiter.began)
            if applied.refused is not None:
                self._refuse_applied(waiter, applied.refused)
            elif applied.response is not None and not waiter.reply.done():
                waiter.reply.set_result(applied.response)

    async def run_expiry(self) -> None:
        """Answer proposals that take too long, forever."""
        while True:
            await asyncio.sleep(EXPIRY_CHECK_SECONDS)
            self.expire()

    def expire(self) -> None:
        """Answer the proposals that took too long."""
        begun_before = self._clock() - self._timeout_seconds
        for data, oldest in list(
            takewhile(lambda each: each[1].began <= begun_before, self._waiting.items())
        ):
            if oldest.is_applied:
                continue
            del self._waiting[data]
            self._count_failure(oldest)
            reason = self._timeouts.reason(oldest.began) if oldest.is_given else NOT_PROPOSED
            _refuse(oldest.reply, Refused(reason))
        while self._changes:
            number, change = next(iter(self._changes.items()))
            if change.began > begun_before:
                break
            del self._changes[number]
            _refuse(change.done, Refused(self._timeouts.reason(change.began)))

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
                _refuse(waiter.reply, Refused(TIMEOUT if waiter.is_given else CORRUPT))

    def close(self) -> None:
        """Refuse new proposals; those that wait go on waiting."""
        self.is_open = False

    async def finish(self, timeout_seconds: float) -> None:
        """Wait until all proposals are answered, but no longer than this."""
        waits: list[asyncio.Future[Any]] = [each.reply for each in self._waiting.values()]
        waits += [each.done for each in self._changes.values()]
        waits += self._alarms_to_raise
        if waits:
            await asyncio.wait(waits, timeout=timeout_seconds)

    def give_up(self) -> None:
        """Refuse new proposals, and answer those that wait with STOPPED."""
        self.close()
        for waiter in self._waiting.values():
            self._count_failure(waiter)
            _refuse(waiter.reply, Refused(STOPPED))
        for change in self._changes.values():
            _refuse(change.done, Refused(STOPPED))
        self._waiting.clear()
        self._changes.clear()

    def _count_failure(self, waiter: _Waiter) -> None:
        self.failed += 1
        fields = (field.name for field, _ in waiter.request.ListFields())
        kind = next(name for name in fields if name != "header")
        self.durations.observe(kind, False, self._clock() - waiter.began)

    # Answers

    def _answer_change(self, number: int, refused: Refused | None) -> None:
        change = self._changes.pop(number, None)
        if change is None or change.done.done():
            return
        if refused is None:
            change.done.set_result(None)
        else:
            change.done.set_exception(refused)

    def _refuse_applied(self, waiter: _Waiter, refused: Refused) -> None:
        """Pass a refusal on to the caller; the first NO_SPACE only once the alarm is raised."""
        if refused.refusal is NO_SPACE and NOSPACE not in self._applier.alarms.active:
            task = asyncio.create_task(self._raise_alarm_and_refuse(waiter, refused))
            self._alarms_to_raise.add(task)
            task.add_done_callback(self._alarms_to_raise.discard)
        else:
            _refuse(waiter.reply, refused)

    async def _raise_alarm_and_refuse(self, waiter: _Waiter, refused: Refused) -> None:
        log.warning("request exceeded the backend's quota; raising alarm")
        try:
            await self._raise_no_space_alarm()
        except Refused as error:
            log.error("could not raise the alarm NOSPACE", extra={"reason": str(error)})
        _refuse(waiter.reply, refused)

    async def check_room(self, cost_bytes: int) -> None:
        """Raise ``Refused(NO_SPACE)`` if this exceeds the quota, once the alarm is raised."""
        if not self._applier.quota.has_room_for(cost_bytes):
            await self._raise_no_space_alarm()
            raise Refused(NO_SPACE)

    async def _raise_no_space_alarm(self) -> None:
        alarm = AlarmRequest(action=AlarmRequest.ACTIVATE, memberID=self._raft.id, alarm=NOSPACE)
        await self.propose(MEMBER.signed(InternalRaftRequest(alarm=alarm)))


def _refuse(waiting: asyncio.Future[Message] | asyncio.Future[None], refused: Refused) -> None:
    if not waiting.done():
        waiting.set_exception(refused)
