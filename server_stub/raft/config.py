"""The settings of one member's Raft."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """Settings of one :class:`.core.Raft`; the defaults are etcd's.

    Raises:
        ValueError: a setting is invalid; the text names it.
    """

    id: int
    """This member; never 0."""
    election_ticks: int = 10
    """A follower starts an election after one to two times this many ticks without a leader."""
    heartbeat_ticks: int = 1
    pre_vote: bool = True
    """Check that an election can be won before starting it (thesis 9.6)."""
    check_quorum: bool = True
    """A leader without an active quorum steps down, and members that have a leader refuse to
    vote."""
    step_down_on_removal: bool = True
    """A leader steps down when its own removal or demotion is applied."""
    lease_reads: bool = False
    """Answer reads without contacting a quorum, relying on bounded clock drift (thesis 6.4.1)."""
    max_message_bytes: int = 1 << 20
    """Maximum payload of the entries in one append or in one message of forwarded proposals. A
    larger entry is sent alone."""
    max_inflight_messages: int = 512
    """Maximum number of unanswered appends to one member."""
    max_inflight_bytes: int = 64 << 20
    """Maximum payload of the unanswered appends to one member."""
    max_uncommitted_bytes: int = 1 << 30
    """Maximum payload of uncommitted proposals; further ones are refused."""

    def __post_init__(self) -> None:
        """Check the settings."""
        for name in (
            "id",
            "heartbeat_ticks",
            "max_inflight_messages",
            "max_inflight_bytes",
            "max_uncommitted_bytes",
        ):
            if getattr(self, name) < 1:
                raise ValueError(f"{name} must be positive, is {getattr(self, name)}")
        if self.max_message_bytes < 0:
            raise ValueError(f"max_message_bytes must not be negative: {self.max_message_bytes}")
        if self.election_ticks <= self.heartbeat_ticks:
            raise ValueError(
                f"election_ticks ({self.election_ticks}) must exceed "
                f"heartbeat_ticks ({self.heartbeat_ticks})"
            )
        if self.lease_reads and not self.check_quorum:
            raise ValueError("lease_reads needs check_quorum")
