"""The claims about each policy as data: the faults that test them, and the expected results.

The claims about the three historical policies come from etcd's client design notes, which call
them clientv3-grpc1.0, clientv3-grpc1.7 and clientv3-grpc1.23.
"""

import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final

from . import faults, measures
from .clients import (
    EXACTLY_ONCE,
    HEALTH_AWARE,
    PINNED_MULTI,
    PINNED_SINGLE,
    PRESETS,
    ROUND_ROBIN,
    ClientSpec,
)
from .measures import Measure
from .scenario import Scenario


@dataclass(frozen=True)
class Expectation:
    """The range that a measure must be in."""

    text: str
    low: float = -inf
    high: float = inf
    every_run: bool = False
    """Whether it must hold in every repeat, not only for the median."""

    def is_met_by(self, values: Sequence[float]) -> bool:
        judged = values if self.every_run else [statistics.median(values)]
        return all(self.low <= value <= self.high for value in judged)


def exactly(value: float) -> Expectation:
    return Expectation(f"{value:g}", value, value)


@dataclass(frozen=True, eq=False)
class Check:
    """One measure of a claim. If it has several faults, their values are summed."""

    faults: tuple[Scenario, ...]
    measure: Measure
    expected: Mapping[ClientSpec, Expectation]
    """The expectation for each client. The others are shown for comparison."""
    title: str = ""

    @property
    def scenario(self) -> str:
        return self.title or self.faults[0].title


@dataclass(frozen=True, eq=False)
class Claim:
    """A statement about the policies, and the checks that test it."""

    number: int
    text: str
    checks: tuple[Check, ...]


NEVER: Final = Expectation("0", 0, 0, every_run=True)
ONE_PERCENT: Final = Expectation("at most 1%", high=1.0)
IN_FLIGHT: Final = Expectation("at most the one in flight", high=1.0)
A_THIRD: Final = Expectation("25–45%", 25.0, 45.0)
NEARLY_ALL: Final = Expectation("at least 90%", low=90.0)
BEFORE_RECOVERY: Final = Expectation("at most 11 s of a 12 s fault", high=11.0)

HEALTH_CHECKING: Final = (HEALTH_AWARE, EXACTLY_ONCE)
ROTATING: Final = (ROUND_ROBIN, *HEALTH_CHECKING)
"""The clients that use all members at once."""
UNRESPONSIVE: Final = (faults.PARTITION, faults.HANG, faults.BLACK_HOLE)
WITH_STREAMS: Final = tuple(fault for fault in faults.WITH_CLAIMS if fault.has_streams)
WITH_REQUESTS: Final = tuple(fault for fault in WITH_STREAMS if fault.has_requests)
ROLLING: Final = (faults.ROLLING_RESTART, faults.ROLLING_RESTART_TLS, faults.ROLLING_DEFRAG)
ROLLING_TITLE: Final = "Rolling maintenance"
ALL_FAULTS: Final = "All faults"


def _check(
    under: Scenario | tuple[Scenario, ...],
    measure: Measure,
    clients: Sequence[ClientSpec],
    expectation: Expectation,
    title: str = "",
) -> Check:
    under = under if isinstance(under, tuple) else (under,)
    return Check(under, measure, dict.fromkeys(clients, expectation), title)


