"""One run: a fleet of clients, a fault of one member, and the outcome."""

import asyncio
import logging
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from itertools import accumulate, pairwise
from typing import Final, NamedTuple

from benchmarks.client.fleet.applications import TIMEOUT_SECONDS, Traffic
from etcd_pinwheel import AsyncClient, Config, testing
from etcd_pinwheel.benchmarks.failover.injector import select_members
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.server_stub.faults import LEADER, Fault, Kind
from etcd_pinwheel.server_stub.simulation.cluster import SimulatedCluster
from etcd_pinwheel.server_stub.simulation.member_faults import SimulatedFaults

FULL_SIZE: Final = 10_000
"""The number of clients that the default fleet stands for."""
EVEN_WITHIN: Final = 0.2
"""The load is even when all followers are within this share of their mean."""
WINDOW_SECONDS: Final = 5
"""Loads are means over this time, because a small fleet's rate varies a lot between seconds."""
RECOVERED_SHARE: Final = 0.01
"""The share of a second's requests that may fail in a fleet that has recovered."""
FAULTS: Final = {
    "restart": Fault(Kind.KILL, at=20, duration=5),
    "partition from clients": Fault(Kind.BLACK_HOLE, at=20, duration=25),
    "partition from peers": Fault(Kind.PARTITION, at=20, duration=15),
    "leader restart": Fault(Kind.KILL, LEADER, at=20, duration=5),
}


@dataclass(frozen=True)
class Fleet:
    """The size of a simulation."""

    clients: int = 500
    members: int = 5
    calls_per_second: float = 0.5
    """The request rate of each client."""
    slowness: float = FULL_SIZE / clients
    """A factor for the members' service times, so that fewer clients keep them equally busy."""
    start_seconds: float = 12.0
    """All clients start within this time."""
    seconds_after: float = 25.0
    """Simulated time after the fault ends."""
    connect_timeout: float | None = None
    """The clients' setting, or None for their default."""
    seed: int = 1
    watches: bool = False
    """Whether each client holds an idle watch, with ``probe_interval=1``."""
    capacity: testing.Capacity = field(default_factory=testing.Capacity)
    """The CPU of a member at normal speed."""

    def extrapolated(self, count: float) -> str:
        """Format a count for the fleet that would keep members of normal speed equally busy."""
        return f"{count * self.slowness:,.0f}"

    @property
    def max_picks(self) -> float:
        """The requests per second that one member can serve."""
        return self.capacity.cores / (self.capacity.request_seconds * self.slowness)

    @property
    def even_picks(self) -> float:
        """Each member's share of the requests per second."""
        return self.clients * self.calls_per_second / self.members


def simulate(policy: str, name: str, fault: Fault, fleet: Fleet) -> Outcome:
    """Simulate a fleet under one policy and one fault. The same arguments give the same outcome."""
    run = Run(policy, name, fault, fleet)
    with ExitStack() as stack:
        stack.callback(logging.disable, logging.root.manager.disable)
        logging.disable()
        capacity = replace(fleet.capacity, slowdown=fleet.slowness)
        return testing.simulate(run.measure, seed=fleet.seed, size=fleet.members, capacity=capacity)


class Totals(NamedTuple):
    """The work that a member has received so far."""

    dials: int
    checks: int
    """The reads beyond the applications' own. It is too low while any of those are in flight."""


def _increases(totals: Iterable[int]) -> list[int]:
    """Return the amount by which each total exceeds all earlier ones."""
    return [new - old for old, new in pairwise(accumulate(totals, max, initial=0))]


class Run:
    """The state of one simulation."""

    def __init__(self, policy: str, name: str, fault: Fault, fleet: Fleet) -> None:
        self._policy, self._name, self._fault, self._fleet = policy, name, fault, fleet
        self._repaired_at = fault.at + (fault.duration or 0)
        self._began = 0.0
        self._traffic = Traffic(self._now)
        self._clients: list[AsyncClient] = []

    def _now(self) -> float:
        return asyncio.get_running_loop().time() - self._began

    async def measure(self, cluster: SimulatedCluster) -> Outcome:
        fleet, traffic = self._fleet, self._traffic
        leader = await cluster.wait_for_leader()
        urls = {member.name: member.client_url for member in cluster}
        faulted = select_members(self._fault, list(urls), leader.name)
        self._began = asyncio.get_running_loop().time()
        hosts = [cluster.add_host(f"client{number}") for number in range(fleet.clients)]
        tasks = [host.create_task(self._application(cluster)) for host in hosts]
        tasks.append(asyncio.create_task(self._inject(SimulatedFaults(cluster), faulted)))
        seconds = range(int(self._repaired_at + fleet.seconds_after))
        held = {name: Counter[int]() for name in urls}
        totals = defaultdict[str, list[Totals]](list)
        watching: list[int] = []
        for second in seconds:
            await asyncio.sleep(second + 0.999 - self._now())
            endpoints = [client.endpoints for client in self._clients]
            for name, url in urls.items():
                held[name][second] = sum(e[url].state is ConnectivityState.READY for e in endpoints)
            for member in cluster:
                totals[member.name].append(self._totals(member))
            watching.append(sum(each[urls[faulted[0]]].streams > 0 for each in endpoints))
        leader = await cluster.wait_for_leader()
        for task in tasks:
            if not task.cancel():
                task.result()
        await asyncio.wait(tasks)
        timeline = cluster.timeline
        elections = [event.seconds for event in timeline if event.name == "elected"]
        elected_at = elections[-1] - timeline.seconds + self._now()
        order = sorted(urls, key=lambda name: (name != faulted[0], name == leader.name))

        def by_second(counters: Iterable[Counter[int]]) -> list[list[int]]:
            return [[each[second] for second in seconds] for each in counters]

        def increases(column: str) -> list[list[int]]:
            return [_increases(getattr(each, column) for each in totals[name]) for name in order]

        retries, failures = by_second([traffic.retries, traffic.failed])
        return Outcome(
            self._policy,
            self._name,
            fleet,
            injected_at=self._fault.at,
            repaired_at=self._repaired_at,
            picks=by_second(traffic.picks[urls[name]] for name in order),
            dials=increases("dials"),
            held=by_second(held[name] for name in order),
            checks=increases("checks"),
            retries=retries,
            failures=failures,
            watching=watching,
            calls=traffic.calls,
            slow=traffic.slow,
            elected_at=elected_at,
        )

    def _totals(self, member: testing.SimulatedMember) -> Totals:
        received = member.received()
        checks = received.rpcs["Range"] - self._traffic.reads[member.client_url]
        return Totals(received.connections, checks)

    async def _application(self, cluster: SimulatedCluster) -> None:
        fleet = self._fleet
        await asyncio.sleep(cluster.random.uniform(0.0, fleet.start_seconds))
        config = Config(
            balancer=self._policy,
            balancer_options={"probe_interval": 1} if fleet.watches else {},
            timeout=TIMEOUT_SECONDS,
            interceptors=[self._traffic],
        )
        if fleet.connect_timeout is not None:
            config = replace(config, connect_timeout=fleet.connect_timeout)
        async with AsyncClient(cluster.endpoints, config=config) as etcd:
            self._clients.append(etcd)
            if fleet.watches:
                await etcd.watch("idle", timeout=self._fault.at).open()
            if fleet.calls_per_second:
                await self._traffic.send(etcd, cluster.random, fleet.calls_per_second)
            await asyncio.Event().wait()

    async def _inject(self, faults: SimulatedFaults, members: list[str]) -> None:
        for at, step in ((self._fault.at, faults.inject), (self._repaired_at, faults.repair)):
            await asyncio.sleep(at - self._now())
            for member in members:
                await step(member, self._fault)


