"""One run: a fleet of clients, a fault of one member, and the outcome."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from benchmarks.client.fleet.client import SimulatedClient, Tally
from benchmarks.client.fleet.members import Clock, Cluster, Member
from etcd_pinwheel.client.balancing import policy_of
from etcd_pinwheel.client.error_handler.backoff import Backoff

PING_SECONDS, PING_TIMEOUT_SECONDS = 10.0, 5.0
"""The client's keepalive interval and timeout, which detect dead connections."""
EVEN_WITHIN = 0.1
EVEN_SECONDS = 3
"""The load is even when all followers stay within 10% of their mean for this many seconds."""


@dataclass(frozen=True, slots=True)
class Fault:
    """A fault of the first member, and its duration."""

    name: str
    inject: Callable[[Run], None]
    recover: Callable[[Run], None]
    lasts_seconds: float
    hits_leader: bool = False
    """Whether the first member leads until the fault. Otherwise the last one leads throughout."""


@dataclass(frozen=True)
class Fleet:
    """The size of a simulation."""

    clients: int = 10_000
    members: int = 5
    calls_per_second: float = 0.5
    """The request rate of each client."""
    slowness: float = 1.0
    """A factor for the members' service times.

    With members that are ten times slower, a tenth of the clients see the same queueing delay and
    take a tenth of the time to simulate.
    """
    start_seconds: float = 12.0
    """All clients start within this time."""
    struck_at: float = 20.0
    seconds_after: float = 25.0
    """Simulated time after the fault ends."""
    seed: int = 1
    watches: bool = False
    """Whether each client holds an idle watch. It requires a request-aware balancer."""

    @property
    def even_picks(self) -> float:
        """Each member's share of the requests per second."""
        return self.clients * self.calls_per_second / self.members


class Run:
    """A fleet under one policy and one fault."""

    def __init__(self, policy: str, fault: Fault, fleet: Fleet) -> None:
        self.policy, self.fault, self.fleet = policy, fault, fleet
        self.random = Random(fleet.seed)
        self.clock = Clock()
        names = [f"http://m{number}:2379" for number in range(fleet.members)]
        self.members = [Member(name, fleet.slowness) for name in names]
        self.cluster = Cluster(self.members, self.members[0 if fault.hits_leader else -1])
        self.tally = Tally()
        chosen = policy_of(policy)
        retry_rule = chosen.retry_rule(Backoff(self.random))
        self.clients = [
            SimulatedClient(
                self.clock,
                self.random,
                self.cluster,
                chosen,
                retry_rule,
                self.tally,
                fleet.calls_per_second,
                fleet.watches,
            )
            for _ in range(fleet.clients)
        ]

    @property
    def faulted(self) -> Member:
        return self.members[0]

    @property
    def undone_at(self) -> float:
        return self.fleet.struck_at + self.fault.lasts_seconds

    @property
    def seconds(self) -> int:
        return int(self.undone_at + self.fleet.seconds_after)

    def simulate(self) -> Outcome:
        """Run the simulation and return its outcome."""
        for client in self.clients:
            self.clock.at(self.random.uniform(0.0, self.fleet.start_seconds), client.start)
        self.clock.at(self.fleet.struck_at, self.fault.inject, self)
        self.clock.at(self.undone_at, self.fault.recover, self)
        for second in range(self.seconds):
            self.clock.run(second + 1 - 1e-9)
            for member in self.members:
                member.held[second] = member.connections
        return Outcome.of(self)