CLAIMS: Final = (
    Claim(
        1,
        "pinned_multi keeps a connection to every endpoint and fails over quickly",
        (
            _check(
                faults.KILL_FOLLOWER,
                measures.CONNECTIONS_BEFORE,
                [PINNED_MULTI, ROUND_ROBIN, HEALTH_AWARE],
                exactly(3),
            ),
            _check(
                faults.KILL_FOLLOWER,
                measures.NEW_PIN,
                [PINNED_MULTI],
                Expectation("at most 10 ms", high=10.0),
            ),
        ),
    ),
    Claim(
        2,
        "pinned_multi gets stuck on a hung or partitioned member",
        tuple(
            _check(fault, measures.DEGRADED_DURING, [PINNED_MULTI], NEARLY_ALL)
            for fault in UNRESPONSIVE
        ),
    ),
    Claim(
        3,
        "pinned_single keeps only the first connection that comes up",
        (
            _check(faults.KILL_FOLLOWER, measures.CONNECTIONS_BEFORE, [PINNED_SINGLE], exactly(1)),
            # It dials both other members, but closes the slower attempt once one has connected.
            _check(
                faults.KILL_FOLLOWER, measures.DIALED, [PINNED_SINGLE], Expectation("1 or 2", 1, 2)
            ),
            _check(faults.KILL_FOLLOWER, measures.CONNECTIONS_AFTER, [PINNED_SINGLE], exactly(1)),
        ),
    ),
    Claim(
        4,
        "pinned_single detects a dead member by keepalive pings, even with only a watch open",
        tuple(
            _check(fault, measures.WATCH_SILENCE, [PINNED_SINGLE], BEFORE_RECOVERY)
            for fault in (faults.IDLE_HANG, faults.IDLE_BLACK_HOLE)
        ),
    ),
    Claim(
        5,
        "pinned_single's pings cannot detect a partition",
        (
            _check(
                faults.IDLE_PARTITION,
                measures.WATCH_SILENCE,
                [PINNED_SINGLE],
                Expectation("at least 7.5 s of an 8 s fault", low=7.5),
            ),
        ),
    ),
    Claim(
        6,
        "pinned_single keeps avoiding a member that has already recovered",
        (
            Check(
                (faults.RESTART,),
                measures.AVOIDED,
                {
                    PINNED_SINGLE: Expectation("1–6 s", 1.0, 6.0),
                    HEALTH_AWARE: Expectation("at most 1.5 s", high=1.5),
                },
            ),
        ),
    ),
    Claim(
        7,
        "round_robin spreads load evenly and survives a killed member without tracking health",
        (
            _check(
                faults.KILL_FOLLOWER,
                measures.IMBALANCE,
                [ROUND_ROBIN],
                Expectation("at most 1.1", high=1.1),
                "Steady load",
            ),
            _check(faults.KILL_FOLLOWER, measures.FAILED_GETS, [ROUND_ROBIN], NEVER),
        ),
    ),
    Claim(
        8,
        "round_robin keeps sending a third of its requests to a hung or partitioned member",
        tuple(
            _check(fault, measures.DEGRADED_DURING, [ROUND_ROBIN], A_THIRD)
            for fault in UNRESPONSIVE
        ),
    ),
    Claim(
        9,
        "Reads are retried, and writes are applied at most once",
        (
            _check(WITH_REQUESTS, measures.LOST_WRITES, PRESETS, NEVER, ALL_FAULTS),
            _check(WITH_REQUESTS, measures.DUPLICATED_WRITES, PRESETS, NEVER, ALL_FAULTS),
            _check(faults.KILL_LEADER, measures.FAILED_GETS, ROTATING, NEVER),
        ),
    ),
    Claim(
        10,
        "health_aware stops using a hung, partitioned or killed follower",
        (
            *(
                _check(fault, measures.DEGRADED, HEALTH_CHECKING, ONE_PERCENT)
                for fault in UNRESPONSIVE
            ),
            _check(faults.KILL_FOLLOWER, measures.FAILED_PUTS, HEALTH_CHECKING, NEVER),
            _check(
                UNRESPONSIVE,
                measures.DEGRADED_AFTER_DETECTION,
                HEALTH_CHECKING,
                NEVER,
                "Unresponsive follower",
            ),
        ),
    ),
    Claim(
        11,
        "Watches survive every fault, and so do leases unless the policy stays pinned",
        (
            _check(WITH_STREAMS, measures.WRONG_EVENTS, PRESETS, NEVER, ALL_FAULTS),
            _check(WITH_STREAMS, measures.LEASES_LOST, ROTATING, NEVER, ALL_FAULTS),
            # A late renewal is resent to the member that the policy picks: the faulted one again.
            _check(faults.HANG, measures.LEASES_LOST, [PINNED_MULTI], exactly(1)),
            _check(faults.IDLE_PARTITION, measures.LEASES_LOST, [PINNED_SINGLE], exactly(1)),
        ),
    ),
    Claim(
        12,
        "A learner among the endpoints fails no request: round_robin retries elsewhere, and "
        "health_aware avoids it",
        (
            # Since etcd 3.4.32 and 3.5.14, clientv3 retries a request that a learner rejected.
            _check(faults.LEARNER_LISTED, measures.FAILED, ROTATING, NEVER),
            Check(
                (faults.LEARNER_LISTED,),
                measures.SENT_TO_FAULTED,
                {
                    ROUND_ROBIN: Expectation("some", low=1),
                    **dict.fromkeys(HEALTH_CHECKING, NEVER),
                },
            ),
        ),
    ),
    Claim(
        13,
        "Losing the leader costs little more than the election, and no read is stale",
        (
            # One second allows for the backoff before the next attempt.
            _check(
                faults.KILL_LEADER,
                measures.BEYOND_ELECTION,
                ROTATING,
                Expectation("at most 1 s", high=1000.0),
            ),
            _check(faults.KILL_LEADER, measures.FAILED_PUTS, [HEALTH_AWARE], IN_FLIGHT),
            _check(faults.KILL_LEADER, measures.FAILED_PUTS, [EXACTLY_ONCE], NEVER),
            _check(faults.KILL_LEADER, measures.STALE_READS, PRESETS, NEVER),
        ),
    ),
    Claim(
        14,
        "Rolling maintenance costs health_aware at most one write per leader transfer, and "
        "exactly_once none",
        # A stopping leader disconnects its clients before it hands over. During the transfer, it
        # silently drops the writes that followers forward.
        (
            _check(ROLLING, measures.FAILED_GETS, HEALTH_CHECKING, NEVER, ROLLING_TITLE),
            _check(ROLLING, measures.FAILED_PUTS, [EXACTLY_ONCE], NEVER, ROLLING_TITLE),
            _check(ROLLING, measures.PUTS_BEYOND_TRANSFERS, [HEALTH_AWARE], NEVER, ROLLING_TITLE),
        ),
    ),
)
