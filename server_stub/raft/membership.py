"""Configuration changes, which take effect when they are applied.

Three rules make that safe (etcd#7625):

1. The leader appends a change only after all earlier changes are applied (`pending_conf_index`).
2. A member does not campaign while a committed change is unapplied
   (`election.has_unapplied_change`).
3. A change is committed before it is applied, so a later change implies that a quorum has the
   earlier ones.
"""

from ...protos import raftpb
from . import replication
from .confchange import AnyChange, Configuration, changed, leaves_joint
from .log import Log
from .messages import NO_MEMBER, Message
from .node import Node, Role


def implied_commit(log: Log) -> int:
    """Return the commit index that the log's contents imply after a restart, or 0 if none.

    A second change in the log proves that the first was applied. Without this inference, a member
    that lost its commit index in a crash could campaign in a configuration that is two changes old.
    """
    changes = [
        entry.Index
        for entry in log.headers(max(log.applied + 1, log.first_index), log.last_index + 1)
        if entry.Type != raftpb.EntryNormal
    ]
    return changes[-2] if len(changes) > 1 else 0


def rejection_reason(node: Node, change: AnyChange) -> str | None:
    """Return why the leader cannot append `change` now, or None if it can."""
    if node.pending_conf_index > node.log.applied:
        return (
            f"an earlier membership change may be unapplied (pending index "
            f"{node.pending_conf_index}, applied index {node.log.applied})"
        )
    joint, leaves = node.configuration.is_joint, leaves_joint(change)
    if joint and not leaves:
        return "the cluster must leave its joint configuration first"
    if leaves and not joint:
        return "the cluster is not in a joint configuration"
    return None


def append_change(node: Node, data: bytes, type_: int) -> None:
    """Append a change to the leader's log, and block further changes until it is applied."""
    replication.append_entry(node, data, type_)
    node.pending_conf_index = node.log.last_index


def apply_change(node: Node, change: AnyChange) -> None:
    """Switch to the configuration that results from `change`."""
    switch(node, changed(node.configuration, change))


def switch(node: Node, configuration: Configuration) -> None:
    """Activate `configuration`, and update the leader's state to match."""
    node.configuration = configuration
    node.members = configuration.members()
    if node.role is not Role.LEADER:
        return
    _update_progress(node)
    if node.id not in configuration.voters and node.config.step_down_on_removal:
        node.become_follower(node.term, NO_MEMBER)
        return
    if node.transferee not in configuration.voters:
        node.transferee = NO_MEMBER
    if not replication.maybe_commit(node):  # a smaller quorum may already have more entries
        node.wants_appends = True  # for the new members


def _update_progress(node: Node) -> None:
    """Add and remove Progress records. Remaining members keep theirs, even when promoted."""
    for member in [member for member in node.progress if member not in node.members]:
        del node.progress[member]
    for member in sorted(node.members):
        progress = node.progress.get(member)
        if progress is None:
            next_index = max(node.log.last_index, 1)
            progress = node.new_progress(member, match=0, next_index=next_index)
            # Otherwise the next quorum check could depose the leader before the member responds.
            progress.recent_active = True
            node.progress[member] = progress
        progress.is_learner = member in node.configuration.learners


def on_applied(node: Node, index: int) -> None:
    """Record the applied index. With `auto_leave`, the leader leaves the joint configuration."""
    log = node.log
    log.applied = max(log.applied, index)
    if (
        node.configuration.auto_leave
        and node.role is Role.LEADER
        and log.applied >= node.pending_conf_index
    ):
        append_change(node, b"", raftpb.EntryConfChangeV2)


def on_snapshot(node: Node, message: Message) -> None:
    """Restore from a snapshot, unless the log already covers it or it excludes this member."""
    response = Message(raftpb.MsgAppResp, message.sender, node.id, node.term)
    snapshot = message.snapshot
    if snapshot is None:
        node.invalid_messages += 1
        return
    response.index = node.log.last_index if _restore(node, snapshot) else node.log.committed
    node.send_after_save(response)


def _restore(node: Node, snapshot: raftpb.Snapshot) -> bool:
    log, metadata = node.log, snapshot.metadata
    if metadata.index <= log.committed:
        return False
    configuration = Configuration.from_conf_state(metadata.conf_state)
    if node.id not in configuration.members():
        return False
    if log.matches(metadata.index, metadata.term):
        log.commit_to(metadata.index)
        return False
    log.restore(snapshot)
    switch(node, configuration)
    return True
