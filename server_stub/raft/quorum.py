"""Quorum calculations for the commit index and for votes.

These are pure functions of a set of voters. Learners are not part of any quorum, so their
acknowledgments and votes never count.

Source: Raft thesis, chapter 3 and section 4.3 (joint consensus).
"""

import enum
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, TypeAlias

Acknowledged: TypeAlias = Callable[[int], int | None]
"""A function that returns the last index that a voter acknowledged as durable, or None."""

UNBOUNDED: Final = 2**64 - 1
"""The commit index of an empty majority, which never limits the other half of a joint quorum."""


class Vote(enum.Enum):
    """The result of a vote."""

    PENDING = "pending"
    WON = "won"
    LOST = "lost"


@dataclass(frozen=True, slots=True)
class Majority:
    """A majority quorum of a set of voters. An empty set agrees to everything."""

    voters: frozenset[int] = frozenset()

    def committed_index(self, acknowledged: Acknowledged) -> int:
        """Return the highest index that more than half of the voters have acknowledged."""
        if not self.voters:
            return UNBOUNDED
        indexes = sorted(acknowledged(voter) or 0 for voter in self.voters)
        return indexes[(len(indexes) - 1) // 2]

    def vote_result(self, votes: Mapping[int, bool]) -> Vote:
        """Tally `votes`, ignoring those of non-voters."""
        granted = sum(votes.get(voter, False) for voter in self.voters)
        missing = sum(voter not in votes for voter in self.voters)
        needed = len(self.voters) // 2 + 1 if self.voters else 0
        if granted >= needed:
            return Vote.WON
        return Vote.PENDING if granted + missing >= needed else Vote.LOST


@dataclass(frozen=True, slots=True)
class Joint:
    """Two majorities that must both agree. With an empty `outgoing`, only `incoming` counts.

    Invariant: `ids` is the union of both halves.
    """

    incoming: Majority = Majority()
    outgoing: Majority = Majority()
    ids: frozenset[int] = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "ids", self.incoming.voters | self.outgoing.voters)

    @classmethod
    def of(cls, incoming: frozenset[int], outgoing: frozenset[int] = frozenset()) -> Joint:
        """Return the joint quorum of two sets of voters."""
        return cls(Majority(incoming), Majority(outgoing))

    @property
    def is_joint(self) -> bool:
        """Whether there are outgoing voters."""
        return bool(self.outgoing.voters)

    def __contains__(self, member: int) -> bool:
        return member in self.ids

    def __iter__(self) -> Iterator[int]:
        """Iterate over the voters of both halves, in ascending order."""
        return iter(sorted(self.ids))

    def __len__(self) -> int:
        return len(self.ids)

    def committed_index(self, acknowledged: Acknowledged) -> int:
        """Return the highest index that both majorities have committed."""
        if not self.is_joint:
            return self.incoming.committed_index(acknowledged)
        return min(
            self.incoming.committed_index(acknowledged),
            self.outgoing.committed_index(acknowledged),
        )

    def vote_result(self, votes: Mapping[int, bool]) -> Vote:
        """Tally `votes`. Winning takes both majorities, and losing either one loses the vote."""
        results = {self.incoming.vote_result(votes), self.outgoing.vote_result(votes)}
        if results == {Vote.WON}:
            return Vote.WON
        return Vote.LOST if Vote.LOST in results else Vote.PENDING


NO_VOTERS: Final = Joint()
