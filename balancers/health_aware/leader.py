"""The client's knowledge of the leader.

A follower forwards writes to its leader. If that leader is dead or is handing over, they are
dropped, and the client cannot tell whether they were applied. Therefore:

Rule 1: doubt. The leader is in doubt after a failure of a member that may be the leader, and while
a request that needs a quorum is late and no other one succeeds. Neither sign requires knowing the
leader, so both work behind a load balancer, without Status, and if it is not an endpoint.

Rule 2: holding. Writes wait while the leader is in doubt. The doubt ends when a request that needs
a quorum succeeds, such as a check of the search in quorum.py.

Rule 3: routing. Writes go to the leader if it is known and responsive. The client asks for the
leader after a write whose response has a new term. A fleet's held writes therefore spread over
the members instead of all arriving at the new leader. The client does not ask while writes are
so slow that it would not prefer the leader.

Rule 4: transfer. A leader that is handing over rejects its own clients' writes safely. It gets all
writes until one succeeds there.

Rule 5: spilling. If writes stay slow at the leader, it may be overloaded with clients. Each slow
write then cuts its preferred share by half or more. The share returns within seconds for a busy
client, and within minutes for a quiet one, so that a fleet does not come back all at once.
"""

from collections.abc import Sequence
from enum import Enum, auto
from math import inf
from random import Random

from ..api import Endpoint, FindLeader, LeaderFound, RequestAwareAction, ResponseHeader
from ..timing import MEMORY_SECONDS, SLOWDOWN_MULTIPLE, Estimate, overdue_after
from .health import OUT
from .members import Member, Members
from .options import (
    BASELINE_MEMORY_SECONDS,
    BUSY_GAP_SECONDS,
    ELECTION_SECONDS,
    MAX_USUAL_SECONDS,
    MIN_SLOW_WRITE_SECONDS,
    ROUNDING_SECONDS,
    SHARE_STEP,
    SPILL_SECONDS,
    HealthAwareOptions,
)
from .quorum import QuorumSearch


class LeaderState(Enum):
    """The client's knowledge of the leader."""

    UNKNOWN = auto()
    """Writes go to the members with the lowest write latency."""
    KNOWN = auto()
    """Writes go to the leader."""
    TRANSFERRING = auto()
    """Writes and their retries go to the leader that is handing over."""
    IN_DOUBT = auto()
    """Writes wait."""


