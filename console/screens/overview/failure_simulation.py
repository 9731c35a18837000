"""Failure simulation: quorum, the next leader and write latency if members stop. No I/O."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ...member_state import MemberState
from ...sentences import Sentence, say


@dataclass(frozen=True, slots=True)
class Cluster:
    """The running members of a real or simulated cluster."""

    running: Sequence[MemberState]
    voters: int
    """The number of voters, including those that are down."""
    leaders: Sequence[str]
    """The leader, or the candidates if it stopped. Empty if there is none or it is unknown."""

    @property
    def quorum(self) -> int:
        return self.voters // 2 + 1

    @property
    def running_voters(self) -> Sequence[MemberState]:
        """The running voters, in order of increasing lag."""
        voters = (each for each in self.running if not each.is_learner)
        return sorted(voters, key=lambda each: each.lag)

    @property
    def spare(self) -> int:
        """The number of further voter failures that quorum survives. Negative if it is lost."""
        return len(self.running_voters) - self.quorum

    @property
    def has_quorum(self) -> bool:
        return self.spare >= 0

    @property
    def bottleneck(self) -> str:
        """The lagging member that every write must wait for. Empty if there is none."""
        slowest = self.running_voters[self.quorum - 1] if self.has_quorum else None
        return slowest.name if slowest and slowest.is_lagging else ""


def without(members: Sequence[MemberState], stopped: Collection[str] = ()) -> Cluster:
    """Return the cluster that remains if the named members stop."""
    running = [each for each in members if each.is_up and each.name not in stopped]
    voters = [each for each in members if not each.is_learner]
    leader = next((each.name for each in members if each.role == "leads"), "")
    cluster = Cluster(running, len(voters), [leader] if leader else [])
    if not cluster.has_quorum:
        return Cluster(running, len(voters), [])
    if leader in stopped:
        return Cluster(running, len(voters), _candidates(running, cluster.quorum))
    return cluster


def _candidates(running: Sequence[MemberState], quorum: int) -> Sequence[str]:
    """Return the members that can win an election. A voter rejects a log shorter than its own."""
    voters = [each for each in running if not each.is_learner]
    lags = [each.lag if each.is_lagging else 0 for each in voters]
    return [
        each.name
        for each, lag in zip(voters, lags, strict=True)
        if sum(other >= lag for other in lags) >= quorum
    ]


def consequence(members: Sequence[MemberState], stopped: Collection[str]) -> Sequence[Sentence]:
    """Describe what happens if the named members stop."""
    before, after = without(members), without(members, stopped)
    stopping = [each for each in before.running if each.name in stopped]
    if not stopping:
        return [say("overview.if-down", len(stopped))]
    if not before.has_quorum:
        return [say("overview.if-over-now")]
    if not after.has_quorum:
        return [say("overview.if-over", len(after.running))]
    if all(each.is_learner for each in stopping):
        return [say("overview.if-learner")]
    effects = []
    if not before.leaders:
        effects.append(say("overview.if-leads"))
    elif after.leaders != before.leaders:
        effects.append(say("overview.if-moved", after.leaders))
    if after.bottleneck:
        effects.append(say("overview.if-waits", after.bottleneck))
    return effects or [say("overview.if-same")]
