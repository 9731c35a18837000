"""The runner that sends requests along each path and computes their typical timeline."""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path as File
from statistics import median
from typing import Final

from benchmarks.operations.request_paths.capture import capturing
from benchmarks.operations.request_paths.steps import GET, PATHS, PUT, VALUE_BYTES, Path, times
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster

KEY: Final = "benchmark/inside"
PAUSE_SECONDS: Final = 0.02
WARM_UP: Final = 10
UNDISTURBED: Final = 4
"""Only the fastest ``1 / UNDISTURBED`` of requests count, to exclude other load on the machine."""


@dataclass(frozen=True, slots=True)
class Typical:
    """Median timings of the fastest requests, in milliseconds since each request started."""

    path: Path
    at: tuple[float, ...]
    """The send time of each message."""
    total: float


def measure(binary: File | None, calls: int) -> Iterator[Typical]:
    """Yield the typical timeline of each request path."""
    with LocalCluster(processes=True, binary=binary) as cluster:
        leader = cluster.wait_for_leader()
        follower = next(each for each in cluster if each is not leader)
        for path in PATHS:
            contacted = leader if path.at_leader else follower
            yield _typical(path, cluster, leader, contacted, calls)


def _typical(
    path: Path, cluster: LocalCluster, leader: AnyMember, contacted: AnyMember, calls: int
) -> Typical:
    with Client(contacted.endpoint) as etcd:
        call = _call(etcd, path)
        for _ in range(WARM_UP):
            call()
        with capturing(cluster) as capture:
            timings = [_timed(call) for _ in range(calls)]
    members = [each.name for each in cluster]
    found: list[tuple[float, ...]] = []
    fastest = sorted(timings, key=lambda each: each[1] - each[0])[: max(1, calls // UNDISTURBED)]
    for began, ended in fastest:
        during = [each for each in capture.messages if began <= each.at <= ended]
        if sent_at := times(path, leader.name, contacted.name, members, during):
            found.append(tuple(1e3 * (at - began) for at in (*sent_at, ended)))
    if not found:
        raise SystemExit(f"no {path.name} followed the expected path; the leader may have changed")
    *at, total = (median(same) for same in zip(*found, strict=True))
    return Typical(path, tuple(at), total)


def _call(etcd: Client, path: Path) -> Callable[[], object]:
    if path.name == PUT:
        return lambda: etcd.put(KEY, b"v" * VALUE_BYTES)
    return lambda: etcd.get(KEY, serializable=path.name != GET)


def _timed(call: Callable[[], object]) -> tuple[float, float]:
    time.sleep(PAUSE_SECONDS)
    began = time.time()
    call()
    return began, time.time()