class LeaderTracker:
    """The decisions to hold writes, and to send them to the leader."""

    def __init__(
        self, random: Random, options: HealthAwareOptions, members: Members, search: QuorumSearch
    ) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._search = search
        self.member: Member | None = None
        """The leader, if it is known and among the endpoints."""
        self._cluster_id = self._leader_id = self._term = 0
        self._lookup_at = inf
        """The earliest time to ask for the leader, or ``inf`` if there is no need to."""
        self.doubt_at = inf
        """When the doubt begins, unless a request that needs a quorum succeeds."""
        self.awaited_at = inf
        """When the request was sent that ``doubt_at`` belongs to."""
        self._failed_at = -inf
        """When a member last failed that may have been the leader."""
        self._transfer_until = -inf
        self._last_write = Estimate(MEMORY_SECONDS)
        self._recent_writes = Estimate(options.latency_memory)
        self._fastest_write = Estimate(BASELINE_MEMORY_SECONDS)
        self._spill_until = -inf
        """When the leader's share of the writes is whole again."""
        self._credit = 0.0
        """Accumulates that share. Unlike random draws, it never passes the leader over for long."""

    def state(self, now: float) -> LeaderState:
        """Return the state. It depends on the time, so that no request has to set a timer."""
        if now >= self.doubt_at:
            return LeaderState.IN_DOUBT
        if self.member is None:
            return LeaderState.UNKNOWN
        return LeaderState.TRANSFERRING if now < self._transfer_until else LeaderState.KNOWN

    # Holding writes

    def holds_writes(self, now: float) -> bool:
        """Return whether writes must wait. Only a voting member can end the doubt."""
        has_voter = any(each.health.may_reach_quorum for each in self._members.fallback)
        return has_voter and self.state(now) is LeaderState.IN_DOUBT

    def member_failed(self, member: Member, now: float, *, is_rejection: bool = False) -> None:
        """Doubt the leader, unless it is known to be another member that is in good health."""
        if is_rejection and self.doubt_at == self._failed_at:
            return  # it reports the same outage, so the checks that wait for its end still count
        leader = self.member
        is_elsewhere = leader is not None and leader is not member and leader.health.in_rotation
        if self._options.leader_aware and not is_elsewhere:
            self._failed_at = self.doubt_at = now
            self.awaited_at, self._transfer_until = inf, -inf

    def await_response(self, member: Member, now: float) -> None:
        """Doubt the leader if the request that was just picked turns out to be late."""
        seconds, write = member.latency.late_after(now), self._last_write
        if now < write.expires_at and SLOWDOWN_MULTIPLE * write.seconds > seconds:
            seconds = SLOWDOWN_MULTIPLE * write.seconds
        if self._members.cluster.is_overloaded(now):
            seconds = self._members.cluster.overdue_after(seconds, now)
        self.awaited_at, self.doubt_at = now, now + seconds

    def request_ended(self, sent_at: float) -> bool:
        """Stop waiting for a rejected or canceled request. Return whether that ends the doubt."""
        return abs(sent_at - self.awaited_at) <= ROUNDING_SECONDS and self.confirm(sent_at)

    def confirm(self, sent_at: float) -> bool:
        """Record that a request has reached a quorum. Return whether there is no doubt now."""
        if sent_at + ROUNDING_SECONDS < self._failed_at:  # the leader may have served it and died
            return False
        self.doubt_at = self.awaited_at = inf
        return True

    # Routing writes

    def choose(self, now: float, tried: Sequence[Endpoint]) -> Member | None:
        """Return the member for the next write, or None to choose by latency."""
        member = self.member
        if member is None or now < self._transfer_until:
            return member
        if member.health.state in OUT or member.is_late(now) or member.endpoint in tried:
            return None
        if now < self._spill_until:
            is_due, self._credit = divmod(self._credit + self._share(now), 1.0)
            return member if is_due else None
        return member

    def gets_all_writes(self, now: float) -> bool:
        """Return whether :meth:`choose` returns the leader for as long as it is not late."""
        is_usable = self.member is not None and self.member.health.in_rotation
        return is_usable and now >= self._spill_until

    def proposal_dropped(self, member: Member, now: float) -> None:
        """Record a rejection that only a leader sends, usually during a transfer."""
        if self._options.leader_aware:
            self._leader_id, self._transfer_until = member.member_id, now + ELECTION_SECONDS
            self.resolve()

    def write_succeeded(
        self, member: Member, header: ResponseHeader, now: float
    ) -> list[RequestAwareAction]:
        """Learn the term from a write, and ask for its leader if it is new."""
        is_known = member is self.member and header.raft_term == self._term
        if is_known or len(self._members.by_endpoint) < 2:
            return []
        if header.cluster_id != self._cluster_id:
            self._cluster_id, self._term = header.cluster_id, 0
        if header.raft_term != self._term:
            self._term, self._leader_id, self._lookup_at = header.raft_term, 0, now
            self._transfer_until = -inf
        self.resolve()
        if now < self._lookup_at or self._last_write.get(now) > MAX_USUAL_SECONDS:
            return []
        timeout = self._search.timeout(now)
        self._lookup_at = now + 2 * timeout  # in case it fails
        return [FindLeader(member.endpoint, timeout)]

    def leader_found(self, event: LeaderFound) -> None:
        """Record the response to a request for the leader."""
        if event.leader_id and event.raft_term >= self._term:
            self._leader_id, self._term, self._lookup_at = event.leader_id, event.raft_term, inf
        elif event.denied:
            self._lookup_at = inf
        self.resolve()

    def disconnected(self, member: Member, now: float) -> None:
        """Record a lost connection. A restore from a snapshot can repeat the leader's term."""
        self.member_failed(member, now)
        if member is self.member:
            self._term = -1

    def resolve(self) -> None:
        """Find the leader among the connected endpoints."""
        members = self._members.fallback if self._leader_id else ()
        self.member = next((each for each in members if each.member_id == self._leader_id), None)

    # Spilling

    def measure_write(self, member: Member, seconds: float, now: float) -> None:
        """Adjust the leader's share to the latency of a write."""
        slow = overdue_after(self._fastest_write.get(now, inf), MIN_SLOW_WRITE_SECONDS)
        if len(self._members.fallback) > 1:  # a lone member, as after a restore, may not replicate
            self._fastest_write.lower(seconds, now)
        gap = now - self._last_write.measured_at
        self._last_write.set(seconds, now)
        share = self._share(now)
        if member is self.member:
            self._recent_writes.sustain(seconds, now - seconds)  # or its own duration expires it
            seconds = self._recent_writes.seconds
        if seconds > MAX_USUAL_SECONDS:
            share = 0.0
        elif member is self.member and seconds > slow:
            share *= min(0.5, slow / seconds)
        elif member is self.member or seconds > slow:  # a slow follower is no better
            share += SHARE_STEP
        elif gap < BUSY_GAP_SECONDS:
            share += SHARE_STEP * gap
        if share < 1.0 and now >= self._spill_until:  # a fleet must not return in step
            self._credit = self._random.random()
        self._spill_until = now + (1.0 - share) * SPILL_SECONDS

    def _share(self, now: float) -> float:
        """Return the fraction of the writes that the leader is preferred for."""
        return 1.0 - max(self._spill_until - now, 0.0) / SPILL_SECONDS
