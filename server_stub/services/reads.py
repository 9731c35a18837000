"""Linearizable reads through Raft's ReadIndex.

A read must see every write that was acknowledged before the read began. The member requests the
*read index* from the leader: its commit index at a time when a quorum still followed it. The member
serves the read once it has applied the log that far. :class:`ReadQueue` holds the sans-I/O logic,
and :class:`Reads` drives it.

Safety rests on one rule: *a response releases only the readers that joined before its request was
sent*. :class:`ReadQueue` enforces it by counting readers, not by timing. The leader takes the index
after it receives the request, so the index covers every earlier write, however late the response
arrives. This handles three known hazards:

- A paused process (etcd issue 21417) may get an old response, but the response is recent enough for
  the readers that it releases. Readers that joined later wait for a later request.
- A leader change (etcd issue 21378) cannot invalidate a response, because the quorum confirmed it
  before it was sent. Readers fail with "leader changed" only to avoid waiting for a response that
  may never come. Their requests are forgotten at the same time, so a late response releases nobody.
- A retried request (etcd issue 20418) has a new ID, so the leader cannot confuse the confirmations
  of the two. IDs start at a random value, so a restarted member ignores responses to requests from
  before the restart.

:mod:`..raft.reads` has the leader's part: it confirms its leadership after recording the index, and
only once it has committed an entry in its own term.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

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

RETRY_SECONDS: Final = 0.5
"""The delay before a ReadIndex request is retried, as in etcd."""
_ID_BYTES: Final = 8
_IDS: Final = 2 ** (8 * _ID_BYTES)


@dataclass(slots=True)
class _Reader[Ticket]:
    ticket: Ticket
    deadline: float
    wants_applied: bool


class ReadQueue[Ticket]:
    """The readers that wait for a read index, and the ReadIndex requests sent for them.

    This class is sans-I/O, and ``now`` is in seconds. A ticket is any object that the caller uses
    to identify a reader. All readers that are waiting when a request is sent share it.

    Invariants: readers leave ``_waiting`` in the order in which they joined. A request's position
    is the number of readers that had joined when it was sent, so its response covers exactly those.
    """

    def __init__(
        self, first_id: int, *, timeout_seconds: float, retry_seconds: float = RETRY_SECONDS
    ) -> None:
        """Create an empty queue. ``first_id`` must be random; see the module docstring."""
        self._next_id = first_id
        self._timeout_seconds = timeout_seconds
        self._retry_seconds = retry_seconds
        self._leader = NO_MEMBER
        self._waiting: deque[_Reader[Ticket]] = deque()
        self._released = 0
        """The number of readers that have left ``_waiting``, for any reason."""
        self._positions: dict[bytes, int] = {}
        """The position of each in-flight request, by ID."""
        self._sent_at = 0.0
        self._confirmed: deque[tuple[int, list[_Reader[Ticket]]]] = deque()
        """Readers by the index that they wait to see applied, or 0 if they need none."""

    def __len__(self) -> int:
        """Return the number of readers that wait for the leader or for the applier."""
        return len(self._waiting) + sum(len(readers) for _, readers in self._confirmed)

    def join(self, ticket: Ticket, now: float, *, applied: bool = True) -> None:
        """Add a reader, which the next request will cover.

        With ``applied``, the reader also waits until this member has applied the read index.
        """
        self._waiting.append(_Reader(ticket, now + self._timeout_seconds, applied))

    def ask(self, now: float) -> bytes | None:
        """Return the ID of a request to send now, or None if none is needed or there is no leader.

        One request is in flight at a time. An overdue request is retried with a new ID, which also
        covers the readers that have joined since.
        """
        if not self._waiting or self._leader == NO_MEMBER:
            return None
        if self._positions and not self.is_overdue(now):
            return None
        return self._new_request(now)

    def is_overdue(self, now: float) -> bool:
        """Return whether an in-flight request is due for a retry."""
        return bool(self._positions) and now >= self._sent_at + self._retry_seconds

    def retry_in(self, now: float) -> float:
        """Return the delay in seconds until :meth:`expired` and :meth:`ask` are due again.

        Call this after :meth:`ask`. A request that is still overdue has no leader to go to.
        """
        if not self._positions or self.is_overdue(now):
            return self._retry_seconds
        return self._sent_at + self._retry_seconds - now

    def ask_again(self, now: float) -> bytes | None:
        """Return the ID of an immediate retry, or None if no request is in flight.

        Use this when the leader has committed in its term and can finally respond.
        """
        return self._new_request(now) if self._positions and self._leader != NO_MEMBER else None

    def answered(self, context: bytes, index: int) -> None:
        """Record the response to a request. Unknown IDs are ignored.

        :meth:`applied` returns the readers that the response releases.
        """
        position = self._positions.get(context)
        if position is None:
            return
        self._forget_requests_up_to(position)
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
        """Record the leader (0 for none), and return the readers to fail with "leader changed".

        Those are the readers whose request went to another leader. Readers that joined while there
        was no leader wait for the next one. As in etcd, losing the leader does not count as a
        change, so a response that is already in flight is still accepted.
        """
        changed = leader not in (NO_MEMBER, self._leader)
        self._leader = leader
        if not changed or not self._positions:
            return []
        position = max(self._positions.values())
        self._positions.clear()
        return [reader.ticket for reader in self._take(position - self._released)]

    def expired(self, now: float) -> list[tuple[Ticket, Refusal]]:
        """Remove and return the readers that timed out, each with its error."""
        late: list[tuple[Ticket, Refusal]] = []
        while self._waiting and self._waiting[0].deadline <= now:
            late.extend((reader.ticket, TIMEOUT) for reader in self._take(1))
        for _, readers in self._confirmed:
            gone = [reader for reader in readers if reader.deadline <= now]
            late.extend((reader.ticket, TIMEOUT_APPLIED_INDEX) for reader in gone)
            readers[:] = [reader for reader in readers if reader.deadline > now]
        self._forget_requests_up_to(self._released)
        return late

    def clear(self) -> list[Ticket]:
        """Remove and return all readers."""
        tickets = [reader.ticket for _, readers in self._confirmed for reader in readers]
        self._confirmed.clear()
        tickets += [reader.ticket for reader in self._take(len(self._waiting))]
        self._positions.clear()
        return tickets

    def _new_request(self, now: float) -> bytes:
        context = self._next_id.to_bytes(_ID_BYTES, "big")
        self._next_id = (self._next_id + 1) % _IDS
        self._positions[context] = self._released + len(self._waiting)
        self._sent_at = now
        return context

    def _forget_requests_up_to(self, position: int) -> None:
        """Drop the requests that cover no remaining reader."""
        for context in [each for each, at in self._positions.items() if at <= position]:
            del self._positions[context]

    def _take(self, count: int) -> Iterator[_Reader[Ticket]]:
        for _ in range(count):
            self._released += 1
            yield self._waiting.popleft()


class Reads:
    """The read barrier of one member. It is bound to one event loop."""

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
        """Create the barrier. ``wake`` schedules a Raft turn, which calls :meth:`ask_leader`."""
        self.timed_out = 0
        """The number of readers that timed out, for metrics."""
        self.slow = 0
        """The number of retried ReadIndex requests, for metrics."""
        self.range_durations = LatenciesByKind(APPLY_BOUNDS_SECONDS)
        """The time that ranges spent reading the store, after the barrier."""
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
        """The commit index at which this member became the only member, or None if it is not."""
        self._needs_request = False
        self._timer: asyncio.TimerHandle | None = None
        self._is_stopped = False

    async def barrier(self) -> None:
        """Wait until a local read sees every write that was acknowledged before this call.

        Raises ``Refused`` (LEADER_CHANGED, TIMEOUT, TIMEOUT_APPLIED_INDEX, STOPPED).
        """
        if not (self._is_alone() and self._has_applied_all()):
            await self._wait_for_index(applied=True)

    async def confirmation(self) -> None:
        """Wait until a quorum has confirmed the leader at some point after this call.

        Unlike :meth:`barrier`, this does not wait for the read index to be applied. Raises
        ``Refused`` (LEADER_CHANGED, TIMEOUT, STOPPED).
        """
        if not self._is_alone():
            await self._wait_for_index(applied=False)

    async def _wait_for_index(self, *, applied: bool) -> None:
        """Wait for the next read index and, with ``applied``, until it is applied."""
        if self._is_stopped:
            raise Refused(STOPPED)
        ticket: asyncio.Future[None] = self._wakeups.create_future()
        self._queue.join(ticket, self._clock(), applied=applied)
        if not self._needs_request:
            self._needs_request = True
            self._wake()
        await ticket

    def _is_alone(self) -> bool:
        """Return whether this member is the leader and the only voter."""
        return self._raft.leader == self._raft.id and self._raft.is_sole_voter

    def _has_applied_all(self) -> bool:
        """Return whether a sole voter has applied every acknowledged entry.

        Once it has applied an entry from the current term, all earlier entries are committed.
        """
        applier = self._applier
        return applier.term == self._raft.term and applier.index >= self.needed_index

    @property
    def needed_index(self) -> int:
        """The index that this member must have applied to show every acknowledged write.

        This is normally the commit index. A single member acknowledges an entry only after applying
        it, so its reads need not wait for a slow entry.
        """
        return self._raft.commit_index if self._alone_from is None else self._alone_from

    def _update_alone_from(self) -> None:
        raft = self._raft
        if not (raft.leader == raft.id and raft.is_alone and self._applier.term == raft.term):
            self._alone_from = None
        elif self._alone_from is None:
            self._alone_from = raft.commit_index

    # Raft events

    def ask_leader(self) -> None:
        """Request a read index for the waiting readers. Call this before Raft's messages are sent.

        All readers that join in one event loop iteration share a request.
        """
        if self._needs_request and not self._is_stopped:
            self._needs_request = False
            self._ask()

    def led_by(self, leader: int) -> None:
        """Record the leader. Call this before passing on any later read index."""
        for ticket in self._queue.led_by(leader):
            _fail(ticket, LEADER_CHANGED)
        self._ask_soon()

    def answered(self, answers: Iterable[ReadState]) -> None:
        """Release the readers that these read indexes cover."""
        for answer in answers:
            self._queue.answered(answer.context, answer.index)
        self.applied()
        self._ask_soon()

    def applied(self) -> None:
        """Release the readers whose index is applied. Call this after each batch of entries."""
        self._update_alone_from()
        if self._queue:
            for ticket in self._queue.applied(self._applier.index):
                if not ticket.done():
                    ticket.set_result(None)

    def term_began(self) -> None:
        """Retry now, because the leader has applied the first entry of its term and can respond."""
        context = self._queue.ask_again(self._clock())
        if context is not None:
            self._raft.read_index(context)
            self._wake()

    def stop(self) -> None:
        """Fail all readers with STOPPED."""
        self._is_stopped = True
        if self._timer is not None:
            self._timer.cancel()
        for ticket in self._queue.clear():
            _fail(ticket, STOPPED)

    def _ask_soon(self) -> None:
        if self._queue and not self._needs_request:
            self._needs_request = True
            self._wake()

    def _ask(self) -> None:
        now = self._clock()
        context = self._queue.ask(now)
        if context is not None:
            self._raft.read_index(context)
        if self._timer is None and self._queue:
            self._timer = self._loop.call_later(self._queue.retry_in(now), self._on_timer)

    def _on_timer(self) -> None:
        """Retry an overdue request, and fail the readers that timed out."""
        self._timer = None
        now = self._clock()
        for ticket, refusal in self._queue.expired(now):
            self.timed_out += not ticket.done()
            _fail(ticket, refusal)
        self.slow += self._queue.is_overdue(now)
        self._ask()
        self._wake()


def _fail(ticket: asyncio.Future[None], refusal: Refusal) -> None:
    if not ticket.done():
        ticket.set_exception(Refused(refusal))
