"""The state of one member, and the operations on it that all other modules share.

:mod:`.reads`, :mod:`.replication`, :mod:`.election`, :mod:`.membership` and :mod:`.proposals` are
functions of this state. :class:`.core.Raft` combines them.
"""

from __future__ import annotations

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
    """A proposal that was not accepted, for the given reason. It has had no effect."""


class Role(Enum):
    """The role of a member in its term."""

    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass(frozen=True, slots=True)
class ReadState:
    """The answer to a read index request: read when `index` is applied."""

    index: int
    context: bytes


@dataclass(frozen=True, slots=True)
class PendingRead:
    """A read that waits for a heartbeat round to confirm that this leader still leads."""

    round: int
    """The first round sent after the request."""
    sender: int
    context: bytes
    index: int
    """The commit index at the time of the request."""


@dataclass(frozen=True, slots=True)
class Ready:
    """What to make durable next, in one save: the snapshot first, then the entries and the state.

    Saving entry i discards all entries saved at i and after it.
    """

    hard_state: raftpb.HardState | None
    """None: unchanged. Its commit index covers only entries that were durable before this save, or
    it is that of the snapshot. So a log that ends before it is known to be damaged."""
    entries: list[raftpb.Entry] = field(default_factory=list)
    snapshot: raftpb.Snapshot | None = None
    """A snapshot that replaces the whole state, to be installed before the entries."""
    must_sync: bool = True
    """False: only the commit index has changed, and it may get lost."""


class Node:
    """The state of one member.

    Invariants: the term never decreases, and there is one vote per term. A leader's term and a
    counted own vote are durable. `progress` holds exactly the members while leading, and is empty
    otherwise.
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
        """Start as a follower without a leader, from durable state."""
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
        """Ticks since the start."""
        self.election_elapsed = 0
        """Ticks since the last message of the leader (while leading: since the last quorum
        check)."""
        self.election_timeout = 0
        """The election timeout in ticks; redrawn on every change of term or role."""
        self.heartbeat_elapsed = 0
        self.votes: dict[int, bool] = {}

        self.progress: dict[int, Progress] = {}
        self.transferee = NO_MEMBER
        """The target of a leadership transfer; proposals are refused during it."""
        self.pending_conf_index = 0
        """The log has no membership change after this index. The one up to it may be unapplied."""

        self.waiting_reads: list[tuple[int, bytes]] = []
        """(sender, context) of reads that arrived before the first commit in this term."""
        self.pending_reads: deque[PendingRead] = deque()
        self.read_states: list[ReadState] = []
        self.round = 0
        """The number of the last heartbeat round sent for reads; it is the context of its
        heartbeats."""

        self.wants_appends = False
        """Whether new entries or a new commit index are to be sent."""
        self.wants_heartbeats = False
        self.wants_round = False
        self.forwards: list[raftpb.Entry] = []
        """Proposals to forward to the leader."""
        self.refused = 0
        """Messages ignored as invalid."""
        self.dropped = 0
        """Forwarded proposals that were not accepted."""

        self.outbox: list[Message] = []
        self.messages_after_save: list[Message] = []
        """Messages about state that is not durable yet, all of the current term: see
        `send_after_save`."""
        self.draw_timeout()

    def draw_timeout(self) -> None:
        """Draw a random election timeout, so that members rarely campaign at the same time."""
        self.election_timeout = self.config.election_ticks + self._random(
            self.config.election_ticks
        )

    def send(self, message: Message) -> None:
        """Send at once.

        For messages that promise nothing that a crash could undo: appends, heartbeats and snapshots
        (a leader's term is durable before it leads, see `election`), heartbeat responses (a quorum
        has stored this term, or there would be no leader), pre-votes (they are not binding), read
        indexes, and requests without a term.
        """
        self.outbox.append(message)

    def send_after_save(self, message: Message) -> None:
        """Send as soon as the current term, vote and log are durable.

        For all responses about entries and votes, and for vote requests. If a vote request were
        sent earlier, a candidate could crash, restart with the old term and a shorter log, campaign
        in the same term again, and count votes that were granted to the longer log.

        These messages are dropped when the term changes: no member has relied on them yet.
        """
        waiting = self.messages_after_save
        if waiting and message.type == raftpb.MsgAppResp and not message.reject:
            last = waiting[-1]
            if last.type == raftpb.MsgAppResp and not last.reject and last.to == message.to:
                last.index = max(last.index, message.index)  # acknowledgements are cumulative
                return
        waiting.append(message)

    def reset(self, term: int) -> None:
        """Enter `term`, or a new role in it."""
        if term != self.term:
            self.term = term
            self.vote = NO_MEMBER
            self.messages_after_save.clear()
        self.leader = NO_MEMBER
        self.election_elapsed = 0
        self.heartbeat_elapsed = 0
        self.draw_timeout()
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
        learns = member in self.configuration.learners
        return Progress(match, next_index, window, learns)

    @property
    def is_sole_voter(self) -> bool:
        """Whether this member is the only voter."""
        return self.configuration.voters.ids == {self.id}

    @property
    def is_alone(self) -> bool:
        """Whether there is no other member, voter or learner."""
        return self.is_sole_voter and not self.configuration.learners

    @property
    def committed_in_term(self) -> bool:
        """Whether an entry of the current term is committed.

        Only then does a leader know which entries are committed.
        """
        return self.log.term(self.log.committed) == self.term
