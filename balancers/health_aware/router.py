"""The members, and the rule for each kind of request.

Writes go to the leader. Streams stay together, so that one check covers them all. The rest is left
to selection.py. While the whole cluster is slow, all members share the calls evenly, because a
fleet's writes would keep a starved leader from recovering.
"""

from collections.abc import Sequence
from math import inf
from random import Random
from typing import Final

from ..api import (
    DoneInfo,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    FindLeader,
    Identity,
    LeaderFound,
    PickInfo,
    RequestKind,
)
from .leader import LeaderTracker
from .options import HealthAwareOptions
from .selection import SLOW_SECONDS, Member, Selector, in_zone

RELIEF_SECONDS: Final = 10.0
"""For how long a slow response keeps writes off the leader. It spans a quiet client's next ones."""


class Router:
    """The implementation of :class:`.HealthAware`."""

    def __init__(self, random: Random, options: HealthAwareOptions) -> None:
        self._random = random
        self._is_leader_aware = options.leader_aware
        self._selectors = [Selector(each, random, options.latency_window) for each in RequestKind]
        self._tracker = LeaderTracker()
        self._members: dict[Endpoint, Member] = {}
        self._connected: list[Member] = []
        self._leader: Member | None = None
        self._stream_host: Member | None = None
        self._is_slow = False
        """Whether the whole cluster was slow at its last response."""
        self._slow_at = -inf

    # Events

    def set_endpoints(self, event: EndpointsChanged) -> list[Endpoint]:
        """Replace the endpoints, keeping the members that stay. Return the removed endpoints."""
        known = self._members
        self._members = {each: known.get(each) or Member(each) for each in event.endpoints}
        for endpoint, member in self._members.items():
            zone = event.labels.get(endpoint, {}).get("zone")
            member.is_local = zone is not None and zone == event.zone
        self._refresh()
        return [each for each in known if each not in self._members]

    def connected(self, endpoint: Endpoint, identity: Identity, now: float) -> None:
        """Start using a connection. Earlier measurements may be of another member."""
        if (old := self._members.get(endpoint)) is None:
            return
        member = Member(endpoint, True, old.is_local, identity.member_id, old.in_flight)
        if identity.seconds > SLOW_SECONDS:  # a smaller difference may be the noise of a start
            for latency in member.latencies:
                latency.set(identity.seconds, now)
        self._members[endpoint] = member
        self._refresh()

    def disconnected(self, endpoint: Endpoint) -> None:
        if member := self._members.get(endpoint):
            member.is_connected = False
            if member is self._leader:
                self._tracker.forget()
            self._refresh()

    def load_changed(self, is_slow: bool, now: float) -> None:
        self._is_slow, self._slow_at = is_slow, now

    def leader_found(self, event: LeaderFound) -> None:
        self._tracker.found(event)
        self._refresh()

    def _refresh(self) -> None:
        self._connected = [each for each in self._members.values() if each.is_connected]
        leaders = (each for each in self._connected if each.member_id == self._tracker.member_id)
        self._leader = next(leaders, None) if self._tracker.member_id else None

    # Requests

    def pick(self, request: PickInfo, now: float, tried: Sequence[Endpoint]) -> Endpoint | None:
        """Choose an endpoint. One in ``tried`` is a last resort, the earliest one first."""
        candidates = self._connected
        if tried and candidates:
            candidates = [each for each in candidates if each.endpoint not in tried]
            if not (candidates or request.is_extra):
                turns = {endpoint: turn for turn, endpoint in enumerate(tried)}
                candidates = [min(self._connected, key=lambda each: turns[each.endpoint])]
        if not candidates:
            return None
        kind, leader = request.kind, self._leader
        if kind is RequestKind.STREAM:
            member = self._host_among(candidates, now)
        elif self._is_slow and now < self._slow_at + RELIEF_SECONDS:
            member = self._selectors[kind].less_loaded(in_zone(candidates))
        elif (
            kind is RequestKind.WRITE
            and leader
            and leader in candidates
            and _takes_writes(leader, now)
        ):
            member = leader
        else:
            member = self._selectors[kind].choose(candidates, now)
        member.in_flight += 1
        return member.endpoint

    def _host_among(self, candidates: Sequence[Member], now: float) -> Member:
        host = self._stream_host
        if (
            not host
            or host not in candidates
            or any(each.is_local > host.is_local for each in candidates)
        ):
            nearest = self._selectors[RequestKind.LINEARIZABLE_READ].fastest(candidates, now)
            host = self._stream_host = self._random.choice(nearest)
        return host

    def release(self, endpoint: Endpoint) -> None:
        """Count the end of a request, which may be older than a re-added endpoint."""
        member = self._members.get(endpoint)
        if member and member.in_flight:
            member.in_flight -= 1

    def measure(self, endpoint: Endpoint, outcome: DoneInfo, now: float) -> Sequence[FindLeader]:
        """Learn from an outcome. Return a request for the leader, if one is due."""
        request, failure, seconds, header, lost_to_hedge = outcome
        member, kind = self._members.get(endpoint), request.kind
        if member is None or not request.is_small:
            return ()
        if seconds > SLOW_SECONDS:
            self._slow_at = now
        is_sample = failure is None and now - seconds >= member.latencies[kind].sample_at
        if is_sample or lost_to_hedge:
            self._selectors[kind].measure(member, seconds, now, has_lost=lost_to_hedge)
        if kind is not RequestKind.WRITE or header is None or seconds > SLOW_SECONDS:
            return ()
        if len(self._members) == 1 or not self._is_leader_aware:
            return ()
        if lookup := self._tracker.write_succeeded(endpoint, header, now):
            self._refresh()
        return lookup

    def standings(self) -> dict[Endpoint, EndpointStatus]:
        return {
            endpoint: EndpointStatus(
                connected=member.is_connected,
                eligible=member.is_connected,
                latency_seconds=max(member.latencies, key=lambda e: e.sample_at).seconds or None,
                leader=member is self._leader,
            )
            for endpoint, member in self._members.items()
        }


def _takes_writes(leader: Member, now: float) -> bool:
    """Return False while writes are slow there. Followers commit without waiting for its disk."""
    latency = leader.latencies[RequestKind.WRITE]
    return latency.seconds <= SLOW_SECONDS or now >= latency.sample_at + RELIEF_SECONDS