@dataclass(frozen=True)
class Outcome:
    """The results of a run. Lists are indexed by second, or by member and then by second.

    The first member is the faulted one, and the last one leads at the end.
    """

    policy: str
    fault: str
    fleet: Fleet
    injected_at: float
    repaired_at: float
    picks: list[list[int]]
    dials: list[list[int]]
    held: list[list[int]]
    checks: list[list[int]]
    """The quorum checks."""
    retries: list[int]
    failures: list[int]
    watching: list[int]
    """The clients that have their watch on the faulted member."""
    calls: int
    slow: int
    elected_at: float
    """The time of the last election, which is negative if it preceded the run."""

    @property
    def failed(self) -> int:
        return sum(self.failures)

    @property
    def connections_before(self) -> int:
        """The total number of connections before the fault."""
        return sum(held[int(self.injected_at) - 1] for held in self.held)

    @property
    def peak_load(self) -> float:
        """The peak request rate of any member since the fault, relative to an even share."""
        return max(map(max, self._loads(self.injected_at))) / self.fleet.even_picks

    @property
    def peak_dials_after_recovery(self) -> int:
        """The peak connection attempts per second at the faulted member after it recovers."""
        return max(self.dials[0][int(self.repaired_at) :])

    @property
    def peak_dials_elsewhere(self) -> int:
        """The peak connection attempts per second at any other member since the fault."""
        return max(max(dials[int(self.injected_at) :]) for dials in self.dials[1:])

    @property
    def dials_per_client(self) -> float:
        """The connections that each client has opened since the fault."""
        return sum(sum(dials[int(self.injected_at) :]) for dials in self.dials) / self.fleet.clients

    @property
    def peak_retries(self) -> int:
        return max(self.retries)

    @property
    def peak_checks_after_recovery(self) -> int:
        """The peak checks per second at the faulted member after it recovers."""
        return max(self.checks[0][int(self.repaired_at) :])

    def rate_before(self, counts: list[list[int]]) -> float:
        """Return the rate over all members in the last 5 s before the fault."""
        quiet = range(int(self.injected_at) - 5, int(self.injected_at))
        return sum(member[second] for member in counts for second in quiet) / len(quiet)

    @property
    def seconds_until_moved(self) -> int | None:
        """The whole seconds from the fault until its member has no watch left."""
        during = self.watching[int(self.injected_at) : int(self.repaired_at)]
        return during.index(0) + 1 if 0 in during else None

    @property
    def seconds_until_recovered(self) -> int | None:
        """The whole seconds from the repair until failures stay rare, or None if they do not."""
        limit = RECOVERED_SHARE * self.fleet.even_picks * self.fleet.members
        after = self.failures[int(self.repaired_at) :]
        seconds = max((n + 1 for n, failed in enumerate(after) if failed > limit), default=0)
        return seconds if seconds <= max(len(after) - WINDOW_SECONDS, 0) else None

    @property
    def seconds_until_even(self) -> float | None:
        """The seconds from the repair until the load is even, or None if not within the run."""
        for seconds, (*followers, _) in enumerate(self._loads(self.repaired_at)):
            even = sum(followers) / len(followers)
            if even and all(abs(each - even) <= EVEN_WITHIN * even for each in followers):
                return seconds
        return None

    def _loads(self, start: float) -> Iterator[list[float]]:
        """Yield the request rate of each member, in the window that begins at each second."""
        for first in range(int(start), len(self.retries) - WINDOW_SECONDS + 1):
            yield [sum(each[first:][:WINDOW_SECONDS]) / WINDOW_SECONDS for each in self.picks]
