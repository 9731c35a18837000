"""One recording of a cluster under load: before, during and after a fault."""

from __future__ import annotations

import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from benchmarks.operations.health.faults import Fault, Target
from benchmarks.operations.health.load import load_on
from benchmarks.operations.health.scrape import Recording, recording
from etcd_pinwheel.server_stub.local import LocalCluster


@dataclass(frozen=True, slots=True)
class Pace:
    """The scrape interval and the duration of each phase, in seconds."""

    scrape_every: float
    before: float
    during: float
    after: float


QUICK: Final = Pace(0.25, before=3.0, during=7.0, after=4.0)
"""The pace for charts."""
PRODUCTION: Final = Pace(10.0, before=40.0, during=180.0, after=20.0)
"""The pace for alert rules, which take minutes to fire."""


def record(fault: Fault, pace: Pace, binary: Path | None) -> Recording:
    """Record a fault on a new three-member cluster."""
    cluster = LocalCluster(*fault.flags, processes=True, binary=binary, partitions=fault.partitions)
    with cluster:
        leader = cluster.wait_for_leader()
        victim = next(each for each in cluster if (each is leader) is fault.targets_leader)
        with load_on(cluster.endpoints) as load:
            target = Target(cluster, victim, load)
            with recording(cluster, pace.scrape_every) as recorded:
                recorded.victim = victim.name
                time.sleep(pace.before)
                recorded.injected_at = recorded.now
                fault.inject(target)
                try:
                    time.sleep(max(0.0, pace.before + pace.during - recorded.now))
                finally:
                    fault.recover(target)
                recorded.recovered_at = recorded.now
                time.sleep(pace.after)
    return recorded
