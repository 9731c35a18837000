"""Quorum checks of the members that serve a client's streams, or that keep a call waiting.

A watch on a partitioned or lagging member looks like a watch without events. A quorum check tells
them apart. It is expensive, so by default the streams' own checks look for hung members, and etcd
ends the streams of a member without a leader.

Rule 1: cost. A client checks one member (the *host*) per interval, and any member that owes an
overdue response. A successful request that needs a quorum replaces the check.

Rule 2: moving. While the host is silent, the client searches for another member that passes a
check. The host is ejected, and its streams move, only if there is such a healthy peer and the host
still does not respond. During an election or an overload, all members are slow, and nothing moves.

Rule 3: backoff. The interval and the timeout follow from the faster of the last two checks. One
slow check therefore changes little, and one fast check ends most of the backoff. So do fast writes
to any member.

Rule 4: consolidation. Several hosts take turns, which delays the detection. So after a fast
routine check, the streams on the other members move to that host.
"""

from enum import Enum, auto
from math import inf
from random import Random

from ..api import Drain, RequestAwareAction
from ..budget import Work
from ..timing import LATENCY_MULTIPLE, MEMORY_SECONDS, SLOWDOWN_MULTIPLE, Estimate, overdue_after
from .detector import FailureDetector
from .members import Member, Members
from .options import (
    DEFAULT_STREAM_CHECK_SECONDS,
    GRACE_SECONDS,
    JITTER,
    MAX_MILD_BACKOFF,
    QUORUM_CHECK_SECONDS,
    HealthAwareOptions,
)
from .probes import Prober
from .quorum import QuorumSearch


class StreamState(Enum):
    """The progress of one check."""

    IDLE = auto()
    CHECKING = auto()
    SEARCHING = auto()
    """The host is overdue, and no other member has passed a check yet."""
    MOVING = auto()
    """Another member has passed, and the host gets a last moment."""


