"""The generated schedules of ``--fault random``."""

from dataclasses import replace
from random import Random
from typing import Final

from ...server_stub.faults import FOLLOWER, LEADER, MAJORITY, Fault, Kind
from .scenario import BASELINE_SECONDS, Scenario, Workload

RANDOM: Final = "random"
DEFAULT_BASE: Final = Scenario(RANDOM, RANDOM, workload=Workload(rate=20))
"""The rate is low, because requests determine how long a simulation takes."""
SCHEDULES: Final = 20
MAX_SCHEDULES: Final = 1000
DEFAULT_SECONDS: Final = 20.0
MAX_FAULTS: Final = 4
_KINDS: Final = tuple(kind for kind in Kind if kind is not Kind.ROLLING_DEFRAG)
_TARGETS: Final = 6 * (FOLLOWER,) + 5 * (LEADER,) + (MAJORITY,)
"""A lost quorum is rare, because it is the same outage for every policy."""


def random_schedule(base: Scenario, seed: int, number: int) -> Scenario:
    """Return ``base`` with a timeline that depends only on the arguments."""
    random = Random(f"{seed}/{number}")
    seconds = base.workload.duration or max(DEFAULT_SECONDS, 2 * base.threshold_seconds)
    count = random.randint(1, MAX_FAULTS)
    faults = [_random_fault(random, seconds, base.cluster.members) for _ in range(count)]
    return replace(
        base,
        name=f"{RANDOM}-{number}",
        title=f"Random schedule {number}",
        faults=tuple(sorted(faults, key=lambda fault: fault.at)),
        workload=replace(base.workload, duration=seconds),
    )


def _random_fault(random: Random, seconds: float, members: int) -> Fault:
    """Draw a fault that begins in the first half of the load, and leaves time for recovery."""
    kind = random.choice(_KINDS)
    target = FOLLOWER if kind is Kind.MOVE_LEADER else random.choice(_TARGETS)
    at = round(random.uniform(min(BASELINE_SECONDS, seconds / 4), seconds / 2), 2)
    if kind.is_rolling:
        return Fault(kind, at=at)
    return Fault(
        kind,
        target if members > 1 else "m1",
        at,
        duration=None if kind.is_operation else round(seconds * random.uniform(0.05, 0.35), 2),
        latency=round(10 ** random.uniform(-1.5, 0.3), 2) if kind.has_latency else 0.0,
    )
