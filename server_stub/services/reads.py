"""Linearizable reads: when a member may answer a read from its own store.

A read must see everything that was acknowledged before it was requested. The member asks the leader
for the *read index*, the commit index that the leader had while a quorum still followed it, and
answers once it has applied the log that far. :class:`ReadQueue` decides; :class:`Reads` waits.

Why no answer can be stale. Everything rests on one rule: *an answer releases only readers that had
joined before the question was asked*, which :class:`ReadQueue` ensures by counting, not by timing.
The leader takes the index after it got the question. So the index covers whatever was acknowledged
before, and still does when the answer comes late. It follows that

- a process that was paused (etcd issue 21417) between question, answer and read may get an old
  answer, but never one too old for the readers that it releases; readers that came meanwhile wait
  for the answer to a later question;
- a change of leader (etcd issue 21378) before, after or together with the answer cannot make it
  wrong: what an answer proves was proved before it was sent. Readers get "leader changed" only so
  that they need not wait for an answer that may never come; the same step forgets the questions, so
  a late answer releases no reader;
- a question that is asked again (etcd issue 20418) has a new id, so a leader never takes the
  confirmation of one for that of another; and ids start at random, so a restarted member does not
  take the answer to a question from before the restart for one to its own.

What the leader itself must ensure (confirm after it has noted the index, and only once it has
committed in its own term) is in :mod:`..raft.reads`.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final, Generic, TypeVar

from ...protos.errors import (
    LEADER_CHANGED,
    STOPPED,
    TIMEOUT,
    TIMEOUT_APPLIED_INDEX,
    Refusal,
    Refused,
)
from ..apply.applier import Applier
from ..latencies import APPLY_BOUNDS_SECONDS, LatenciesByKind
from ..light_tasks import Wakeups
from ..raft.core import Raft, ReadState
from ..raft.messages import NO_MEMBER

Ticket = TypeVar("Ticket")

RETRY_SECONDS: Final = 0.5
"""After how long a question is asked again, as in etcd."""
_ID_BYTES: Final = 8
_IDS: Final = 2 ** (8 * _ID_BYTES)


@dataclass(slots=True)
class _Reader(Generic[Ticket]):
    ticket: Ticket
    deadline: float
    wants_applied: bool


class ReadQueue(Generic[Ticket]):
    """The readers that wait for a read index, and the questions asked for them.

    It has no clock (``now`` is an argument, in seconds) and sends nothing. A ticket is whatever the
    caller uses for a reader. All readers that wait when a question is asked share it.

    Invariants: readers leave ``_waiting`` in the order in which they joined; the position of a
    question is the number of readers that had joined by then, so its answer covers exactly the
    readers before it.
    """

    def __init__(
        self, first_id: int, *, timeout_seconds: float, retry_seconds: float = RETRY_SECONDS
    ) -> None:
        """``first_id`` must be random; see the module."""
        self._next_id = first_id
        self._timeout_seconds = timeout_seconds
        self._retry_seconds = retry_seconds
        self._leader = NO_MEMBER
        self._waiting: deque[_Reader[Ticket]] = deque()
        self._released = 0
        """How many readers have left the front of the queue, for any reason."""
        self._positions: dict[bytes, int] = {}
        """The open questions, by id, with their positions."""
        self._asked_at = 0.0
        self._confirmed: deque[tuple[int, list[_Reader[Ticket]]]] = deque()
        """Readers whose index is known but not applied yet; 0 for those that need no more."""

    def __len__(self) -> int:
        """How many readers wait, for an answer or for the applier."""
        return len(self._waiting) + sum(len(readers) for _, readers in self._confirmed)

    def join(self, ticket: Ticket, now: float, *, applied: bool = True) -> None:
        """Add a reader; the next question is asked for it too.

        ``applied``: whether it also waits until the index in the answer is applied here.
        """
        self._waiting.append(_Reader(ticket, now + self._timeout_seconds, applied))

    def ask(self, now: float) -> bytes | None:
        """Return the id of a question to ask now; None if there is no need, or no leader.

        There is one question at a time. One that is not answered in time is asked again with a new
        id, then also for the readers that have joined since.
        """
        if not self._waiting or self._leader == NO_MEMBER:
            return None
        if self._positions and not self.is_overdue(now):
            return None
        return self._new_question(now)

    def is_overdue(self, now: float) -> bool:
        """Whether a question is open that should have been answered by now."""
        return bool(self._positions) and now >= self._asked_at + self._retry_seconds

    def retry_in(self, now: float) -> float:
        """Return after how many seconds to call :meth:`expired` and :meth:`ask` again."""
        if not self._positions:
            return self._retry_seconds
        return max(self._asked_at + self._retry_seconds - now, 0.0)

    def ask_again(self, now: float) -> bytes | None:
        """Return an id to ask again with at once, if a question is open.

        For a leader that has now committed in its term, and can answer at last.
        """
        return self._new_question(now) if self._positions and self._leader != NO_MEMBER else None

    def answered(self, context: bytes, index: int) -> None:
        """Record the read index in the answer to a question; unknown ids are ignored.

        :meth:`applied` returns the readers that it releases.
        """
        position = self._positions.get(context)
        if position is None:
            return
        self._forget_questions_up_to(position)
        covered = position - self._released
        if covered > 0:
            readers = list(self._take(covered))
            for wanted, wants_applied in ((0, False), (index, True)):
                those = [reader for reader in readers if reader.wants_applied is wants_applied]
                self._confirmed.append((wanted, those))

    def applied(self, index: int) -> list[Ticket]:
        """Return the readers that may read once all entries up to `index` are applied."""
        ready: list[Ticket] = []
        for _ in range(len(self._confirmed)):
            wanted, readers = self._confirmed.popleft()
            if wanted <= index:
                ready.extend(reader.ticket for reader in readers)
            else:
                self._confirmed.append((wanted, readers))
        return ready

    def led_by(self, leader: int) -> list[Ticket]:
        """Record who leads (0: no member); return the readers to refuse with "leader changed".

        Those are the readers for which another leader was asked. Readers that joined while there
        was no leader wait for the next one. Losing the leader is no change yet, as in etcd: if its
        answer is on the way, it counts.
        """
        changed = leader not in (NO_MEMBER, self._leader)
        self._leader = leader
        if not changed or not self._positions:
            return []
        position = max(self._positions.values())
        self._positions.clear()
        return [reader.ticket for reader in self._take(position - self._released)]

    def expired(self, now: float) -> list[tuple[Ticket, Refusal]]:
        """Return the readers that waited too long, with their refusals."""
        late: list[tuple[Ticket, Refusal]] = []
        while self._waiting and self._waiting[0].deadline <= now:
            late.extend((reader.ticket, TIMEOUT) for reader in self._take(1))
        for _, readers in self._confirmed:
            gone = [reader for reader in readers if reader.deadline <= now]
            late.extend((reader.ticket, TIMEOUT_APPLIED_INDEX) for reader in gone)
            readers[:] = [reader for reader in readers if reader.deadline > now]
        self._forget_questions_up_to(self._released)
        return late

    def clear(self) -> list[Ticket]:
        """Empty the queue; return the readers that were in it."""
        tickets = [reader.ticket for _, readers in self._confirmed for reader in readers]
        self._confirmed.clear()
        tickets += [reader.ticket for reader in self._take(len(self._waiting))]
        self._positions.clear()
        return tickets

    def _new_question(self, now: float) -> bytes:
        context = self._next_id.to_bytes(_ID_BYTES, "big")
        self._next_id = (self._next_id + 1) % _IDS
        self._positions[context] = self._released + len(self._waiting)
        self._asked_at = now
        return context

    def _forget_questions_up_to(self, position: int) -> None:
        """Drop the questions that have no readers left."""
        for context in [each for each, at in self._positions.items() if at <= position]:
            del self._positions[context]

    def _take(self, count: int) -> Iterator[_Reader[Ticket]]:
        for _ in range(count):
            self._released += 1
            yield self._waiting.popleft()


class Reads:
    """The linearizable reads of one member; belongs to one event loop."""

    def __init__(
        self,
        raft: Raft,
        applier: Applier,
        clock: Callable[[], float],
        first_id: int,
        *,
        timeout_seconds: float,
        wake: Callable[[], None],
    ) -> None:
        """``wake`` is :meth:`.replication.consensus.Consensus.wake`: the turn calls
        :meth:`ask_leader`."""
        self.timed_out = 0
        """Readers that were not answered in time, for metrics."""
        self.slow = 0
        """Questions that had to be asked again, for metrics."""
        self.range_durations = LatenciesByKind(APPLY_BOUNDS_SECONDS)
        """How long ranges of keys took to be read, once they could be."""
        self._raft = raft
        self._applier = applier
        self._clock = clock
        self._wake = wake
        self._queue: ReadQueue[asyncio.Future[None]] = ReadQueue(
            first_id, timeout_seconds=timeout_seconds
        )
        self._loop = asyncio.get_running_loop()
        self._wakeups = Wakeups(self._loop)
        self._alone_from: int | None = None
        """The commit index from which on this member has been the whole cluster, if it is."""
        self._wants_to_ask = False
        self._looking: asyncio.TimerHandle | None = None
        self._is_stopped = False

    async def barrier(self) -> None:
        """Return when a local read sees everything that was acknowledged before the call.

        Raises ``Refused``: LEADER_CHANGED, TIMEOUT, TIMEOUT_APPLIED_INDEX, STOPPED.
        """
        if not (self._is_alone() and self._has_applied_all()):
            await self._answer(applied=True)

    async def confirmation(self) -> None:
        """Return when a quorum has followed the leader at some time after the call.

        Unlike :meth:`barrier` it does not wait until the index in the answer is applied. Raises
        ``Refused``: LEADER_CHANGED, TIMEOUT, STOPPED.
        """
        if not self._is_alone():
            await self._answer(applied=False)

    async def _answer(self, *, applied: bool) -> None:
        """Wait for the answer to the next question, and for the applier if ``applied``."""
        if self._is_stopped:
            raise Refused(STOPPED)
        ticket: asyncio.Future[None] = self._wakeups.create_future()
        self._queue.join(ticket, self._clock(), applied=applied)
        if not self._wants_to_ask:
            self._wants_to_ask = True
            self._wake()
        await ticket

    def _is_alone(self) -> bool:
        """Whether this member leads, and is a quorum on its own."""
        return self._raft.leader == self._raft.id and self._raft.is_sole_voter

    def _has_applied_all(self) -> bool:
        """Whether a sole voter has applied everything that was acknowledged.

        An applied entry of its own term proves that everything before it in its log is committed.
        """
        applier = self._applier
        return applier.term == self._raft.term and applier.index >= self.needed_index

    @property
    def needed_index(self) -> int:
        """The index up to which this member must apply the log to show everything acknowledged.

        That is the commit index. But without any other member, an entry is acknowledged only once
        it is applied here, so reads need not wait for an entry that takes long.
        """
        return self._raft.commit_index if self._alone_from is None else self._alone_from

    def _note_whether_alone(self) -> None:
        raft = self._raft
        if not (raft.leader == raft.id and raft.is_alone and self._applier.term == raft.term):
            self._alone_from = None
        elif self._alone_from is None:
            self._alone_from = raft.commit_index

    # What happens in Raft

    def ask_leader(self) -> None:
        """Ask for the readers that have joined; called before Raft's messages are sent.

        All readers that join in one turn of the event loop share a question.
        """
        if self._wants_to_ask and not self._is_stopped:
            self._wants_to_ask = False
            self._ask()

    def led_by(self, leader: int) -> None:
        """Record who leads; call it before passing on later answers."""
        for ticket in self._queue.led_by(leader):
            _refuse(ticket, LEADER_CHANGED)
        self._ask_soon()

    def answered(self, answers: Iterable[ReadState]) -> None:
        """Release the readers of these answers."""
        for answer in answers:
            self._queue.answered(answer.context, answer.index)
        self.applied()
        self._ask_soon()

    def applied(self) -> None:
        """Release the readers whose index is applied; call it after each batch of entries."""
        self._note_whether_alone()
        if self._queue:
            for ticket in self._queue.applied(self._applier.index):
                if not ticket.done():
                    ticket.set_result(None)

    def term_began(self) -> None:
        """Ask again: the leader has applied the first entry of its term, so now it can answer."""
        context = self._queue.ask_again(self._clock())
        if context is not None:
            self._raft.read_index(context)
            self._wake()

    def stop(self) -> None:
        """Answer all readers with STOPPED."""
        self._is_stopped = True
        if self._looking is not None:
            self._looking.cancel()
        for ticket in self._queue.clear():
            _refuse(ticket, STOPPED)

    def _ask_soon(self) -> None:
        if self._queue and not self._wants_to_ask:
            self._wants_to_ask = True
            self._wake()

    def _ask(self) -> None:
        now = self._clock()
        context = self._queue.ask(now)
        if context is not None:
            self._raft.read_index(context)
        if self._looking is None and self._queue:
            self._looking = self._loop.call_later(self._queue.retry_in(now), self._look)

    def _look(self) -> None:
        """Repeat questions without an answer, and refuse the readers that waited too long."""
        self._looking = None
        now = self._clock()
        for ticket, refusal in self._queue.expired(now):
            self.timed_out += not ticket.done()
            _refuse(ticket, refusal)
        self.slow += self._queue.is_overdue(now)
        self._ask()
        self._wake()


def _refuse(ticket: asyncio.Future[None], refusal: Refusal) -> None:
    if not ticket.done():
        ticket.set_exception(Refused(refusal))
