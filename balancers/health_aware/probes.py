"""The schedule and the budget of probes.

An ejected member is probed about as often as it would receive calls. By default, a client that
makes no calls probes the others half as often, because idle fleets are large.

If almost nothing succeeds, the cause is an overload or the client itself, and probes would prolong
it. Routine probes are therefore postponed while responses are slow. Timed-out calls and probes
drain a budget that responses refill. While the budget is exhausted, one member is probed per
``probe_interval``, and each member is probed once when it is ejected.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import inf
from random import Random

from ..api import Action, Connect, Disconnect, Drain, Health, Probe
from ..budget import Budget
from .members import Member, Members
from .options import (
    DEFAULT_PROBE_SECONDS,
    MAX_SKIPPED_INTERVALS,
    PROBE_JITTER,
    REPROBE_TIMEOUT_FACTOR,
    HealthAwareOptions,
)


@dataclass(slots=True)
class Schedule:
    """The probes of one member. Unset timestamps are infinite."""

    probe_at: float = inf
    """When the next probe is due."""
    probe_from: float = inf
    """The earliest time at which calls to other members may trigger that probe."""
    pending: Probe | None = None
    sent_at: float = -inf
    lost_at: float = -inf
    """When the pending probe counts as lost."""
    full_probe_at: float = -inf
    """When the last full probe finished or the connection was established."""
    failed_probes: int = 0
    new_connection_works: bool = False
    """Whether the member responded on a new connection but not on the existing one."""
    is_postponed: bool = False


class Prober:
    """Decides when each member is probed, and how."""

    def __init__(self, random: Random, options: HealthAwareOptions, members: Members) -> None:
        self._random = random
        self._options = options
        self._members = members
        self.schedules: dict[Member, Schedule] = {}
        self.budget = Budget()
        self._no_probes_until = -inf
        """When the next probe may be sent despite an exhausted budget."""

    @property
    def due_at(self) -> float:
        """When :meth:`probe_due` must run next."""
        due = (s.probe_at for member, s in self.schedules.items() if member.health.is_connected)
        return min(due, default=inf)

    def recovery_probe_at(self, member: Member) -> float | None:
        """Return when an ejected member's pending probe was sent, or when its next one is due."""
        if not member.health.is_out:
            return None
        schedule = self.schedules[member]
        return schedule.probe_at if schedule.pending is None else schedule.sent_at

    # Connections

    def members_changed(self) -> None:
        self.schedules = {each: self.schedules.get(each) or Schedule() for each in self._members}

    def connected(self, member: Member, now: float) -> None:
        """Schedule the first probe late, because a fleet's new connections are load enough."""
        schedule, health = self.schedules[member], member.health
        first = now + self._options.probe_interval * (1.0 + self._random.random())
        schedule.probe_at = health.hold_until if health.is_out else first
        schedule.full_probe_at = now

    def disconnected(self, member: Member) -> None:
        """Drop the schedule, but still expect the result of a pending probe."""
        old = self.schedules[member]
        self.schedules[member] = Schedule(sent_at=old.sent_at, lost_at=old.lost_at)

    # Sending probes

    def probe(
        self, member: Member, now: float, *, fresh: bool = False, charged: bool = False
    ) -> list[Action]:
        """Probe a member unless a probe is pending. A suspect member gets a linearizable read."""
        schedule, health = self.schedules[member], member.health
        if not health.is_connected:
            return []
        if now < schedule.lost_at:  # pending, possibly on an earlier connection
            schedule.probe_at, schedule.probe_from = schedule.lost_at, inf
            return []
        if not charged and self.budget.exhausted and not self._claim_free_probe(member, now):
            return []
        timeout = self._members.latency.overdue_after(self._options.probe_timeout, now)
        is_silent = now - member.waiting_since > member.silence_limit(
            self._members.silence(now), now
        )
        linearizable = health.is_out or is_silent or health.open_failures > 0
        brief = linearizable and health.read_proves_recovery
        if health.is_out and schedule.failed_probes:
            timeout *= REPROBE_TIMEOUT_FACTOR
        schedule.pending = Probe(member.endpoint, timeout, fresh, linearizable, brief)
        schedule.sent_at, schedule.lost_at = now, now + 4 * timeout
        schedule.probe_at, schedule.probe_from = schedule.lost_at, inf
        return [schedule.pending]

    def probe_later(self, member: Member, now: float) -> None:
        """Let a write in flight stand in for the first probe, which would burden a busy leader."""
        schedule = self.schedules[member]
        schedule.probe_at = min(schedule.probe_at, now + self._options.probe_timeout)

    def _claim_free_probe(self, member: Member, now: float) -> bool:
        """Claim the one probe per interval that needs no budget, or else postpone the probe."""
        schedule = self.schedules[member]
        if schedule.probe_at <= now and self._no_probes_until <= now:
            self._no_probes_until = now + self._jittered(self._options.probe_interval)
            return True
        # Randomized, because the first member that is due claims the probe
        turn = self._no_probes_until + self._options.reprobe_first * self._random.random()
        schedule.probe_at = max(schedule.probe_at, turn)
        if member.health.is_out:
            schedule.probe_from = min(schedule.probe_from, now)
        return False

    def probe_due(self, now: float) -> list[Action]:
        """Send the probes that are due, or postpone them."""
        actions: list[Action] = []
        interval, members = self._options.probe_interval, self._members
        is_overloaded = members.latency.is_overloaded(now)
        is_idle = interval is DEFAULT_PROBE_SECONDS and all(
            e.picked_at + interval < now for e in members
        )
        for member, schedule in self.schedules.items():
            if schedule.probe_at > now:
                continue
            health, next_at = member.health, member.quorum_response_at + interval
            skipped_until = min(next_at, schedule.full_probe_at + MAX_SKIPPED_INTERVALS * interval)
            if not health.is_out and not health.open_failures and now < skipped_until:
                # A recent call proved more than a probe would
                schedule.probe_at, schedule.is_postponed = next_at, False
            elif not schedule.is_postponed and (is_overloaded or (is_idle and not health.is_out)):
                schedule.is_postponed = True  # only once, in case the members are always this slow
                delay = self._options.reprobe_max if health.is_out else interval
                schedule.probe_at = now + self._jittered(delay)
            else:
                actions += self._probe_again(member, now)
        return actions

    def probe_instead_of_calls(self, now: float) -> list[Action]:
        """Probe each ejected member with the probability that it would have received this call.

        A fleet of any size thus sends a recovering member no more probes than it will send calls.
        """
        actions: list[Action] = []
        for member, schedule in self.schedules.items():
            if schedule.probe_from <= now and self._random.random() * len(self.schedules) < 1.0:
                actions += self._probe_again(member, now, charged=True)
        return actions

    def _probe_again(self, member: Member, now: float, *, charged: bool = False) -> list[Action]:
        """Probe a member again, on a new connection every other time if it is unresponsive."""
        schedule, report = self.schedules[member], member.health.report
        is_odd = schedule.failed_probes % 2 == 1 and not schedule.new_connection_works
        has_failed = report is not None and not report.serving
        return self.probe(member, now, fresh=is_odd and has_failed, charged=charged)

    # Results

    def probe_ended(self, member: Member, report: Health, now: float) -> list[Action] | None:
        """Record a result. Return the next actions, or None if it decides the member's health."""
        schedule = self.schedules[member]
        probe, schedule.pending, schedule.lost_at = schedule.pending, None, -inf
        if not member.health.is_connected:
            return []
        schedule.is_postponed = False
        if report.serving:
            self.budget.earn(1.0)
        elif not report.answered:
            self.budget.spend()
        if probe is not None and probe.fresh_connection:
            schedule.new_connection_works = report.serving
            if report.serving:
                return self.probe(member, now)
            self.back_off(member, now)
            return []
        if not report.answered and member.quorum_response_at > schedule.sent_at:
            schedule.probe_at = member.quorum_response_at + self._options.probe_interval
            return []
        if probe is None or not probe.brief:
            schedule.full_probe_at = now
        return None

    def found_healthy(self, member: Member, now: float) -> list[Action]:
        """Schedule the next probe. A member that is still ejected needs a linearizable one."""
        schedule, health = self.schedules[member], member.health
        schedule.failed_probes, schedule.new_connection_works = 0, False
        if not health.is_out:
            schedule.probe_at = now + self._jittered(self._options.probe_interval)
        elif now < health.hold_until:
            schedule.probe_at = health.hold_until
        else:
            return self.probe(member, now)
        return []

    def found_unhealthy(self, member: Member, report: Health, now: float) -> list[Action]:
        """Schedule the next probe, or reconnect if the member responds only on new connections."""
        schedule = self.schedules[member]
        if report.serving or not schedule.new_connection_works:
            self.back_off(member, now)
            return []
        schedule.new_connection_works = False
        # The member may only be slow, so its writes in flight get the time to finish
        endpoint = member.endpoint
        return [Disconnect(endpoint, graceful=True), Connect(endpoint), Drain(endpoint)]

    def back_off(self, member: Member, now: float) -> None:
        """Schedule the next probe of an ejected member."""
        options, schedule = self._options, self.schedules[member]
        delay = options.reprobe_first * 2.0 ** min(schedule.failed_probes, 30)
        schedule.failed_probes += 1
        jitter = self._jittered(1.0)
        schedule.probe_from = now + jitter * min(delay, options.reprobe_max)
        schedule.probe_at = now + jitter * min(delay, options.probe_interval)

    def _jittered(self, seconds: float) -> float:
        return seconds * self._random.uniform(1.0 - PROBE_JITTER, 1.0 + PROBE_JITTER)
