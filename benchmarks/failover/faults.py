"""The built-in scenarios, which ``--fault`` selects by name."""

from dataclasses import replace
from typing import Any, Final

from ...server_stub.faults import LEADER, MAJORITY, Fault, Kind
from .scenario import BASELINE_SECONDS, Cluster, Scenario, Via, Workload


def _single(name: str, title: str, fault: Fault, **workload: Any) -> Scenario:
    return Scenario(name, title, (fault,), workload=Workload(**workload))


def _idle(scenario: Scenario, *, fault_seconds: float, load_seconds: float) -> Scenario:
    fault = replace(scenario.faults[0], at=1.5, duration=fault_seconds)
    name, title = f"{scenario.name}-idle", f"{scenario.title}, watch only"
    return _single(name, title, fault, duration=load_seconds, watch_only=True)


# The scenarios of the claims. The member recovers during the load.

HANG: Final = _single("hang", "Hung follower", Fault(Kind.PAUSE, duration=6.5), duration=11)
PARTITION: Final = _single(
    "partition", "Partitioned follower", Fault(Kind.PARTITION, duration=6.5), duration=11
)
KILL_LEADER: Final = _single("kill-leader", "Killed leader", Fault(Kind.KILL, LEADER, duration=4.5))
KILL_FOLLOWER: Final = _single("kill-follower", "Killed follower", Fault(Kind.KILL, duration=3))
BLACK_HOLE: Final = _single(
    "black-hole", "Black-holed follower", Fault(Kind.BLACK_HOLE, duration=6.5), duration=11
)
RESTART: Final = _single("restart", "Restarted follower", Fault(Kind.RESTART), duration=9)
LEARNER_LISTED: Final = Scenario(
    "learner", "Learner endpoint", (), Cluster(learner=True), Workload(duration=4)
)
ROLLING_RESTART: Final = _single(
    "rolling-restart", "Rolling restart", Fault(Kind.ROLLING_RESTART, at=1.5)
)
ROLLING_RESTART_TLS: Final = Scenario(
    "rolling-restart-tls",
    "Rolling restart with TLS",
    ROLLING_RESTART.faults,
    Cluster(members=5, tls=True),
)
ROLLING_DEFRAG: Final = Scenario(
    "rolling-defrag", "Rolling defrag", (Fault(Kind.ROLLING_DEFRAG, at=1.5),), Cluster(data_mb=48)
)
IDLE_HANG: Final = _idle(HANG, fault_seconds=12, load_seconds=15)
IDLE_BLACK_HOLE: Final = _idle(BLACK_HOLE, fault_seconds=12, load_seconds=15)
IDLE_PARTITION: Final = _idle(PARTITION, fault_seconds=8, load_seconds=11.5)

# Other scenarios

PAUSE_LEADER: Final = _single("pause-leader", "Paused leader", Fault(Kind.PAUSE, LEADER))
STALL: Final = _single("stall", "Stalling follower", Fault(Kind.STALL))
STALE_PARTITION: Final = _single(
    "partition-serializable",
    "Partition, serializable reads",
    Fault(Kind.PARTITION),
    serializable_reads=True,
)
ZONES: Final = Scenario(
    "zones",
    "Three zones, near leader",
    cluster=Cluster(zones=(0.0, 0.002, 0.03)),
    workload=Workload(duration=20, serializable_reads=True, compare_members=True),
)
ZONES_FAR_LEADER: Final = Scenario(
    "zones-far-leader",
    "Three zones, far leader",
    cluster=Cluster(zones=(0.03, 0.0, 0.002)),
    workload=ZONES.workload,
)
IDLE_LAG: Final = _single(
    "lag-idle",
    "Lagging follower, watch only",
    Fault(Kind.DELAY, at=1.5, latency=3),
    watch_only=True,
)
HANG_LOAD_BALANCER: Final = Scenario(
    "hang-load-balancer",
    "Hung behind a load balancer",
    (Fault(Kind.PAUSE),),
    Cluster(via=Via.LOAD_BALANCER),
)
SLOW_DISK: Final = _single("slow-disk", "Slow follower disk", Fault(Kind.SLOW_DISK, latency=0.5))
MOVE_LEADER: Final = _single("move-leader", "Leader transfer", Fault(Kind.MOVE_LEADER))
QUORUM_LOSS: Final = _single(
    "quorum-loss", "Quorum loss and recovery", Fault(Kind.KILL, MAJORITY, duration=4), duration=14
)

DEFAULT: Final = (HANG, PARTITION, KILL_LEADER)
WITH_CLAIMS: Final = (
    *DEFAULT,
    KILL_FOLLOWER,
    BLACK_HOLE,
    RESTART,
    LEARNER_LISTED,
    ROLLING_RESTART,
    ROLLING_RESTART_TLS,
    ROLLING_DEFRAG,
    IDLE_HANG,
    IDLE_BLACK_HOLE,
    IDLE_PARTITION,
)
FAULTS: Final = (
    *WITH_CLAIMS,
    PAUSE_LEADER,
    STALL,
    STALE_PARTITION,
    ZONES,
    ZONES_FAR_LEADER,
    IDLE_LAG,
    HANG_LOAD_BALANCER,
    SLOW_DISK,
    MOVE_LEADER,
    QUORUM_LOSS,
)
BY_NAME: Final = {scenario.name: scenario for scenario in FAULTS}


SILENT_FAULT_SECONDS: Final = 12.0
"""Default keepalive pings leave a silent member within 10 s, and clientv3's fastest within 11 s."""
_SILENT: Final = (HANG, PARTITION, BLACK_HOLE, HANG_LOAD_BALANCER)


def for_comparison(scenario: Scenario) -> Scenario:
    """Return a built-in scenario in the form that shows which policies recover by themselves."""
    variant = scenario.sustained() if scenario in WITH_CLAIMS else scenario
    if scenario not in _SILENT:
        return variant
    seconds = BASELINE_SECONDS + SILENT_FAULT_SECONDS
    return replace(variant, workload=replace(variant.workload, duration=seconds))
