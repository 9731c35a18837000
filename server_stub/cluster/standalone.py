"""``--force-new-cluster``: recovery from permanent quorum loss as a single-member cluster.

The member keeps its data and the entries that it knows to be committed, discards the rest of its
log, and removes all other members. Acknowledged writes that never reached this member are lost.
The cluster ID stays the same, and the removed member IDs can never rejoin.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from ...protos import raftpb
from .membership import is_demotion, is_promotion, promoting, removing


class NotAMember(Exception):
    """The member was removed from its cluster, so its ID cannot form a new one."""


@dataclass(frozen=True, slots=True)
class Standalone:
    """A rewritten log that leaves its owner as the only member."""

    kept: list[raftpb.Entry]
    """The committed entries."""
    added: list[raftpb.Entry]
    """New committed entries that remove the other members one at a time."""
    hard_state: raftpb.HardState
    """The new hard state, which must be saved after the added entries."""


def standalone(
    own_id: int,
    conf_state: raftpb.ConfState,
    applied_index: int,
    entries: Sequence[raftpb.Entry],
    hard_state: raftpb.HardState,
) -> Standalone:
    """Rewrite the log so that ``own_id`` is the only member.

    Args:
        own_id: The ID of the surviving member.
        conf_state: The configuration at ``applied_index``.
        applied_index: The index of the last entry applied to the store.
        entries: The log, starting at or before the first unapplied entry.
        hard_state: The saved state. Its commit index may be lower than ``applied_index``.

    Raises:
        NotAMember: The log shows that ``own_id`` was removed.
    """
    commit = max(hard_state.commit, applied_index)
    voters, learners = set(conf_state.voters), set(conf_state.learners)
    kept: list[raftpb.Entry] = []
    for entry in entries:
        if entry.Index > commit:
            if voters != {own_id}:
                break
            commit = entry.Index  # a sole voter commits every entry that it saves
        kept.append(entry)
        if entry.Type == raftpb.EntryConfChange and entry.Index > applied_index:
            _apply_change(raftpb.ConfChange.FromString(entry.Data), voters, learners)
    if own_id not in voters | learners:
        raise NotAMember(f"cannot force a new cluster: member {own_id:x} has been removed")
    changes = [removing(other) for other in sorted(voters | learners) if other != own_id]
    if own_id in learners:  # promote first, because a cluster always needs a voter
        changes.insert(0, promoting(own_id))
    added = [
        raftpb.Entry(
            Type=raftpb.EntryConfChange,
            Term=hard_state.term,
            Index=commit + position,
            Data=change.SerializeToString(),
        )
        for position, change in enumerate(changes, start=1)
    ]
    state = raftpb.HardState(term=hard_state.term, vote=hard_state.vote, commit=commit + len(added))
    return Standalone(kept, added, state)


def _apply_change(change: raftpb.ConfChange, voters: set[int], learners: set[int]) -> None:
    """Apply a change to the sets. A change that is later rejected adds at most one extra ID."""
    if voters == {change.node_id} and (
        change.type == raftpb.ConfChangeRemoveNode or is_demotion(change)
    ):
        return  # rejected at apply time, because the last voter must stay
    if change.type == raftpb.ConfChangeRemoveNode:
        voters.discard(change.node_id)
        learners.discard(change.node_id)
    elif is_demotion(change):
        learners.update({change.node_id} & voters)
        voters.discard(change.node_id)
    elif change.type == raftpb.ConfChangeAddLearnerNode:
        learners.update({change.node_id} - voters)
    elif is_promotion(change):
        voters.update({change.node_id} & learners)
        learners.discard(change.node_id)
    elif change.type == raftpb.ConfChangeAddNode:
        voters.update({change.node_id} - learners)
