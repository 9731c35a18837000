"""The faults of the scoreboard's cells.

A script is a coroutine function that takes a :class:`Scene`. A fault's script runs until it ends or
is canceled, and then repairs what it can. The other arguments are bound with :func:`script`, so
that a cell can be sent to another process.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from math import inf
from random import Random
from typing import Any, Final, TypeAlias

from ...client.aio.client import AsyncClient
from ...client.config import Config
from ...server_stub.faults import ALL, FOLLOWER, LEADER, Fault, Kind
from ...server_stub.local.errors import LocalMemberError
from ...server_stub.simulation.cluster import SimulatedCluster
from ...server_stub.simulation.host import SimulatedHost
from ...server_stub.simulation.load_balancer import SimulatedLoadBalancer
from ...server_stub.simulation.member import SimulatedMember
from ...server_stub.simulation.member_faults import SimulatedFaults

ANY: Final = "any"
"""A target that is a random member each time."""
CLIENTS: Final = "clients"
ROOT, USER, PASSWORD = "root", "benchmark", "benchmark"


@dataclass
class Scene:
    """The cluster of a cell, and the hosts in front of it."""

    cluster: SimulatedCluster
    leader: SimulatedMember
    """The leader at the start."""
    hosts: list[SimulatedHost] = field(default_factory=list)
    """The clients' hosts."""
    proxies: list[SimulatedLoadBalancer] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.faults = SimulatedFaults(self.cluster, spared=[self.cluster.app])
        followers = [each for each in self.cluster if each is not self.leader] or [self.leader]
        self.follower = followers[0]
        """The follower that faults strike."""
        self.bystander = followers[-1]
        """The follower that only cluster-wide faults strike."""

    async def aim_at(self, member: SimulatedMember) -> None:
        """Make a member the follower that faults strike."""
        if member is self.leader:
            await self.cluster.move_leader(self.follower)
            self.leader = self.follower
        elif member is self.bystander:
            self.bystander = self.follower
        self.follower = member

    def members(self, target: str) -> list[SimulatedMember]:
        """Return the members that have a role now."""
        if target == LEADER:
            return [self.cluster.leader() or self.leader]
        return [self.follower] if target == FOLLOWER else list(self.cluster)

    def processes(self, target: str) -> Sequence[SimulatedHost]:
        return self.hosts if target == CLIENTS else self.members(target)

    def operator(self, **settings: Any) -> AsyncClient:
        """Return a client of the bystander, which does not depend on the tested policy."""
        config = Config(balancer="round_robin", keepalive_time=None, **settings)
        return AsyncClient(self.bystander.endpoint, config=config)


Script: TypeAlias = Callable[[Scene], Coroutine[Any, Any, None]]


def script(function: Callable[..., Awaitable[None]], *args: Any, **kwargs: Any) -> Script:
    """Bind all arguments of a function in this module, except the scene."""
    return partial(_play, function, args, kwargs)


async def _play(
    function: Callable[..., Awaitable[None]], args: Any, kwargs: Any, scene: Scene
) -> None:
    await function(scene, *args, **kwargs)


async def after(scene: Scene, seconds: float, then: Script) -> None:
    await asyncio.sleep(seconds)
    await then(scene)


# Members that fail


async def inject(
    scene: Scene, kind: Kind, target: str, seconds: float = inf, latency: float = 0
) -> None:
    """Inject one of the faults that are a state of a member."""
    await _hold(scene, scene.members(target), Fault(kind, latency=latency), seconds)


async def _hold(
    scene: Scene, members: Sequence[SimulatedMember], fault: Fault, seconds: float
) -> None:
    async def begin(name: str) -> None:
        with suppress(LocalMemberError):  # a stopping member was killed after the grace period
            await scene.faults.inject(name, fault)

    injected = []
    try:
        for member in members:
            injected.append(member.name)
            await asyncio.shield(begin(member.name))  # the repair waits for a stop in progress
        await (asyncio.Event().wait() if seconds == inf else asyncio.sleep(seconds))
    finally:
        for name in injected:
            await scene.faults.repair(name, fault)


async def flap(scene: Scene, kind: Kind, down_seconds: float, up_seconds: float) -> None:
    """Let the follower fail and recover again and again."""
    while True:
        await inject(scene, kind, FOLLOWER, down_seconds)
        await asyncio.sleep(up_seconds)


async def rolling_restart(scene: Scene) -> None:
    for member in scene.cluster:
        await _hold(scene, [member], Fault(Kind.STOP), 1)
        await member.wait_until_ready()
        await asyncio.sleep(1)


