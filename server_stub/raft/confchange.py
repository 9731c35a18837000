"""Cluster configurations and configuration changes, including joint consensus.

A simple change adds or removes at most one voter, so the old and new quorums overlap. Any other
change goes through a joint configuration, in which a decision needs a majority of both the outgoing
and the incoming voters. A voter that a joint change demotes to learner keeps its vote, and is
listed in `learners_next`, until the cluster leaves the joint configuration.

This module computes the result of a change. :mod:`.membership` switches to that result when the
change is applied.

Source: Raft thesis, chapter 4, and etcd-io/raft for the meaning of each change type.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import NamedTuple, TypeAlias

from ...protos import raftpb
from .quorum import NO_VOTERS, Joint

AnyChange: TypeAlias = raftpb.ConfChange | raftpb.ConfChangeV2


class ChangeRefused(Exception):
    """A configuration change or a stored configuration that violates an invariant."""


class Change(NamedTuple):
    """One step of a configuration change. A `node_id` of 0 marks a rejected step, a no-op."""

    type: int
    node_id: int


@dataclass(frozen=True, slots=True)
class Configuration:
    """The voters and learners of a cluster, including the state of a joint change.

    The configuration is empty until the member learns about its peers.
    """

    voters: Joint = NO_VOTERS
    learners: frozenset[int] = frozenset()
    """Invariant: no member is both voter and learner."""
    learners_next: frozenset[int] = frozenset()
    """Outgoing voters that become learners when the cluster leaves the joint configuration."""
    auto_leave: bool = False
    """Whether the leader leaves the joint configuration automatically. False unless joint."""

    @classmethod
    def from_conf_state(cls, state: raftpb.ConfState) -> Configuration:
        """Load a stored configuration, or raise :class:`ChangeRefused` if it is invalid."""
        return checked(
            cls(
                Joint.of(frozenset(state.voters), frozenset(state.voters_outgoing)),
                frozenset(state.learners),
                frozenset(state.learners_next),
                state.auto_leave,
            )
        )

    def to_conf_state(self) -> raftpb.ConfState:
        """Return the configuration as the ConfState that snapshots and the backend store."""
        return raftpb.ConfState(
            voters=sorted(self.voters.incoming.voters),
            voters_outgoing=sorted(self.voters.outgoing.voters),
            learners=sorted(self.learners),
            learners_next=sorted(self.learners_next),
            auto_leave=self.auto_leave,
        )

    @property
    def is_joint(self) -> bool:
        """Whether this is a joint configuration."""
        return self.voters.is_joint

    def members(self) -> frozenset[int]:
        """Return the incoming voters, the outgoing voters and the learners."""
        return self.voters.ids | self.learners

    def violation(self) -> str | None:
        """Describe the first violated invariant, or return None if all hold."""
        incoming, outgoing = self.voters.incoming.voters, self.voters.outgoing.voters
        if 0 in self.members():
            return "0 is not a valid id"
        if both := self.learners & self.voters.ids:
            return f"{min(both)} is in Learners and Voters"
        if stray := self.learners_next - outgoing:
            return f"{min(stray)} is in LearnersNext, but not in Voters[1]"
        if both := self.learners_next & incoming:
            return f"{min(both)} is in LearnersNext and Voters[0]"
        if self.auto_leave and not outgoing:
            return "AutoLeave must be false when not joint"
        if not incoming and self.members():
            return "no voters"
        return None


def checked(configuration: Configuration) -> Configuration:
    """Return `configuration`, or raise :class:`ChangeRefused` if it violates an invariant."""
    if violation := configuration.violation():
        raise ChangeRefused(violation)
    return configuration


def simple(configuration: Configuration, changes: Iterable[Change]) -> Configuration:
    """Apply changes that add or remove at most one voter in total, without joint consensus."""
    if configuration.is_joint:
        raise ChangeRefused("can't apply simple config change in joint config")
    after = _with(configuration, changes)
    if len(after.voters.incoming.voters ^ configuration.voters.incoming.voters) > 1:
        raise ChangeRefused("more than one voter changed without entering joint config")
    return checked(after)


def enter_joint(
    configuration: Configuration, changes: Iterable[Change], auto_leave: bool
) -> Configuration:
    """Apply `changes` and enter a joint configuration of the old and new voters."""
    if configuration.is_joint:
        raise ChangeRefused("config is already joint")
    before = configuration.voters.incoming.voters
    if not before:
        raise ChangeRefused("can't make a zero-voter config joint")
    joint = replace(configuration, voters=Joint.of(before, before), auto_leave=auto_leave)
    return checked(_with(joint, changes))


def leave_joint(configuration: Configuration) -> Configuration:
    """Leave the joint configuration: drop the outgoing voters and demote `learners_next`."""
    if not configuration.is_joint:
        raise ChangeRefused("can't leave a non-joint config")
    return checked(
        Configuration(
            Joint.of(configuration.voters.incoming.voters),
            configuration.learners | configuration.learners_next,
        )
    )


def _with(configuration: Configuration, changes: Iterable[Change]) -> Configuration:
    """Apply `changes` to `configuration`, with no limit on how many voters change."""
    for change in changes:
        if change.node_id != 0:
            configuration = _with_one(configuration, change)
    if not configuration.voters.incoming.voters:
        raise ChangeRefused("removed all voters")
    return configuration


def _with_one(configuration: Configuration, change: Change) -> Configuration:
    node = frozenset({change.node_id})
    match change.type:
        case raftpb.ConfChangeAddNode:
            return _moved(configuration, node, voters=node)
        case raftpb.ConfChangeAddLearnerNode if node <= configuration.voters.outgoing.voters:
            return _moved(configuration, node, learners_next=node)
        case raftpb.ConfChangeAddLearnerNode:
            return _moved(configuration, node, learners=node)
        case raftpb.ConfChangeRemoveNode:
            return _moved(configuration, node)
        case raftpb.ConfChangeUpdateNode:  # changes URLs, which Raft does not use
            return configuration
    raise ChangeRefused(f"unexpected conf type {change.type}")


def _moved(
    configuration: Configuration,
    node: frozenset[int],
    *,
    voters: frozenset[int] = frozenset(),
    learners: frozenset[int] = frozenset(),
    learners_next: frozenset[int] = frozenset(),
) -> Configuration:
    """Move `node` into the given sets, leaving the outgoing voters unchanged."""
    incoming, outgoing = configuration.voters.incoming.voters, configuration.voters.outgoing.voters
    return Configuration(
        Joint.of(incoming - node | voters, outgoing),
        configuration.learners - node | learners,
        configuration.learners_next - node | learners_next,
        configuration.auto_leave,
    )


def changes_of(change: AnyChange) -> tuple[Change, ...]:
    """Return the steps of a ConfChange or a ConfChangeV2."""
    singles = (change,) if isinstance(change, raftpb.ConfChange) else change.changes
    return tuple(Change(single.type, single.node_id) for single in singles)


def leaves_joint(change: AnyChange) -> bool:
    """Return whether `change` is the empty ConfChangeV2, which leaves a joint configuration."""
    return (
        isinstance(change, raftpb.ConfChangeV2)
        and not change.changes
        and change.transition == raftpb.ConfChangeTransitionAuto
    )


def enters_joint(change: AnyChange) -> bool:
    """Return whether `change` enters a joint configuration.

    That is the case if it has several steps or requests a joint transition. Several steps that
    change only one voter in total would not need joint consensus. But that depends on the
    configuration, and the proposer must know the outcome in advance.
    """
    return isinstance(change, raftpb.ConfChangeV2) and (
        len(change.changes) > 1 or change.transition != raftpb.ConfChangeTransitionAuto
    )


def is_rejected(change: AnyChange) -> bool:
    """Return whether the applier rejected every step of a change."""
    steps = changes_of(change)
    return bool(steps) and all(step.node_id == 0 for step in steps)


def changed(configuration: Configuration, change: AnyChange) -> Configuration:
    """Return the configuration after a committed change, or raise :class:`ChangeRefused`."""
    if leaves_joint(change):
        return leave_joint(configuration)
    if is_rejected(change):
        return configuration
    if isinstance(change, raftpb.ConfChangeV2) and enters_joint(change):
        explicit = change.transition == raftpb.ConfChangeTransitionJointExplicit
        return enter_joint(configuration, changes_of(change), auto_leave=not explicit)
    return simple(configuration, changes_of(change))


def decode_change(entry: raftpb.Entry) -> AnyChange:
    """Decode an EntryConfChange or EntryConfChangeV2 entry."""
    if entry.Type == raftpb.EntryConfChangeV2:
        return raftpb.ConfChangeV2.FromString(entry.Data)
    return raftpb.ConfChange.FromString(entry.Data)
