"""What happens if members stop: a quorum, the next leader, and who sets the pace. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ...sentences import Sentence, say
from ...standing import Standing


@dataclass(frozen=True, slots=True)
class Cluster:
    """The members that run, or would."""

    running: Sequence[Standing]
    voters: int
    """How many there are, with those that do not run."""
    leaders: Sequence[str]
    """Who leads, or may then; empty: nobody can, or nobody knows."""

    @property
    def quorum(self) -> int:
        return self.voters // 2 + 1

    @property
    def spare(self) -> int:
        """How many more voters may stop; negative: too many have."""
        return len(self._in_step) - self.quorum

    @property
    def has_quorum(self) -> bool:
        return self.spare >= 0

    @property
    def waits_for(self) -> str:
        """The member whose lag each change has to wait for; empty: there is none."""
        slowest = self._in_step[self.quorum - 1] if self.has_quorum else None
        return slowest.name if slowest and slowest.is_late else ""

    @property
    def _in_step(self) -> Sequence[Standing]:
        """The voters that run, the latest one last."""
        return sorted(
            (each for each in self.running if not each.is_learner), key=lambda each: each.behind
        )


def without(members: Sequence[Standing], stopped: Collection[str] = ()) -> Cluster:
    """Return the cluster as it is if the members with these names have stopped."""
    running = [each for each in members if each.is_up and each.name not in stopped]
    voters = [each for each in members if not each.is_learner]
    leader = next((each.name for each in members if each.role == "leads"), "")
    cluster = Cluster(running, len(voters), [leader] if leader else [])
    if not cluster.has_quorum:
        return Cluster(running, len(voters), [])
    if leader in stopped:
        return Cluster(running, len(voters), _successors(running, cluster.quorum))
    return cluster


def _successors(running: Sequence[Standing], quorum: int) -> Sequence[str]:
    """Return who can be elected: members vote only for those that have all that they have."""
    voters = [each for each in running if not each.is_learner]
    lags = [each.behind if each.is_late else 0 for each in voters]
    return [
        each.name
        for each, lag in zip(voters, lags, strict=True)
        if sum(other >= lag for other in lags) >= quorum
    ]


def consequence(members: Sequence[Standing], stopped: Collection[str]) -> Sequence[Sentence]:
    """Say what happens if members stop."""
    now, then = without(members), without(members, stopped)
    going = [each for each in now.running if each.name in stopped]
    if not going:
        return [say("overview.if-down", len(stopped))]
    if not now.has_quorum:
        return [say("overview.if-over-now")]
    if not then.has_quorum:
        return [say("overview.if-over", len(then.running))]
    if all(each.is_learner for each in going):
        return [say("overview.if-learner")]
    told = []
    if not now.leaders:
        told.append(say("overview.if-leads"))
    elif then.leaders != now.leaders:
        told.append(say("overview.if-moved", then.leaders))
    if then.waits_for:
        told.append(say("overview.if-waits", then.waits_for))
    return told or [say("overview.if-same")]
