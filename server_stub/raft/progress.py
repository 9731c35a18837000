"""The leader's replication progress and flow control for each member."""

from collections import deque
from enum import Enum


class ProgressState(Enum):
    """The replication mode for a member."""

    PROBE = "probe"
    """The match point is unknown. The leader sends one append per heartbeat until it is found."""
    REPLICATE = "replicate"
    """The match point is known. Appends are pipelined, up to the in-flight window."""
    SNAPSHOT = "snapshot"
    """The member needs compacted entries. Appends are paused until it has received a snapshot."""


class Inflights:
    """The sliding window of in-flight appends, limited by count and by bytes."""

    __slots__ = ("_max_bytes", "_max_count", "_sent", "bytes")

    def __init__(self, max_count: int, max_bytes: int) -> None:
        """Create an empty window. The byte limit is soft, so the last append may exceed it."""
        self._max_count = max_count
        self._max_bytes = max_bytes
        self._sent: deque[tuple[int, int]] = deque()
        self.bytes = 0

    def __len__(self) -> int:
        """Return the number of in-flight appends."""
        return len(self._sent)

    @property
    def full(self) -> bool:
        """Whether the next append must wait for a response."""
        return len(self._sent) >= self._max_count or self.bytes >= self._max_bytes

    @property
    def first_index(self) -> int | None:
        """Last index of the oldest in-flight append."""
        return self._sent[0][0] if self._sent else None

    @property
    def last_index(self) -> int | None:
        """Last index of the newest in-flight append."""
        return self._sent[-1][0] if self._sent else None

    def add(self, last_index: int, size: int) -> None:
        """Add an append that ends with entry `last_index` and has `size` bytes of payload."""
        self._sent.append((last_index, size))
        self.bytes += size

    def free_to(self, index: int) -> None:
        """Remove the appends that an acknowledgement of `index` covers."""
        sent = self._sent
        while sent and sent[0][0] <= index:
            self.bytes -= sent.popleft()[1]

    def clear(self) -> None:
        """Remove all appends."""
        self._sent.clear()
        self.bytes = 0


class Progress:
    """The leader's view of one voter or learner.

    Invariant: 0 <= match < next. In REPLICATE, every in-flight append ends between match and next.
    """

    __slots__ = (
        "inflights",
        "is_learner",
        "last_active_tick",
        "match",
        "next",
        "paused",
        "pending_snapshot",
        "read_position",
        "recent_active",
        "sent_commit",
        "state",
    )

    def __init__(self, match: int, next_index: int, inflights: Inflights, is_learner: bool) -> None:
        """Start probing at `next_index`."""
        self.match = match
        """The highest index at which the member's saved log is known to match the leader's."""
        self.next = next_index
        """The index of the next entry to send, which is a guess in PROBE."""
        self.state = ProgressState.PROBE
        self.is_learner = is_learner
        self.recent_active = False
        """Whether the member has responded since the last quorum check."""
        self.last_active_tick: int | None = None
        """The tick of the member's last response to this leader, or None before the first."""
        self.paused = False
        """Whether appends are paused, because a probe is in flight or the window is full.

        A heartbeat response resumes them.
        """
        self.pending_snapshot = 0
        """The index of the snapshot being sent, in SNAPSHOT."""
        self.sent_commit = 0
        """The highest commit index sent to the member."""
        self.read_position = 0
        """The latest read index round that the member acknowledged in this term."""
        self.inflights = inflights

    @property
    def is_paused(self) -> bool:
        """Whether appends to the member are paused for any reason."""
        return self.paused or self.state is ProgressState.SNAPSHOT

    def mark_active(self, tick: int) -> None:
        """Record a response from the member."""
        self.recent_active = True
        self.last_active_tick = tick

    def _become(self, state: ProgressState) -> None:
        self.state = state
        self.paused = False
        self.pending_snapshot = 0
        self.inflights.clear()

    def become_probe(self) -> None:
        """Enter PROBE, starting after the match index or after the pending snapshot."""
        last = max(self.match, self.pending_snapshot if self.state is ProgressState.SNAPSHOT else 0)
        self._become(ProgressState.PROBE)
        self.next = last + 1
        self.sent_commit = min(self.sent_commit, last)

    def become_replicate(self) -> None:
        """Enter REPLICATE, in which appends are pipelined."""
        self._become(ProgressState.REPLICATE)
        self.next = self.match + 1

    def become_snapshot(self, index: int) -> None:
        """Enter SNAPSHOT, pausing appends until the member has the snapshot at `index`."""
        self._become(ProgressState.SNAPSHOT)
        self.pending_snapshot = index
        self.next = index + 1
        self.sent_commit = index

    def sent(self, count: int, size: int) -> None:
        """Record that an append of the next `count` entries, `size` bytes of payload, was sent."""
        if self.state is ProgressState.REPLICATE:
            if count:
                self.next += count
                self.inflights.add(self.next - 1, size)
            self.paused = self.inflights.full
        elif count:
            self.paused = True

    def acknowledged(self, index: int) -> bool:
        """Record that the member saved the entries up to `index`. Return False if already known."""
        if index <= self.match:
            return False
        self.match = index
        self.next = max(self.next, index + 1)
        self.paused = False
        return True

    def rejected(self, index: int, hint: int) -> bool:
        """Record a mismatch at `index` and a possible match at `hint`. Return False if stale.

        In REPLICATE, a rejection is stale if the logs are now known to match at `index`. In the
        other states, it is stale unless it responds to the current probe.
        """
        if self.state is ProgressState.REPLICATE:
            if index <= self.match:
                return False
            self.next = self.match + 1
            self.sent_commit = min(self.sent_commit, self.match)
            return True
        if self.state is ProgressState.SNAPSHOT or self.next - 1 != index:
            return False
        self.next = max(min(index, hint + 1), self.match + 1)
        self.sent_commit = min(self.sent_commit, self.next - 1)
        self.paused = False
        return True

    def can_bump_commit(self, index: int) -> bool:
        """Return whether sending the commit `index` can advance the member's commit index.

        A member cannot commit beyond the entries that it was sent.
        """
        return index > self.sent_commit and self.sent_commit < self.next - 1

    def check(self, last_index: int) -> None:
        """Check the invariants, given the leader's `last_index`."""
        assert 0 <= self.match < self.next, f"match {self.match} and next {self.next}"
        assert self.match <= last_index, f"match {self.match} exceeds last index {last_index}"
        first, last = self.inflights.first_index, self.inflights.last_index
        if first is not None and last is not None:
            assert self.state is ProgressState.REPLICATE, f"in-flight appends in {self.state}"
            assert self.match < first <= last < self.next, (
                f"{first}..{last} out of ({self.match}, {self.next})"
            )
