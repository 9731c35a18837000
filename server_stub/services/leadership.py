"""Leader tracking, and confirmation that this member is still the leader.

:class:`LeaderState` is the sans-I/O part. It decides when the lessor is primary, and counts leader
changes. :class:`Leadership` connects it to the rest of the member, confirms leadership with a read
index, and lets callers wait for a leader.
"""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from ...protos.errors import LEADER_CHANGED, NO_LEADER, Refused
from ..apply.applier import Applier
from ..lease.lessor import Lessor
from ..raft.core import Raft
from ..raft.messages import NO_MEMBER
from .reads import Reads
from .stream_cutoff import StreamCutoff

STALL_HEARTBEATS: Final = 3
"""A leader's heartbeats count as late after this many heartbeat intervals without a tick."""

log = logging.getLogger(__name__)


class Proof:
    """The window in which a leader may renew leases without confirming its leadership again.

    A read index response proves that a quorum still followed this member after it sent the request.
    The next leader needs a later vote from a member of that quorum, so its leadership starts after
    the request. A new leader extends every lease to its TTL plus an election timeout. A renewal
    within one election timeout of the request is therefore safe.

    This assumes only that the members' clocks run at the same rate, which is not true while a
    machine is suspended. No weaker check is sufficient:

    - With check-quorum, a leader that loses its followers steps down. But that relies on ticks,
      which a stalled event loop delays, and on responses, which may have been delayed in transit.
    - A leader that transfers leadership may never hear that its successor was elected.
    - A leader that was paused (by SIGSTOP or a blocked disk) resumes as if nothing had happened.
      See etcd issues 12528 and 15247. etcd confirms leadership only if its last tick is old.
    """

    def __init__(self, holds_seconds: float, now: float) -> None:
        """Start the window at ``now``. This member is not leader yet, so any successor is later."""
        self._holds_seconds = holds_seconds
        self._asked_at = now

    def holds(self, now: float) -> bool:
        """Return whether a renewal at ``now`` is safe, even if there is already a new leader."""
        return now - self._asked_at <= self._holds_seconds

    def given(self, asked_at: float) -> None:
        """Record that a quorum still followed this member at some time after `asked_at`."""
        self._asked_at = max(self._asked_at, asked_at)


class LeaderState:
    """The current leader, and whether this member may act as the leader.

    Invariant: the lessor is primary only while this member is the leader and has applied an entry
    from its own term. Before that, it may be missing grants and revocations that the previous
    leader committed.
    """

    def __init__(
        self,
        own_id: int,
        lessor: Lessor,
        *,
        election_timeout_seconds: float,
        heartbeat_seconds: float,
        now: float,
    ) -> None:
        self.leader = NO_MEMBER
        self.changes = 0
        """The number of leader changes seen, including from no leader to a leader."""
        self.proof = Proof(election_timeout_seconds, now)
        self._own_id = own_id
        self._lessor = lessor
        self._election_timeout_seconds = election_timeout_seconds
        self._stall_seconds = STALL_HEARTBEATS * heartbeat_seconds
        self._ticked_at = now

    @property
    def leads(self) -> bool:
        """Whether this member considers itself the leader."""
        return self.leader == self._own_id

    @property
    def is_primary(self) -> bool:
        """Whether this member is the leader and has applied all leases from earlier terms."""
        return self._lessor.is_primary

    def ticked(self, now: float) -> bool:
        """Record a tick, and return whether this member is a leader whose heartbeats are late."""
        is_late = self.leads and now - self._ticked_at > self._stall_seconds
        self._ticked_at = now
        return is_late

    def led_by(self, leader: int) -> None:
        """Record the leader, and demote the lessor immediately if this member lost leadership."""
        if leader not in (NO_MEMBER, self.leader):
            self.changes += 1
        self.leader = leader
        if not self.leads and self._lessor.is_primary:
            self._lessor.demote()

    def applied(self, entry_term: int, current_term: int, now: float) -> None:
        """Record the term of the last applied entry. `now` is on the lease clock.

        Applying the first entry of its own term makes the leader's lessor primary, because all
        earlier grants are then known. Every lease is extended to its TTL plus an election timeout.
        """
        if self.leads and entry_term == current_term and not self._lessor.is_primary:
            self._lessor.promote(now, self._election_timeout_seconds)


