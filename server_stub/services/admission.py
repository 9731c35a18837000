"""Health checks before a membership change is proposed (etcd's ``--strict-reconfig-check``).

The members that are up must still form a quorum after the change. These checks use the local
member's view, so they are best effort. The checks that all members must agree on run when the
change is applied (:class:`.apply.membership.Membership`).
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from ...protos.errors import LEARNER_NOT_READY, NOT_ENOUGH_STARTED, UNHEALTHY, Refused
from ..cluster.membership import ClusterMember

HEALTHY_SECONDS: Final = 5.0
"""The time for which a peer must have been connected to count as healthy."""
READY_FRACTION: Final = 0.9
"""The fraction of the leader's log that a learner needs before it can be promoted."""


@dataclass(frozen=True, slots=True)
class View:
    """One member's view of the cluster at one point in time."""

    own_id: int
    members: Sequence[ClusterMember]
    connected_since: Callable[[int], float | None]
    """Returns the time in seconds at which a peer connected, or None if it is disconnected."""
    now: float
    """The current time in seconds, on the same clock."""

    @property
    def voters(self) -> list[ClusterMember]:
        """The voting members."""
        return [member for member in self.members if not member.is_learner]

    @property
    def healthy_voters(self) -> int:
        """The number of healthy voters, including this member if it is a voter."""
        return sum(self._is_healthy(voter.id) for voter in self.voters)

    def is_down(self, member_id: int) -> bool:
        """Return whether the member is a disconnected peer."""
        return member_id != self.own_id and self.connected_since(member_id) is None

    def _is_healthy(self, member_id: int) -> bool:
        if member_id == self.own_id:
            return True
        since = self.connected_since(member_id)
        return since is not None and self.now - since >= HEALTHY_SECONDS


def quorum(voters: int) -> int:
    """Return the quorum size for this number of voters."""
    return voters // 2 + 1


def check_addition(view: View, *, is_learner: bool) -> None:
    """Raise ``Refused`` (NOT_ENOUGH_STARTED, UNHEALTHY) unless a member may be added now.

    The new member counts as down. A sole voter may always add a second one.
    """
    voters = view.voters
    if not is_learner and not (len(voters) == 1 and _started(voters) == 1):
        _require_started(_started(voters), len(voters) + 1)
    if len(voters) > 1 and view.healthy_voters < quorum(len(voters) + 1):
        raise Refused(UNHEALTHY)


def check_removal(view: View, removed: int) -> None:
    """Raise ``Refused`` (NOT_ENOUGH_STARTED, UNHEALTHY) unless a member may be removed now.

    A learner can always be removed. A voter that is down can be removed if a quorum of the
    remaining voters has started.
    """
    voters = view.voters
    if any(member.id == removed and member.is_learner for member in view.members):
        return
    rest = [voter for voter in voters if voter.id != removed]
    _require_started(_started(rest), len(rest))
    if not view.is_down(removed) and view.healthy_voters - 1 < quorum(len(voters) - 1):
        raise Refused(UNHEALTHY)


def check_promotion(view: View) -> None:
    """Raise ``Refused(NOT_ENOUGH_STARTED)`` unless a started learner may become a voter."""
    voters = view.voters
    _require_started(_started(voters) + 1, len(voters) + 1)


def check_readiness(learner_match: int | None, leader_match: int) -> None:
    """Raise ``Refused(LEARNER_NOT_READY)`` if a learner's log is far behind the leader's.

    ``learner_match`` is None if the leader does not know the learner. That promotion is rejected
    later.
    """
    if learner_match is not None and learner_match < READY_FRACTION * leader_match:
        raise Refused(LEARNER_NOT_READY)


def _started(members: Sequence[ClusterMember]) -> int:
    """Count the members that have published their name, which a member does on startup."""
    return sum(bool(member.name) for member in members)


def _require_started(started: int, voters: int) -> None:
    if started < quorum(voters):
        raise Refused(NOT_ENOUGH_STARTED)
