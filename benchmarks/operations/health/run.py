"""One recording of a cluster under load: before, during and after an incident."""

import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from benchmarks.operations.health.incidents import Incident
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


def record(incident: Incident, pace: Pace, binary: Path | None) -> Recording:
    """Record an incident on a new three-member cluster."""
    cluster = LocalCluster(
        *incident.flags, processes=True, binary=binary, partitions=incident.partitions
    )
    with cluster:
        leader = cluster.wait_for_leader()
        followers = (each for each in cluster if each is not leader)
        victim = leader if incident.targets_leader else next(followers)
        with load_on(cluster.endpoints) as load, recording(cluster, pace.scrape_every) as recorded:
            recorded.victim = victim.name
            time.sleep(pace.before)
            recorded.injected_at = recorded.now
            with incident.active(cluster, victim.name, load):
                time.sleep(max(0.0, pace.before + pace.during - recorded.now))
            recorded.recovered_at = recorded.now
            time.sleep(pace.after)
    return recorded
