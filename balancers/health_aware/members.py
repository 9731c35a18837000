"""The members as their requests show them, and the pools that picks choose from."""

from collections.abc import Iterator
from math import inf

from ..api import Endpoint, EndpointsChanged, PickInfo, RequestKind
from ..budget import Budget
from ..timing import overdue_after
from .health import MemberHealth
from .latency import Latencies
from .options import LOW_BANDWIDTH_SECONDS, MIN_LATE_SECONDS, HealthAwareOptions


class Member:
    """The member behind one endpoint, and its traffic. Unset timestamps are infinite."""

    def __init__(self, endpoint: Endpoint, options: HealthAwareOptions) -> None:
        self.endpoint = endpoint
        self.health = MemberHealth(options)
        self.latency = Latencies(options.latency_memory)
        self.is_local = False
        """Whether the endpoint is in the client's zone."""
        self.member_id = 0
        self.streams = 0
        """The number of open streams that can move."""
        self.in_flight = 0
        """Picks without a ``done``. If the endpoint was removed and added again, ``done`` may also
        arrive for an older pick. Invariant: never negative."""
        self.last_request = PickInfo(RequestKind.STREAM)
        """The latest request that the member was picked for."""
        self.picked_at = -inf
        self.waiting_since = inf
        """The start of the current period with requests in flight but no responses."""
        self.confirmed_at = -inf
        """When the latest request was sent whose response proved contact with a quorum."""
        self.quorum_response_at = -inf
        """When that response arrived."""
        self.low_bandwidth_until = -inf
        """Until when bulky writes avoid the member. Probes are too small to measure its link."""
        self.missing_revision = 0
        """A revision that the client had seen when the member returned an older one."""
        self._missing_since = inf

    def is_late(self, now: float) -> bool:
        """Return whether the member has kept requests waiting for unusually long."""
        seconds = now - self.waiting_since
        return seconds > MIN_LATE_SECONDS and seconds > self.latency.late_after(now)

    def expected_seconds(self, kind: RequestKind, now: float) -> float:
        """Return the latency to expect. A hung member has no slow responses, only its silence."""
        measured = self.latency.by_kind[kind].get(now, self.latency.distance(now))
        waited = now - self.waiting_since
        is_unusual = waited > max(MIN_LATE_SECONDS, self.latency.late_after(now) / 2)
        return max(measured, waited) if is_unusual else measured

    def silence_limit(self, silence: float, now: float) -> float:
        """Return how many seconds the member may stay silent."""
        return overdue_after(self.latency.overall.get(now), silence)

    @property
    def has_responded(self) -> bool:
        """Whether a call has succeeded on this connection."""
        return self.latency.overall.measured_at > -inf

    @property
    def awaits_first_response(self) -> bool:
        """Whether the connection's first call is in flight. Picks avoid adding a second one."""
        return self.in_flight > 0 and not self.has_responded

    @property
    def awaits_write(self) -> bool:
        """Whether the latest request is a write, and may still be in flight."""
        return self.in_flight > 0 and self.last_request.kind is RequestKind.WRITE

    @property
    def serves_locally(self) -> bool:
        """Whether the member is out of the rotation only because it cannot reach a quorum."""
        report = self.health.report
        if not self.health.is_connected or report is None or not report.serving or report.corrupt:
            return False
        lacks_quorum = report.learner or not report.has_leader
        return lacks_quorum and not self.health.open_failures and self.waiting_since == inf

    @property
    def serves_any(self) -> bool:
        """Whether the member should receive serializable reads while others are available."""
        is_learner = self.health.report is not None and self.health.report.learner
        return self.health.in_rotation or (
            is_learner and not self.missing_revision and self.serves_locally
        )

    def reset(self) -> None:
        """Forget the traffic of an earlier connection."""
        self.waiting_since = inf
        self.missing_revision = 0
        self.latency.reset()

    def identify(self, member_id: int) -> None:
        self.member_id = member_id

    def set_streams(self, streams: int) -> None:
        self.streams = streams

    def on_pick(self, request: PickInfo, now: float) -> None:
        self.last_request, self.picked_at = request, now
        self.in_flight += 1
        if self.waiting_since > now:
            self.waiting_since = now

    def on_success(self, now: float) -> None:
        if self.in_flight > 1:
            self.in_flight, self.waiting_since = self.in_flight - 1, now
        else:
            self.in_flight, self.waiting_since = 0, inf

    def on_failure(self) -> None:
        if self.in_flight:
            self.in_flight -= 1

    def on_check(self, now: float) -> None:
        """Record a quorum check, which is not a pick."""
        self.waiting_since = min(self.waiting_since, now)

    def on_response(self, now: float) -> None:
        """Record a rejection, or the response to a probe or check."""
        self.waiting_since = now if self.in_flight else inf

    def on_quorum_response(self, sent_at: float, now: float) -> None:
        """Record the success of a small request that needs a quorum."""
        if sent_at >= self.confirmed_at:
            self.confirmed_at, self.quorum_response_at = sent_at, now

    def on_no_response(self, now: float, silence: float) -> None:
        """Record a call that ended without a response. A call that ended early proves nothing."""
        if not self.in_flight and now - self.waiting_since < self.silence_limit(silence, now):
            self.waiting_since = inf

    def on_bulky_timeout(self, now: float) -> None:
        self.low_bandwidth_until = now + LOW_BANDWIDTH_SECONDS

    def on_broken(self) -> None:
        """Record a call that failed with its connection."""
        self.waiting_since = inf

    def stays_behind(self, revision: int, wanted: int, now: float, silence: float) -> bool:
        """Record a serializable read. Return True once per ``silence`` while the member lags."""
        if revision >= min(self.missing_revision, wanted):
            self.missing_revision = 0
        if revision >= wanted:
            return False
        if not self.missing_revision:  # normal for a moment after each write
            self.missing_revision, self._missing_since = wanted, now
        elif now - self._missing_since > silence:
            self._missing_since = now
            return True
        return False

    def forget_lag(self) -> None:
        self.missing_revision = 0


