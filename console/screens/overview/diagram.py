"""The cluster diagram: the leader, replication lag and stopped members. No I/O."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ...member_state import MemberState
from ...sentences import Sentence, say
from .failure_simulation import Cluster, without


@dataclass(frozen=True, slots=True)
class Node:
    """A member in the diagram."""

    name: str
    what: Sentence
    """The caption under the name."""
    is_here: bool
    """Whether the member is running and not stopped in the simulation."""
    leads: bool
    behind: int
    """The lag in log entries, or 0 if it is too small to show."""


@dataclass(frozen=True, slots=True)
class Diagram:
    """The members, and the path that writes take."""

    members: Sequence[Node]
    works: bool
    """Whether the cluster accepts writes."""
    leader: str
    """Empty if there is no leader or it is unknown."""


def diagram_of(
    members: Sequence[MemberState], stopped: Collection[str], *, has_alarm: bool = False
) -> Diagram:
    """Return the diagram, simulating the failure of the ``stopped`` members.

    The actual leader comes first, so that it is drawn next to the clients.
    """
    cluster = without(members, stopped)
    leader = cluster.leaders[0] if cluster.leaders else ""
    running = {each.name for each in cluster.running}
    nodes = [
        Node(
            each.name,
            _caption(each, cluster, leader, stopped),
            is_here=each.name in running,
            leads=each.name == leader,
            behind=each.lag if each.is_lagging and each.name in running else 0,
        )
        for each in sorted(members, key=lambda each: each.role != "leads")
    ]
    return Diagram(nodes, cluster.has_quorum and not has_alarm, leader)


def _caption(
    member: MemberState, cluster: Cluster, leader: str, stopped: Collection[str]
) -> Sentence:
    if member.role == "cut-off":
        return say("overview.is-cut-off")
    if member.reason == "not-started":
        return say("overview.is-not-started")
    if not member.is_up:
        return say("overview.is-down")
    if member.name in stopped:
        return say("overview.is-stopped")
    if member.name == leader:
        return say("overview.leads")
    if not cluster.has_quorum:
        return say("overview.waits")
    if member.role is None:
        return say("overview.is-unknown")
    if member.is_lagging:
        return say("overview.is-late", member.lag)
    return say("overview.learns" if member.is_learner else "overview.has-all")
