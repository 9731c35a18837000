"""The testbed for virtual time. The members and the clients are hosts of one simulation."""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Final, cast

from ...base import environment
from ...server_stub.race import completes
from ...server_stub.simulation.capacity import Capacity
from ...server_stub.simulation.cluster import SimulatedCluster
from ...server_stub.simulation.host import SimulatedHost
from ...server_stub.simulation.load_balancer import SimulatedLoadBalancer
from ...server_stub.simulation.member_faults import SimulatedFaults
from ...server_stub.simulation.runner import simulate
from ...server_stub.simulation.timeline import Timeline
from .clients import ClientSpec
from .fleet_worker import work_as_fleet
from .job import DONE, READY, Job
from .measurement import Measurement
from .observe import client_event
from .recording import Recording
from .results import Results
from .scenario import Scenario, Via
from .schema import MAX_SECONDS
from .testbed import HEALTHY_SECONDS, Slow, Testbed
from .worker import Control, describe_failure, work
from .worker_process import WorkerFailed

DEADLINE_SECONDS: Final = 2.0 * MAX_SECONDS


def run_simulated(
    scenario: Scenario, clients: Sequence[ClientSpec], *, seed: int, repeat: int
) -> Results:
    """Simulate a scenario. The same arguments give the same results."""

    async def measure(cluster: SimulatedCluster) -> Results:
        if scenario.cluster.learner:
            await cluster.add_learner()
        return await Measurement(SimulatedTestbed(scenario, cluster), repeat).measure(clients)

    size, capacity = scenario.cluster.members, _capacity(scenario)
    with quiet_and_seeded(seed):
        return simulate(
            measure, seed=seed, size=size, capacity=capacity, deadline_seconds=DEADLINE_SECONDS
        )


def _capacity(scenario: Scenario) -> Capacity | None:
    """Return the CPU of a fleet's members. TLS is not simulated, but its handshakes are paid."""
    if not scenario.is_fleet:
        return None
    tls = Capacity()
    return tls if scenario.cluster.tls else replace(tls, handshake_seconds=tls.stream_seconds)


@contextmanager
def quiet_and_seeded(seed: int) -> Iterator[None]:
    """Keep the members' logs out of the report, and seed ``random`` for custom policies."""
    with ExitStack() as stack:
        stack.callback(logging.disable, logging.root.manager.disable)
        logging.disable()
        stack.callback(random.setstate, random.getstate())
        random.seed(seed)
        yield


class SimulatedTestbed(Testbed):
    """A simulated cluster, with a host for each client."""

    def __init__(self, scenario: Scenario, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self._members = {member.name: member for member in cluster}
        self._client_delays: dict[str, float] = {}
        faults = SimulatedFaults(cluster, spared=[cluster.app])
        super().__init__(scenario, faults, {each.name: each.id for each in cluster}, tls={})
        if (via := scenario.cluster.via) in (Via.LOAD_BALANCER, Via.GRPC_BALANCER):
            create = cluster.load_balancer if via is Via.LOAD_BALANCER else cluster.grpc_balancer
            self._balancer: SimulatedLoadBalancer = create()
            self.load_balancer = self._balancer.endpoint

    async def call[T](self, function: Callable[[], Slow[T]]) -> T:
        return await cast("Awaitable[T]", function())

    def start_worker(self, client: ClientSpec, job: Job) -> SimulatedWorker:
        host = self._cluster.add_host(f"client{len(self._cluster.hosts)}")
        for member, seconds in self._client_delays.items():
            self._cluster.delay(host, self._members[member], seconds)
        if job.dns_name:
            members = sorted(self._cluster, key=lambda each: job.members.index(each.endpoint))
            self._cluster.dns_name(job.dns_name, members, shuffle=False)
        return SimulatedWorker(client, job, host, self._cluster.timeline)

    def set_backends(self, members: Sequence[str]) -> None:
        self._balancer.backends = [self._members[name] for name in members]

    async def leader(self, among: Collection[str]) -> str | None:
        leader = self._cluster.leader()
        return leader.name if leader and leader.name in among else None

    def is_ready(self, member: str) -> bool:
        return self._members[member].is_ready

    async def started_rpcs(self, member: str) -> tuple[int, int]:
        received = self._members[member].received()
        return received.rpcs.total(), received.logins

    async def wait_until_healthy(self, seconds: float = HEALTHY_SECONDS) -> str:
        for member in self._cluster:
            await member.wait_until_ready(seconds)
        return (await self._cluster.wait_for_leader(seconds)).name

    def delay_clients(self, member: str, seconds: float) -> None:
        self._client_delays[member] = seconds
        for host in self._cluster.hosts:
            if host is not self._cluster.app:
                self._cluster.delay(host, self._members[member], seconds)


class SimulatedWorker:
    """A worker that is a task. As with a process, only :meth:`recording` raises."""

    def __init__(
        self, client: ClientSpec, job: Job, host: SimulatedHost, timeline: Timeline
    ) -> None:
        self.client, self.job = client, job
        self._host, self._timeline = host, timeline
        self._sent = {word: asyncio.Event() for word in (READY, DONE)}
        self._control = Control(lambda word: self._sent[word].set())
        run = work_as_fleet if job.clients > 1 else work
        self._task = host.create_task(run(job, self._control))

    async def wait_until_ready(self) -> None:
        await self._expect(READY)

    def begin(self, at: float) -> None:
        self._control.begins_at.set_result(at)

    def stop(self) -> None:
        self._control.stopped.set()

    async def wait_until_done(self) -> None:
        await self._expect(DONE)

    async def _expect(self, word: str) -> None:
        await completes(self._sent[word].wait(), before=asyncio.wait([self._task]))

    def audit(self) -> None:
        self._control.may_audit.set()

    async def recording(self) -> Recording:
        try:
            recording = await self._task
        except Exception as error:
            summary, traceback = describe_failure(error)
            raise WorkerFailed(f"the client raised {summary}", traceback) from None
        if recording.fleet:
            return recording
        began = recording.began - environment.monotonic() + self._timeline.seconds
        events = [
            client_event(each.seconds - began, each.name, each.fields)
            for each in self._timeline
            if each.host == self._host.name
        ]
        return replace(recording, client_events=events)
