"""When the leader promotes a learner unasked: it has kept up for long enough, or a voter is dead.

Both rules are off by default. etcd's design of learners proposes them and leaves them to the
operator.

**Promotion** (``--learner-auto-promote``): a learner that has kept up without a break for a set
time becomes a voter. It keeps up while the leader hears it and it lacks at most so many entries.

**Standby** (``--standby-failover``): a learner that keeps up is the standby. When the leader has
not heard a voter for a set time, it promotes the learner, then demotes the dead voter to a learner.
Both steps are needed: four voters with a dead one can lose no other, just as three with a dead one.
The voter is demoted, not removed, because the id of a removed member never comes back, but its
machine may. If it does, it catches up and is the next standby. etcd has no demotion, so this rule
is off while a member may be one.

Each step changes one voter, so that quorums overlap, and no step relies on the next: a new leader
decides by the members that there are.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import ClassVar, Final

from .admission import quorum

LOOK_SECONDS: Final = 0.25
"""How often a leader looks at its members."""
SILENCE_ELECTIONS: Final = 2
"""Election timeouts within which Raft is sure to notice that a member is gone."""
_MAX_LOOKS_MISSED: Final = 8
"""After more, this process was stopped meanwhile, and does not know how the others were."""


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """One member as the leader sees it."""

    id: int
    is_learner: bool
    match: int
    """The last entry that it is known to have."""
    is_heard: bool
    """Whether the leader heard it within the last election timeout."""


@dataclass(frozen=True, slots=True)
class Promotion:
    """Make a learner a voter."""

    id: int
    why: str
    verb: ClassVar = "promote"


@dataclass(frozen=True, slots=True)
class Demotion:
    """Make a voter a learner."""

    id: int
    why: str
    verb: ClassVar = "demote"


@dataclass(frozen=True, slots=True, kw_only=True)
class PromotionPolicy:
    """What the leader does unasked."""

    auto_promote: bool = False
    max_lag: int
    """In entries."""
    healthy_seconds: float
    standby_seconds: float = 0.0
    """0: no standby. Else no less than ``SILENCE_ELECTIONS`` election timeouts."""

    @property
    def is_idle(self) -> bool:
        """Whether no learner is promoted and no voter replaced unasked."""
        return not self.auto_promote and not self.standby_seconds


class LearnerMonitor:
    """Remembers how the members were, and decides which to promote or demote.

    Times count from the first look: a new leader does not know how long a member was gone before.
    """

    def __init__(self, policy: PromotionPolicy, election_timeout_seconds: float) -> None:
        self._policy = policy
        self._alive_seconds = SILENCE_ELECTIONS * election_timeout_seconds
        """After a longer silence a member does not count as alive."""
        self._looked_at: float | None = None
        self._heard_at: dict[int, float] = {}
        """When each member was last heard; for one that never was, when it was first missed."""
        self._heard: set[int] = set()
        """Members heard at least once."""
        self._keeps_up_since: dict[int, float] = {}

    def forget(self) -> None:
        """Start over; call it while this member does not lead."""
        self._looked_at = None

    def look(
        self,
        own_id: int,
        members: Collection[MemberStatus],
        last_index: int,
        now: float,
        *,
        may_demote: bool = True,
    ) -> Promotion | Demotion | None:
        """Record how the members are; return what to do now, if anything.

        ``members`` includes this one; ``last_index`` is the end of its log. Unless the cluster
        ``may_demote``, there is no standby.
        """
        self._remember(own_id, members, last_index, now)
        voters = [member for member in members if not member.is_learner]
        alive = [voter for voter in voters if self._is_alive(voter, now)]
        if len(alive) < quorum(len(voters)):
            return None  # no proposal would be committed
        ready = self._readiest(members, now)
        if (
            may_demote
            and self._policy.standby_seconds
            and (step := self._replace(voters, ready, now))
        ):
            return step
        if self._policy.auto_promote and ready is not None:
            return Promotion(ready.id, "it keeps up with the leader")
        return None

    def refused(self, member_id: int, now: float) -> None:
        """Record a refused promotion: the learner has to keep up for the set time again."""
        if member_id in self._keeps_up_since:
            self._keeps_up_since[member_id] = now

    def _replace(
        self, voters: list[MemberStatus], ready: MemberStatus | None, now: float
    ) -> Promotion | Demotion | None:
        """Return the next step to replace a dead voter."""
        limit_seconds = self._policy.standby_seconds
        dead = [each for each in voters if self._silent_seconds(each, now) >= limit_seconds]
        if not dead:
            return None
        longest = max(dead, key=lambda voter: (self._silent_seconds(voter, now), voter.id))
        if len(voters) % 2 == 0:  # one voter less, and as many may fail as before, or one more
            return Demotion(longest.id, "it is dead, and the other voters suffice")
        if ready is not None:
            return Promotion(ready.id, f"voter {longest.id:x} is dead")
        return None

    def _readiest(self, members: Collection[MemberStatus], now: float) -> MemberStatus | None:
        """Return the learner that has kept up longest, if that is long enough.

        The leader must hear it now, too: where no other voter may fail, promoting a learner that
        has just died costs the quorum.
        """
        ready = [
            member
            for member in members
            if member.is_learner
            and member.is_heard
            and member.id in self._keeps_up_since
            and now - self._keeps_up_since[member.id] >= self._policy.healthy_seconds
        ]
        return min(ready, key=lambda each: (self._keeps_up_since[each.id], each.id), default=None)

    def _is_alive(self, member: MemberStatus, now: float) -> bool:
        return self._silent_seconds(member, now) < self._alive_seconds

    def _silent_seconds(self, member: MemberStatus, now: float) -> float:
        return now - self._heard_at[member.id]

    def _remember(
        self, own_id: int, members: Collection[MemberStatus], last_index: int, now: float
    ) -> None:
        if self._looked_at is None or now - self._looked_at > _MAX_LOOKS_MISSED * LOOK_SECONDS:
            self._heard_at.clear()
            self._heard.clear()
            self._keeps_up_since.clear()
        self._looked_at = now
        self._heard |= {member.id for member in members if member.is_heard}
        self._heard_at = {
            member.id: now
            if member.is_heard or member.id == own_id
            else self._heard_at.get(member.id, now)
            for member in members
        }
        self._keeps_up_since = {
            member.id: self._keeps_up_since.get(member.id, now)
            for member in members
            if member.is_learner
            and member.id in self._heard
            and self._is_alive(member, now)
            and last_index - member.match <= self._policy.max_lag
        }
