"""Leader tracking for the ``health_aware`` policy.

A follower forwards writes to its leader. If that leader is dead, they are dropped, and the client
cannot tell whether they were applied. Therefore:

Rule 1: doubt. The leader is in doubt after the loss of a connection that may have led to it, and
while a request that needs a quorum is late and no other one succeeds. Neither sign requires knowing
the leader, so both work behind a load balancer, without Status, and if it is not an endpoint.

Rule 2: holding. Writes wait while the leader is in doubt. The doubt ends when a request that needs
a quorum succeeds. A waiting write triggers a quorum check, so an idle client sends nothing.

Rule 3: routing. Writes go to the leader if it is known and responsive. The client asks for the
leader after a write whose response has a new term. A fleet's held writes therefore spread over
the members instead of all arriving at the new leader.

Rule 4: spilling. If writes are slow at the leader and fast at a follower, the leader is overloaded
with clients. Each slow write then cuts the leader's preferred share of writes by half or more.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto
from math import inf
from random import Random

from ..api import Endpoint, FindLeader, LeaderFound, RequestAwareAction, ResponseHeader, WakeCalls
from .members import Member, Members
from .options import (
    LATENCY_MULTIPLE,
    LOOKUP_DELAY_SECONDS,
    MAX_USUAL_SECONDS,
    MIN_SLOW_WRITE_SECONDS,
    RECHECK_SECONDS,
    ROUNDING_SECONDS,
    SHARE_STEP,
    HealthAwareOptions,
)
from .probes import Prober


class LeaderState(Enum):
    """The client's knowledge of the leader."""

    UNKNOWN = auto()
    """Writes go to the members with the lowest write latency."""
    KNOWN = auto()
    """Writes go to the leader."""
    IN_DOUBT = auto()
    """Writes wait."""


