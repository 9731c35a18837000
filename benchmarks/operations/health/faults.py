"""The faults that are injected while metrics are recorded."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from benchmarks.operations.health.load import Load
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster, LocalMember

SLOW_SYNC_MS: Final = 100
QUOTA_BYTES: Final = 8 * 1024 * 1024
STRACE_SECONDS: Final = 10.0


@dataclass(slots=True)
class Target:
    """The cluster, the faulted member and the write load."""

    cluster: LocalCluster
    victim: AnyMember
    load: Load
    strace: subprocess.Popen[bytes] | None = None


def kill(target: Target) -> None:
    target.victim.kill()


def restart(target: Target) -> None:
    target.victim.launch()


def hang(target: Target) -> None:
    target.victim.pause()


def resume(target: Target) -> None:
    target.victim.resume()


def partition(target: Target) -> None:
    target.cluster.isolate(target.victim)


def reconnect(target: Target) -> None:
    target.cluster.heal()


def slow_disk(target: Target) -> None:
    """Delay every fsync of the faulted member."""
    assert isinstance(target.victim, LocalMember)
    calls = "fsync,fdatasync"
    inject = f"inject={calls}:delay_exit={SLOW_SYNC_MS * 1000}"
    command = ["strace", "-f", "-qq", "-o", "/dev/null", "-e", f"trace={calls}", "-e", inject]
    target.strace = subprocess.Popen([*command, "-p", str(target.victim.pid)])


def fast_disk(target: Target) -> None:
    assert target.strace is not None
    target.strace.terminate()  # strace detaches from the member
    target.strace.wait(STRACE_SECONDS)


def write_large_values(target: Target) -> None:
    target.load.value_bytes = 200_000


def write_burst(target: Target) -> None:
    target.load.puts = 200


def write_normally(target: Target) -> None:
    target.load.puts, target.load.value_bytes = 1, 100


@dataclass(frozen=True, slots=True)
class Fault:
    """A fault, with the functions that inject it and recover from it."""

    name: str
    heading: str
    inject: Callable[[Target], object]
    recover: Callable[[Target], object]
    targets_leader: bool = False
    partitions: bool = False
    flags: tuple[str, ...] = ()
    alerts: tuple[str, ...] = ()
    """The alerts of examples/monitoring/alerts.yml that the fault raises within three minutes."""
    program: str = ""
    """An external program that the fault requires."""

    @property
    def is_possible(self) -> bool:
        return not self.program or shutil.which(self.program) is not None


FAULTS: Final = (
    Fault(
        "leader-killed",
        "leader killed",
        kill,
        restart,
        targets_leader=True,
        alerts=("EtcdMemberDown",),
    ),
    Fault("follower-hangs", "follower hangs", hang, resume, alerts=("EtcdMemberDown",)),
    Fault(
        "follower-cut-off",
        "follower partitioned",
        partition,
        reconnect,
        partitions=True,
        alerts=("EtcdMemberWithoutLeader",),
    ),
    Fault(
        "slow-disk",
        "slow leader disk",
        slow_disk,
        fast_disk,
        targets_leader=True,
        alerts=("EtcdCommitSlow", "EtcdLogSyncSlow"),
        program="strace",
    ),
    Fault(
        "quota",
        "database fills up",
        write_large_values,
        write_normally,
        targets_leader=True,
        flags=(f"--quota-backend-bytes={QUOTA_BYTES}",),
        alerts=("EtcdDatabaseNearQuota",),
    ),
    Fault("burst", "write burst", write_burst, write_normally, targets_leader=True),
)
