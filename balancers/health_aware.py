"""The ``health_aware`` policy: writes go to the leader, and reads to the nearest healthy members.

This policy does not model any release of etcd's client. It keeps a connection to every endpoint and
a :class:`.health_record.Record` for each. Four parts make its decisions:

- health_tracker.py ejects, probes and restores members.
- selection.py chooses among healthy members by zone, latency and load.
- leader.py sends writes to the leader, and holds them while the leader is in doubt.
- stream_checks.py moves streams off members that fall behind.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import inf
from random import Random
from typing import Final

from .api import (
    Action,
    CallWaiting,
    Connected,
    Consistency,
    Disconnected,
    DoneInfo,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    FailedOver,
    Failure,
    Health,
    LeaderFound,
    PickInfo,
    Probed,
    QuorumChecked,
    RequestAwareAction,
    RequestAwareEvent,
    RequestKind,
    Safeguards,
    SetBalancerTimer,
    StreamsChanged,
    TimerFired,
)
from .health_record import (
    HealthAwareOptions,
    Record,
)
from .health_tracker import HealthTracker
from .leader import LeaderTracker
from .selection import Selector
from .stream_checks import StreamChecks

# Cached because looking up an Enum member takes ten times as long on Python 3.11
_QUORUM: Final = Consistency.QUORUM
_WRITE: Final = RequestKind.WRITE
_SERIALIZABLE: Final = RequestKind.SERIALIZABLE_READ
_STREAM: Final = RequestKind.STREAM

SAMPLE_SECONDS: Final = 0.01
"""The minimum interval between latency samples of a member, which saves a busy client CPU time."""

# The requests that are assumed if the driver does not describe them
_QUORUM_READ: Final = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)
_LOCAL_READ: Final = PickInfo(_SERIALIZABLE, is_small=True)


class HealthAware:
    """Balancer that routes by leadership, latency and load, and avoids unhealthy members.

    A subclass may override :meth:`update`, :meth:`pick` and :meth:`done`, or their request-aware
    counterparts. It keeps this class's routing for everything that it passes to ``super()``.

    Args:
        random: Source of randomness for picks and jitter.
        options: Tuning options. None uses the defaults.
    """

    def __init__(self, random: Random, options: HealthAwareOptions | None = None) -> None:
        self._options = options = options or HealthAwareOptions()
        self._is_leader_aware = options.leader_aware
        self._tracker = tracker = HealthTracker(random, options)
        self._selector = Selector(random, options, tracker)
        self._leader_tracker = LeaderTracker(random, options, tracker)
        self._stream_checks = StreamChecks(random, options, tracker)
        self._timer_at = inf
        self._is_overridden = False
        """Whether pick or done is the application's, so that requests must pass through them."""
        # pick and done have no parameters for the descriptions, so attributes carry them
        self._pick_info: PickInfo | None = None
        self._done_info: DoneInfo | None = None
        self._set_aside: list[RequestAwareAction] = []
        """The actions that ``done`` cannot return."""

    @property
    def safeguards(self) -> Safeguards:
        """The cluster ID check, hedged reads and monotonic reads, as the options set them."""
        return Safeguards(True, self._options.hedge_ratio, self._options.monotonic_reads)

    # Events

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event from the driver.

        Args:
            event: The event to handle. Events for unknown endpoints are ignored.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        tracker, leader = self._tracker, self._leader_tracker
        actions: list[Action] = []
        match event:
            case EndpointsChanged():
                actions = tracker.set_endpoints(event)
                self._selector.forget()
            case Connected(endpoint, identity) if record := tracker.records.get(endpoint):
                actions = tracker.connected(record, identity, now)
                leader.check_soon(now)
            case Disconnected(endpoint) if record := tracker.records.get(endpoint):
                if record.connected and self._is_leader_aware:
                    leader.connection_lost(record, now)
                record.down()
            case Probed(endpoint, health) if record := tracker.records.get(endpoint):
                actions = tracker.probe_ended(record, health, now)
            case FailedOver(endpoint, failure) if record := tracker.records.get(endpoint):
                actions = tracker.suspect(record, f"failed over: {failure.name.lower()}", now)
            case TimerFired():
                self._timer_at = inf
                actions = tracker.probe_due(now)
            case _:
                return ()
        tracker.rebuild_pools()
        leader.resolve()
        return [*actions, *self._timer(now)]

    def update_for(self, event: RequestAwareEvent, now: float) -> Sequence[RequestAwareAction]:
        """Handle any event. Those of the original interface pass through :meth:`update`.

        Args:
            event: The event to handle. Events for unknown endpoints are ignored.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        records, leader = self._tracker.records, self._leader_tracker
        actions: list[RequestAwareAction] = []
        match event:
            case CallWaiting(request):
                if request.kind is not _WRITE:
                    return ()
                actions = leader.write_waiting(now)
            case QuorumChecked(endpoint, health):
                if record := records.get(endpoint):
                    actions = self._quorum_checked(record, health, now)
            case StreamsChanged(endpoint, streams):
                if record := records.get(endpoint):
                    record.streams = streams
            case LeaderFound():
                leader.leader_found(event)
            case _:
                self._is_overridden = self._finds_override()  # an event precedes every pick
                actions = [*self.update(event, now)]
        return [*actions, *self._stream_checks.advance(now), *self._timer(now)]

    def _finds_override(self) -> bool:
        methods = (getattr(each, "__func__", None) for each in (self.pick, self.done))
        return tuple(methods) != _OWN_METHODS

    def _quorum_checked(
        self, record: Record, health: Health, now: float
    ) -> list[RequestAwareAction]:
        is_pending = record.check_expires_at > -inf  # or else its connection was lost meanwhile
        actions: list[RequestAwareAction] = []
        if is_pending:
            actions += self._tracker.quorum_checked(record, health, now)
        if is_pending and record.confirmed_at >= record.check_sent_at:
            actions += self._leader_tracker.confirm(record.check_sent_at)
        if health.answered or now - record.check_sent_at < self._options.silence:
            self._leader_tracker.check_soon(now)
        else:
            self._leader_tracker.check_timed_out(record.check_sent_at, now)
        return actions

    def _timer(self, now: float) -> list[Action]:
        """Return a SetBalancerTimer if something is due before the current timer expires."""
        records = self._tracker.records.values()
        due = min((each.probe_at for each in records if each.connected), default=inf)
        due = min(due, self._stream_checks.due_at)
        if now < self._leader_tracker.check_at:  # the event wakes the writes, if any still wait
            due = min(due, self._leader_tracker.check_at)
        if due >= self._timer_at:
            return []
        self._timer_at = due
        return [SetBalancerTimer(due)]

    # Picks

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose an endpoint as :meth:`pick_for` does. Called directly, it assumes a small read.

        Args:
            need: The consistency that the call requires.
            now: Monotonic time in seconds.
            tried: Endpoints on which this call has already failed, most recent last. They are
                avoided if possible.

        Returns:
            The endpoint, or None if none is connected or a write has to wait for the leader.
        """
        described = request = self._pick_info
        if request is None or request.consistency is not need:
            request = _QUORUM_READ if need is _QUORUM else _LOCAL_READ
        self._pick_info = request
        try:
            endpoint = HealthAware.pick_for(self, request, now, tried)
        finally:
            self._pick_info = described
        if described is None and endpoint is not None and need is not _QUORUM:
            self._tracker.records[endpoint].in_flight_any += 1
        return endpoint

    def pick_for(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the leader for a write, and a near, lightly loaded member for anything else.

        Args:
            request: The description of the request.
            now: Monotonic time in seconds.
            tried: Endpoints that this call has already used, most recent last.

        Returns:
            The endpoint, or None if the call has to wait.
        """
        if self._is_overridden and self._pick_info is None:
            self._pick_info = request
            try:
                return self.pick(request.consistency, now, tried)
            finally:
                self._pick_info = None
        kind, leader = request.kind, self._leader_tracker
        record = None
        if kind is _WRITE:
            if now >= leader.doubt_at and leader.holds_writes(now):
                return None
            record = leader.choose(now, tried)
        if record is None:
            if not (tried or request.is_extra or kind is _STREAM):
                record = self._selector.choose(request, now)
            if record is None and (record := self._choose_otherwise(request, now, tried)) is None:
                return None
        record.in_flight += 1
        if record.waiting_since > now:
            record.waiting_since = now
        if (
            leader.doubt_at == inf
            and kind is not _SERIALIZABLE
            and request.is_small
            and self._is_leader_aware
        ):
            leader.waiting_since, leader.doubt_at = now, now + record.late_after
        return record.endpoint

    def _choose_otherwise(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint]
    ) -> Record | None:
        selector, kind, leader = self._selector, request.kind, self._leader_tracker.record
        if request.is_extra:
            return selector.choose_extra(request, now, tried)
        if kind is _STREAM and (host := selector.choose_for_stream(now, tried)):
            return host
        # Followers are late during an election too, but they respond once it is over
        is_suspect = kind is not _WRITE and leader is not None and leader.is_late(now)
        return selector.choose_again(kind, now, tried, leader if is_suspect else None)

    # Outcomes

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Record an outcome as :meth:`done_for` does. Called directly, it assumes a small read.

        Args:
            endpoint: The endpoint that :meth:`pick` returned.
            failure: The kind of failure, or None if the call succeeded.
            seconds: The duration of the attempt, in seconds.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        described, record = self._done_info, self._tracker.records.get(endpoint)
        if described is not None:
            outcome = described._replace(failure=failure, seconds=seconds)
        elif record is not None and record.in_flight_any:
            record.in_flight_any = min(record.in_flight_any, max(record.in_flight - 1, 0))
            outcome = DoneInfo(_LOCAL_READ, failure, seconds)
        else:
            outcome = DoneInfo(_QUORUM_READ, failure, seconds)
        self._done_info = outcome
        try:
            actions = HealthAware.done_for(self, endpoint, outcome, now)
        finally:
            self._done_info = described
        self._set_aside += [each for each in actions if not isinstance(each, Action)]
        return [each for each in actions if isinstance(each, Action)]

    def done_for(
        self, endpoint: Endpoint, outcome: DoneInfo, now: float
    ) -> Sequence[RequestAwareAction]:
        """Record the outcome of a request, which may eject or restore a member.

        Args:
            endpoint: The endpoint that :meth:`pick_for` returned.
            outcome: The outcome, with the response header.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        request, failure, seconds, header, lost_to_hedge = outcome
        if self._is_overridden and self._done_info is None:
            self._done_info = outcome
            try:
                return [*self.done(endpoint, failure, seconds, now), *self._set_aside]
            finally:
                self._done_info, self._set_aside = None, []
        tracker, leader, kind = self._tracker, self._leader_tracker, request.kind
        record = tracker.records.get(endpoint)
        if record is None:
            return ()
        in_flight = record.in_flight
        if in_flight:
            record.in_flight = in_flight = in_flight - 1
        if failure is not None:
            if lost_to_hedge:
                return self._lost_to_hedge(record, kind, seconds, now)
            return self._failed(record, failure, seconds, now)
        record.waiting_since = now if in_flight else inf
        tracker.last_latency = seconds
        if now - record.measured_at[kind] >= SAMPLE_SECONDS:
            self._selector.measure(record, request, seconds, now)
        if tracker.budget.spent:
            tracker.budget.earn()
        actions: list[RequestAwareAction] = []
        if kind is not _SERIALIZABLE:
            record.failures = record.open_failures = 0
            record.quorum_response_at = now
            if record.out_reason and record.read_proves_recovery and record.hold_until <= now:
                tracker.restore(record, now)
            if request.is_small:
                record.confirmed_at = now - seconds
                if leader.needs_confirmation:
                    actions = leader.confirm(now - seconds)
                else:
                    leader.doubt_at = inf
                if kind is _WRITE and header is not None and self._is_leader_aware:
                    actions += leader.write_succeeded(record, header, seconds, now)
        elif request.min_revision and header is not None:
            actions += tracker.read_served(record, header.revision, request.min_revision, now)
        if now >= tracker.next_check:
            for each in tracker.fallback:
                self._selector.update_patience(each, now)
            actions += tracker.check_others(now)
        return [*actions, *self._timer(now)] if actions else ()

    def _failed(
        self, record: Record, failure: Failure, seconds: float, now: float
    ) -> Sequence[RequestAwareAction]:
        actions: list[RequestAwareAction] = [
            *self._tracker.call_failed(record, failure, seconds, now)
        ]
        if failure in (Failure.BROKEN, Failure.NOT_SENT) and self._is_leader_aware:
            self._leader_tracker.connection_lost(record, now)  # grpcio reports the loss later
        is_unanswered = failure is Failure.TIMED_OUT or failure is Failure.CANCELLED
        if not (is_unanswered and seconds > record.late_after):
            actions += self._leader_tracker.request_ended(now - seconds)
        return [*actions, *self._timer(now)] if actions else ()

    def _lost_to_hedge(
        self, record: Record, kind: RequestKind, seconds: float, now: float
    ) -> Sequence[RequestAwareAction]:
        self._selector.set_latency(record, kind, seconds, now)  # a lower bound
        # The member counts as silent until it responds, and the aborted read never will
        return self._tracker.check_quorum(record, now, require_leader=True)

    # Status

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Monotonic time in seconds.

        Returns:
            The status of each endpoint, including its latency and ejection reason.
        """
        tracker = self._tracker
        return {
            endpoint: EndpointStatus(
                connected=record.connected,
                eligible=record in (tracker.rotation or tracker.fallback),
                ejected_until=max(now, record.hold_until) if record.out_reason else None,
                latency_seconds=record.latency if record.responded_at > -inf else None,
                reason=record.out_reason,
                ejections=record.times_removed,
                leader=record is self._leader_tracker.record,
                ejected_at=record.out_since if record.out_reason else None,
                probe_at=record.recovery_probe_at,
            )
            for endpoint, record in tracker.records.items()
        }


_OWN_METHODS: Final = (HealthAware.pick, HealthAware.done)
