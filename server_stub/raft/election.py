"""Leader election and leadership transfer (paper 5.2, 5.4.1; thesis 3.10, 4.2.3, 9.6).

Pre-vote checks that an election can be won before the term is incremented. With check-quorum, a
leader without an active quorum steps down, and in return members that hear from a leader ignore
vote requests. It takes both to keep a partitioned member from disrupting the cluster when it
rejoins.

A candidate counts its own vote, and sends its vote requests, only after the vote is durable (see
`Node.send_after_save`). A leader's term is therefore always durable.
"""

from enum import Enum

from ...protos import raftpb
from . import replication
from .messages import CAMPAIGN_TRANSFER, NO_MEMBER, Message
from .node import Node, Role
from .quorum import Vote


class Campaign(Enum):
    """The type of a campaign."""

    PRE_VOTE = "pre-vote"
    ELECTION = "election"
    TRANSFER = "transfer"
    """An election requested by the leader. It skips pre-vote and overrides the leader's lease."""


# Campaigning.


def is_promotable(node: Node) -> bool:
    """Return whether this member can become leader: it is a voter with no pending snapshot."""
    return node.id in node.configuration.voters and node.log.snapshot is None


def has_unapplied_change(node: Node) -> bool:
    """Return whether a configuration change is committed but not yet applied.

    Campaigning in that state is unsafe, because a quorum of the old configuration may not be a
    quorum of the current one. See the three rules in :mod:`.membership` (etcd#7625).
    """
    log = node.log
    return any(
        entry.Type != raftpb.EntryNormal
        for entry in log.headers(log.applied + 1, log.committed + 1)
    )


def hup(node: Node, campaign: Campaign) -> None:
    """Start a campaign, unless this member is already the leader or may not campaign now."""
    if node.role is Role.LEADER or not is_promotable(node) or has_unapplied_change(node):
        return
    if campaign is Campaign.PRE_VOTE:
        _become_pre_candidate(node)
    else:
        _become_candidate(node, campaign)


def start(node: Node) -> None:
    """Start an election, with a pre-vote if configured."""
    hup(node, Campaign.PRE_VOTE if node.config.pre_vote else Campaign.ELECTION)


def _become_pre_candidate(node: Node) -> None:
    """Request pre-votes for the next term, without incrementing the current one."""
    node.votes.clear()
    node.leader = NO_MEMBER
    node.role = Role.PRE_CANDIDATE
    for message in _requests(node, raftpb.MsgPreVote, node.term + 1):
        node.send(message)
    _count(node, node.id, True)


def _become_candidate(node: Node, campaign: Campaign) -> None:
    """Increment the term and vote for this member. The vote counts once it is durable."""
    node.reset(node.term + 1)
    node.vote = node.id
    node.role = Role.CANDIDATE
    context = CAMPAIGN_TRANSFER if campaign is Campaign.TRANSFER else b""
    for message in _requests(node, raftpb.MsgVote, node.term, context):
        node.send_after_save(message)


def _requests(node: Node, type_: int, term: int, context: bytes = b"") -> list[Message]:
    log = node.log
    return [
        Message(
            type_,
            voter,
            node.id,
            term,
            index=log.last_index,
            log_term=log.last_term,
            context=context,
        )
        for voter in node.configuration.voters
        if voter != node.id
    ]


def count_own_vote(node: Node) -> None:
    """Count the candidate's own vote, now that it is durable."""
    if node.id not in node.votes:
        _count(node, node.id, True)


def on_vote_response(node: Node, message: Message) -> None:
    """Count a response if it belongs to the current campaign."""
    if message.type == raftpb.MsgVoteResp:
        current = node.role is Role.CANDIDATE
    else:
        expected_term = node.term if message.reject else node.term + 1
        current = node.role is Role.PRE_CANDIDATE and message.term == expected_term
    if current:
        _count(node, message.sender, not message.reject)


def _count(node: Node, voter: int, granted: bool) -> None:
    """Record a member's first vote and act on the tally, which excludes learners."""
    node.votes.setdefault(voter, granted)
    result = node.configuration.voters.vote_result(node.votes)
    if result is Vote.LOST:
        node.become_follower(node.term, NO_MEMBER)
    elif result is Vote.WON and node.role is Role.PRE_CANDIDATE:
        _become_candidate(node, Campaign.ELECTION)
    elif result is Vote.WON:
        _become_leader(node)


