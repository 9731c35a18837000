"""Failover behind a load balancer, where only a new connection can reach another member.

Rule 1: candidates. While no connection reaches a quorum, the client opens *candidate* connections.
The driver switches to the first that passes a quorum check. If an existing connection reaches a
quorum first, the candidates are closed.

Rule 2: pace. A candidate may land on the same member, so the first few follow each other quickly.
Later ones are rarer and wait longer, and the budget has to allow each. A candidate that has
reached another member gets the time for an election before the next one, so that an election does
not cause a reconnect storm. For the same reason, each further connected member slows the pace.

Rule 3: memory. A member behind a congested link passes a check on every new connection. If the
client has to move again soon, its first few candidates therefore count only at a third member.

Rule 4: replacing. A check needs neither bandwidth nor a disk, so it cannot clear a member on which
writes are stuck. The first few candidates then look for another member anyway. The whole cluster
may be that slow, so the client tries this at most every few seconds.
"""

from enum import Enum, auto
from math import inf
from random import Random

from ..api import CloseCandidates, OpenCandidate, RequestAwareAction
from ..budget import Work
from ..timing import MEMORY_SECONDS
from .members import Member, Members
from .options import (
    CANDIDATE_SPACING,
    ELECTION_SECONDS,
    JITTER,
    LOW_BANDWIDTH_SECONDS,
    QUICK_CANDIDATES,
    REDIAL_GROWTH,
    ROUNDING_SECONDS,
    HealthAwareOptions,
)
from .quorum import QuorumSearch


class RedialState(Enum):
    """The state of the search for another connection."""

    IDLE = auto()
    SEARCHING = auto()
    """Candidates open until a connection reaches a quorum, including the existing one."""
    REPLACING = auto()
    """Only another member counts (rule 4). The steps follow the timer, as no call may wait."""


class Redialer:
    """The decision when to open a candidate connection."""

    def __init__(
        self, random: Random, options: HealthAwareOptions, members: Members, search: QuorumSearch
    ) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._search = search
        self.state = RedialState.IDLE
        self.due_at = inf
        """When the next candidate is allowed."""
        self._started_at = inf
        self._opened = 0
        self._opened_at = -inf
        self._reached: set[int] = set()
        """The IDs of the members that the candidates have reached."""
        self._left_id, self._left_at = 0, -inf
        self._replace_allowed_at = -inf

    def __repr__(self) -> str:
        return f"<Redialer {self.state.name}, {self._opened} candidates>"

    def _count_members(self) -> int:
        """Return the number of members that the connections reach, or else of the endpoints."""
        return len({e.member_id or e.endpoint for e in self._members.fallback or self._members})

    def write_timed_out(
        self, member: Member, sent_at: float, now: float, *, is_bulky: bool
    ) -> None:
        """Apply rule 4, unless the client has moved since or the cluster may be overloaded."""
        is_prompt = self._members.cluster.was_prompt_since(sent_at - MEMORY_SECONDS)
        if sent_at > self._left_at and (is_bulky or is_prompt):
            self.replace(member, now)

    def replace(self, member: Member, now: float) -> None:
        """Start looking for another member, whatever the checks say, unless one is connected."""
        if self._count_members() == 1 and member.member_id and now >= self._replace_allowed_at:
            self._begin(now, now)
            self.state = RedialState.REPLACING
            self._replace_allowed_at = now + self._search.timeout(now)

    def _begin(self, started_at: float, due_at: float) -> None:
        self.state, self._started_at, self.due_at = RedialState.SEARCHING, started_at, due_at
        self._opened, self._opened_at = 0, started_at
        self._reached.clear()

    def _stop_replacing(self) -> None:
        if self.state is RedialState.REPLACING:
            self.state = RedialState.SEARCHING

    def step(self, now: float) -> list[RequestAwareAction]:
        """Open a candidate if one is due. Call this while a request or stream is not served."""
        members = self._members
        pool, timeout = members.fallback or list(members), self._search.timeout(now)
        if not pool:
            return []
        if (connected := self._count_members()) > 1:
            self._stop_replacing()
        spacing = self._options.silence * CANDIDATE_SPACING ** (connected - 1)
        spacing = min(spacing, self._options.probe_interval if members.fallback else timeout)
        interval = max(members.search_interval(now), spacing)
        has_lapsed = now > self.due_at + timeout
        if self.state is RedialState.IDLE or has_lapsed:
            started_at = min(now, *(self._search.pending_since(each, now) for each in pool))
            self._begin(started_at, started_at + interval)
        # A lost connection brings the next candidate forward
        if not self._opened:
            self.due_at = min(self.due_at, self._started_at + interval)
        if now < self.due_at:
            return []
        if self.state is RedialState.REPLACING and self._opened >= QUICK_CANDIDATES:
            self._stop_replacing()
            return self.confirm(max(each.confirmed_at for each in pool))
        if not members.budget.allows(Work.CONNECTION, self._opened_at, now, is_draw=connected == 1):
            self.due_at = now + members.search_interval(now)
            return []
        self._opened, self._opened_at = self._opened + 1, now
        member = pool[self._opened % len(pool)]
        growth = REDIAL_GROWTH ** min(max(self._opened - QUICK_CANDIDATES, 0), 30)
        limit = self._options.probe_interval if self._reached else self._options.probe_timeout
        delay = max(interval, min(self._options.silence * growth, limit))
        self.due_at = now + delay * self._random.uniform(1.0 - JITTER, 1.0)
        return [OpenCandidate(member.endpoint, max(timeout, QUICK_CANDIDATES * delay))]

    def candidate_connected(
        self, member: Member, member_id: int, now: float
    ) -> list[RequestAwareAction]:
        """Close a useless candidate, or give it time if it is the first to reach another member."""
        if member_id in self._avoided(member, now) and not self._reached:
            return [CloseCandidates(member.endpoint)]
        known = (self._reached | {member.member_id}) - {0}  # a new client knows no member
        self._reached.add(member_id)
        if known and member_id not in known:
            self.due_at = max(self.due_at, now + ELECTION_SECONDS)
        return []

    def _avoided(self, member: Member, now: float) -> tuple[int, ...]:
        """Return the IDs of the members at which a candidate does not count, by rules 3 and 4."""
        if self.state is RedialState.REPLACING:
            return (member.member_id,)
        is_repeated = now < self._left_at + LOW_BANDWIDTH_SECONDS
        # On a slow link, a search may end before it has opened that many
        is_early = (
            self._opened <= QUICK_CANDIDATES // 2 and now < self._started_at + ELECTION_SECONDS
        )
        return (self._left_id, member.member_id) if is_repeated and is_early else ()

    def disconnected(self, member: Member, now: float) -> None:
        """Remember a member whose connection has ended in favor of a candidate."""
        self._stop_replacing()
        if self.state is not RedialState.IDLE and self._reached and member.member_id:
            self._left_id, self._left_at = member.member_id, now

    def confirm(self, sent_at: float) -> list[RequestAwareAction]:
        """End the suspicion, if a request that was sent since its start has reached a quorum."""
        if self.state is RedialState.REPLACING or sent_at + ROUNDING_SECONDS < self._started_at:
            return []
        self.state, self.due_at, self._started_at = RedialState.IDLE, inf, inf
        return [CloseCandidates(each.endpoint) for each in self._members if self._opened]
