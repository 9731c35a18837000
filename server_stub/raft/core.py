"""The Raft state machine of one member.

The driver feeds it ticks, messages and proposals. After each input, the driver:

1. Sends the result of :meth:`Raft.messages`.
2. Persists the result of :meth:`Raft.ready`, unless a save is in progress. It then calls
   :meth:`Raft.saved` and sends :meth:`Raft.messages` again.
3. Applies the result of :meth:`Raft.committed` in order. It calls :meth:`Raft.apply_change` for
   each configuration change, and :meth:`Raft.applied` for all entries.
"""

from collections.abc import Callable

from ...protos import raftpb
from . import election, invariants, membership, proposals, reads, replication
from .confchange import AnyChange, Configuration
from .config import Config
from .log import Log, LogLost
from .messages import LOCAL, NO_MEMBER, RESPONSES, Message
from .node import Node, ProposalDropped, ReadState, Ready, Role

__all__ = ["LogLost", "ProposalDropped", "Raft", "ReadState", "Ready", "Role"]

_WITHOUT_TERM = frozenset({raftpb.MsgProp, raftpb.MsgReadIndex, raftpb.MsgTransferLeader})
"""Requests to the leader that carry no term, because they are valid in any term."""


class Raft(Node):
    """One member's Raft state machine.

    Besides the properties, callers may read ``id``, ``term``, ``vote``, ``role``, ``leader`` (0 if
    unknown), ``log``, ``configuration``, ``progress`` (only on the leader), ``transferee``,
    ``invalid_messages`` and ``dropped``. :class:`.node.Node` describes them.
    """

    def __init__(
        self,
        config: Config,
        log: Log,
        hard_state: raftpb.HardState,
        conf_state: raftpb.ConfState,
        random: Callable[[int], int],
        snapshot: Callable[[], raftpb.Snapshot | None] = lambda: None,
    ) -> None:
        """Start as a follower from persisted state.

        `conf_state` is the configuration as of ``log.applied``. ``random(n)`` returns an integer in
        [0, n). ``snapshot()`` returns the snapshot for a member that needs compacted entries, or
        None if none is available yet. Raft reads only the snapshot's metadata.

        Raises:
            LogLost: The log is missing committed entries.
            ChangeRefused: `conf_state` violates an invariant.
        """
        configuration = Configuration.from_conf_state(conf_state)
        super().__init__(config, log, hard_state, configuration, random, snapshot)
        log.resume(max(hard_state.commit, membership.implied_commit(log)))
        self._saving: Ready | None = None
        self._messages_of_save: list[Message] = []
        self._saved_state: tuple[int, int] = (self.term, self.vote)
        self._saved_commit: int = hard_state.commit
        self._may_save_commit = False
        """Whether a commit index change alone may trigger a save, which happens once per tick."""

    # Inputs.

    def tick(self) -> None:
        """Advance the clock by one tick."""
        self.ticks += 1
        self._may_save_commit = True
        if self.role is Role.LEADER:
            election.tick_leader(self)
        else:
            election.tick(self)

    def step(self, message: Message) -> None:
        """Process a message from a peer. An invalid message is counted and ignored.

        Raises:
            LogLost: The log is missing entries that this member acknowledged to the leader.
        """
        if self._is_invalid(message):
            self.invalid_messages += 1
            return
        if message.term > self.term:
            if not election.on_higher_term(self, message):
                return
        elif message.term < self.term and message.type not in _WITHOUT_TERM:
            election.on_lower_term(self, message)
            return
        if self.role is Role.LEADER:
            self._step_leader(message)
        else:
            self._step_follower(message)

    def _is_invalid(self, message: Message) -> bool:
        """Return whether no correct peer could have sent `message` to this member."""
        type_ = message.type
        return (
            type_ in LOCAL
            or message.to != self.id
            or (type_ in RESPONSES and message.sender not in self.members)
            or (message.term == 0 and type_ not in _WITHOUT_TERM)
        )

    def _step_leader(self, message: Message) -> None:
        match message.type:
            case raftpb.MsgAppResp:
                replication.on_append_response(self, message)
            case raftpb.MsgHeartbeatResp:
                replication.on_heartbeat_response(self, message)
            case raftpb.MsgProp:
                proposals.on_proposals(self, message)
            case raftpb.MsgReadIndex:
                reads.request(self, message.sender, message.context)
            case raftpb.MsgVote | raftpb.MsgPreVote:
                election.on_vote_request(self, message)
            case raftpb.MsgTransferLeader:
                election.transfer(self, message.vote)
            case raftpb.MsgApp | raftpb.MsgHeartbeat | raftpb.MsgSnap:
                self.invalid_messages += 1  # a term has one leader

    def _step_follower(self, message: Message) -> None:
        match message.type:
            case raftpb.MsgApp:
                self._follow(message.sender)
                replication.on_append(self, message)
            case raftpb.MsgHeartbeat:
                self._follow(message.sender)
                replication.on_heartbeat(self, message)
            case raftpb.MsgSnap:
                self._follow(message.sender)
                membership.on_snapshot(self, message)
            case raftpb.MsgVote | raftpb.MsgPreVote:
                election.on_vote_request(self, message)
            case raftpb.MsgVoteResp | raftpb.MsgPreVoteResp:
                election.on_vote_response(self, message)
            case raftpb.MsgProp:
                proposals.on_proposals(self, message)
            case raftpb.MsgTimeoutNow if self.role is Role.FOLLOWER:
                election.hup(self, election.Campaign.TRANSFER)
            case raftpb.MsgTransferLeader:
                self.transfer_leader(message.vote)
            case raftpb.MsgReadIndexResp:
                self.read_states.append(ReadState(message.index, message.context))

    def _follow(self, leader: int) -> None:
        """Record contact with the current term's leader, and become a follower if campaigning."""
        if self.role is not Role.FOLLOWER:
            self.become_follower(self.term, leader)
        self.leader = leader
        self.election_elapsed = 0

    def propose(self, data: bytes) -> None:
        """Append `data` to the log, or forward it to the leader. A forwarded proposal can be lost.

        Raises:
            ProposalDropped: There is no leader, or this leader is not accepting proposals.
        """
        proposals.propose(self, data)

    def propose_change(self, change: AnyChange) -> None:
        """Propose a configuration change.

        Raises:
            ProposalDropped: As for :meth:`propose`, or an earlier change is still unapplied.
        """
        proposals.propose_change(self, change)

    def apply_change(self, change: AnyChange) -> raftpb.ConfState:
        """Apply a committed configuration change and return the resulting configuration.

        Call this when the change's entry is applied. If the applier rejects the change, pass it
        with a node ID of 0.

        Raises:
            ChangeRefused: The change is invalid. The configuration is unchanged.
        """
        membership.apply_change(self, change)
        return self.config_state()

    def read_index(self, context: bytes) -> None:
        """Request a read index, which :meth:`reads` returns later.

        The request is dropped if there is no leader or the leader changes. Retry it with a new
        `context`.
        """
        reads.read_index(self, context)

    def transfer_leader(self, target: int) -> None:
        """Transfer leadership to `target`, if it is a voter and there is a leader."""
        if self.role is Role.LEADER:
            election.transfer(self, target)
        elif self.leader != NO_MEMBER:
            self.send(Message(raftpb.MsgTransferLeader, self.leader, self.id, vote=target))

    def campaign(self) -> None:
        """Start an election now."""
        election.start(self)

    def forget_leader(self) -> None:
        """Forget a leader that is known to be down, so that this member can vote immediately.

        This is a no-op with lease reads, which rely on followers honoring the leader's lease.
        """
        if self.role is Role.FOLLOWER and not self.config.lease_reads:
            self.leader = NO_MEMBER

    def report_unreachable(self, member: int) -> None:
        """Record that a message to `member` was probably lost."""
        if member in self.progress:
            replication.on_unreachable(self.progress[member])

    def report_snapshot(self, member: int, ok: bool) -> None:
        """Record whether the snapshot transfer to `member` succeeded."""
        if member in self.progress:
            replication.on_snapshot_status(self.progress[member], ok)

    # Outputs.

    def messages(self) -> list[Message]:
        """Drain the messages that are safe to send now, even during a save."""
        if self.role is Role.LEADER:
            replication.flush(self)
        if self.forwards:
            proposals.flush(self)
        if self.messages_after_save and not self._must_save():
            self.outbox += self.messages_after_save
            self.messages_after_save.clear()
        taken, self.outbox = self.outbox, []
        return taken

    def _must_save(self) -> bool:
        """Return whether the term, the vote or any entry is not durable yet."""
        return self.log.saved < self.log.last_index or (self.term, self.vote) != self._saved_state

    def ready(self) -> Ready | None:
        """Return the state to persist next, or None if there is none or a save is in progress.

        The commit index is saved along with other changes, or by itself at most once per tick.
        """
        if self._saving is not None:
            return None
        must_sync = self._must_save()
        commit = min(self.log.committed, self.log.saved)
        if self.log.snapshot is not None:  # a restart ignores an uncommitted snapshot
            commit = self.log.snapshot.metadata.index
        if not must_sync and not (self._may_save_commit and commit > self._saved_commit):
            return None
        unchanged = (self.term, self.vote) == self._saved_state and commit == self._saved_commit
        self._may_save_commit = False
        self._saving = Ready(
            None if unchanged else raftpb.HardState(term=self.term, vote=self.vote, commit=commit),
            self.log.unsaved(),
            self.log.snapshot,
            must_sync,
        )
        self._messages_of_save, self.messages_after_save = self.messages_after_save, []
        return self._saving

    def saved(self, ready: Ready) -> None:
        """Record that `ready` is durable, and release the messages that waited for it.

        This member's own vote and acknowledgments count toward a quorum only from this point.
        """
        if ready is not self._saving:
            raise ValueError("saved() must be called with the Ready that is being saved")
        self._saving = None
        if ready.snapshot is not None:
            self.log.installed(ready.snapshot)
        self.log.saved_entries(ready.entries)
        if (state := ready.hard_state) is not None:
            self._saved_state, self._saved_commit = (state.term, state.vote), state.commit
        self.outbox += self._messages_of_save
        self._messages_of_save = []
        if self.role is Role.LEADER:
            replication.acknowledge_own(self)
        elif self.role is Role.CANDIDATE and self._saved_state == (self.term, self.id):
            election.count_own_vote(self)

    def committed(self, limit: int) -> list[raftpb.Entry]:
        """Return the next entries to apply: up to `limit` that are committed and saved locally."""
        return self.log.take(limit)

    def applied(self, index: int) -> None:
        """Record that all entries up to `index` are applied."""
        membership.on_applied(self, index)

    def reads(self) -> list[ReadState]:
        """Drain the results of :meth:`read_index`."""
        taken, self.read_states = self.read_states, []
        return taken

    # ProgressState.

    @property
    def commit_index(self) -> int:
        """Index of the last entry known to be committed."""
        return self.log.committed

    @property
    def applied_index(self) -> int:
        """Index of the last applied entry."""
        return self.log.applied

    @property
    def is_leader(self) -> bool:
        """Whether this member considers itself the leader."""
        return self.role is Role.LEADER

    @property
    def is_learner(self) -> bool:
        """Whether this member is a learner in its current configuration."""
        return self.id in self.configuration.learners

    def has_heard_from(self, member: int) -> bool:
        """Return whether this leader has heard from `member` within the last election timeout.

        The result is valid at any time, unlike `recent_active`, which each quorum check resets.
        Every heartbeat response counts, however late it arrives.
        """
        progress = self.progress.get(member)
        if progress is None or progress.last_active_tick is None:
            return False
        return self.ticks - progress.last_active_tick < self.config.election_ticks

    def config_state(self) -> raftpb.ConfState:
        """Return the current configuration."""
        return self.configuration.to_conf_state()

    def check(self) -> None:
        """Check the invariants that involve only this member.

        Raises:
            AssertionError: An invariant is violated. The message names it and the member.
        """
        invariants.check(self, self._saved_state)
