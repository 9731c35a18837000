"""The dispatch of events, picks and outcomes to the parts of the policy."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import inf
from random import Random
from typing import Final

from ..api import (
    Action,
    CallWaiting,
    Connect,
    Connected,
    Disconnect,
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
    SetBalancerTimer,
    StreamsChanged,
    TimerFired,
)
from .detector import FailureDetector
from .health import Trigger
from .leader import LeaderTracker
from .members import Member, Members
from .options import SAMPLE_SECONDS, HealthAwareOptions
from .probes import Prober
from .selection import Selector
from .stream_checks import StreamChecks

# Cached because looking up an Enum member takes ten times as long on Python 3.11
_WRITE: Final = RequestKind.WRITE
_SERIALIZABLE: Final = RequestKind.SERIALIZABLE_READ
_STREAM: Final = RequestKind.STREAM


class Policy:
    """The implementation of :class:`.HealthAware`, which documents the methods."""

    def __init__(self, random: Random, options: HealthAwareOptions) -> None:
        self._options = options
        self._is_leader_aware = options.leader_aware
        self.members = members = Members(options)
        self._prober = prober = Prober(random, options, members)
        self._detector = detector = FailureDetector(random, options, members, prober)
        self._selector = Selector(random, options, members)
        self._leader = LeaderTracker(random, options, members, prober)
        self._stream_checks = StreamChecks(random, options, members, prober, detector)
        self._timer_at = inf

    # Events

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event of the original interface."""
        known, detector, leader = self.members.by_endpoint, self._detector, self._leader
        actions: list[Action] = []
        match event:
            case EndpointsChanged(endpoints):
                removed = self.members.replace(event)
                self._prober.members_changed()
                self._selector.members_changed()
                actions += map(Connect, endpoints)
                actions += (Disconnect(each, graceful=True) for each in removed)
            case Connected(endpoint, identity) if member := known.get(endpoint):
                detector.connected(member, identity, now)
                leader.check_soon(now)
            case Disconnected(endpoint) if member := known.get(endpoint):
                if member.health.is_connected and self._is_leader_aware:
                    leader.connection_lost(member, now)
                detector.disconnected(member, now)
            case Probed(endpoint, report) if member := known.get(endpoint):
                actions = detector.probed(member, report, now)
            case FailedOver(endpoint, failure) if member := known.get(endpoint):
                reason = f"failed over: {failure.name.lower()}"
                actions = detector.suspect(member, Trigger.FAILED, reason, now)
            case TimerFired():
                self._timer_at = inf
                actions = self._prober.probe_due(now)
            case _:
                return ()
        self.members.rebuild_pools()
        leader.resolve()
        return [*actions, *self._timer(now)]

    def update_for(self, event: RequestAwareEvent, now: float) -> Sequence[RequestAwareAction]:
        """Handle any event. One of the original interface has passed through :meth:`update`."""
        known = self.members.by_endpoint
        actions: list[RequestAwareAction] = []
        match event:
            case CallWaiting(request):
                if request.kind is not _WRITE:
                    return ()
                actions = self._leader.write_waiting(now)
            case QuorumChecked(endpoint, report) if member := known.get(endpoint):
                actions = self._quorum_checked(member, report, now)
            case StreamsChanged(endpoint, streams) if member := known.get(endpoint):
                member.set_streams(streams)
            case LeaderFound():
                self._leader.leader_found(event)
        return [*actions, *self._stream_checks.advance(now), *self._timer(now)]

    def _quorum_checked(
        self, member: Member, report: Health, now: float
    ) -> list[RequestAwareAction]:
        sent_at = self._prober.schedules[member].check_sent_at
        actions: list[RequestAwareAction] = []
        if self._prober.check_ended(member):
            actions += self._detector.checked(member, report, sent_at, now)
            if member.confirmed_at >= sent_at:
                actions += self._leader.confirm(sent_at)
        if report.answered or now - sent_at < self._options.silence:
            self._leader.check_soon(now)
        else:
            self._leader.check_timed_out(sent_at, now)
        return actions

    def _timer(self, now: float) -> list[Action]:
        """Return a SetBalancerTimer if something is due before the current timer expires."""
        due = min(self._prober.due_at, self._stream_checks.due_at)
        if now < self._leader.check_at:  # the event wakes the writes, if any still wait
            due = min(due, self._leader.check_at)
        if due >= self._timer_at:
            return []
        self._timer_at = due
        return [SetBalancerTimer(due)]

    # Picks

    def pick_for(self, request: PickInfo, now: float, tried: Sequence[Endpoint]) -> Endpoint | None:
        kind, leader = request.kind, self._leader
        member = None
        if kind is _WRITE:
            if now >= leader.doubt_at and leader.holds_writes(now):
                return None
            member = leader.choose(now, tried)
        if member is None:
            if not (tried or request.is_extra or kind is _STREAM):
                member = self._selector.choose(request, now)
            if member is None and (member := self._choose_otherwise(request, now, tried)) is None:
                return None
        member.on_pick(now)
        if (
            leader.doubt_at == inf
            and kind is not _SERIALIZABLE
            and request.is_small
            and self._is_leader_aware
        ):
            leader.await_response(member, now)
        return member.endpoint

    def _choose_otherwise(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint]
    ) -> Member | None:
        selector, kind, leader = self._selector, request.kind, self._leader.member
        if request.is_extra:
            return selector.choose_extra(request, now, tried)
        if kind is _STREAM and (host := selector.choose_for_stream(now, tried)):
            return host
        # Followers are late during an election too, but they respond once it is over
        is_suspect = kind is not _WRITE and leader is not None and leader.is_late(now)
        return selector.choose_again(kind, now, tried, leader if is_suspect else None)

    # Outcomes

    def done_for(
        self, endpoint: Endpoint, outcome: DoneInfo, now: float
    ) -> Sequence[RequestAwareAction]:
        request, failure, seconds, header, lost_to_hedge = outcome
        members, leader, kind = self.members, self._leader, request.kind
        member = members.by_endpoint.get(endpoint)
        if member is None:
            return ()
        member.on_done()
        if failure is not None:
            if lost_to_hedge:
                return self._lost_to_hedge(member, kind, seconds, now)
            return self._failed(member, failure, seconds, now)
        member.on_response(now)
        members.latest.set(seconds, now)
        is_sampled = now - member.latency.by_kind[kind].measured_at >= SAMPLE_SECONDS
        if is_sampled and member.latency.measure(request, seconds, now):
            self._selector.reconsider(kind)
        if self._prober.budget.spent:
            self._prober.budget.earn()
        actions: list[RequestAwareAction] = []
        if kind is not _SERIALIZABLE:
            member.on_quorum_response(
                now - seconds if request.is_small else member.confirmed_at, now
            )
            member.health.clear_failures()
            self._detector.reached_quorum(member, now)
            if request.is_small:
                actions = leader.request_succeeded(now - seconds)
                if kind is _WRITE and header is not None and self._is_leader_aware:
                    actions += leader.write_succeeded(member, header, seconds, now)
        elif (
            request.min_revision
            and header is not None
            and member.stays_behind(
                header.revision, request.min_revision, now, members.silence(now)
            )
        ):
            actions = self._prober.check_quorum(member, now)  # a caching proxy passes it
        if now >= self._detector.review_at:
            actions += self._detector.review(now)
        return [*actions, *self._timer(now)] if actions else ()

    def _failed(
        self, member: Member, failure: Failure, seconds: float, now: float
    ) -> Sequence[RequestAwareAction]:
        actions: list[RequestAwareAction] = []
        actions += self._detector.call_failed(member, failure, seconds, now)
        if failure in (Failure.BROKEN, Failure.NOT_SENT) and self._is_leader_aware:
            self._leader.connection_lost(member, now)  # grpcio reports the loss later
        is_unanswered = failure is Failure.TIMED_OUT or failure is Failure.CANCELLED
        if not (is_unanswered and seconds > member.latency.late_after):
            actions += self._leader.request_ended(now - seconds)
        return [*actions, *self._timer(now)] if actions else ()

    def _lost_to_hedge(
        self, member: Member, kind: RequestKind, seconds: float, now: float
    ) -> Sequence[RequestAwareAction]:
        member.latency.by_kind[kind].set(seconds, now)  # a lower bound
        member.latency.update_late_threshold(now)
        self._selector.reconsider(kind)
        # The member counts as silent until it responds, and the aborted read never will
        return self._prober.check_quorum(member, now, require_leader=True)

    # Status

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        return {member.endpoint: self._status(member, now) for member in self.members}

    def _status(self, member: Member, now: float) -> EndpointStatus:
        health = member.health
        return EndpointStatus(
            connected=health.is_connected,
            eligible=member in (self.members.rotation or self.members.fallback),
            ejected_until=max(now, health.hold_until) if health.ejection_reason else None,
            latency_seconds=member.latency.overall.seconds if member.has_responded else None,
            reason=health.ejection_reason,
            ejections=health.ejections,
            leader=member is self._leader.member,
            ejected_at=health.ejected_at if health.ejection_reason else None,
            probe_at=self._prober.recovery_probe_at(member),
        )
