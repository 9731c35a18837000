"""Planted bugs in elections, in their persistent state, and in linearizable reads."""

from typing import Any

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft import core, election, reads
from etcd_pinwheel.server_stub.raft.log import Log
from etcd_pinwheel.server_stub.raft.messages import NO_MEMBER, Message
from etcd_pinwheel.server_stub.raft.node import Node, ReadState, Role
from etcd_pinwheel.server_stub.services.reads import ReadQueue
from etcd_pinwheel.server_stub.storage.wal import Wal

from .patching import Patch


def term_and_vote_not_saved(patch: Patch) -> None:
    """Only entries are persisted, so a restart loses the term and the vote (PySyncObj#84)."""
    save = Wal.save
    patch(Wal, "save", lambda wal, state, entries=(): save(wal, None, entries))


def vote_saved_after_term(patch: Patch) -> None:
    """The term is persisted first, and the vote only with the next write (hashicorp/raft#661)."""
    save = Wal.save

    def save_term(wal: Wal, state: Any, entries: Any = ()) -> None:
        if state is not None and state.term != wal._state.term:
            state = raftpb.HardState(term=state.term, commit=state.commit)
        save(wal, state, entries)

    patch(Wal, "save", save_term)


def vote_forgotten_on_stepping_down(patch: Patch) -> None:
    """A member that steps down can vote again in the same term (redpanda#14, #19)."""
    become = Node.become_follower

    def forget(node: Node, term: int, leader: int) -> None:
        become(node, term, leader)
        node.vote = NO_MEMBER

    patch(Node, "become_follower", forget)


def votes_twice(patch: Patch) -> None:
    """A member votes for every candidate, even twice in one term."""
    asked = election.on_vote_request

    def vote(node: Node, message: Message) -> None:
        if message.type == raftpb.MsgVote and node.role is Role.FOLLOWER:
            node.vote = NO_MEMBER
        asked(node, message)

    patch(election, "on_vote_request", vote)


def delayed_vote_counted_twice(patch: Patch) -> None:
    """A candidate counts responses instead of voters (akka-raft#50)."""
    count = election._count

    def count_answers(node: Node, voter: int, granted: bool) -> None:
        if granted and node.votes.get(voter):
            others = [each for each in node.configuration.voters if each not in node.votes]
            voter = others[0] if others else voter
        count(node, voter, granted)

    patch(election, "_count", count_answers)


def votes_for_shorter_logs(patch: Patch) -> None:
    """A member votes for a candidate whose log is less up to date than its own."""
    patch(Log, "is_up_to_date", lambda log, index, term: True)


def votes_before_saving(patch: Patch) -> None:
    """A vote is sent before it is persisted."""
    hold = Node.send_after_save

    def send(node: Node, message: Message) -> None:
        (Node.send if message.type == raftpb.MsgVoteResp else hold)(node, message)

    patch(Node, "send_after_save", send)


def learners_campaign(patch: Patch) -> None:
    """A non-voter becomes a candidate (hashicorp/raft#483)."""

    def is_promotable(node: Node) -> bool:
        return node.id in node.configuration.members() and node.log.snapshot is None

    patch(election, "is_promotable", is_promotable)


def promoted_learner_refuses_to_vote(patch: Patch) -> None:
    """A learner that has not yet learned of its promotion does not vote (etcd#10998)."""
    asked = election.on_vote_request

    def ignore(node: Node, message: Message) -> None:
        if node.id not in node.configuration.learners:
            asked(node, message)

    patch(election, "on_vote_request", ignore)


def low_term_pre_vote_ignored(patch: Patch) -> None:
    """Pre-votes from a lower term, and stale leaders, get no response (etcd#8501)."""
    patch(election, "on_lower_term", lambda node, message: None)


def transfers_to_learners(patch: Patch) -> None:
    """Leadership is transferred to a learner."""
    transfer = election.transfer

    def transfer_to_any_member(node: Node, target: int) -> None:
        progress = node.progress.get(target)
        was, learner = progress, progress is not None and progress.is_learner
        if was is not None and learner:
            was.is_learner = False
        transfer(node, target)
        if was is not None and learner:
            was.is_learner = True

    patch(election, "transfer", transfer_to_any_member)


def reads_before_first_commit_of_term(patch: Patch) -> None:
    """A new leader serves a read index before it has committed in its term (etcd#7331)."""

    def request(node: Node, sender: int, context: bytes) -> None:
        if node.is_sole_voter:
            reads.respond(node, sender, context, node.log.committed)
            return
        node.pending_reads.append(
            reads.PendingRead(node.round + 1, sender, context, node.log.committed)
        )
        node.wants_round = True

    patch(reads, "request", request)


def reads_without_a_quorum(patch: Patch) -> None:
    """A leader serves a read index without confirming its leadership (Redis-Raft)."""

    def request(node: Node, sender: int, context: bytes) -> None:
        reads.respond(node, sender, context, node.log.committed)

    patch(reads, "request", request)


def reads_at_followers(patch: Patch) -> None:
    """A follower uses its own commit index as the read index."""

    def read_index(raft: core.Raft, context: bytes) -> None:
        raft.read_states.append(ReadState(raft.commit_index, context))

    patch(core.Raft, "read_index", read_index)


def repeated_read_index_with_the_old_id(patch: Patch) -> None:
    """A late read index response is accepted for the retried request (etcd#20418)."""
    new_request = ReadQueue._new_request

    def same_id(queue: ReadQueue[Any], now: float) -> bytes:
        if queue._positions:
            queue._next_id -= 1
        return new_request(queue, now)

    patch(ReadQueue, "_new_request", same_id)
