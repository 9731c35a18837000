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
from math import inf
from random import Random
from typing import Final

from .api import Endpoint, FindLeader, LeaderFound, RequestAwareAction, ResponseHeader, WakeCalls
from .health_record import LATENCY_MULTIPLE, HealthAwareOptions, Record
from .health_tracker import HealthTracker

RECHECK_SECONDS: Final = 0.05
"""The delay after a rejected check. It grows with each check, up to the ``silence`` option."""
LOOKUP_DELAY_SECONDS: Final = 0.25
"""The maximum random delay between a new term and the request for its leader."""
MIN_SLOW_WRITE_SECONDS: Final = 0.02
"""A write counts as slow after this long, or after several times as long as the fastest write."""
MAX_USUAL_SECONDS: Final = 0.5
"""A slower write means an overload, wherever the members are."""
SHARE_STEP: Final = 0.1
"""The share that the leader regains with each fast write."""
ROUNDING_SECONDS: Final = 1e-6
"""The tolerance for a send time that is computed from a duration."""


class LeaderTracker:
    """Knowledge of the leader, and the decision to hold writes."""

    def __init__(self, random: Random, options: HealthAwareOptions, tracker: HealthTracker) -> None:
        self._random = random
        self._options = options
        self._tracker = tracker
        self.record: Record | None = None
        """The leader, if it is known and among the endpoints."""
        self._term = 0
        self._cluster_id = self._leader_id = 0
        self._lookup_at = inf
        """The earliest time to ask for the leader, or ``inf`` if there is no need to."""
        self.doubt_at = inf
        """When the doubt begins, unless a request that needs a quorum succeeds."""
        self.waiting_since = inf
        """When the request was sent that ``doubt_at`` belongs to."""
        self._lost_at = -inf
        """When a connection was lost, if no later request has succeeded."""
        self.needs_confirmation = False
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

    # Holding writes

    def connection_lost(self, record: Record, now: float) -> None:
        """Doubt the leader, unless it is known to be behind another connection."""
        if self.record is not None and self.record is not record:
            return
        self._lost_at = self.doubt_at = now
        self.waiting_since, self.needs_confirmation = inf, True

    def holds_writes(self, now: float) -> bool:
        """Return whether writes must wait. Only a voting member can end the doubt."""
        pool = self._tracker.fallback
        return now >= self.doubt_at and any(each.may_reach_quorum for each in pool)

    def request_ended(self, sent_at: float) -> list[RequestAwareAction]:
        """Stop waiting for a request that was rejected, or canceled before it was late."""
        is_awaited = abs(sent_at - self.waiting_since) <= ROUNDING_SECONDS
        return self.confirm(sent_at) if is_awaited else []

    def confirm(self, sent_at: float) -> list[RequestAwareAction]:
        """End the doubt, because a request that needs a quorum has succeeded."""
        if sent_at + ROUNDING_SECONDS < self._lost_at:  # the leader may have served it and died
            return []
        was_holding = self.check_at < inf
        self.doubt_at = self.waiting_since = self.check_at = inf
        self._timeouts = 0
        self._lost_at, self._checks, self.needs_confirmation = -inf, 0, False
        return [WakeCalls()] if was_holding else []

    def write_waiting(self, now: float) -> list[RequestAwareAction]:
        """Check for a quorum. A member that does not respond soon is joined by another one."""
        if not self.holds_writes(now) or now < self.check_at < inf:
            return []
        self.needs_confirmation = True
        timeout = self._tracker.check_timeout
        delay = 2 * self._tracker.tolerated_silence() * 2.0 ** min(self._checks, 30)
        self.check_at = now + self._jittered(min(delay, timeout))
        unchecked = [each for each in self._tracker.fallback if each.check_expires_at <= now]
        if not unchecked:
            return []
        self._random.shuffle(unchecked)
        chosen = min(unchecked, key=lambda each: self._rank(each, now))
        self._checks += 1
        # A rejection tells a cluster without a quorum from one that is too busy to respond
        return self._tracker.check_quorum(chosen, now, require_leader=self._timeouts > 0)

    def _rank(self, record: Record, now: float) -> tuple[bool, ...]:
        """Order members for a check. A responsive leader needs the fewest hops."""
        is_late, is_leader = record.is_late(now), record is self.record
        return not record.in_rotation, is_late, is_leader == is_late, not record.is_local

    def check_soon(self, now: float) -> None:
        """Bring the next check forward, because one has failed early or a member has connected."""
        self._timeouts = 0
        if self.check_at < inf:
            delay = min(RECHECK_SECONDS * self._checks, self._tracker.tolerated_silence())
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
                delay = self._tracker.check_timeout * 2.0 ** min(self._timeouts - 2, 30)
                self.check_at = now + self._jittered(min(delay, self._options.probe_interval))

    # Routing writes

    def choose(self, now: float, tried: Sequence[Endpoint]) -> Record | None:
        """Return the leader if the next write should go there."""
        record = self.record
        if record is None or record.out_reason or now - record.waiting_since > record.late_after:
            return None
        if tried and record.endpoint in tried:
            return None
        return record if self._share == 1.0 or self._random.random() < self._share else None

    def write_succeeded(
        self, record: Record, header: ResponseHeader, seconds: float, now: float
    ) -> list[RequestAwareAction]:
        """Learn the term and the leader's load from a write."""
        record.revision = header.revision
        if self._share < 1.0 or not self._fastest_write <= seconds <= self._slow_seconds:
            self._adjust_share(record, seconds)
        is_known = record is self.record or len(self._tracker.records) < 2
        if is_known and header.raft_term == self._term:
            return []
        record.member_id = header.member_id
        if header.cluster_id != self._cluster_id:
            self._cluster_id, self._term = header.cluster_id, 0
        if header.raft_term != self._term:
            delay = self._random.uniform(0.0, LOOKUP_DELAY_SECONDS) if self._term else 0.0
            self._term, self._leader_id, self._lookup_at = header.raft_term, 0, now + delay
        self.resolve()
        if now < self._lookup_at or len(self._tracker.records) < 2:
            return []
        self._lookup_at = now + self._jittered(self._options.probe_interval)  # in case it fails
        return [FindLeader(record.endpoint, self._tracker.check_timeout)]

    def _adjust_share(self, record: Record, seconds: float) -> None:
        is_slow = seconds > self._slow_seconds
        if seconds < self._fastest_write:
            self._fastest_write = seconds
            self._slow_seconds = max(MIN_SLOW_WRITE_SECONDS, LATENCY_MULTIPLE * seconds)
        if seconds > MAX_USUAL_SECONDS:
            self._share = 0.0
        elif record is self.record and is_slow:
            self._share *= min(0.5, self._slow_seconds / seconds)
        elif record is self.record or is_slow:  # a slow follower is no better than the leader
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
        records = self._tracker.records.values() if self._leader_id else ()
        leaders = (each for each in records if each.connected and each.member_id == self._leader_id)
        self.record = next(leaders, None)

    def _jittered(self, seconds: float) -> float:
        return seconds * self._random.uniform(0.8, 1.2)
