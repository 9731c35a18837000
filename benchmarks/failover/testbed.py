"""The cluster of one run, as an interface that live and simulated runs implement.

Members are identified by name.
"""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from itertools import combinations, cycle
from typing import Any, Final, Protocol

from ...client.aio.client import AsyncClient
from ...client.config import Config
from ...server_stub.faults import MemberFaults, Process
from .clients import ClientSpec
from .job import Job
from .recording import Recording
from .scenario import Scenario

type Slow[T] = T | Awaitable[T]
"""The result of a call that blocks in a live run, and is a coroutine in a simulation."""

KEY_PREFIX: Final = "benchmark/failover/"
DNS_NAME: Final = "etcd.test"
ROOT, USER, PASSWORD = "root", "benchmark", "benchmark"
HEALTHY_SECONDS: Final = 30.0
POLL_SECONDS: Final = 0.025
REQUEST_SECONDS: Final = 60.0
"""The timeout of the testbed's own requests, which include defragmentation."""
FILL_VALUE: Final = b"f" * (512 * 1024)


class Worker(Protocol):
    """A client under test. The methods are the steps of the protocol in ``job.py``."""

    client: ClientSpec
    job: Job

    def wait_until_ready(self) -> Slow[None]: ...
    def begin(self, at: float) -> None: ...
    def stop(self) -> None: ...
    def wait_until_done(self) -> Slow[None]: ...
    def audit(self) -> None: ...
    def recording(self) -> Slow[Recording]: ...


class Testbed(ABC):
    """A running cluster, the route to it, and the means to inject faults."""

    load_balancer: str = ""
    """The load balancer's endpoint, if the scenario has one."""

    def __init__(
        self,
        scenario: Scenario,
        faults: MemberFaults[Any],
        ids: Mapping[str, int],
        tls: Mapping[str, Any],
    ) -> None:
        self.scenario = scenario
        self.faults = faults
        self.members: Mapping[str, Process] = faults.members
        self.ids = ids
        self.voters = list(self.members)[: scenario.cluster.members]
        self.access = dict(tls)
        """The TLS settings and credentials of the clients."""

    def admin(self) -> AsyncClient:
        """Return a client with root access, which bypasses the route and its faults."""
        settings = dict(self.access)
        if "username" in settings:
            settings["username"] = ROOT
        # A Config object keeps out ETCD_PINWHEEL_* variables, which are for the user's cluster.
        config = Config(timeout=REQUEST_SECONDS, **settings)
        return AsyncClient([each.endpoint for each in self.members.values()], config=config)

    async def provision(self) -> None:
        """Write the initial data, and enable authentication."""
        cluster = self.scenario.cluster
        async with self.admin() as etcd:
            for number in range(cluster.data_mb * 2):  # each key twice, as work for defragmentation
                key = f"filling/{number % cluster.data_mb}"
                await etcd.put(key, FILL_VALUE, retry="at_least_once")
            if cluster.auth:
                for name in (ROOT, USER):
                    await etcd.auth.add_user(name, PASSWORD)
                    await etcd.auth.add_role(name)
                    await etcd.auth.grant_role(name, name)
                await etcd.auth.grant_permission(USER, KEY_PREFIX, prefix=True)
                await etcd.auth.enable()
                self.access |= {"username": USER, "password": PASSWORD}

    def spread_over_zones(self, leader: str) -> None:
        """Assign the members to the scenario's zones in turn, starting with the leader."""
        members = sorted(self.members, key=lambda name: name != leader)
        zones = dict(zip(members, cycle(enumerate(self.scenario.cluster.zones))))
        for name, (_, round_trip) in zones.items():
            self.delay_clients(name, round_trip / 2)
        for one, other in combinations(zones, 2):
            if zones[one] != zones[other]:  # the link is as slow as the farther zone
                self.faults.set_usual_delay(one, other, max(zones[one][1], zones[other][1]) / 2)

    def endpoint(self, member: str) -> str:
        """Return the address at which clients reach a member."""
        return self.members[member].endpoint

    @abstractmethod
    async def call[T](self, function: Callable[[], Slow[T]]) -> T:
        """Call a slow method of a worker without blocking the event loop."""

    @abstractmethod
    def start_worker(self, client: ClientSpec, job: Job) -> Worker:
        """Start a client, which runs at most until the testbed is closed."""

    @abstractmethod
    def set_backends(self, members: Sequence[str]) -> None:
        """Choose the members that get the load balancer's new connections or requests."""

    @abstractmethod
    async def leader(self, among: Collection[str]) -> str | None:
        """Return the leader if it is one of these members."""

    @abstractmethod
    def is_ready(self, member: str) -> bool:
        """Return whether a member has begun to serve clients since its last start."""

    @abstractmethod
    async def started_rpcs(self, member: str) -> tuple[int, int]:
        """Return a member's RPCs and logins over all of its starts, as far as they are known."""

    @abstractmethod
    async def wait_until_healthy(self, seconds: float = HEALTHY_SECONDS) -> str:
        """Wait until all members serve clients, and return the leader."""

    @abstractmethod
    def delay_clients(self, member: str, seconds: float) -> None:
        """Set the one-way delay between a member and the clients."""