class Leadership:
    """The member's interface to the leadership state. It belongs to one event loop."""

    def __init__(
        self,
        lessor: Lessor,
        raft: Raft,
        applier: Applier,
        reads: Reads,
        cutoff: StreamCutoff,
        clock: Callable[[], float],
        *,
        lease_clock: Callable[[], float],
        election_timeout_seconds: float,
        heartbeat_seconds: float,
    ) -> None:
        """Create the service. For ``lease_clock``, see :mod:`.lease.clock`."""
        self.state = LeaderState(
            raft.id,
            lessor,
            election_timeout_seconds=election_timeout_seconds,
            heartbeat_seconds=heartbeat_seconds,
            now=clock(),
        )
        self.leader_since = 0.0
        """The time at which this member learned of its current or most recent leader."""
        self.late_heartbeats = 0
        """The number of ticks at which this leader's heartbeats were overdue, for metrics."""
        self._raft = raft
        self._applier = applier
        self._reads = reads
        self._cutoff = cutoff
        self._clock = clock
        self._lease_clock = lease_clock
        self._term = raft.term
        self._applied_term = applier.term
        self._changed = asyncio.Event()
        """Pulsed whenever the leader changes or is lost."""

    # Raft events

    def ticked(self) -> None:
        """Record a tick."""
        self.late_heartbeats += self.state.ticked(self._clock())

    def refresh(self) -> None:
        """Check Raft for a leader change, and notify the dependent services.

        Call this after Raft's state changes, before delivering its read states. Also call it before
        acting as the leader, because Raft may have changed since the last call.
        """
        leader, term = self._raft.leader, self._raft.term
        if leader == self.state.leader and term == self._term:
            return
        if leader not in (NO_MEMBER, self.state.leader):
            self.leader_since = self._clock()
        if leader == self.state.leader:  # the same leader was reelected since the last call
            self._set_leader(NO_MEMBER)
        self._term = term
        self._set_leader(leader)

    def _set_leader(self, leader: int) -> None:
        if leader != NO_MEMBER:
            text = "raft.node: %x elected leader %x at term %d"
            log.info(text, self._raft.id, leader, self._raft.term)
        self.state.led_by(leader)
        self._reads.led_by(leader)
        self._cutoff.led_by(leader)
        self._changed.set()
        self._changed.clear()

    def applied(self) -> None:
        """Check whether a new term was applied. Call this after each batch of applied entries."""
        term = self._applier.term
        if term != self._applied_term:
            self._applied_term = term
            self._reads.term_began()
        if not self.state.is_primary:
            self.state.applied(term, self._raft.term, self._lease_clock())

    # Queries

    async def prove(self) -> None:
        """Confirm that this member may act as the leader, or raise ``Refused(LEADER_CHANGED)``.

        This returns immediately while the last proof holds. Otherwise it requests a read index,
        which concurrent callers share, and repeats the request if the response came too late to be
        a proof. It does not wait for the applier, because leases must be renewed even when applying
        lags.
        """
        self.refresh()
        term, proof = self._raft.term, self.state.proof
        while self.state.is_primary and not proof.holds(asked_at := self._clock()):
            try:
                await self._reads.confirmation()
            except Refused:
                raise Refused(LEADER_CHANGED) from None
            self.refresh()
            if self._raft.term != term:
                raise Refused(LEADER_CHANGED)
            proof.given(asked_at)
        if not self.state.is_primary:
            raise Refused(LEADER_CHANGED)

    async def wait_for_leader(self, deadline: float) -> int:
        """Wait for a leader and return its ID. Raises ``Refused(NO_LEADER)`` at the deadline."""
        try:
            async with asyncio.timeout(deadline - self._clock()):
                while self.state.leader == NO_MEMBER:
                    await self.change()
        except TimeoutError:
            raise Refused(NO_LEADER) from None
        return self.state.leader

    async def change(self) -> None:
        """Wait until the leader changes."""
        await self._changed.wait()
