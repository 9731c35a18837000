"""Proposals, which the leader appends and followers forward to the leader."""

from collections.abc import Iterator, Sequence

from ...protos import raftpb
from . import membership, replication
from .confchange import AnyChange, decode_change
from .messages import NO_MEMBER, Message
from .node import Node, ProposalDropped, Role


def propose(node: Node, data: bytes) -> None:
    """Append a normal entry, or forward it to the leader."""
    if node.role is not Role.LEADER:
        _queue_for_leader(node, raftpb.Entry(Data=data))
        return
    _admit(node, len(data))
    replication.append_entry(node, data)


def propose_change(node: Node, change: AnyChange) -> None:
    """Append a configuration change, or forward it to the leader."""
    version_1 = isinstance(change, raftpb.ConfChange)
    type_ = raftpb.EntryConfChange if version_1 else raftpb.EntryConfChangeV2
    data = change.SerializeToString()
    if node.role is not Role.LEADER:
        _queue_for_leader(node, raftpb.Entry(Type=type_, Data=data))
        return
    _admit(node, len(data))
    if reason := membership.rejection_reason(node, change):
        raise ProposalDropped(reason)
    membership.append_change(node, data, type_)


def on_proposals(node: Node, message: Message) -> None:
    """Handle forwarded proposals. A dropped proposal is not reported, so its proposer times out."""
    if node.role is not Role.LEADER:
        if node.leader in (NO_MEMBER, message.sender):
            node.dropped += len(message.entries)
        else:  # no longer the leader, but the new leader is known
            _forward(node, message.entries)
        return
    for entry in message.entries:
        try:
            if entry.Type == raftpb.EntryNormal:
                propose(node, entry.Data)
            else:
                propose_change(node, decode_change(entry))
        except ProposalDropped:
            node.dropped += 1


def flush(node: Node) -> None:
    """Forward the queued proposals to the leader in batches."""
    entries, node.forwards = node.forwards, []
    if node.leader not in (NO_MEMBER, node.id):
        _forward(node, entries)


def _queue_for_leader(node: Node, entry: raftpb.Entry) -> None:
    if node.leader == NO_MEMBER:
        raise ProposalDropped("there is no leader")
    node.forwards.append(entry)


def _forward(node: Node, entries: Sequence[raftpb.Entry]) -> None:
    """Send entries to the leader in messages of at most `max_message_bytes`.

    Many proposals can queue up while there is no leader, and the transport would drop an oversized
    message entirely.
    """
    for batch in _batches(entries, node.config.max_message_bytes):
        node.send(Message(raftpb.MsgProp, node.leader, node.id, entries=batch))


def _batches(entries: Sequence[raftpb.Entry], max_bytes: int) -> Iterator[list[raftpb.Entry]]:
    """Yield the entries in order, in batches of up to `max_bytes`. A larger entry goes alone."""
    batch: list[raftpb.Entry] = []
    size = 0
    for entry in entries:
        if batch and size + len(entry.Data) > max_bytes:
            yield batch
            batch, size = [], 0
        batch.append(entry)
        size += len(entry.Data)
    if batch:
        yield batch


def _admit(node: Node, size: int) -> None:
    """Raise :class:`ProposalDropped` if the leader cannot accept `size` bytes of payload now."""
    if node.id not in node.progress:
        raise ProposalDropped("this leader is no longer a member")
    if node.transferee != NO_MEMBER:
        raise ProposalDropped("leadership is being transferred")
    log = node.log
    uncommitted = log.size(log.committed + 1, log.last_index + 1)
    if size and uncommitted and uncommitted + size > node.config.max_uncommitted_bytes:
        raise ProposalDropped(f"{uncommitted} bytes of proposals are uncommitted")
