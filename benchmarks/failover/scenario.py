"""A scenario as data: a cluster, a workload, a timeline of faults and thresholds.

The field names are the keys of a scenario file. Times are in seconds since the load began.
"""

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from ...server_stub.faults import Fault, Kind
from .results import MIN_WINDOW_SECONDS

BASELINE_SECONDS: Final = Fault.at
"""The default time before the first fault."""
RECOVERY_SECONDS: Final = 3.0
"""The default duration of the load after the last fault has ended."""
FLEET_RECOVERY_SECONDS: Final = 20.0
"""The same for a fleet, whose reconnects and logins can outlast the fault by far."""
FLEET_DEFAULTS: Final = {"rate": 0.5, "lease_ttl": 30}
"""The workload of a typical service instance, for the keys that a fleet's file omits."""
ROLLING_STEP_SECONDS: Final = 4.0
"""Roughly how long a rolling operation takes per member."""
MAX_ROLLING_STEP_SECONDS: Final = 40.0


class Via(StrEnum):
    """The route from the clients to the members."""

    DIRECT = "direct"
    DNS = "dns"
    LOAD_BALANCER = "load-balancer"
    GRPC_BALANCER = "grpc-balancer"


@dataclass(frozen=True)
class Cluster:
    """The members, and the way that clients reach them."""

    members: int = 3
    tls: bool = False
    auth: bool = False
    via: Via = Via.DIRECT
    learner: bool = False
    """Whether an additional member is a learner, and is listed among the endpoints."""
    data_mb: int = 0
    zones: tuple[float, ...] = ()
    """The round trip from the clients to each zone. The leader is in the first one."""

    def __str__(self) -> str:
        features = " and ".join(["TLS"] * self.tls + ["authentication"] * self.auth)
        route = {
            Via.DNS: " behind a DNS name",
            Via.LOAD_BALANCER: " behind a load balancer",
            Via.GRPC_BALANCER: " behind a gRPC balancer",
        }
        size = f"{self.members} member{'s' * (self.members > 1)}"
        return f"{size}{features and f' with {features}'}{route.get(self.via, '')}"


@dataclass(frozen=True)
class Workload:
    """The load of each client."""

    rate: float = 50.0
    """Requests per second. At the default, five clients leave half of two cores to the cluster."""
    duration: float | None = None
    """None: as long as the faults require."""
    write_ratio: float = 0.5
    value_size: int = 64
    lease_ttl: int = 5
    serializable_reads: bool = False
    """Whether the clients send serializable gets in addition to ``rate``."""
    watch_only: bool = False
    """Whether the clients only hold a watch and a lease, while another client writes."""
    compare_members: bool = False
    """Whether half of the requests go to each member in turn, as a reference for the latency."""
    clients: int = 1
    """The number of clients of each policy. More than one is a fleet."""

    @property
    def total_rate(self) -> float:
        """The requests per second of all clients of a policy."""
        return self.rate * self.clients

    def interval_ms(self, share: float) -> float:
        """Return the interval of requests that have a share of the total rate, or 0 for none."""
        return 1000 / (self.total_rate * share) if share else 0.0

    def describe_rate(self) -> str:
        each = f" from each of {self.clients:,} clients" if self.clients > 1 else ""
        return f"{self.rate:g} requests per second{each}"


@dataclass(frozen=True)
class Thresholds:
    """The highest acceptable results. None means no limit."""

    failed_percent: float | None = None
    longest_outage: float | None = None
    lost_leases: int | None = None
    longest_event_delay: float | None = None
    recovery_time: float | None = None
    rpcs_per_client: float | None = None
    connections_per_client: float | None = None
    logins_per_client: float | None = None

    def __bool__(self) -> bool:
        return self != Thresholds()


@dataclass(frozen=True)
class Scenario:
    """The description of a run."""

    name: str
    title: str
    faults: tuple[Fault, ...] = ()
    cluster: Cluster = Cluster()
    workload: Workload = Workload()
    thresholds: Thresholds = Thresholds()

    @property
    def is_fleet(self) -> bool:
        return self.workload.clients > 1

    @property
    def has_requests(self) -> bool:
        return not self.workload.watch_only

    @property
    def has_streams(self) -> bool:
        """Whether the clients hold a watch and a lease. A learner serves neither."""
        return not self.cluster.learner

    @property
    def tests_streams(self) -> bool:
        """Whether the streams must start on the member that will fail."""
        return self.workload.watch_only or self.thresholds.longest_event_delay is not None

    def has(self, *kinds: Kind) -> bool:
        return any(fault.kind in kinds for fault in self.faults)

    @property
    def threshold_seconds(self) -> float:
        """The time after a fault that the load must last, so that every threshold can fail."""
        counts_leases = self.is_fleet or self.thresholds.lost_leases is not None
        lease_ttl = self.workload.lease_ttl if counts_leases else None
        limits = (self.thresholds.longest_outage, self.thresholds.longest_event_delay, lease_ttl)
        return max((seconds + 1.0 for seconds in limits if seconds), default=0.0)

    @property
    def recovery_seconds(self) -> float:
        """The default duration of the load after the last fault has ended."""
        if not self.is_fleet:
            return RECOVERY_SECONDS
        return max(FLEET_RECOVERY_SECONDS, (self.thresholds.recovery_time or 0) + RECOVERY_SECONDS)

    @property
    def couples_clients(self) -> bool:
        """Whether policies change each other's results, through load, a fault or a proxy."""
        has_proxy = self.cluster.via in (Via.LOAD_BALANCER, Via.GRPC_BALANCER)
        return self.is_fleet or has_proxy or any(f.kind.depends_on_clients for f in self.faults)

    def load_seconds(self, rolling_step_seconds: float = ROLLING_STEP_SECONDS) -> float:
        """Return the duration of the load, given the time per member of rolling operations."""
        ends = [] if self.faults else [BASELINE_SECONDS + MIN_WINDOW_SECONDS]
        for fault in self.faults:
            rolling = fault.kind.is_rolling * rolling_step_seconds * self.cluster.members
            seconds = (fault.duration or rolling) + self.recovery_seconds
            ends.append(fault.at + max(seconds, MIN_WINDOW_SECONDS, self.threshold_seconds))
        return self.workload.duration or max(ends)

    def with_interval(self, every_ms: float) -> Scenario:
        """Return a variant that sends two requests per interval: by default, a put and a get."""
        return replace(self, workload=replace(self.workload, rate=2000 / every_ms))

    def sustained(self) -> Scenario:
        """Return a variant whose faults last until the last request has finished.

        If a member recovered earlier, requests that were still waiting for it would succeed, and
        the failure rate would depend on the ratio of the timeout to the fault's duration.
        """
        if not any(fault.duration for fault in self.faults):
            return self
        faults = tuple(replace(fault, duration=None) for fault in self.faults)
        return replace(self, faults=faults, workload=replace(self.workload, duration=None))
