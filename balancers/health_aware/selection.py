"""The choice among healthy members: by zone, latency and load.

Rule 1: zone. If a member in the client's zone is available, the other zones get no requests.

Rule 2: latency. The *preferred* members for a request kind are those within a window of the fastest
one. A member's latency expires after a while without responses. It then gets *trial*
requests, unless its round trip alone is outside the window.

Rule 3: load. A pick draws two preferred members at random and takes the one with fewer requests in
flight (power of two choices).

Rule 4: lateness. A member that keeps requests waiting for unusually long gets no more of them while
another member is responsive.
"""

from collections.abc import Sequence
from math import inf
from random import Random

from ..api import Endpoint, PickInfo, RequestKind
from .members import Member, Members
from .options import (
    BASELINE_MEMORY_SECONDS,
    FAR_TRIAL_FACTOR,
    REVIEW_SECONDS,
    WINDOW_RATIO,
    HealthAwareOptions,
)


class Selector:
    """Chooses a member from the pools."""

    def __init__(self, random: Random, options: HealthAwareOptions, members: Members) -> None:
        self._draw = random.random
        self._options = options
        self._members = members
        self._refresh_at = [-inf] * len(RequestKind)
        self._versions = [0] * len(RequestKind)
        self._preferred: list[list[Member]] = [[] for _ in RequestKind]

    def members_changed(self) -> None:
        """Drop the references to endpoints that may have been removed."""
        self._preferred = [[] for _ in RequestKind]

    def reconsider(self, kind: RequestKind) -> None:
        """Let a new latency take effect with the next pick."""
        self._refresh_at[kind] = -inf

    def preferred(self, kind: RequestKind, now: float) -> list[Member]:
        """Return the members that share the first attempts."""
        if now >= self._refresh_at[kind] or self._versions[kind] != self._members.version:
            self._preferred[kind] = _fastest(self._pool(kind), kind, self._options, now)
            self._refresh_at[kind] = now + REVIEW_SECONDS
            self._versions[kind] = self._members.version
        return self._preferred[kind]

    def choose(self, kind: RequestKind, now: float) -> Member | None:
        """Choose for a first attempt. Return None if :meth:`choose_again` has to decide."""
        if not (pool := self.preferred(kind, now)):
            return None
        member = self.less_loaded(pool, now)
        return None if member.is_late(now) else member

    def choose_again(
        self, kind: RequestKind, now: float, tried: Sequence[Endpoint], avoided: Member | None
    ) -> Member | None:
        """Choose when the usual choice is late, was already tried, or does not exist.

        Args:
            kind: The kind of request.
            now: Monotonic time in seconds.
            tried: The endpoints on which the call has failed, most recent last.
            avoided: A member to use only if no other one can respond.
        """
        pool, fallback = self._pool(kind), self._members.fallback
        if avoided is not None:
            others = [
                each for each in fallback if each is not avoided and _may_respond(each, tried, now)
            ]
            if others:
                pool, fallback = [each for each in pool if each is not avoided], others
        candidates = _untried(pool, fallback, tried, now)
        if not candidates:
            return None
        responsive = [each for each in candidates if not each.is_late(now)]
        return self.less_loaded(_fastest(responsive or candidates, kind, self._options, now), now)

    def choose_extra(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint]
    ) -> Member | None:
        """Choose an untried member for a hedge or a search for newer data, if one is promising."""
        kind, wanted = request.kind, request.min_revision
        untried = [each for each in self._pool(kind) if each.endpoint not in tried]
        candidates = [each for each in untried if not each.is_late(now)]
        if wanted:
            leaderless = [
                each for each in self._members if each.serves_locally and each.endpoint not in tried
            ]
            candidates = candidates or leaderless or untried
        near = _fastest(candidates, kind, self._options, now)
        return self.less_loaded(near, now) if near else None

    def choose_for_stream(self, now: float, tried: Sequence[Endpoint]) -> Member | None:
        """Return the member that has the most streams, so that one check covers them all."""
        pool, silence = self._members.rotation, self._options.silence
        hosts = [
            each
            for each in [each for each in pool if each.is_local] or pool
            if each.streams and each.endpoint not in tried
            # A stream outlasts a brief delay, and a second host would slow down every failover
            if not (each.is_late(now) and now - each.waiting_since > silence)
        ]
        return max(hosts, key=lambda each: each.streams, default=None)

    def _pool(self, kind: RequestKind) -> list[Member]:
        is_local = kind is RequestKind.SERIALIZABLE_READ
        return self._members.readable if is_local else self._members.rotation

    def less_loaded(self, pool: list[Member], now: float) -> Member:
        """Return the less loaded of two random members."""
        count = len(pool)
        if count == 1:
            return pool[0]
        pair = int(self._draw() * (count * (count - 1)))
        first = pair % count
        one, other = pool[first], pool[first - 1 - pair // count]
        if now < one.health.warm_at and (
            one.awaits_first_response
            or self._draw() * self._options.slow_start < one.health.warm_at - now
        ):
            return other
        if now < other.health.warm_at and other.awaits_first_response:
            return one
        return other if one.in_flight > other.in_flight else one


def _may_respond(member: Member, tried: Sequence[Endpoint], now: float) -> bool:
    """Return False if the member has ignored its last probe or this call's last attempt."""
    if tried and member.endpoint == tried[-1] and member.is_late(now):
        return False
    return member.health.report is None or member.health.report.answered


def _untried(
    pool: list[Member], fallback: list[Member], tried: Sequence[Endpoint], now: float
) -> list[Member]:
    """Return the members on which the call has not failed yet, or else the next best ones."""
    if fresh := [each for each in pool if each.endpoint not in tried]:
        return fresh
    earlier = [each for each in pool if each.endpoint != tried[-1]]
    return (
        [each for each in earlier if not (each.is_late(now) or each.health.open_failures)]
        or [each for each in fallback if each.endpoint not in tried]
        or _next_in_turn(earlier or pool or fallback, tried, now)
    )


def _next_in_turn(members: list[Member], tried: Sequence[Endpoint], now: float) -> list[Member]:
    """Return the member that failed longest ago, if any. The nearest must not get every retry."""
    turns = {endpoint: turn for turn, endpoint in enumerate(tried)}
    return sorted(members, key=lambda each: (each.is_late(now), turns[each.endpoint]))[:1]


def _fastest(
    members: list[Member], kind: RequestKind, options: HealthAwareOptions, now: float
) -> list[Member]:
    """Return the members in the client's zone, if any, that are within the latency window."""
    members = [each for each in members if each.is_local] or members
    if len(members) < 2:
        return members
    latency = {each: each.latency.by_kind[kind] for each in members}
    limit = _best_latency(members, kind, now) * WINDOW_RATIO + options.latency_window
    # A new client has one round trip per member, so only a wide gap counts. Under load, even that
    # is noise, which would pile a fleet's streams onto a few members.
    if limit == inf and kind is not RequestKind.STREAM:
        limit = min(each.latency.round_trip.get(now) for each in members) + options.silence
        return [each for each in members if each.latency.round_trip.get(now) <= limit]
    within = [each for each in members if each.expected_seconds(kind, now) <= limit]
    nearest = min((each.latency.round_trip.get(now, inf) for each in within), default=inf)
    recently = now - FAR_TRIAL_FACTOR * options.latency_memory
    return [
        each
        for each in within
        if each.latency.round_trip.get(now) <= nearest + options.latency_window
        or latency[each].measured_at <= recently
        or latency[each].seconds <= limit
    ] or members


def _best_latency(members: list[Member], kind: RequestKind, now: float) -> float:
    """Return the lowest latency, or else the latest one that has expired."""
    if measured := [each for each in members if now < each.latency.by_kind[kind].expires_at]:
        return min(each.expected_seconds(kind, now) for each in measured)
    # Unlike a distance, the last latency includes queueing, which is no reason to exclude anyone
    last = max((each.latency.by_kind[kind] for each in members), key=lambda e: e.measured_at)
    if now - last.measured_at < BASELINE_MEMORY_SECONDS:
        return last.seconds
    return min((each.latency.distance(now) or inf for each in members), default=inf)