@dataclass(frozen=True)
class Outcome:
    """The results of a run. Lists are indexed by second, or by member and then by second."""

    policy: str
    fault: str
    fleet: Fleet
    struck_at: float
    undone_at: float
    picks: list[list[int]]
    dials: list[list[int]]
    held: list[list[int]]
    probes: list[list[int]]
    checks: list[list[int]]
    retries: list[int]
    calls: int
    failed: int
    slow: int
    moved_after: list[float]
    """The seconds from the fault until each watch was drained from the faulted member."""
    moved_needlessly: int
    """The number of watches that were drained from a healthy member."""

    @classmethod
    def of(cls, run: Run) -> Outcome:
        seconds, began = range(run.seconds), run.fleet.struck_at
        moved = [
            at - began for at, member in run.tally.moves if member is run.faulted and at > began
        ]
        return cls(
            policy=run.policy,
            fault=run.fault.name,
            fleet=run.fleet,
            struck_at=run.fleet.struck_at,
            undone_at=run.undone_at,
            picks=[[member.picks[second] for second in seconds] for member in run.members],
            dials=[[member.dials[second] for second in seconds] for member in run.members],
            held=[[member.held[second] for second in seconds] for member in run.members],
            probes=[[member.probes[second] for second in seconds] for member in run.members],
            checks=[[member.checks[second] for second in seconds] for member in run.members],
            retries=[run.tally.retries[second] for second in seconds],
            calls=run.tally.calls,
            failed=run.tally.failed,
            slow=run.tally.slow,
            moved_after=moved,
            moved_needlessly=len(run.tally.moves) - len(moved),
        )

    @property
    def connections_before(self) -> int:
        """The total number of connections before the fault."""
        return sum(held[int(self.struck_at) - 1] for held in self.held)

    @property
    def peak_load(self) -> float:
        """The peak request rate of any member since the fault, relative to an even share."""
        from_then = int(self.struck_at)
        return max(max(picks[from_then:]) for picks in self.picks) / self.fleet.even_picks

    @property
    def peak_dials_after_recovery(self) -> int:
        """The peak connection attempts per second at the faulted member after it recovers."""
        return max(self.dials[0][int(self.undone_at) :])

    @property
    def peak_dials_elsewhere(self) -> int:
        """The peak connection attempts per second at any other member since the fault."""
        return max(max(dials[int(self.struck_at) :]) for dials in self.dials[1:])

    @property
    def peak_retries(self) -> int:
        return max(self.retries)

    @property
    def peak_probes_after_recovery(self) -> int:
        """The peak probes per second at the faulted member after it recovers."""
        return max(self.probes[0][int(self.undone_at) :])

    @property
    def probes_before(self) -> float:
        """Probes per second over all members, in the last 5 s before the fault."""
        quiet = range(int(self.struck_at) - 5, int(self.struck_at))
        return sum(probes[second] for probes in self.probes for second in quiet) / len(quiet)

    @property
    def checks_before(self) -> float:
        """Quorum checks and leader lookups per second, in the last 5 s before the fault."""
        quiet = range(int(self.struck_at) - 5, int(self.struck_at))
        return sum(checks[second] for checks in self.checks for second in quiet) / len(quiet)

    @property
    def seconds_until_even(self) -> float | None:
        """The seconds from recovery until the load is even, or None if not within the run."""
        first = int(self.undone_at)
        for second in range(first, len(self.retries) - EVEN_SECONDS + 1):
            if all(self._is_even(second + more) for more in range(EVEN_SECONDS)):
                return second - first
        return None

    def _is_even(self, second: int) -> bool:
        picks = [each[second] for each in self.picks[:-1]]  # the last member leads by now
        even = sum(picks) / len(picks)
        # the square root allows for random variation
        allowed = max(EVEN_WITHIN * even, 4.0 * math.sqrt(even))
        return picks[0] > 0 and all(abs(each - even) <= allowed for each in picks)


def _stop(run: Run) -> None:
    run.faulted.running = False
    for client in run.clients:
        client.broken(run.faulted.name)


def _stop_leader(run: Run) -> None:
    run.cluster.elect(run.members[-1], run.clock.now)
    _stop(run)


def _start(run: Run) -> None:
    run.faulted.running = True


def _partition_from_clients(run: Run) -> None:
    """Drop all client traffic. Each client notices when its next ping times out."""
    run.faulted.reachable = False
    for client in run.clients:
        detected_after = run.random.uniform(0.0, PING_SECONDS) + PING_TIMEOUT_SECONDS
        run.clock.at(run.clock.now + detected_after, _ping_lost, run, client)


def _ping_lost(run: Run, client: SimulatedClient) -> None:
    if not run.faulted.reachable:
        client.broken(run.faulted.name)


def _heal_clients(run: Run) -> None:
    run.faulted.reachable = True


def _partition_from_peers(run: Run) -> None:
    run.faulted.partitioned_at = run.clock.now


def _heal_peers(run: Run) -> None:
    run.faulted.partitioned_at = None


FAULTS = (
    Fault("restart", _stop, _start, 5.0),
    Fault("partition from clients", _partition_from_clients, _heal_clients, 25.0),
    Fault("partition from peers", _partition_from_peers, _heal_peers, 15.0),
    Fault("leader restart", _stop_leader, _start, 5.0, hits_leader=True),
)


def simulate(policy: str, fault: int, fleet: Fleet) -> Outcome:
    """Simulate one run. The fault is passed by index, because it cannot be pickled."""
    return Run(policy, FAULTS[fault], fleet).simulate()
