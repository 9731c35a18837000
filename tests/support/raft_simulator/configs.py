"""The configurations in the log: equal on all members, and changed in small steps."""

from bisect import bisect_right
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcd_pinwheel.protos import raftpb

from .violation import require

if TYPE_CHECKING:
    from .member import Member


@dataclass(frozen=True, slots=True)
class Configuration:
    """Voters and learners."""

    voters: frozenset[int]
    learners: frozenset[int]
    outgoing: frozenset[int]

    @classmethod
    def of(cls, state: raftpb.ConfState) -> Configuration:
        return cls(
            frozenset(state.voters), frozenset(state.learners), frozenset(state.voters_outgoing)
        )


class Configs:
    """All configurations of a run, by the index of their entry."""

    def __init__(self) -> None:
        self._indexes: list[int] = []
        self._by_index: dict[int, Configuration] = {}

    def __len__(self) -> int:
        """Number of changes, including those of the initial members."""
        return len(self._indexes)

    def newest(self) -> Configuration | None:
        """Return the newest configuration that any member has applied."""
        return self._by_index[self._indexes[-1]] if self._indexes else None

    def newest_index(self) -> int:
        """Return the index of that configuration's entry, or 0."""
        return self._indexes[-1] if self._indexes else 0

    def applied(self, member: Member, index: int) -> None:
        """Record and check a change that a member has applied."""
        mine = Configuration.of(member.raft.config_state())
        known = self._by_index.get(index)
        if known is None:
            self._check_new(mine, index, member)
            self._indexes.append(index)
            self._by_index[index] = mine
            known = mine
        require(
            mine == known,
            "same configuration everywhere",
            f"{member.name} at entry {index}: {mine}, not {known}",
        )
        self._check_listed(member, mine)

    def check(self, member: Member, index: int) -> None:
        """Check the configuration of a member that continues from the state at `index`."""
        position = bisect_right(self._indexes, index)
        if position:
            known = self._by_index[self._indexes[position - 1]]
            mine = Configuration.of(member.raft.config_state())
            require(
                mine == known,
                "same configuration everywhere",
                f"{member.name} continues from entry {index} with {mine}, not {known}",
            )

    def _check_new(self, mine: Configuration, index: int, member: Member) -> None:
        detail = f"{member.name} at entry {index}: {mine}"
        require(mine.voters, "never without voters", detail)
        require(not mine.voters & mine.learners, "a learner is no voter", detail)
        before = self.newest()
        if before is not None:
            difference = before.voters ^ mine.voters
            require(len(difference) <= 1, "one voter at a time", f"{detail} after {before}")

    def _check_listed(self, member: Member, mine: Configuration) -> None:
        """Check that the member list matches the Raft configuration."""
        listed = member.applier.membership.cluster.members
        voters = {each.id for each in listed if not each.is_learner}
        learners = {each.id for each in listed if each.is_learner}
        require(
            voters == mine.voters and learners == mine.learners,
            "the member list matches the configuration",
            f"{member.name}: listed {voters} {learners}, in force {mine}",
        )
