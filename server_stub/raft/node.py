"""A member's Raft state, and the operations that the other modules share.

:mod:`.reads`, :mod:`.replication`, :mod:`.election`, :mod:`.membership` and :mod:`.proposals`
contain functions that operate on this state. :class:`.core.Raft` combines them.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum

from ...protos import raftpb
from .confchange import Configuration
from .config import Config
from .log import Log
from .messages import NO_MEMBER, Message
from .progress import Inflights, Progress


class ProposalDropped(Exception):
    """A proposal was dropped and had no effect. The message gives the reason."""


class Role(Enum):
    """The role of a member in its term."""

    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass(frozen=True, slots=True)
class ReadState:
    """The result of a read index request. The read is safe once `index` is applied."""

    index: int
    context: bytes


@dataclass(frozen=True, slots=True)
class PendingRead:
    """A read that waits for a heartbeat round to confirm this member's leadership."""

    round: int
    """The first round sent after the request."""
    sender: int
    context: bytes
    index: int
    """The commit index at the time of the request."""


@dataclass(frozen=True, slots=True)
class Ready:
    """The state to persist in one save: first the snapshot, then the entries and the hard state.

    Saving entry i discards any saved entries at index i or later.
    """

    hard_state: raftpb.HardState | None
    """The hard state, or None if it is unchanged.

    Its commit index is the snapshot's index, or covers only entries that were durable before this
    save. A log that ends before the saved commit index is therefore known to be damaged.
    """
    entries: list[raftpb.Entry] = field(default_factory=list)
    snapshot: raftpb.Snapshot | None = None
    """A snapshot that replaces the whole state, and must be installed before the entries."""
    must_sync: bool = True
    """False if only the commit index changed, which is safe to lose in a crash."""


class Node:
    """A member's Raft state.

    Invariants:

    - The term never decreases, and the member casts at most one vote per term.
    - A leader's term is durable, and so is a candidate's own vote once it is counted.
    - `progress` has exactly one record per member on the leader, and is empty otherwise.
    """

    def __init__(
        self,
        config: Config,
        log: Log,
        hard_state: raftpb.HardState,
        configuration: Configuration,
        random: Callable[[int], int],
        snapshot: Callable[[], raftpb.Snapshot | None],
    ) -> None:
        """Start as a follower without a leader, from persisted state."""
        self.config = config
        self.id = config.id
        self.log = log
        self.term: int = hard_state.term
        self.vote: int = hard_state.vote
        self.role = Role.FOLLOWER
        self.leader = NO_MEMBER
        self.configuration = configuration
        self.members = configuration.members()
        self.snapshot = snapshot
        self._random = random

        self.ticks = 0
        """Ticks since startup."""
        self.election_elapsed = 0
        """Ticks since the leader's last message or, on the leader, since the last quorum check."""
        self.election_timeout = 0
        """The election timeout in ticks, randomized again on every change of term or role."""
        self.heartbeat_elapsed = 0
        self.votes: dict[int, bool] = {}

        self.progress: dict[int, Progress] = {}
        self.transferee = NO_MEMBER
        """The target of a leadership transfer. Proposals are dropped during a transfer."""
        self.pending_conf_index = 0
        """An upper bound on the index of the last configuration change, which may be unapplied."""

        self.waiting_reads: list[tuple[int, bytes]] = []
        """(sender, context) of reads that arrived before the first commit in this term."""
        self.pending_reads: deque[PendingRead] = deque()
        self.read_states: list[ReadState] = []
        self.round = 0
        """The number of the last heartbeat round for reads, sent as the heartbeats' context."""

        self.wants_appends = False
        """Whether there are new entries or a new commit index to send."""
        self.wants_heartbeats = False
        self.wants_round = False
        self.forwards: list[raftpb.Entry] = []
        """Proposals to forward to the leader."""
        self.invalid_messages = 0
        """The number of messages that were ignored as invalid."""
        self.dropped = 0
        """The number of forwarded proposals that were dropped."""

        self.outbox: list[Message] = []
        self.messages_after_save: list[Message] = []
        """Messages of the current term that wait for a save. See `send_after_save`."""
        self.randomize_timeout()

    def randomize_timeout(self) -> None:
        """Randomize the election timeout, so that members rarely campaign at the same time."""
        self.election_timeout = self.config.election_ticks + self._random(
            self.config.election_ticks
        )

    def send(self, message: Message) -> None:
        """Queue a message without waiting for a save.

        Use this only for messages that promise nothing that a crash could undo:

        - Appends, heartbeats and snapshots. A leader's term is already durable (see `election`).
        - Heartbeat responses. A quorum has stored the term, or there would be no leader.
        - Pre-votes, which are not binding.
        - Read indexes, and requests without a term.
        """
        self.outbox.append(message)

    def send_after_save(self, message: Message) -> None:
        """Queue a message to be sent once the current term, vote and log are durable.

        Use this for append responses, vote responses and vote requests. If a vote request were sent
        earlier, the candidate could crash and restart with its old term and a shorter log. It could
        then campaign in the same term again, and count votes granted to the longer log.

        A term change discards these messages, because no member has relied on them yet.
        """
        waiting = self.messages_after_save
        if waiting and message.type == raftpb.MsgAppResp and not message.reject:
            last = waiting[-1]
            if last.type == raftpb.MsgAppResp and not last.reject and last.to == message.to:
                last.index = max(last.index, message.index)  # acknowledgements are cumulative
                return
        waiting.append(message)

    def reset(self, term: int) -> None:
        """Reset the volatile state for a new term or a new role."""
        if term != self.term:
            self.term = term
            self.vote = NO_MEMBER
            self.messages_after_save.clear()
        self.leader = NO_MEMBER
        self.election_elapsed = 0
        self.heartbeat_elapsed = 0
        self.randomize_timeout()
        self.votes.clear()
        self.progress.clear()
        self.transferee = NO_MEMBER
        self.pending_conf_index = 0
        self.waiting_reads.clear()
        self.pending_reads.clear()
        self.wants_appends = self.wants_heartbeats = self.wants_round = False

    def become_follower(self, term: int, leader: int) -> None:
        """Follow `leader` in `term`."""
        self.reset(term)
        self.role = Role.FOLLOWER
        self.leader = leader

    def new_progress(self, member: int, *, match: int, next_index: int) -> Progress:
        """Return the initial progress of a member."""
        window = Inflights(self.config.max_inflight_messages, self.config.max_inflight_bytes)
        is_learner = member in self.configuration.learners
        return Progress(match, next_index, window, is_learner)

    @property
    def is_sole_voter(self) -> bool:
        """Whether this member is the only voter."""
        return self.configuration.voters.ids == {self.id}

    @property
    def is_alone(self) -> bool:
        """Whether this is the only member, counting learners."""
        return self.is_sole_voter and not self.configuration.learners

    @property
    def committed_in_term(self) -> bool:
        """Whether an entry of the current term is committed.

        Until then, a new leader does not know the true commit index.
        """
        return self.log.term(self.log.committed) == self.term
