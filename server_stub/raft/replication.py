"""Log replication (paper 5.3)."""

from ...protos import raftpb
from . import reads
from .messages import Message
from .node import Node
from .progress import Progress, ProgressState

# Leader: sending.


def append_entry(node: Node, data: bytes, type_: int = raftpb.EntryNormal) -> None:
    """Append an entry to the leader's log. The next flush replicates it."""
    entry = raftpb.Entry(Term=node.term, Index=node.log.last_index + 1, Data=data)
    if type_ != raftpb.EntryNormal:
        entry.Type = type_  # type: ignore[assignment]  # an int where the stub has an enum
    node.log.extend((entry,))
    node.wants_appends = True


def flush(node: Node) -> None:
    """Send the pending appends and heartbeats, batching new entries."""
    if node.wants_appends:
        node.wants_appends = False
        committed = node.log.committed
        for member, progress in node.progress.items():
            if member != node.id:
                has_new_commit = progress.can_bump_commit(committed)
                send_append(node, member, progress, even_if_empty=has_new_commit)
                send_appends(node, member, progress)
    if node.wants_heartbeats or node.wants_round:
        node.wants_heartbeats = False
        send_heartbeats(node)


def send_heartbeats(node: Node) -> None:
    """Send a heartbeat to every member, capping the commit index at the member's match index."""
    context = reads.next_context(node)
    for member, progress in node.progress.items():
        if member != node.id:
            commit = min(progress.match, node.log.committed)
            progress.sent_commit = max(progress.sent_commit, commit)
            node.send(
                Message(
                    raftpb.MsgHeartbeat,
                    member,
                    node.id,
                    node.term,
                    commit=commit,
                    context=context,
                )
            )


def send_appends(node: Node, member: int, progress: Progress) -> None:
    """Send entries until the log ends or the window is full."""
    last_index = node.log.last_index
    while progress.next <= last_index and send_append(node, member, progress, even_if_empty=False):
        pass


def send_append(node: Node, member: int, progress: Progress, *, even_if_empty: bool) -> bool:
    """Send one append, or a snapshot if the entries are compacted. Return whether it was sent."""
    if progress.is_paused:
        return False
    log, low = node.log, progress.next
    term = log.term(low - 1)
    if term is None:
        return send_snapshot(node, member, progress)
    window_full = progress.state is ProgressState.REPLICATE and progress.inflights.full
    entries = (
        ()
        if window_full or low > log.last_index
        else log.slice(low, log.last_index + 1, node.config.max_message_bytes)
    )
    if not entries and not even_if_empty:
        return False
    node.send(
        Message(
            raftpb.MsgApp,
            member,
            node.id,
            node.term,
            log_term=term,
            index=low - 1,
            entries=entries,
            commit=log.committed,
        )
    )
    progress.sent(len(entries), log.size(low, low + len(entries)))
    progress.sent_commit = log.committed
    return True


def send_snapshot(node: Node, member: int, progress: Progress) -> bool:
    """Send a snapshot if the member is active and one is available. Return whether it was sent."""
    if not progress.recent_active:
        return False
    snapshot = node.snapshot()
    if snapshot is None or snapshot.metadata.index + 1 < node.log.first_index:
        return False
    progress.become_snapshot(snapshot.metadata.index)
    node.send(Message(raftpb.MsgSnap, member, node.id, node.term, snapshot=snapshot))
    return True


# Leader: responses.


def on_append_response(node: Node, message: Message) -> None:
    """Process a response to an append or a snapshot."""
    progress = node.progress[message.sender]
    progress.mark_active(node.ticks)
    if message.index > node.log.last_index:
        node.invalid_messages += 1  # the leader never sent this entry
    elif message.reject:
        _on_rejection(node, progress, message)
    elif progress.acknowledged(message.index) or (
        progress.match == message.index and progress.state is ProgressState.PROBE
    ):
        _on_acknowledgement(node, progress, message.sender, message.index)


def _on_rejection(node: Node, progress: Progress, message: Message) -> None:
    """Retry at the last index where the logs can match, probing once per term (paper 5.3)."""
    hint = message.reject_hint
    if message.log_term:
        hint, _ = node.log.find_conflict_by_term(hint, message.log_term)
    if progress.rejected(message.index, hint):
        if progress.state is ProgressState.REPLICATE:
            progress.become_probe()
        send_append(node, message.sender, progress, even_if_empty=True)


