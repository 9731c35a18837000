"""A virtual clock, and simulated members that serve, queue and fail."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count
from typing import Any

SERVICE_SECONDS = 0.0003
"""A member's service time per request. Requests are serial, so the limit is 3,300 per second."""
LOCAL_SECONDS = 0.0001
"""The service time of a request that needs neither the disk nor peers, such as Status."""
HANDSHAKE_SECONDS = 0.0005
"""The service time of a new connection, mostly for TLS."""
ROUND_TRIP_SECONDS = 0.001
UNNOTICED_SECONDS = 1.5
"""Time until a member notices that it is partitioned from its peers."""
ELECTION_SECONDS = 1.5


class Clock:
    """Virtual time that jumps from event to event."""

    def __init__(self) -> None:
        self.now = 0.0
        self._events: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self._numbers = count()

    def at(self, time: float, event: Callable[..., None], *arguments: Any) -> None:
        """Call ``event`` at a time, which must not be in the past."""
        heapq.heappush(self._events, (time, next(self._numbers), event, arguments))

    def run(self, until: float) -> None:
        """Run all events that are due by ``until``."""
        events = self._events
        while events and events[0][0] <= until:
            self.now, _, event, arguments = heapq.heappop(events)
            event(*arguments)
        self.now = until


@dataclass(eq=False)
class Member:
    """A simulated member, with per-second counters of the traffic that it receives."""

    name: str
    slowness: float = 1.0
    """A factor for all its service times."""
    running: bool = True
    reachable: bool = True
    """Whether client traffic arrives. If not, it is dropped without an error."""
    partitioned_at: float | None = None
    """The start of its partition from its peers."""
    connections: int = 0
    picks: Counter[int] = field(default_factory=Counter)
    dials: Counter[int] = field(default_factory=Counter)
    probes: Counter[int] = field(default_factory=Counter)
    checks: Counter[int] = field(default_factory=Counter)
    """Quorum checks and leader lookups."""
    held: dict[int, int] = field(default_factory=dict)
    """The number of open connections at the end of each second."""
    _busy_until: float = 0.0

    def response_seconds(self, now: float, work_seconds: float) -> float:
        """Queue some work; return the time until the response arrives."""
        self._busy_until = max(now, self._busy_until) + self.slowness * work_seconds
        return self._busy_until - now + ROUND_TRIP_SECONDS

    @property
    def is_responsive(self) -> bool:
        return self.running and self.reachable

    def knows_a_leader(self, now: float) -> bool:
        return self.partitioned_at is None or now - self.partitioned_at < UNNOTICED_SECONDS


@dataclass
class Cluster:
    """The members and their leadership."""

    members: list[Member]
    leader: Member
    """The leader, or the member that will win the election in progress."""
    term: int = 1
    elected_at: float = 0.0

    def id_of(self, member: Member) -> int:
        return self.members.index(member) + 1

    def elect(self, winner: Member, now: float) -> None:
        """Start an election. Until it ends, reads wait and writes are dropped."""
        self.leader, self.term, self.elected_at = winner, self.term + 1, now + ELECTION_SECONDS