async def transfers(scene: Scene, gap_seconds: float) -> None:
    """Move the leadership again and again."""
    cluster = scene.cluster
    while True:
        await asyncio.sleep(gap_seconds)
        await cluster.move_leader(next(each for each in cluster if each is not cluster.leader()))


async def promote_learner(scene: Scene) -> None:
    await scene.cluster.promote(scene.cluster[-1])


async def revoke_tokens(scene: Scene) -> None:
    """Make every client log in again. etcd revokes a user's tokens when the password is set."""
    async with scene.operator(username=ROOT, password=PASSWORD) as etcd:
        await etcd.auth.set_password(USER, PASSWORD)


# Processes and disks that are slow


async def throttle(
    scene: Scene, target: str, period_seconds: float, share: float, *, staggered: bool = False
) -> None:
    """Let processes run for a share of each period, as a CPU quota does."""

    async def cycle(host: SimulatedHost, offset_seconds: float) -> None:
        await asyncio.sleep(offset_seconds)
        try:
            while True:
                host.pause()
                await asyncio.sleep(period_seconds * (1 - share))
                host.resume()
                await asyncio.sleep(period_seconds * share)
        finally:
            host.resume()

    hosts = scene.processes(target)
    step = period_seconds / len(hosts) if staggered else 0
    await asyncio.gather(*(cycle(host, step * number) for number, host in enumerate(hosts)))


async def pauses(scene: Scene, target: str, shortest: float, longest: float, gap: float) -> None:
    """Pause processes again and again, with about ``gap`` seconds in between."""
    random = Random(scene.cluster.seed)
    while True:
        await scene.cluster.wait_for_leader(30)
        hosts = [random.choice(list(scene.cluster))] if target == ANY else scene.processes(target)
        await _pause(hosts, random.uniform(shortest, longest))
        await asyncio.sleep(gap * random.uniform(0.7, 1.3))


async def freeze(scene: Scene, seconds: float) -> None:
    """Pause all members once."""
    await _pause(scene.members(ALL), seconds)


async def _pause(hosts: Sequence[SimulatedHost], seconds: float) -> None:
    for host in hosts:
        host.pause()
    try:
        await asyncio.sleep(seconds)
    finally:
        for host in hosts:
            host.resume()


async def disks(scene: Scene, target: str, shortest: float, longest: float | None = None) -> None:
    """Slow each fsync down, by a time that changes every second."""
    random, members = Random(scene.cluster.seed), scene.members(target)
    try:
        while True:
            for member in members:
                member.slow_disk(random.uniform(shortest, longest or shortest))
            await asyncio.sleep(1)
    finally:
        for member in members:
            member.slow_disk(0)


# The network


async def round_trip(scene: Scene, seconds: float, target: str = ALL) -> None:
    """Add to the round-trip time between members and all other hosts."""
    for member in scene.members(target):
        for host in scene.cluster.hosts:
            scene.cluster.delay(host, member, seconds / 2)


async def jitter(scene: Scene, shortest: float, longest: float, *, peers: bool = False) -> None:
    """Change each member's round-trip time to the clients, or to its peers, every 0.2 s."""
    cluster, random = scene.cluster, Random(scene.cluster.seed)
    while True:
        for member in cluster:
            seconds = random.uniform(shortest, longest) / 2
            others = [each for each in cluster if each is not member] if peers else cluster.hosts
            for other in others:
                cluster.delay(other, member, seconds)
        await asyncio.sleep(0.2)


async def distances(scene: Scene, *, follower: float, leader: float, bystander: float) -> None:
    """Set the round-trip time between the clients and each member."""
    seconds = {scene.follower: follower, scene.leader: leader, scene.bystander: bystander}
    for member, round_trip_seconds in seconds.items():
        for host in scene.hosts:
            scene.cluster.delay(host, member, round_trip_seconds / 2)


async def bandwidth(scene: Scene, target: str, bytes_per_second: float) -> None:
    """Limit each link between the clients and some members, or their proxies."""
    for server in scene.proxies or scene.members(target):
        for host in scene.hosts:
            scene.cluster.limit_bandwidth(host, server, bytes_per_second)


async def drop_connections(scene: Scene) -> None:
    """Drop the clients' connections silently, like a NAT gateway that has lost its table."""
    for host in scene.hosts:
        scene.cluster.drop_connections(host)


async def reset_connections(scene: Scene) -> None:
    for host in scene.hosts:
        scene.cluster.reset_connections(host)


async def configure_proxies(scene: Scene, **attributes: object) -> None:
    """Set attributes of :class:`SimulatedGrpcBalancer`."""
    for proxy in scene.proxies:
        for name, value in attributes.items():
            setattr(proxy, name, value)