def _on_acknowledgement(node: Node, progress: Progress, member: int, index: int) -> None:
    log = node.log
    if progress.state is ProgressState.REPLICATE:
        progress.inflights.free_to(index)
    elif progress.state is ProgressState.PROBE or progress.match + 1 >= log.first_index:
        # The member may have installed an older snapshot than the pending one (etcd#10308).
        progress.become_replicate()
    if not maybe_commit(node, progress) and progress.can_bump_commit(log.committed):
        send_append(node, member, progress, even_if_empty=True)
    send_appends(node, member, progress)
    if member == node.transferee and progress.match == log.last_index:
        send_timeout_now(node, member)


def send_timeout_now(node: Node, member: int) -> None:
    """Tell an up-to-date member to start an election immediately (thesis 3.10)."""
    node.send(Message(raftpb.MsgTimeoutNow, member, node.id, node.term))


def acknowledge_own(node: Node) -> None:
    """Count the leader's own entries toward the quorum once they are durable (etcd#14370)."""
    progress = node.progress.get(node.id)
    if progress is not None and progress.acknowledged(node.log.saved):
        maybe_commit(node, progress)


def maybe_commit(node: Node, advanced: Progress | None = None) -> bool:
    """Commit the entries that a quorum has saved, if the last is from this term (paper 5.4.2).

    Return whether the commit index advanced. If only one Progress has changed since the last call,
    pass it as ``advanced``.
    """
    log, members = node.log, node.progress
    if advanced is not None and advanced.match <= log.committed:
        return False
    index = node.configuration.voters.committed_index(lambda member: members[member].match)
    if index <= log.committed or log.term(index) != node.term:
        return False
    log.commit_to(index)
    node.wants_appends = True
    if node.waiting_reads:
        reads.release_waiting(node)
    return True


def on_heartbeat_response(node: Node, message: Message) -> None:
    """Mark the member active, and send an append if it is behind or in PROBE."""
    progress = node.progress[message.sender]
    progress.mark_active(node.ticks)
    progress.paused = False
    if progress.match < node.log.last_index or progress.state is ProgressState.PROBE:
        # If the window is full, this append is empty. If every in-flight append was lost, the
        # member rejects it, which restarts replication.
        send_append(node, message.sender, progress, even_if_empty=True)
    if message.context:
        reads.confirm(node, progress, message.context)


def on_unreachable(progress: Progress) -> None:
    """Fall back to PROBE, because an append was probably lost."""
    if progress.state is ProgressState.REPLICATE:
        progress.become_probe()


def on_snapshot_status(progress: Progress, ok: bool) -> None:
    """Resume probing after the snapshot if it was delivered, or at the match index if not.

    The next append waits for the snapshot's acknowledgment or for a heartbeat response.
    """
    if progress.state is ProgressState.SNAPSHOT:
        if not ok:
            progress.pending_snapshot = 0
        progress.become_probe()
        progress.paused = True


# Follower.


def on_append(node: Node, message: Message) -> None:
    """Accept an append that matches the log, or reject it with a hint for the next probe."""
    log, previous, entries = node.log, message.index, message.entries
    if entries and entries[-1].Index != previous + len(entries):
        node.invalid_messages += 1
        return
    response = Message(raftpb.MsgAppResp, message.sender, node.id, node.term)
    if previous < log.committed:
        response.index = log.committed
    elif log.append((previous, message.log_term), entries):
        response.index = previous + len(entries)
        log.commit_to(min(message.commit, response.index))
    else:
        response.index, response.reject = previous, True
        response.reject_hint, response.log_term = log.find_conflict_by_term(
            previous, message.log_term
        )
    node.send_after_save(response)


def on_heartbeat(node: Node, message: Message) -> None:
    """Advance the commit index and respond, or raise :class:`LogLost` if the log is too short."""
    node.log.commit_to(message.commit)
    node.send(
        Message(
            raftpb.MsgHeartbeatResp,
            message.sender,
            node.id,
            node.term,
            context=message.context,
        )
    )