class LeaderTracker:
    """Knowledge of the leader, and the decision to hold writes."""

    def __init__(
        self, random: Random, options: HealthAwareOptions, members: Members, prober: Prober
    ) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._prober = prober
        self.member: Member | None = None
        """The leader, if it is known and among the endpoints."""
        self._term = 0
        self._cluster_id = self._leader_id = 0
        self._lookup_at = inf
        """The earliest time to ask for the leader, or ``inf`` if there is no need to."""
        self.doubt_at = inf
        """When the doubt begins, unless a request that needs a quorum succeeds."""
        self._awaited_at = inf
        """When the request was sent that ``doubt_at`` belongs to."""
        self._lost_at = -inf
        """When a connection was lost, if no later request has succeeded."""
        self._needs_confirmation = False
        """Whether :meth:`confirm` has more to do than to reset ``doubt_at``."""
        self.check_at = inf
        """When the waiting writes should trigger the next check, if they have triggered one."""
        self._checks = 0
        """The number of checks in the current doubt."""
        self._timeouts = 0
        """The number of checks that have timed out since a member last responded to one."""
        self._first_timeout_at = inf
        """When the first of those checks timed out."""
        self._share = 1.0
        """The fraction of the writes that the leader is preferred for."""
        self._slow_seconds = inf
        self._fastest_write = inf

    def state(self, now: float) -> LeaderState:
        """Return the state. It depends on the time, so that no request has to set a timer."""
        if now >= self.doubt_at:
            return LeaderState.IN_DOUBT
        return LeaderState.UNKNOWN if self.member is None else LeaderState.KNOWN

    # Holding writes

    def connection_lost(self, member: Member, now: float) -> None:
        """Doubt the leader, unless it is known to be behind another connection."""
        if self.member is not None and self.member is not member:
            return
        self._lost_at = self.doubt_at = now
        self._awaited_at, self._needs_confirmation = inf, True

    def holds_writes(self, now: float) -> bool:
        """Return whether writes must wait. Only a voting member can end the doubt."""
        pool = self._members.fallback
        return self.state(now) is LeaderState.IN_DOUBT and any(
            each.health.may_reach_quorum for each in pool
        )

    def await_response(self, member: Member, now: float) -> None:
        """Doubt the leader if the request that was just picked turns out to be late."""
        self._awaited_at, self.doubt_at = now, now + member.latency.late_after

    def request_succeeded(self, sent_at: float) -> list[RequestAwareAction]:
        """Record the response to a small request that needs a quorum."""
        if self._needs_confirmation:
            return self.confirm(sent_at)
        self.doubt_at = inf
        return []

    def request_ended(self, sent_at: float) -> list[RequestAwareAction]:
        """Stop waiting for a request that was rejected, or canceled before it was late."""
        is_awaited = abs(sent_at - self._awaited_at) <= ROUNDING_SECONDS
        return self.confirm(sent_at) if is_awaited else []

    def confirm(self, sent_at: float) -> list[RequestAwareAction]:
        """End the doubt, because a request that needs a quorum has succeeded."""
        if sent_at + ROUNDING_SECONDS < self._lost_at:  # the leader may have served it and died
            return []
        was_holding = self.check_at < inf
        self.doubt_at = self._awaited_at = self.check_at = inf
        self._timeouts = 0
        self._lost_at, self._checks, self._needs_confirmation = -inf, 0, False
        return [WakeCalls()] if was_holding else []

    def write_waiting(self, now: float) -> list[RequestAwareAction]:
        """Check for a quorum. A member that does not respond soon is joined by another one."""
        if not self.holds_writes(now) or now < self.check_at < inf:
            return []
        self._needs_confirmation = True
        timeout = self._prober.check_timeout(now)
        delay = 2 * self._members.silence(now) * 2.0 ** min(self._checks, 30)
        self.check_at = now + self._jittered(min(delay, timeout))
        unchecked = [
            each
            for each in self._members.fallback
            if self._prober.schedules[each].check_lost_at <= now
        ]
        if not unchecked:
            return []
        self._random.shuffle(unchecked)
        chosen = min(unchecked, key=lambda each: self._rank(each, now))
        self._checks += 1
        # A rejection tells a cluster without a quorum from one that is too busy to respond
        return self._prober.check_quorum(chosen, now, require_leader=self._timeouts > 0)

    def _rank(self, member: Member, now: float) -> tuple[bool, ...]:
        """Order members for a check. A responsive leader needs the fewest hops."""
        is_late, is_leader = member.is_late(now), member is self.member
        return not member.health.in_rotation, is_late, is_leader == is_late, not member.is_local

    def check_soon(self, now: float) -> None:
        """Bring the next check forward, because one has failed early or a member has connected."""
        self._timeouts = 0
        if self.check_at < inf:
            delay = min(RECHECK_SECONDS * self._checks, self._members.silence(now))
            self.check_at = min(self.check_at, now + self._jittered(delay))

    def check_timed_out(self, sent_at: float, now: float) -> None:
        """Back off if checks keep timing out, so that held writes relieve an overload.

        The checks before the first timeout do not require a leader, so a long election makes them
        all time out. Only a later one indicates an overload.
        """
        if self.check_at < inf:
            self._timeouts += 1
            if self._timeouts == 1:
                self._first_timeout_at = now
            elif sent_at + ROUNDING_SECONDS >= self._first_timeout_at:
                delay = self._prober.check_timeout(now) * 2.0 ** min(self._timeouts - 2, 30)
                self.check_at = now + self._jittered(min(delay, self._options.probe_interval))

    # Routing writes

    def choose(self, now: float, tried: Sequence[Endpoint]) -> Member | None:
        """Return the leader if the next write should go there."""
        member = self.member
        if (
            member is None
            or member.health.ejection_reason
            or now - member.waiting_since > member.latency.late_after
        ):
            return None
        if tried and member.endpoint in tried:
            return None
        return member if self._share == 1.0 or self._random.random() < self._share else None

    def write_succeeded(
        self, member: Member, header: ResponseHeader, seconds: float, now: float
    ) -> list[RequestAwareAction]:
        """Learn the term and the leader's load from a write."""
        member.on_write(header.revision)
        if self._share < 1.0 or not self._fastest_write <= seconds <= self._slow_seconds:
            self._adjust_share(member, seconds)
        is_known = member is self.member or len(self._members) < 2
        if is_known and header.raft_term == self._term:
            return []
        member.identify(header.member_id)
        if header.cluster_id != self._cluster_id:
            self._cluster_id, self._term = header.cluster_id, 0
        if header.raft_term != self._term:
            delay = self._random.uniform(0.0, LOOKUP_DELAY_SECONDS) if self._term else 0.0
            self._term, self._leader_id, self._lookup_at = header.raft_term, 0, now + delay
        self.resolve()
        if now < self._lookup_at or len(self._members) < 2:
            return []
        self._lookup_at = now + self._jittered(self._options.probe_interval)  # in case it fails
        return [FindLeader(member.endpoint, self._prober.check_timeout(now))]

    def _adjust_share(self, member: Member, seconds: float) -> None:
        is_slow = seconds > self._slow_seconds
        if seconds < self._fastest_write:
            self._fastest_write = seconds
            self._slow_seconds = max(MIN_SLOW_WRITE_SECONDS, LATENCY_MULTIPLE * seconds)
        if seconds > MAX_USUAL_SECONDS:
            self._share = 0.0
        elif member is self.member and is_slow:
            self._share *= min(0.5, self._slow_seconds / seconds)
        elif member is self.member or is_slow:  # a slow follower is no better than the leader
            self._share = min(self._share + SHARE_STEP, 1.0)

    def leader_found(self, event: LeaderFound) -> None:
        """Record the response to a request for the leader."""
        if event.leader_id and event.raft_term >= self._term:
            self._leader_id, self._term, self._lookup_at = event.leader_id, event.raft_term, inf
        elif event.denied:
            self._lookup_at = inf
        self.resolve()

    def resolve(self) -> None:
        """Find the leader among the connected endpoints."""
        members = self._members if self._leader_id else ()
        leaders = (
            each
            for each in members
            if each.health.is_connected and each.member_id == self._leader_id
        )
        self.member = next(leaders, None)

    def _jittered(self, seconds: float) -> float:
        return seconds * self._random.uniform(0.8, 1.2)
