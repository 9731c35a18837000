"""Raft settings."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """The settings of a :class:`.core.Raft`, with etcd's defaults.

    Raises:
        ValueError: A setting is invalid. The message names it.
    """

    id: int
    """This member's ID, which must not be 0."""
    election_ticks: int = 10
    """The minimum election timeout. The randomized timeout is up to twice as long."""
    heartbeat_ticks: int = 1
    pre_vote: bool = True
    """Whether to run a pre-vote before incrementing the term (thesis 9.6)."""
    check_quorum: bool = True
    """Whether a leader steps down without an active quorum, and followers honor its lease."""
    step_down_on_removal: bool = True
    """Whether a leader steps down when it applies its own removal or demotion."""
    lease_reads: bool = False
    """Whether reads skip the quorum check, relying on bounded clock drift (thesis 6.4.1)."""
    max_message_bytes: int = 1 << 20
    """Maximum entry payload of a MsgApp or a forwarded MsgProp. A larger entry is sent alone."""
    max_inflight_messages: int = 512
    """Maximum number of in-flight appends per member."""
    max_inflight_bytes: int = 64 << 20
    """Maximum payload of the in-flight appends per member."""
    max_uncommitted_bytes: int = 1 << 30
    """Maximum payload of uncommitted entries. Further proposals are dropped."""

    def __post_init__(self) -> None:
        """Validate the settings."""
        for name in (
            "id",
            "heartbeat_ticks",
            "max_inflight_messages",
            "max_inflight_bytes",
            "max_uncommitted_bytes",
        ):
            if getattr(self, name) < 1:
                raise ValueError(f"{name} must be positive; got {getattr(self, name)}")
        if self.max_message_bytes < 0:
            raise ValueError(
                f"max_message_bytes must not be negative; got {self.max_message_bytes}"
            )
        if self.election_ticks <= self.heartbeat_ticks:
            raise ValueError(
                f"election_ticks ({self.election_ticks}) must exceed "
                f"heartbeat_ticks ({self.heartbeat_ticks})"
            )
        if self.lease_reads and not self.check_quorum:
            raise ValueError("lease_reads requires check_quorum")
