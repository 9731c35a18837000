"""The incidents during which metrics are recorded: member faults and harmful workloads."""

import asyncio
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Final

from benchmarks.operations.health.load import Load
from etcd_pinwheel.server_stub.faults import LEADER, Fault, Kind
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster, LocalMember
from etcd_pinwheel.server_stub.local.member_faults import LocalFaults

SLOW_SYNC_MS: Final = 100
QUOTA_BYTES: Final = 8 * 1024 * 1024
STRACE_SECONDS: Final = 10.0


class SlowDisk:
    """Delays the fsyncs of any server with strace."""

    def __init__(self) -> None:
        self._tracing = ExitStack()

    def __call__(self, member: AnyMember, seconds: float) -> None:
        self._tracing.close()
        if seconds:
            assert isinstance(member, LocalMember)
            calls = "fsync,fdatasync"
            inject = f"inject={calls}:delay_exit={round(seconds * 1e6)}"
            options = ["-f", "-qq", "-o", "/dev/null", "-e", f"trace={calls}", "-e", inject]
            strace = subprocess.Popen(["strace", *options, "-p", str(member.pid)])
            self._tracing.callback(strace.wait, STRACE_SECONDS)
            self._tracing.callback(strace.terminate)  # it detaches from the member


@dataclass(frozen=True, slots=True)
class Incident:
    """A member's fault, or a change of the write load."""

    name: str
    heading: str
    fault: Fault | None = None
    puts: int | None = None
    value_bytes: int | None = None
    flags: tuple[str, ...] = ()
    alerts: tuple[str, ...] = ()
    """The alerts of examples/monitoring/alerts.yml that it raises within three minutes."""

    @property
    def targets_leader(self) -> bool:
        return self.fault is None or self.fault.target == LEADER

    @property
    def partitions(self) -> bool:
        return self.fault is not None and self.fault.kind is Kind.PARTITION

    @property
    def program(self) -> str:
        """An external program that it requires."""
        return "strace" if self.fault and self.fault.kind is Kind.SLOW_DISK else ""

    @property
    def is_possible(self) -> bool:
        return not self.program or shutil.which(self.program) is not None

    @contextmanager
    def active(self, cluster: LocalCluster, member: str, load: Load) -> Iterator[None]:
        usual, faults = (load.puts, load.value_bytes), LocalFaults(cluster, slow_disk=SlowDisk())
        load.puts, load.value_bytes = self.puts or load.puts, self.value_bytes or load.value_bytes
        if self.fault:
            asyncio.run(faults.inject(member, self.fault))
        try:
            yield
        finally:
            load.puts, load.value_bytes = usual
            if self.fault:
                asyncio.run(faults.repair(member, self.fault))


INCIDENTS: Final = (
    Incident(
        "leader-killed", "leader killed", Fault(Kind.KILL, LEADER), alerts=("EtcdMemberDown",)
    ),
    Incident("follower-hangs", "follower hangs", Fault(Kind.PAUSE), alerts=("EtcdMemberDown",)),
    Incident(
        "follower-cut-off",
        "follower partitioned",
        Fault(Kind.PARTITION),
        alerts=("EtcdMemberWithoutLeader",),
    ),
    Incident(
        "slow-disk",
        "slow leader disk",
        Fault(Kind.SLOW_DISK, LEADER, latency=SLOW_SYNC_MS / 1000),
        alerts=("EtcdCommitSlow", "EtcdLogSyncSlow"),
    ),
    Incident(
        "quota",
        "database fills up",
        value_bytes=200_000,
        flags=(f"--quota-backend-bytes={QUOTA_BYTES}",),
        alerts=("EtcdDatabaseNearQuota",),
    ),
    Incident("burst", "write burst", puts=200),
)
