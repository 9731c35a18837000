"""One cell with one seed: the cluster, the clients of each side, and what the members count."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from random import Random
from typing import Any, Final, TypeAlias

from ...client.config import Config
from ...client.endpoints import Endpoint
from ...client.errors import EtcdError
from ...server_stub.simulation.capacity import Capacity
from ...server_stub.simulation.cluster import SimulatedCluster
from ...server_stub.simulation.grpc_balancer import SimulatedGrpcBalancer
from ...server_stub.simulation.host import SimulatedHost
from ...server_stub.simulation.runner import simulate
from ..failover.simulated import quiet_and_seeded
from .application import SHARED_PREFIX, WARM_UP_SECONDS, Application, now, sleep_until
from .cell import Cell, Route
from .client_api import ClientApi
from .faults import PASSWORD, ROOT, USER, Scene
from .measures import Tally

Settings: TypeAlias = Mapping[str, Any]
"""Keyword arguments for ``Config``."""

START_SECONDS: Final = 4.0
"""The time for the clients to start, before the faults do."""
DRAIN_SECONDS: Final = 5.0
"""For how long the faults outlast the measurement, while calls are in flight."""
_DEADLINE_SECONDS: Final = 600.0


def simulate_cell(cell: Cell, sides: Sequence[Settings], seed: int) -> list[Tally]:
    """Run the cell's clients once with each of the settings, and return the counts of each.

    If possible, the sides share a cluster, and so its pauses and elections.
    """
    clusters = [sides] if cell.shares_cluster else [[each] for each in sides]
    replay = f'your command with --only "{cell.name}" --seed {seed}'
    tallies = []
    for together in clusters:
        with quiet_and_seeded(seed):
            scenario = partial(_measure, cell, together)
            tallies += simulate(
                scenario,
                seed=seed,
                size=cell.size,
                deadline_seconds=_DEADLINE_SECONDS,
                replay=replay,
            )
    return tallies


async def _measure(
    cell: Cell, settings: Sequence[Settings], cluster: SimulatedCluster
) -> list[Tally]:
    scene = Scene(cluster, await cluster.wait_for_leader())
    if cell.has_learner:
        await cluster.add_learner()
    if cell.has_password:
        await _enable_authentication(scene)
    sides = [_Side(cell, scene, number, each) for number, each in enumerate(settings)]
    for step in cell.prepare:
        await step(scene)

    began = now() + START_SECONDS
    shared_writes: dict[bytes, float] = {}
    applications = [task for side in sides for task in side.start(began, shared_writes)]
    try:
        if cell.aims_at:
            await sleep_until(began - WARM_UP_SECONDS)
            await scene.aim_at(max(cluster, key=lambda each: each.received().rpcs[cell.aims_at]))
        await sleep_until(began)
        if cell.slowdown:
            for member in cluster:
                member.set_capacity(Capacity(cores=1, slowdown=cell.slowdown))

        # The group raises the error of a fault that could not be injected
        async with asyncio.TaskGroup() as group:
            for side in sides:
                side.start_counting()
            faults = [group.create_task(fault(scene)) for fault in cell.faults]
            if cell.event_rate:
                faults.append(group.create_task(_write_events(cell, scene, shared_writes)))
            await asyncio.sleep(cell.seconds)
            for side in sides:
                side.stop_counting()
            await asyncio.wait(applications, timeout=DRAIN_SECONDS)
            for fault in faults:
                fault.cancel()
        await asyncio.gather(*applications)
    finally:
        await asyncio.gather(*(side.close() for side in sides))
    return [side.tally for side in sides]


async def _enable_authentication(scene: Scene) -> None:
    async with scene.operator() as etcd:
        for name in (ROOT, USER):
            await etcd.auth.add_user(name, PASSWORD)
            await etcd.auth.add_role(name)
            await etcd.auth.grant_role(name, name)
        await etcd.auth.grant_permission(USER, "", prefix=True)
        await etcd.auth.enable()


async def _write_events(cell: Cell, scene: Scene, acknowledged: dict[bytes, float]) -> None:
    """Write keys for the watches until shortly before the measurement ends."""
    began = now()
    async with scene.operator(timeout=1) as etcd:
        for number in count(0.5):
            await sleep_until(began + number / cell.event_rate)
            if now() > began + cell.seconds - 1:
                return
            key = f"{SHARED_PREFIX}{number}".encode()
            with suppress(EtcdError):  # during an election
                await etcd.put(key, "v")
                acknowledged[key] = now()


class _Side:
    """The clients that have the same settings. They run on one host, behind their own proxy."""

    def __init__(self, cell: Cell, scene: Scene, number: int, settings: Settings) -> None:
        self._cell, self._scene, self._number = cell, scene, number
        self._host = scene.cluster.add_host(f"side{number}")
        scene.hosts.append(self._host)
        self._sender: SimulatedHost = self._host
        """The host from which the members get these clients' requests."""
        access: dict[str, Any] = {"endpoints": self._add_route()}
        if cell.has_password:
            access |= {"username": USER, "password": PASSWORD}
        if cell.names_zones:
            access["zone"] = scene.follower.name
        self._config = Config(**{**settings, **access})
        self._applications: list[Application] = []
        self.tally = Tally(clients=cell.clients, client_seconds=cell.clients * cell.seconds)

    def _add_route(self) -> list[str] | list[Endpoint]:
        """Set up the way to the members, and return the clients' endpoints."""
        cell, scene, cluster = self._cell, self._scene, self._scene.cluster
        if cell.names_zones:
            return [Endpoint(each.endpoint, zone=each.name) for each in cluster]
        if cell.route is Route.LISTED:
            return cluster.endpoints
        if cell.route is Route.DNS_NAME:
            return [cluster.dns_name()]
        create = cluster.load_balancer if cell.route is Route.ONE_ADDRESS else cluster.grpc_balancer
        self._sender = proxy = create(f"lb{self._number}")
        proxy.backends = sorted(cluster, key=lambda each: each is not scene.leader)
        proxy.forward_next_to(cluster[-1] if cell.has_learner else scene.follower)
        scene.proxies.append(proxy)
        return [proxy.endpoint]

    def start(self, began: float, shared_writes: dict[bytes, float]) -> list[asyncio.Task[None]]:
        cell, api = self._cell, ClientApi(self._config, self._host, blocking=self._cell.blocking)
        for number in range(cell.clients):
            prefix = f"{self._number}/{number}/"
            random = Random(f"{self._scene.cluster.seed} {number}")
            self._applications.append(
                Application(cell, api, prefix, random, began, shared_writes, self.tally)
            )
        return [self._host.create_task(each.run()) for each in self._applications]

    async def close(self) -> None:
        await asyncio.gather(*(each.close() for each in self._applications))

    def start_counting(self) -> None:
        self._received = self._scene.cluster.received(self._sender)
        self._local_reads = self._count_local_reads()
        self._connections = self._count_connections()
        self._bytes = self._count_bytes()

    def stop_counting(self) -> None:
        tally, added = self.tally, self._scene.cluster.received(self._sender) - self._received
        tally.rpcs, tally.messages = added.rpcs, added.messages
        tally.new_connections = self._count_connections() - self._connections
        tally.open_connections = sum(each.startswith("socket") for each in self._host.resources())
        tally.transferred_bytes = self._count_bytes() - self._bytes
        if self._cell.names_zones:
            tally.local_reads = self._count_local_reads() - self._local_reads
            tally.remote_reads = added.rpcs["Range"] - tally.local_reads

    def _count_connections(self) -> int:
        if isinstance(self._sender, SimulatedGrpcBalancer):  # the members see only its own
            return self._sender.accepted_connections
        return self._scene.cluster.received(self._sender).connections

    def _count_local_reads(self) -> int:
        return self._scene.follower.received(self._sender).rpcs["Range"]

    def _count_bytes(self) -> int:
        cluster, sender = self._scene.cluster, self._sender
        return sum(
            cluster.bytes_sent(sender, each) + cluster.bytes_sent(each, sender) for each in cluster
        )
