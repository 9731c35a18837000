"""ReadIndex: linearizable reads without a log entry (thesis 6.4).

The leader records its commit index, and returns it once a quorum has acknowledged a later
heartbeat. That proves that there was no newer leader at the time of the request.

All requests that arrive between two heartbeat rounds share the next round, and acknowledging a
round also confirms all earlier rounds. The leader numbers the rounds itself, so a retried request
cannot be confused with the original (etcd#20418).
"""

from ...protos import raftpb
from .messages import NO_MEMBER, Message
from .node import Node, PendingRead, ReadState, Role
from .progress import Progress


def read_index(node: Node, context: bytes) -> None:
    """Request a read index for this member."""
    if node.role is Role.LEADER:
        request(node, node.id, context)
    elif node.leader != NO_MEMBER:
        node.send(Message(raftpb.MsgReadIndex, node.leader, node.id, context=context))


def request(node: Node, sender: int, context: bytes) -> None:
    """Handle a request on the leader, responding immediately or after a heartbeat round."""
    if not node.committed_in_term:
        # A new leader does not know the commit index yet (etcd#7331). Even a sole voter may have
        # lost its commit index in a crash.
        node.waiting_reads.append((sender, context))
    elif node.is_sole_voter or (node.config.lease_reads and node.transferee == NO_MEMBER):
        respond(node, sender, context, node.log.committed)
    else:
        read = PendingRead(node.round + 1, sender, context, node.log.committed)
        node.pending_reads.append(read)
        node.wants_round = True


def release_waiting(node: Node) -> None:
    """Handle the requests that waited for the first commit of the term."""
    waiting, node.waiting_reads = node.waiting_reads, []
    for sender, context in waiting:
        request(node, sender, context)


def respond(node: Node, sender: int, context: bytes, index: int) -> None:
    """Deliver the read index to the member that requested it."""
    if sender == node.id:
        node.read_states.append(ReadState(index, context))
    else:
        node.send(
            Message(
                raftpb.MsgReadIndexResp, sender, node.id, node.term, index=index, context=context
            )
        )


def next_context(node: Node) -> bytes:
    """Return the next heartbeat context: the latest round, or empty if no read is pending."""
    if node.wants_round:
        node.wants_round = False
        node.round += 1
    return node.round.to_bytes(8, "big") if node.pending_reads else b""


def confirm(node: Node, progress: Progress, context: bytes) -> None:
    """Record that a member acknowledged the round in `context`, and release confirmed reads."""
    progress.read_position = max(progress.read_position, int.from_bytes(context, "big"))
    pending = node.pending_reads
    if not pending:
        return
    members = node.progress

    def acknowledged_round(member: int) -> int:
        return node.round if member == node.id else members[member].read_position

    confirmed = node.configuration.voters.committed_index(acknowledged_round)
    while pending and pending[0].round <= confirmed:
        read = pending.popleft()
        respond(node, read.sender, read.context, read.index)
