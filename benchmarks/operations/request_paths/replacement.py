"""Timing of each step in replacing a dead member through a learner."""

import time
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Final

from benchmarks.support.report import COMPILED
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster

VALUE: Final = b"v" * 1_000_000


@dataclass(frozen=True, slots=True)
class Replacement:
    """The duration of each step, in seconds."""

    megabytes: int
    removed: float
    added: float
    started: float
    promoted: float


def replace_member(binary: Path | None, megabytes: int) -> Replacement:
    """Replace a dead follower in a three-member cluster that stores ``megabytes`` of data."""
    with LocalCluster(processes=True, binary=binary, environment=COMPILED) as cluster:
        leader = cluster.wait_for_leader()
        with Client(cluster.endpoints, timeout=30.0) as etcd:
            for number in range(megabytes):
                etcd.put(f"data/{number}", VALUE, retry="exactly_once")
        dead = next(each for each in cluster if each is not leader)
        dead.kill()
        times = [time.monotonic()]
        cluster.remove(dead)
        times.append(time.monotonic())
        new = cluster.add_learner(start=False)
        times.append(time.monotonic())
        new.start()
        times.append(time.monotonic())
        cluster.promote(new)
        times.append(time.monotonic())
    took = (after - before for before, after in pairwise(times))
    return Replacement(megabytes, *took)
