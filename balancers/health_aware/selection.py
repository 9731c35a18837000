"""The choice among connected members.

Rule 1: zone. If a member in the client's zone is available, the other zones get no requests.

Rule 2: latency. The members within a window of the fastest one share the requests. If even that one
is slow, latency shows the load rather than the distance, and all members share them.

Rule 3: trials. A member without a current measurement counts as fast.

Rule 4: load. A pick draws two members at random, and takes the one with fewer requests in flight.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from math import inf
from random import Random
from typing import Final

from ..api import Endpoint, RequestKind
from ..latency import MEMORY_SECONDS, Latency

WINDOW_RATIO: Final = 1.1
"""The window extends to this multiple of the fastest latency, plus ``latency_window``."""
SLOW_SECONDS: Final = 0.25


@dataclass(eq=False, slots=True)
class Member:
    """The member behind one endpoint."""

    endpoint: Endpoint
    is_connected: bool = False
    is_local: bool = False
    """Whether the endpoint is in the client's zone."""
    member_id: int = 0
    in_flight: int = 0
    latencies: list[Latency] = field(default_factory=lambda: [Latency() for _ in RequestKind])
    """The latency of small requests, by kind."""


class Selector:
    """Chooses the member for one kind of request."""

    def __init__(self, kind: RequestKind, random: Random, window_seconds: float) -> None:
        self._kind = kind
        self._draw = random.random
        self._window_seconds = window_seconds
        self._candidates: Sequence[Member] = ()
        self._preferred: Sequence[Member] = ()
        """The result of rules 1 and 2 for those candidates."""

    def measure(self, member: Member, seconds: float, now: float, *, has_lost: bool) -> None:
        """Record how long a small request took. A very long time shows a fault that is over."""
        latency = member.latencies[self._kind]
        if seconds <= SLOW_SECONDS and not has_lost:
            latency.add(seconds, now)
        elif seconds < MEMORY_SECONDS:
            latency.set(seconds, now)
        self._candidates = ()

    def choose(self, candidates: Sequence[Member], now: float) -> Member:
        """Choose one of the candidates, which must not be empty or change later."""
        if candidates is not self._candidates:
            self._candidates, self._preferred = candidates, self.fastest(candidates, now)
        return self.less_loaded(self._preferred)

    def less_loaded(self, pool: Sequence[Member]) -> Member:
        """Apply rule 4."""
        count = len(pool)
        if count == 1:
            return pool[0]
        distance, first = divmod(int(self._draw() * (count * (count - 1))), count)
        one, other = pool[first], pool[first - 1 - distance]
        return other if one.in_flight > other.in_flight else one

    def fastest(self, candidates: Sequence[Member], now: float) -> Sequence[Member]:
        """Apply rules 1 to 3."""
        members = in_zone(candidates)
        latencies = {each: each.latencies[self._kind] for each in members}
        # Expired ones count here. A quiet client's measurement of its nearest member expires too.
        best = min(latency.seconds or inf for latency in latencies.values())
        limit = min(best * WINDOW_RATIO + self._window_seconds, SLOW_SECONDS)
        return [each for each in members if latencies[each].current(now) <= limit] or members


def in_zone(members: Sequence[Member]) -> Sequence[Member]:
    return [each for each in members if each.is_local] or members
