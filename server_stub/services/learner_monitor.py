"""The sans-I/O rules for automatic learner promotion and standby failover.

Both rules are off by default. etcd's learner design proposes them, but leaves them to the operator.

**Promotion** (``--learner-auto-promote``): a learner that stays caught up for a configured time
becomes a voter. A learner is caught up while it responds to the leader and lags by at most a
configured number of entries.

**Standby** (``--standby-failover``): a caught-up learner is the standby. When a voter has been
silent for a configured time, the leader promotes the standby and then demotes the dead voter to a
learner. Both steps are necessary, because four voters with one dead tolerate no further failure,
just like three with one dead.

The dead voter is demoted instead of removed, because a removed ID can never rejoin. If its machine
comes back, it catches up and becomes the next standby. etcd does not support demotion, so this rule
is disabled while any member might be an etcd.

Each step changes one voter, so the quorums overlap. No step depends on the next, because a new
leader decides from the current membership alone.
"""

from collections.abc import Collection
from dataclasses import dataclass
from typing import ClassVar, Final

from .admission import quorum

POLL_SECONDS: Final = 0.25
"""The interval at which the leader polls its members' progress."""
SILENCE_ELECTIONS: Final = 2
"""The number of election timeouts within which Raft reliably notices a dead member."""
_MAX_MISSED_POLLS: Final = 8
"""A longer gap means that this process was paused, so its history of the members is discarded."""


@dataclass(frozen=True, slots=True)
class MemberProgress:
    """The leader's view of one member."""

    id: int
    is_learner: bool
    match: int
    """The index of the last entry that the member is known to have."""
    is_heard: bool
    """Whether the leader heard from the member within the last election timeout."""


@dataclass(frozen=True, slots=True)
class Promotion:
    """A decision to promote a learner to a voter."""

    id: int
    reason: str
    verb: ClassVar = "promote"


@dataclass(frozen=True, slots=True)
class Demotion:
    """A decision to demote a voter to a learner."""

    id: int
    reason: str
    verb: ClassVar = "demote"


@dataclass(frozen=True, slots=True, kw_only=True)
class PromotionPolicy:
    """The settings for automatic promotion and standby failover."""

    auto_promote: bool = False
    max_lag: int
    """The number of entries by which a caught-up learner may trail the leader."""
    healthy_seconds: float
    standby_seconds: float = 0.0
    """0 disables standby failover. Otherwise, at least ``SILENCE_ELECTIONS`` election timeouts."""

    @property
    def is_idle(self) -> bool:
        """Whether both automatic promotion and standby failover are disabled."""
        return not self.auto_promote and not self.standby_seconds


class LearnerMonitor:
    """The members' health history, from which promotions and demotions are decided.

    Durations count from the first observation, because a new leader does not know how long a member
    was down before.
    """

    def __init__(self, policy: PromotionPolicy, election_timeout_seconds: float) -> None:
        self._policy = policy
        self._alive_seconds = SILENCE_ELECTIONS * election_timeout_seconds
        """A member that is silent for this long no longer counts as alive."""
        self._observed_at: float | None = None
        self._heard_at: dict[int, float] = {}
        """When each member was last heard from or, if never, when it was first observed."""
        self._heard: set[int] = set()
        """The members that were heard from at least once."""
        self._caught_up_since: dict[int, float] = {}

    def forget(self) -> None:
        """Discard the history. Call this while this member is not the leader."""
        self._observed_at = None

    def observe(
        self,
        own_id: int,
        members: Collection[MemberProgress],
        last_index: int,
        now: float,
        *,
        may_demote: bool = True,
    ) -> Promotion | Demotion | None:
        """Record the members' progress, and return the next step, if any.

        ``members`` includes the leader, whose log ends at ``last_index``. Standby failover requires
        ``may_demote``.
        """
        self._record(own_id, members, last_index, now)
        voters = [member for member in members if not member.is_learner]
        alive = [voter for voter in voters if self._is_alive(voter, now)]
        if len(alive) < quorum(len(voters)):
            return None  # no proposal could be committed
        ready = self._best_learner(members, now)
        if (
            may_demote
            and self._policy.standby_seconds
            and (step := self._replace(voters, ready, now))
        ):
            return step
        if self._policy.auto_promote and ready is not None:
            return Promotion(ready.id, "the learner is caught up with the leader")
        return None

    def refused(self, member_id: int, now: float) -> None:
        """Record a rejected promotion, which restarts the learner's waiting period."""
        if member_id in self._caught_up_since:
            self._caught_up_since[member_id] = now

    def _replace(
        self, voters: list[MemberProgress], ready: MemberProgress | None, now: float
    ) -> Promotion | Demotion | None:
        """Return the next step to replace a dead voter."""
        limit_seconds = self._policy.standby_seconds
        dead = [each for each in voters if self._silent_seconds(each, now) >= limit_seconds]
        if not dead:
            return None
        longest = max(dead, key=lambda voter: (self._silent_seconds(voter, now), voter.id))
        if len(voters) % 2 == 0:  # without the dead voter, fault tolerance is the same or better
            return Demotion(longest.id, "the voter is dead, and the other voters suffice")
        if ready is not None:
            return Promotion(ready.id, f"voter {longest.id:x} is dead")
        return None

    def _best_learner(
        self, members: Collection[MemberProgress], now: float
    ) -> MemberProgress | None:
        """Return the learner that has been caught up longest, if that is long enough.

        The learner must also be responding now. If the cluster tolerates no further failure,
        promoting a learner that has just died loses the quorum.
        """
        ready = [
            member
            for member in members
            if member.is_learner
            and member.is_heard
            and member.id in self._caught_up_since
            and now - self._caught_up_since[member.id] >= self._policy.healthy_seconds
        ]
        return min(ready, key=lambda each: (self._caught_up_since[each.id], each.id), default=None)

    def _is_alive(self, member: MemberProgress, now: float) -> bool:
        return self._silent_seconds(member, now) < self._alive_seconds

    def _silent_seconds(self, member: MemberProgress, now: float) -> float:
        return now - self._heard_at[member.id]

    def _record(
        self, own_id: int, members: Collection[MemberProgress], last_index: int, now: float
    ) -> None:
        if self._observed_at is None or now - self._observed_at > _MAX_MISSED_POLLS * POLL_SECONDS:
            self._heard_at.clear()
            self._heard.clear()
            self._caught_up_since.clear()
        self._observed_at = now
        self._heard |= {member.id for member in members if member.is_heard}
        self._heard_at = {
            member.id: now
            if member.is_heard or member.id == own_id
            else self._heard_at.get(member.id, now)
            for member in members
        }
        self._caught_up_since = {
            member.id: self._caught_up_since.get(member.id, now)
            for member in members
            if member.is_learner
            and member.id in self._heard
            and self._is_alive(member, now)
            and last_index - member.match <= self._policy.max_lag
        }
