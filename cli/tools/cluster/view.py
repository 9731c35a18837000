"""How a local cluster's members stand. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

RUNNING, PAUSED, CUT_OFF, DOWN = "running", "paused", "cut off", "down"
LEADER, FOLLOWER, LEARNER = "leader", "follower", "learner"

HEADER: Final = ("name", "endpoint", "state", "role", "revision", "term")


@dataclass(frozen=True, slots=True)
class MemberView:
    """A member, as the table shows it."""

    name: str
    endpoint: str
    state: str
    role: str = ""
    """Empty: it does not answer, or follows no leader."""
    revision: int | None = None
    term: int | None = None
    votes: bool = True

    @property
    def row(self) -> tuple[object, ...]:
        """Return the cells of the table."""
        numbers = ("-" if each is None else each for each in (self.revision, self.term))
        return self.name, self.endpoint, self.state, self.role or "-", *numbers


@dataclass(frozen=True, slots=True)
class MemberFacts:
    """What is known of a member: what was done to it, and what it answers."""

    name: str
    endpoint: str
    state: str
    votes: bool = True
    answers: bool = False
    claims_to_lead: bool = False
    has_leader: bool = False
    revision: int = 0
    term: int = 0


def views(facts: Sequence[MemberFacts]) -> list[MemberView]:
    """Return what to show of the members.

    A member that has lost the others takes itself for the leader for another second, so only one
    that a majority of the voters can hear counts.
    """
    running = [each for each in facts if each.state == RUNNING and each.votes]
    claims = [each for each in running if each.claims_to_lead] if has_quorum(facts) else []
    leader = max(claims, key=lambda each: each.term, default=None)
    return [_view(each, leader) for each in facts]


def has_quorum(members: Sequence[MemberFacts | MemberView]) -> bool:
    """Whether enough voters run and are connected to elect a leader."""
    voters = [each for each in members if each.votes]
    return sum(each.state == RUNNING for each in voters) > len(voters) // 2


def _view(facts: MemberFacts, leader: MemberFacts | None) -> MemberView:
    if not facts.answers:
        return MemberView(facts.name, facts.endpoint, facts.state, votes=facts.votes)
    # Members notice only after a second that their leader is gone
    follows = leader is not None and facts.has_leader and not facts.claims_to_lead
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
    """Whether all that run follow a leader, or none can be elected."""
    roles = {each.role for each in members if each.state == RUNNING}
    return (LEADER in roles and "" not in roles) or not has_quorum(members)


def summary(members: Sequence[MemberView]) -> str:
    """Say who leads; if nobody does, whether that can change."""
    if leader := next((each for each in members if each.role == LEADER), None):
        return f"{leader.name} leads."
    if has_quorum(members):
        return "No leader yet: an election takes a second or two."
    voters = [each for each in members if each.votes]
    left, quorum = sum(each.state == RUNNING for each in voters), len(voters) // 2 + 1
    return f"No leader, so no writes: {left} of {len(voters)} voters connected, {quorum} needed."
