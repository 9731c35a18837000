"""The playground's member table and its summary line (sans-I/O)."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

RUNNING, PAUSED, PARTITIONED, DOWN = "running", "paused", "cut off", "down"
"""The values of ``state`` in the JSON output."""
LEADER, FOLLOWER, LEARNER = "leader", "follower", "learner"

HEADER: Final = ("name", "endpoint", "state", "role", "revision", "term")


@dataclass(frozen=True, slots=True)
class MemberView:
    """A member's row in the table. The field names are part of the JSON output."""

    name: str
    endpoint: str
    state: str
    role: str = ""
    """Empty if the member does not respond or has no leader."""
    revision: int | None = None
    term: int | None = None
    votes: bool = True

    @property
    def row(self) -> tuple[object, ...]:
        """The table cells, in the order of ``HEADER``."""
        state = "partitioned" if self.state == PARTITIONED else self.state
        numbers = ("-" if each is None else each for each in (self.revision, self.term))
        return self.name, self.endpoint, state, self.role or "-", *numbers


@dataclass(frozen=True, slots=True)
class MemberFacts:
    """A member's injected fault, and the status that it reports."""

    name: str
    endpoint: str
    state: str
    votes: bool = True
    responds: bool = False
    claims_leadership: bool = False
    has_leader: bool = False
    revision: int = 0
    term: int = 0


def views(facts: Sequence[MemberFacts]) -> list[MemberView]:
    """Assign a role to each member.

    An isolated leader keeps reporting itself as the leader for about a second, so a claim counts
    only if the member is connected to a quorum.
    """
    running = [each for each in facts if each.state == RUNNING and each.votes]
    claims = [each for each in running if each.claims_leadership] if has_quorum(facts) else []
    leader = max(claims, key=lambda each: each.term, default=None)
    return [_view(each, leader) for each in facts]


def has_quorum(members: Sequence[MemberFacts | MemberView]) -> bool:
    """Return whether enough voters are running and connected to elect a leader."""
    voters = [each for each in members if each.votes]
    return sum(each.state == RUNNING for each in voters) > len(voters) // 2


def _view(facts: MemberFacts, leader: MemberFacts | None) -> MemberView:
    if not facts.responds:
        return MemberView(facts.name, facts.endpoint, facts.state, votes=facts.votes)
    # Followers take about a second to notice that their leader is gone.
    follows = leader is not None and facts.has_leader and not facts.claims_leadership
    role = LEADER if facts is leader else FOLLOWER if follows else ""
    return MemberView(
        name=facts.name,
        endpoint=facts.endpoint,
        state=facts.state,
        role=role if facts.votes else LEARNER,
        revision=facts.revision,
        term=facts.term,
        votes=facts.votes,
    )


def is_settled(members: Sequence[MemberView]) -> bool:
    """Return whether every running member has a leader, or no election can succeed."""
    roles = {each.role for each in members if each.state == RUNNING}
    return (LEADER in roles and "" not in roles) or not has_quorum(members)


def summary(members: Sequence[MemberView]) -> str:
    """Name the leader, or explain why there is none."""
    if leader := next((each for each in members if each.role == LEADER), None):
        return f"{leader.name} is the leader."
    if has_quorum(members):
        return "No leader yet. An election is in progress."
    voters = [each for each in members if each.votes]
    connected, quorum = sum(each.state == RUNNING for each in voters), len(voters) // 2 + 1
    counts = f"{connected} of {len(voters)} voters connected, {quorum} required"
    return f"No quorum, so writes fail ({counts})."
