"""The parameters of a run: sizes, speeds and faults, all drawn from its seed."""

from dataclasses import dataclass, field, fields
from random import Random

from .network import MessageFaults


@dataclass(slots=True)
class Profile:
    """The parameters of one run; times are virtual seconds."""

    voters: int = 3
    tick_seconds: float = 0.1
    election_ticks: int = 5
    pre_vote: bool = True
    fault_seconds: float = 8.0
    """The duration of the fault phase."""
    fault_interval_seconds: float = 0.6
    faults: dict[str, int] = field(default_factory=dict)
    """Methods of :mod:`.nemesis` and their relative frequency."""
    churn_seconds: float = 0.0
    """The mean time between membership changes; 0: none."""
    changes: dict[str, int] = field(default_factory=dict)
    """Membership changes and their relative frequency."""
    message_faults: MessageFaults = field(default_factory=MessageFaults)
    disk_seconds: float = 0.002
    """The duration of a sync."""
    apply_seconds: float = 0.0
    """The maximum delay before committed entries are applied."""
    value_bytes: int = 10
    max_inflight_messages: int = 64
    max_message_bytes: int = 1 << 16
    snapshot_every: int = 30
    catch_up_entries: int = 5
    segment_bytes: int = 16_384
    backend_commit_seconds: float = 0.3
    clients: int = 3
    think_seconds: float = 0.1
    keys: int = 3
    compacts: bool = True
    leases: bool = True
    has_users: bool = False
    """Whether clients log in, while users and their permissions change."""
    through_wire: bool = False
    """Whether messages are encoded and decoded as between processes."""

    def __str__(self) -> str:
        default = Profile()
        described = [f"voters={self.voters}"]
        for each in fields(self)[1:]:
            value = getattr(self, each.name)
            if value != getattr(default, each.name):
                described.append(f"{each.name}={value}")
        return " ".join(described)


FAULTS = {
    "crash": 3,
    "crash_at_step": 6,
    "power_cut_for_all": 1,
    "partition": 3,
    "one_way": 2,
    "partial": 2,
    "flap": 2,
    "isolate_leader": 3,
    "heal": 4,
    "pause": 3,
    "skew": 1,
    "slow_disk": 2,
    "failing_disk": 1,
    "bad_network": 2,
    "transfer": 2,
    "campaign": 1,
    "wipe": 1,
}
"""All faults and their weights."""

CHANGES = {"add_learner": 2, "add_voter": 2, "promote": 4, "remove": 3}
"""All membership changes and their weights."""


def draw(random: Random) -> Profile:
    """Draw the parameters of a run."""
    profile = Profile(
        voters=random.choice((1, 2, 2, 3, 3, 3, 3, 4, 5)),
        election_ticks=random.randint(3, 8),
        pre_vote=random.random() < 0.85,
        fault_seconds=random.uniform(3.0, 9.0),
        fault_interval_seconds=random.uniform(0.2, 1.5),
        message_faults=draw_message_faults(random),
        disk_seconds=random.choice((0.0005, 0.003, 0.02)),
        apply_seconds=random.choice((0.0, 0.0, 0.03, 0.4)),
        value_bytes=random.choice((10, 10, 300, 2000)),
        max_inflight_messages=random.choice((1, 2, 4, 64)),
        max_message_bytes=random.choice((0, 200, 1000, 1 << 16)),
        snapshot_every=random.choice((5, 10, 20, 50, 1000)),
        catch_up_entries=random.choice((0, 1, 5, 20)),
        segment_bytes=random.choice((2048, 8192, 65536)),
        backend_commit_seconds=random.choice((0.05, 0.3, 1.5)),
        clients=random.choice((1, 3, 5, 8)),
        think_seconds=random.choice((0.03, 0.1, 0.2)),
        keys=random.choice((1, 3, 8)),
        compacts=random.random() < 0.6,
        leases=random.random() < 0.4,
        through_wire=random.random() < 0.2,
    )
    kinds = [each for each in FAULTS if random.random() < 0.4] or ["crash"]
    profile.faults = {each: FAULTS[each] for each in kinds}
    if "wipe" not in kinds and random.random() < 0.6:
        profile.churn_seconds = random.uniform(0.1, 0.5)
        changes = [each for each in CHANGES if random.random() < 0.8] or ["add_voter"]
        profile.changes = {each: CHANGES[each] for each in changes}
    return profile


def draw_message_faults(random: Random) -> MessageFaults:
    """Draw the message faults of a whole run."""
    return MessageFaults(
        drop=random.choice((0.0, 0.0, 0.02, 0.15)),
        duplicate=random.choice((0.0, 0.0, 0.05, 0.2)),
        delay=random.choice((0.0, 0.0, 0.05, 0.2)),
        slowest_seconds=random.choice((0.05, 0.3, 1.0)),
        reorder=random.random() < 0.4,
    )