class StreamChecks:
    """The schedule of checks, and the decision to move streams."""

    def __init__(
        self,
        random: Random,
        options: HealthAwareOptions,
        members: Members,
        prober: Prober,
        search: QuorumSearch,
        detector: FailureDetector,
    ) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._prober = prober
        self._search = search
        self._detector = detector
        self.due_at = inf
        """When :meth:`advance` must run next, unless an event comes first."""
        self._check_at = -inf
        seconds = options.stream_check_interval
        is_omitted = seconds is DEFAULT_STREAM_CHECK_SECONDS
        self._base_seconds = QUORUM_CHECK_SECONDS if is_omitted else seconds
        self._consolidated: set[Member] = set()
        """The hosts that the client has tried to consolidate since it last had only one."""
        self._consolidated_streams = 0
        """The number of streams at the last try, which has succeeded once a host has that many."""
        self._host: Member | None = None
        """The member that is being checked."""
        self._is_routine = False
        self.state = StreamState.IDLE
        self._started_at = self._suspect_at = inf
        self._last_check = Estimate(MEMORY_SECONDS)
        self._latency = Estimate(2 * options.probe_interval)  # outlasts the longest interval

    def __repr__(self) -> str:
        return f"<StreamChecks {self.state.name}>"

    def call_overdue(self, member: Member, now: float) -> list[RequestAwareAction]:
        """Check a member, unless it has just reached a quorum, or the call is retried anyway."""
        members = self._members
        has_peer = not all(each is member or each.is_late(now) for each in members.rotation)
        may_retry = has_peer and not members.budget.is_exhausted
        is_retried = may_retry and (member.health.is_out or member.last_request.is_small)
        is_recent = now < member.quorum_response_at + self._options.probe_timeout
        if self._host or (is_retried and not member.streams) or is_recent:
            return []
        if not member.health.is_connected:
            return []
        since = min(member.waiting_since, now - members.cluster.suspect_after(0.0, now))
        if not members.budget.allows(Work.CHECK, since, now, is_draw=len(members) == 1):
            return []
        member.on_check(now - self._options.silence)  # an overdue stream is no pick
        return self._start(member, now, is_routine=False)

    def advance(self, now: float) -> list[RequestAwareAction]:
        """Take the next step after a timer or any other event."""
        actions: list[RequestAwareAction] = []
        if any(each.streams >= self._consolidated_streams for each in self._consolidated):
            self._consolidated.clear()
        if (host := self._host) is not None:
            if host.confirmed_at >= self._started_at:
                self._confirmed(host, now)
                actions = self._consolidate(host, now) if self._is_routine else []
            elif (host.streams or host.in_flight) and host in self._members.fallback:
                return self._await_host(host, now)
            self._host, self.state = None, StreamState.IDLE
        return [*actions, *self._start_when_due(now)]

    def _confirmed(self, host: Member, now: float) -> None:
        """Schedule the next check after a check, or after a request that replaces it."""
        seconds = host.quorum_response_at - host.confirmed_at
        self._latency.sustain(min(seconds, self._members.best_write_latency(now)), now)
        self._last_check.set(seconds, now)
        if host.streams:
            self._check_at = max(host.confirmed_at + self._interval(now), now)

    def _consolidate(self, host: Member, now: float) -> list[RequestAwareAction]:
        """Move the other streams to a host. A subclass may spread them, so try each host once."""
        others = [each for each in self._members if each.streams and each is not host]
        is_fast = self._last_check.get(now) <= self._options.silence
        is_usable = host.streams and host.health.in_rotation and is_fast
        is_new = not self._consolidated.issuperset((host, *others))
        if not others:
            self._consolidated.clear()
        elif is_new and is_usable and all(host.is_local >= e.is_local for e in others):
            self._consolidated.update((host, *others))
            self._consolidated_streams = sum(each.streams for each in self._members)
            return [Drain(each.endpoint) for each in others]
        return []

    def _start_when_due(self, now: float) -> list[RequestAwareAction]:
        interval = self._base_seconds
        hosts = [each for each in self._members.fallback if each.streams]
        if not hosts or not interval:
            self.due_at = inf
            return []
        # A silent keep-alive stream can be reopened more often than once per interval
        if self.due_at == inf and now > self._check_at + interval:
            self._check_at = now + self._interval(now)
        host = min(hosts, key=lambda each: each.confirmed_at)
        if self._check_at <= now < host.confirmed_at + interval:
            self._confirmed(host, now)
        if now < self._check_at:
            self.due_at = self._check_at
            return []
        return self._start(host, now, is_routine=True)

    def _start(self, host: Member, now: float, *, is_routine: bool) -> list[RequestAwareAction]:
        if now >= self._latency.expires_at:  # the first check must not count alone
            self._latency.sustain(self._members.cluster.latency(now), now)
        actions = self._search.check(host, now)
        self._host, self._started_at = host, self._search.pending_since(host, now)
        self.due_at = self._suspect_at = max(self._started_at + self._overdue_after(now), now)
        self.state, self._is_routine = StreamState.CHECKING, is_routine
        return [*actions, *self._await_host(host, now)]

    def _await_host(self, host: Member, now: float) -> list[RequestAwareAction]:
        """Wait for the host's response, and move the streams soon after a peer has responded."""
        if self.state is StreamState.CHECKING and now >= self._suspect_at:
            self.state, self.due_at = StreamState.SEARCHING, inf
        has_peer = any(each.confirmed_at >= self._suspect_at for each in self._members.fallback)
        if self.state is StreamState.SEARCHING and has_peer:
            self.state, self.due_at = StreamState.MOVING, now + GRACE_SECONDS
        if now < self.due_at:
            return []
        self._host, self.state = None, StreamState.IDLE
        self._check_at = now + self._interval(now)
        check = "stream" if host.streams else "quorum"
        actions = self._detector.eject(host, f"no response to a {check} check", now)
        actions = [*(actions or [Drain(host.endpoint)]), *self._prober.probe(host, now)]
        return [*actions, *self._start_when_due(now)]

    def _overdue_after(self, now: float) -> float:
        """Return the seconds after which the host counts as silent."""
        rising = min(overdue_after(self._last_check.get(now), 0.0), self._options.probe_timeout)
        return max(self._options.silence, rising, SLOWDOWN_MULTIPLE * self._latency.get(now))

    def _interval(self, now: float) -> float:
        base, latency = self._base_seconds, self._latency.get(now)
        mild = min(base + LATENCY_MULTIPLE * latency, MAX_MILD_BACKOFF * base)
        severe = min(SLOWDOWN_MULTIPLE * latency, self._options.probe_interval)
        return max(mild, severe) * self._random.uniform(1.0, 1.0 + JITTER)
