"""Quorum checks, and the search for a member that passes one.

A quorum check is a linearizable read, which a member serves only if it reaches a leader and has
caught up with it. Held writes and the streams on a silent member both need such a member, so they
share one search.

Rule 1: demand. The search takes a step only when asked to, so an idle client sends nothing.

Rule 2: widening. Each step checks one more member, and leaves the earlier checks in flight. Two
silent members suggest an election, so the third step waits twice as long. A fleet's checks would
otherwise queue up ahead of the writes that they release.

Rule 3: waiting. A check has a long timeout instead of a backoff. That limits the load just as well,
and the member responds as soon as it recovers.

Rule 4: overload. A late response shows that the members are slow rather than silent. Until a fast
one arrives, the search widens only after that much time. Once a majority is silent, the budget has
to allow each further check.
"""

from dataclasses import dataclass
from math import inf
from random import Random

from ..api import CheckQuorum, Health, RequestAwareAction, WakeCalls
from ..budget import Work
from ..timing import MAX_MEMORY_SECONDS, SLOWDOWN_MULTIPLE, Estimate
from .members import Member, Members
from .options import (
    CHECK_SECONDS,
    JITTER,
    LOOKUP_TIMEOUT_FACTOR,
    MIN_FREE_CHECKS,
    RECHECK_SECONDS,
    HealthAwareOptions,
)


@dataclass(slots=True)
class _Check:
    """The latest quorum check of one member."""

    sent_at: float = -inf
    lost_at: float = -inf
    """When the pending check counts as lost, or ``-inf`` if none is pending."""


class QuorumSearch:
    """The quorum checks in flight, and the pace of the search."""

    def __init__(self, random: Random, options: HealthAwareOptions, members: Members) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._checks: dict[Member, _Check] = {}
        self.due_at = inf
        """When the next step is allowed, or ``inf`` if no search is in progress."""
        self._started_at = inf
        self._steps = 0
        self._latency = Estimate(MAX_MEMORY_SECONDS)

    def members_changed(self) -> None:
        self._checks = {each: self._checks.get(each) or _Check() for each in self._members}

    def connection_changed(self, member: Member, now: float) -> None:
        """Forget the checks on a member's earlier connection."""
        self._checks[member] = _Check()
        self._hurry(now)

    # Single checks

    def timeout(self, now: float) -> float:
        """Return the seconds that a leader lookup or a candidate connection may take."""
        return self._members.cluster.overdue_after(
            LOOKUP_TIMEOUT_FACTOR * self._options.probe_timeout, now
        )

    def pending_since(self, member: Member, now: float) -> float:
        """Return when a member's pending check was sent, or ``inf``."""
        check = self._checks[member]
        return check.sent_at if now < check.lost_at else inf

    def check(
        self, member: Member, now: float, *, require_leader: bool = False
    ) -> list[RequestAwareAction]:
        """Send a member a check, unless one is pending."""
        check, timeout = self._checks[member], max(self.timeout(now), CHECK_SECONDS)
        if now < check.lost_at:
            return []
        check.sent_at, check.lost_at = now, now + 2 * timeout
        member.on_check(now)
        return [CheckQuorum(member.endpoint, timeout, require_leader)]

    def check_ended(self, member: Member, report: Health, now: float) -> float | None:
        """Return when the check was sent, or None if its connection was lost meanwhile."""
        check = self._checks[member]
        if check.lost_at == -inf:
            return None
        check.lost_at = -inf
        if report.has_leader and report.answered:
            self._latency.set(self._members.quorum_latency(check.sent_at, now), now)
        self._hurry(now)
        return check.sent_at

    # The search

    def step(self, leader: Member | None, now: float) -> list[RequestAwareAction]:
        """Check one more member, if a step is due."""
        if now < self.due_at < inf:
            return []
        self._started_at = min(self._started_at, now)
        self._steps += 1
        interval = (4 if self._steps == 2 else 2) * self._options.silence
        slowdown = SLOWDOWN_MULTIPLE * min(
            self._latency.get(now), self._members.cluster.latency(now)
        )
        delay = max(interval, self._members.search_interval(now), slowdown)
        self.due_at = now + self._jittered(delay)
        idle = [each for each in self._members.fallback if self._checks[each].lost_at <= now]
        if not idle:
            return []
        budget, size = self._members.budget, len(self._members.fallback)
        if size - len(idle) < max(size // 2 + 1, MIN_FREE_CHECKS):
            budget.spend(Work.CHECK, now)
        elif not budget.allows(Work.CHECK, self._started_at, now):
            return []
        self._random.shuffle(idle)
        return self.check(min(idle, key=lambda each: self._rank(each, leader, now)), now)

    def _rank(self, member: Member, leader: Member | None, now: float) -> tuple[float, ...]:
        """Order members for a check. They take turns, and a leader needs the fewest hops."""
        sent_at, is_late = self._checks[member].sent_at, member.is_late(now)
        # A check that passed but was too old to end the search does not use up a turn
        has_failed = sent_at >= self._started_at and member.confirmed_at < sent_at
        turn = sent_at if has_failed else -inf
        is_out = not member.health.in_rotation
        # The leader is the first of the members that are on time, and the last of the late ones
        role_rank = member is leader if is_late else member is not leader
        return turn, is_out, is_late, role_rank, not member.is_local

    def finish(self) -> list[RequestAwareAction]:
        """End the search, because a member has reached a quorum."""
        was_searching = self.due_at < inf
        self.due_at, self._started_at, self._steps = inf, inf, 0
        return [WakeCalls()] if was_searching else []

    def _hurry(self, now: float) -> None:
        """Bring the next step forward, because a member has become available for a check."""
        if self.due_at < inf:
            self.due_at = min(self.due_at, now + self._jittered(RECHECK_SECONDS * self._steps))

    def _jittered(self, seconds: float) -> float:
        return seconds * self._random.uniform(1.0 - JITTER, 1.0)