class Members:
    """All members, and the pools of those that are eligible."""

    def __init__(self, options: HealthAwareOptions, budget: Budget) -> None:
        self._options = options
        self.by_endpoint: dict[Endpoint, Member] = {}
        self.rotation: list[Member] = []
        """The pool for requests that need a quorum."""
        self.readable: list[Member] = []
        """The pool for serializable reads."""
        self.fallback: list[Member] = []
        """The pool of last resort. Invariant: all of its members are connected."""
        self.version = 0
        """The number of times that the pools were rebuilt."""
        self.budget = budget
        self.cluster = budget.cluster

    def __iter__(self) -> Iterator[Member]:
        return iter(self.by_endpoint.values())

    def __len__(self) -> int:
        return len(self.by_endpoint)

    def replace(self, event: EndpointsChanged) -> list[Endpoint]:
        """Replace the endpoints, keeping the members that stay. Return the removed endpoints."""
        known = self.by_endpoint
        self.by_endpoint = {e: known.get(e) or Member(e, self._options) for e in event.endpoints}
        for member in self:
            zone = event.labels.get(member.endpoint, {}).get("zone")
            member.is_local = zone is not None and zone == event.zone
        return [endpoint for endpoint in known if endpoint not in self.by_endpoint]

    def rebuild_pools(self) -> None:
        """Update the pools after a change of any member's eligibility."""
        connected = [each for each in self if each.health.is_connected]
        self.rotation = [each for each in connected if each.health.in_rotation]
        self.readable = [each for each in connected if each.serves_any] or [
            each for each in connected if each.serves_locally
        ]
        self.fallback = [each for each in connected if each.health.may_reach_quorum] or connected
        self.version += 1

    def quorum_latency(self, sent_at: float, now: float) -> float:
        """Return the duration of a check that has just passed, or of a request that overtook it.

        An overtaken check has waited for its own member, which is no sign of an overload.
        """
        later = (e.quorum_response_at - e.confirmed_at for e in self if e.confirmed_at > sent_at)
        return min(later, default=now - sent_at)

    def best_write_latency(self, now: float) -> float:
        """Return the lowest current write latency of any member, or ``inf``."""
        return min(each.latency.by_kind[RequestKind.WRITE].get(now, inf) for each in self)

    def silence(self, now: float) -> float:
        """Return the base silence limit in seconds."""
        return self.cluster.overdue_after(self._options.silence, now)

    def search_interval(self, now: float) -> float:
        """Return the silence limit for a search, which has to leave time for the waiting calls."""
        return max(self._options.silence, min(self.silence(now), self._options.probe_timeout))