def _become_leader(node: Node) -> None:
    """Become leader, and append an empty entry to establish the commit index (paper 8)."""
    node.reset(node.term)
    node.role = Role.LEADER
    node.leader = node.id
    last_index = node.log.last_index
    for member in sorted(node.members):
        node.progress[member] = node.new_progress(member, match=0, next_index=last_index + 1)
    own = node.progress.get(node.id)
    if own is not None:
        own.match = node.log.saved
        own.recent_active = True
        own.become_replicate()
    # Any unapplied entry could be a configuration change, so block new changes until then.
    node.pending_conf_index = last_index
    replication.append_entry(node, b"")


# Voting.


def on_vote_request(node: Node, message: Message) -> None:
    """Respond to a vote or pre-vote request.

    Learners vote too, because a learner may not know yet that it was promoted (etcd#10998).
    """
    pre_vote = message.type == raftpb.MsgPreVote
    can_vote = (
        node.vote == message.sender
        or (node.vote == NO_MEMBER and node.leader == NO_MEMBER)
        or (pre_vote and message.term > node.term)
    )
    granted = can_vote and node.log.is_up_to_date(message.index, message.log_term)
    if granted and not pre_vote:
        node.vote = message.sender
        node.election_elapsed = 0
    type_ = raftpb.MsgPreVoteResp if pre_vote else raftpb.MsgVoteResp
    term = message.term if granted else node.term
    node.send_after_save(Message(type_, message.sender, node.id, term, reject=not granted))


# Terms.


def on_higher_term(node: Node, message: Message) -> bool:
    """Handle a message's higher term, and return whether to process the message."""
    type_ = message.type
    if type_ in (raftpb.MsgVote, raftpb.MsgPreVote):
        if _in_lease(node) and message.context != CAMPAIGN_TRANSFER:
            return False
        if type_ == raftpb.MsgPreVote:
            return True
    elif type_ == raftpb.MsgPreVoteResp and not message.reject:
        return True  # a granted pre-vote carries a term that has not started yet
    from_leader = type_ in (raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap)
    node.become_follower(message.term, message.sender if from_leader else NO_MEMBER)
    return True


def _in_lease(node: Node) -> bool:
    """Return whether the leader's lease makes this member ignore vote requests (thesis 4.2.3)."""
    return (
        node.config.check_quorum
        and node.leader != NO_MEMBER
        and node.election_elapsed < node.config.election_ticks
    )


def on_lower_term(node: Node, message: Message) -> None:
    """Respond to a message from an earlier term if its sender could otherwise get stuck."""
    type_ = message.type
    if type_ in (raftpb.MsgApp, raftpb.MsgHeartbeat):
        if node.config.check_quorum or node.config.pre_vote:
            # The leader cannot learn this member's higher term from a vote request. With
            # check-quorum the request is ignored, and with pre-vote it is never sent.
            node.send_after_save(Message(raftpb.MsgAppResp, message.sender, node.id, node.term))
    elif type_ == raftpb.MsgPreVote:
        # Without a rejection, two members that need each other's votes could deadlock (etcd#8501).
        node.send_after_save(
            Message(raftpb.MsgPreVoteResp, message.sender, node.id, node.term, reject=True)
        )


# Ticks.


def tick(node: Node) -> None:
    """Advance the election timer of a follower or candidate."""
    node.election_elapsed += 1
    if node.election_elapsed >= node.election_timeout and is_promotable(node):
        node.election_elapsed = 0
        start(node)


def tick_leader(node: Node) -> None:
    """Advance the leader's timers, which drive heartbeats and the quorum check."""
    node.heartbeat_elapsed += 1
    node.election_elapsed += 1
    if node.election_elapsed >= node.config.election_ticks:
        node.election_elapsed = 0
        node.transferee = NO_MEMBER  # the transfer has timed out
        if node.config.check_quorum and not _has_active_quorum(node):
            node.become_follower(node.term, NO_MEMBER)
            return
    if node.heartbeat_elapsed >= node.config.heartbeat_ticks:
        node.heartbeat_elapsed = 0
        node.wants_heartbeats = True


def _has_active_quorum(node: Node) -> bool:
    """Return whether a quorum was active since the last check, and reset the activity flags."""
    active = {}
    for member, progress in node.progress.items():
        active[member] = progress.recent_active or member == node.id
        progress.recent_active = False
    return node.configuration.voters.vote_result(active) is Vote.WON


def transfer(node: Node, target: int) -> None:
    """Transfer leadership to `target` once its log is up to date (thesis 3.10)."""
    progress = node.progress.get(target)
    if progress is None or progress.is_learner or target == node.transferee:
        return
    # A new request aborts the previous one, even if it names the leader.
    node.transferee = NO_MEMBER
    if target == node.id:
        return
    node.election_elapsed = 0
    node.transferee = target
    if progress.match == node.log.last_index:
        replication.send_timeout_now(node, target)
    else:
        replication.send_append(node, target, progress, even_if_empty=True)
