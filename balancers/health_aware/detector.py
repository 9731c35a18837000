"""Failure detection: the decisions to eject and restore members.

Rule 1: ejection. A member leaves the rotation on suspicion or after a failed probe. Suspicion means
consecutive failed calls, a failover, or silence while other members respond, and it can eject only
a fraction of the endpoints. A probe fails if the member is unresponsive, not serving, leaderless, a
learner, corrupt or lagging.

Rule 2: recovery. A member returns after its first successful quorum call or linearizable probe,
unless that request was slow while another member was fast. Only a member that is ejected repeatedly
stays out for a minimum time. A member that lost its connection serves as soon as it reconnects,
because etcd accepts clients only once it has a leader.
"""

from dataclasses import dataclass
from math import inf
from random import Random

from ..api import Action, Drain, Failure, Health, Identity
from ..timing import overdue_after
from .health import Trigger
from .members import Member, Members
from .options import REVIEW_SECONDS, HealthAwareOptions
from .probes import Prober


class FailureDetector:
    """Turns the results of calls, probes and checks into transitions of the members' health."""

    def __init__(
        self, random: Random, options: HealthAwareOptions, members: Members, prober: Prober
    ) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._prober = prober
        self._watermark = Watermark(options.max_lag)
        self.review_at = -inf
        """When a response should next trigger :meth:`review`."""

    # Connections

    def connected(self, member: Member, identity: Identity | None, now: float) -> None:
        """Start using a connection immediately, unless it leads to a learner."""
        if member.health.is_connected:
            return
        self._watermark.reset()  # the member may have been restored from a snapshot
        member.health.connect(now)
        member.reset()
        self._prober.connected(member, now)
        if identity is None:
            member.identify(0)
            return
        member.identify(identity.member_id)
        member.latency.on_round_trip(identity.seconds, now)
        self._members.budget.responded_locally(identity.seconds, now)
        if identity.is_learner:
            member.health.set_report(report := Health(serving=True, learner=True))
            member.health.leave(Trigger.FAILED, self._problem(report, now), now)
            self._prober.back_off(member, now)

    def disconnected(self, member: Member, now: float) -> None:
        member.health.disconnect(now)
        member.reset()
        self._prober.disconnected(member)

    # Calls

    def call_failed(
        self, member: Member, failure: Failure, seconds: float, now: float
    ) -> list[Action]:
        """Record a failed call, which may eject the member."""
        health, silence = member.health, self._members.silence(now)
        match failure:
            case Failure.CANCELLED:
                member.on_no_response(now, silence)
                return []
            case Failure.REFUSED:
                member.on_response(now)
                return []
            case Failure.TIMED_OUT:
                member.on_no_response(now, silence)
                if seconds < member.silence_limit(silence, now):
                    return []  # the deadline was too short to prove anything
            case Failure.UNAVAILABLE:
                member.on_response(now)
            case Failure.NOT_SENT | Failure.BROKEN:
                member.on_broken()
        health.add_failure()
        if health.failures < self._options.eject_after or not self._may_suspect(member):
            # After a timeout, the member may be too busy for a probe
            return [] if failure is Failure.TIMED_OUT else self._prober.probe(member, now)
        health.add_strike(self._random, now)
        reason = f"{health.failures} calls in a row failed: {failure.name.lower()}"
        return [*self.eject(member, reason, now), *self._prober.probe(member, now)]

    def reached_quorum(self, member: Member, sent_at: float, now: float) -> None:
        """Restore an ejected member that has served a request which needs a quorum."""
        if member.health.read_proves_recovery and self._may_restore(member, sent_at, now):
            self._restore(member, now)

    def review(self, now: float) -> list[Action]:
        """Look for silent members, and for ejected members that may have recovered.

        This runs only after a response, which proves that the client itself is not stalled.
        """
        self.review_at = now + REVIEW_SECONDS
        members, silence = self._members, self._members.silence(now)
        actions: list[Action] = []
        for member in members.fallback:
            member.health.advance(now)
        for member in members.rotation:
            seconds = now - member.waiting_since
            if seconds > member.silence_limit(silence, now):
                actions += self.suspect(member, Trigger.SILENT, f"silent for {seconds:.2f} s", now)
        if len(members.rotation) < len(members) and not members.cluster.is_overloaded(now):
            actions += self._prober.probe_instead_of_calls(now)
        return actions

    # Probes and checks

    def probed(self, member: Member, report: Health, now: float) -> list[Action]:
        """Record the result of a probe, which may eject or restore the member."""
        health, schedule = member.health, self._prober.schedules[member]
        probe = schedule.pending
        member.forget_lag()
        if (actions := self._prober.probe_ended(member, report, now)) is not None:
            return actions
        before = health.report.applied_index if health.report else 0
        if 0 < report.applied_index < before:  # a restore behind a proxy
            self._watermark.reset()
        health.set_report(report)
        if report.serving:
            health.clear_open_failures()
            member.on_response(now)
        if problem := self._problem(report, now):
            return self._found_unhealthy(member, report, problem, now)
        if probe is not None and not probe.linearizable:
            requests = 2 if report.applied_index else 1  # at least
            member.latency.on_round_trip((now - schedule.sent_at) / requests, now)
        if report.applied_index:
            self._watermark.observe(report.applied_index, now)
        if probe and probe.linearizable and self._may_restore(member, schedule.sent_at, now):
            self._restore(member, now)
            return []
        if probe and probe.linearizable and health.is_out and now >= health.hold_until:
            self._prober.found_slow(member, now)
            return []
        return self._prober.found_healthy(member, now)

    def checked(self, member: Member, report: Health, sent_at: float, now: float) -> list[Action]:
        """Record a quorum check. A lack of quorum ejects nobody, since it may be an election."""
        if not report.answered:
            member.on_no_response(now, self._members.silence(now))
            return []
        member.on_response(now)
        if report.learner or report.corrupt:
            member.health.set_report(report)
            return self._found_unhealthy(member, report, self._problem(report, now), now)
        if report.has_leader:
            member.on_quorum_response(sent_at, now)
            self._members.budget.responded(self._members.quorum_latency(sent_at, now), now)
            member.health.clear_open_failures()
            self.reached_quorum(member, sent_at, now)
        return []

    def _problem(self, report: Health, now: float) -> str:
        """Return why a member must stay out of the rotation, or an empty string if it need not."""
        if not report.serving:
            return report.reason or "not serving"
        if report.corrupt:
            return "corrupt"
        if report.learner:
            return "a learner"
        if not report.has_leader:
            return report.reason or "no leader"
        if report.applied_index and self._watermark.behind(report.applied_index, now):
            if self._members.rotation and not report.leads:
                return "lagging"
            self._watermark.reset()
        return ""

    def _found_unhealthy(
        self, member: Member, report: Health, problem: str, now: float
    ) -> list[Action]:
        # Streams notice a silent member by themselves, and tell it from a slow cluster
        is_checked = member.streams and self._options.stream_check_interval
        actions = self.eject(member, problem, now, drains=report.answered or not is_checked)
        return [*actions, *self._prober.found_unhealthy(member, report, now)]

    # Transitions

    def suspect(self, member: Member, trigger: Trigger, reason: str, now: float) -> list[Action]:
        """Take a member out of the rotation until a probe decides, without draining its streams."""
        if self._may_suspect(member):
            member.health.leave(trigger, reason, now)
            self._members.rebuild_pools()
        if trigger is Trigger.SILENT and member.awaits_write:
            self._prober.probe_later(member, now)
            return []
        return self._prober.probe(member, now)

    def _may_suspect(self, member: Member) -> bool:
        """Return whether suspicion may eject the member, given the limits on ejections."""
        connected = sum(each.health.is_connected for each in self._members)
        limit = max(1, int(self._options.max_ejected_share * connected))
        serving = len(self._members.rotation)
        return member.health.in_rotation and serving > 1 and connected - serving < limit

    def eject(
        self, member: Member, reason: str, now: float, *, drains: bool = True
    ) -> list[Action]:
        """Take a member out of the rotation, and drain its streams if another one can take them."""
        member.health.leave(Trigger.FAILED, reason, now)
        self._members.rebuild_pools()
        drains = drains and bool(self._members.rotation) and member.health.claim_drain()
        return [Drain(member.endpoint)] if drains else []

    def _may_restore(self, member: Member, sent_at: float, now: float) -> bool:
        """Return whether a request that has just reached a quorum ends the member's ejection."""
        if not member.health.is_out or now < member.health.hold_until:
            return False
        usual = self._members.quorum_latency(sent_at, now) if self._members.rotation else inf
        return now - sent_at <= overdue_after(usual, self._options.probe_timeout)

    def _restore(self, member: Member, now: float) -> None:
        member.health.recover(now)
        member.forget_lag()
        self._prober.found_healthy(member, now)
        self._members.rebuild_pools()


@dataclass(slots=True)
class Watermark:
    """Tracker of the applied index that all members should have reached by now."""

    lag_seconds: float
    _old: tuple[float, int] = (inf, 0)
    _new: tuple[float, int] = (inf, 0)

    def behind(self, applied_index: int, now: float) -> bool:
        """Return whether a member with this index lags."""
        since, index = self._new if now - self._new[0] >= self.lag_seconds else self._old
        return now - since >= self.lag_seconds and applied_index < index

    def observe(self, applied_index: int, now: float) -> None:
        """Record the applied index of a member."""
        since, index = self._new
        if since == inf:
            self._new = now, applied_index
        elif applied_index > index and now - since >= self.lag_seconds:
            self._old, self._new = self._new, (now, applied_index)

    def reset(self) -> None:
        """Forget the index, because the cluster was restored from a snapshot or replaced."""
        self._old = self._new = inf, 0
