"""The dispatch of events, picks and outcomes to the parts of the policy."""

from collections.abc import Callable, Mapping, Sequence
from math import inf
from random import Random

from ..api import (
    Action,
    CallOverdue,
    CallWaiting,
    CandidateConnected,
    CheckStreams,
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    DoneInfo,
    Drain,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    FailedOver,
    Failure,
    GoingAway,
    Health,
    LeaderFound,
    PickInfo,
    Probed,
    ProposalDropped,
    QuorumChecked,
    RequestAwareAction,
    RequestAwareEvent,
    RequestKind,
    SetBalancerTimer,
    StreamsChanged,
    TimerFired,
)
from ..budget import Budget
from ..timing import SAMPLE_SECONDS
from .detector import FailureDetector
from .health import OUT, Trigger
from .leader import LeaderTracker
from .members import Member, Members
from .options import MAX_USUAL_SECONDS, HealthAwareOptions
from .picker import Pickers
from .probes import Prober
from .quorum import QuorumSearch
from .redial import Redialer, RedialState
from .selection import Selector
from .startup import Startup
from .stream_checks import StreamChecks, StreamState


class Policy:
    """The implementation of :class:`.HealthAware`, which documents the methods."""

    def __init__(
        self, random: Random, options: HealthAwareOptions, may_publish: Callable[[], bool]
    ) -> None:
        self._may_publish = may_publish
        self._is_leader_aware = options.leader_aware
        self._stream_check_seconds = float(options.stream_check_interval)
        self.members = members = Members(options, Budget(random.random, options.silence))
        self._startup = Startup(random, options, members)
        self._prober = prober = Prober(random, options, members)
        self._detector = detector = FailureDetector(random, options, members, prober)
        self._search = search = QuorumSearch(random, options, members)
        self._redialer = Redialer(random, options, members, search)
        self._selector = Selector(random, options, members)
        self._leader = LeaderTracker(random, options, members, search)
        self._stream_checks = StreamChecks(random, options, members, prober, search, detector)
        self.pickers = Pickers(options, self._selector, self._leader)
        self._timer_at = inf

    # Events

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event of the basic interface."""
        known, detector, leader = self.members.by_endpoint, self._detector, self._leader
        actions: list[Action] = []
        match event:
            case EndpointsChanged(endpoints):
                removed = self.members.replace(event)
                self._prober.members_changed()
                self._search.members_changed()
                self._selector.members_changed()
                actions += map(Connect, endpoints)
                actions += (Disconnect(each, graceful=True) for each in removed)
            case Connected(endpoint, identity) if member := known.get(endpoint):
                detector.connected(member, identity, now)
                self._search.connection_changed(member, now)
            case Disconnected(endpoint) if member := known.get(endpoint):
                if member.health.is_connected:
                    leader.disconnected(member, now)
                    self._redialer.disconnected(member, now)
                detector.disconnected(member, now)
            case Probed(endpoint, report) if member := known.get(endpoint):
                actions = detector.probed(member, report, now)
            case FailedOver(endpoint, failure) if member := known.get(endpoint):
                leader.member_failed(member, now, is_rejection=failure is Failure.UNAVAILABLE)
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

    def update_for(
        self, event: RequestAwareEvent, now: float, earlier: Sequence[Action] = ()
    ) -> Sequence[RequestAwareAction]:
        """Handle any event. ``earlier`` is the result of :meth:`update`, if that has handled it."""
        self.pickers.withdraw()
        known = self.members.by_endpoint
        actions: list[RequestAwareAction] = []
        is_held = False
        match event:
            case CallWaiting(request):
                is_held = self.holds_request(request, now)
                if not is_held:  # a new or replacement connection may hang in its handshake
                    actions = self._redialer.step(now)
            case CallOverdue(endpoint, is_bulky) if member := known.get(endpoint):
                actions += self._startup.request_stalled(now)
                if is_bulky and not self.members.cluster.is_overloaded(now):
                    self._redialer.replace(member, now)
                actions += self._stream_checks.call_overdue(member, now)
            case EndpointsChanged():
                actions = [CheckStreams(self._stream_check_seconds)]
            case Connected(endpoint) if endpoint in known:
                actions = self._redialer.confirm(now)
            case GoingAway(endpoint) if endpoint in known:
                actions = [Drain(endpoint)]  # a member waits for its streams before it stops
            case QuorumChecked(endpoint, report) if member := known.get(endpoint):
                actions = self._quorum_checked(member, report, now)
            case CandidateConnected(endpoint, identity) if member := known.get(endpoint):
                actions = self._redialer.candidate_connected(member, identity.member_id, now)
            case StreamsChanged(endpoint, streams) if member := known.get(endpoint):
                member.set_streams(streams)
            case ProposalDropped(endpoint) if member := known.get(endpoint):
                self._leader.proposal_dropped(member, now)
                member.health.clear_failures()
            case LeaderFound():
                self._leader.leader_found(event)
        actions += self._stream_checks.advance(now)
        if is_held or self._stream_checks.state is StreamState.SEARCHING:
            # A fleet's stream checks must not all go to the leader
            actions += self._search.step(self._leader.member if is_held else None, now)
            actions += self._redialer.step(now)
            actions += self._startup.request_stalled(now)
        elif self._redialer.state is RedialState.REPLACING:
            actions += self._redialer.step(now)
        return [*self._startup.pace(event, [*earlier, *actions], now), *self._timer(now)]

    def _quorum_checked(
        self, member: Member, report: Health, now: float
    ) -> list[RequestAwareAction]:
        sent_at = self._search.check_ended(member, report, now)
        if sent_at is None or not member.health.is_connected:
            return []
        actions = self._detector.checked(member, report, sent_at, now)
        if member.confirmed_at < sent_at:
            return [*actions]
        return [*actions, *self._confirm(sent_at)]

    def _confirm(self, sent_at: float) -> list[RequestAwareAction]:
        """Handle the proof that a member could reach a quorum at that time."""
        actions = self._redialer.confirm(sent_at) if self._redialer.due_at < inf else []
        if self._leader.confirm(sent_at) and self._search.due_at < inf:
            actions += self._search.finish()
        return actions

    def _timer(self, now: float) -> list[Action]:
        """Return a SetBalancerTimer if something is due before the current timer expires."""
        # The event wakes the waiting calls, which then ask for the next step
        steps = [each for each in (self._search.due_at, self._redialer.due_at) if each > now]
        due = min(self._prober.due_at, self._stream_checks.due_at, self._startup.due_at, *steps)
        if due >= self._timer_at:
            return []
        self._timer_at = due
        return [SetBalancerTimer(due)]

    # Picks

    def holds_request(self, request: PickInfo, now: float) -> bool:
        return request.kind is RequestKind.WRITE and self._leader.holds_writes(now)

    def pick_for(self, request: PickInfo, now: float, tried: Sequence[Endpoint]) -> Endpoint | None:
        kind, leader = request.kind, self._leader
        member = None
        if kind is RequestKind.WRITE:
            if now >= leader.doubt_at and leader.holds_writes(now):
                return None
            if request.is_bulky:
                tried = [*(e.endpoint for e in self.members if now < e.low_bandwidth_until), *tried]
            member = leader.choose(now, tried)
        if member is None:
            if not (tried or request.is_extra or kind is RequestKind.STREAM):
                member = self._selector.choose(kind, now)
            if member is None and (member := self._choose_otherwise(request, now, tried)) is None:
                return None
        member.on_pick(request, now)
        if (
            leader.doubt_at == inf
            and kind is not RequestKind.SERIALIZABLE_READ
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
        if kind is RequestKind.STREAM and (host := selector.choose_for_stream(now, tried)):
            return host
        # Followers are late during an election too, but they respond once it is over
        is_suspect = kind is not RequestKind.WRITE and leader is not None and leader.is_late(now)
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
        if failure is not None:
            self.pickers.withdraw()
            member.on_failure()
            if lost_to_hedge:
                return self._lost_to_hedge(member, kind, seconds, now)
            if (
                failure is Failure.TIMED_OUT
                and kind is RequestKind.WRITE
                and seconds > MAX_USUAL_SECONDS
            ):
                self._write_timed_out(member, outcome, now)
            return self._failed(member, failure, seconds, now)
        member.on_success(now)
        if now - member.latency.by_kind[kind].measured_at >= SAMPLE_SECONDS:
            self._sample(member, outcome, now)
        members.cluster.reached(now - seconds)
        actions: list[RequestAwareAction] = []
        if kind is not RequestKind.SERIALIZABLE_READ:
            health = member.health
            if (health.failures or health.state in OUT) and kind is not RequestKind.STREAM:
                health.clear_failures()
                self._detector.reached_quorum(member, now - seconds, now)
            if request.is_small:
                member.on_quorum_response(now - seconds, now)
                actions = self._confirm(now - seconds)
                if kind is RequestKind.WRITE and header is not None and self._is_leader_aware:
                    actions += leader.write_succeeded(member, header, now)
        elif (
            request.min_revision
            and header is not None
            and member.stays_behind(
                header.revision, request.min_revision, now, members.silence(now)
            )
        ):
            actions = self._search.check(member, now)  # a caching proxy passes it
        if now >= self._detector.review_at:
            actions += self._detector.review(now) + self._timer(now)
        if member.in_flight and request.is_small:
            self._publish(kind, now)
        return [*actions, *self._timer(now)] if actions else ()

    def _publish(self, kind: RequestKind, now: float) -> None:
        if self.pickers.is_due(kind, now) and self._may_publish():
            self.pickers.publish(kind, now)

    def _sample(self, member: Member, outcome: DoneInfo, now: float) -> None:
        request, seconds = outcome.request, outcome.seconds
        if outcome.header is not None:
            member.identify(outcome.header.member_id)
        if member.latency.measure(request, seconds, now):
            self._selector.reconsider(request.kind)
        if request.is_small:
            self.members.budget.responded(seconds, now)
            if request.kind is RequestKind.WRITE:
                self._leader.measure_write(member, seconds, now)

    def _write_timed_out(self, member: Member, outcome: DoneInfo, now: float) -> None:
        if is_bulky := outcome.request.is_bulky:
            member.on_bulky_timeout(now)
        self._redialer.write_timed_out(member, now - outcome.seconds, now, is_bulky=is_bulky)
        if member is self._leader.member:
            self._leader.measure_write(member, outcome.seconds, now)

    def _failed(
        self, member: Member, failure: Failure, seconds: float, now: float
    ) -> Sequence[RequestAwareAction]:
        actions: list[RequestAwareAction] = []
        actions += self._detector.call_failed(member, failure, seconds, now)
        if failure is Failure.TIMED_OUT or failure is Failure.UNAVAILABLE:
            actions += self._redialer.step(now)
        if failure is Failure.BROKEN or failure is Failure.NOT_SENT:
            self._leader.member_failed(member, now)  # grpcio reports the loss later
        is_unanswered = failure is Failure.TIMED_OUT or failure is Failure.CANCELLED
        is_late = is_unanswered and seconds > member.latency.late_after(now)
        if not is_late and self._leader.request_ended(now - seconds):
            actions += self._search.finish()
        return [*actions, *self._timer(now)] if actions else ()

    def _lost_to_hedge(
        self, member: Member, kind: RequestKind, seconds: float, now: float
    ) -> Sequence[RequestAwareAction]:
        member.latency.by_kind[kind].set(seconds, now)  # a lower bound
        self._selector.reconsider(kind)
        # The member counts as silent until it responds, and the aborted read never will
        return self._search.check(member, now, require_leader=True)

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
