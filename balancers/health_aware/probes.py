"""The schedule of probes.

An ejected member is probed about as often as it would receive calls. By default, a client that
makes no calls probes the others half as often, because idle fleets are large.

If almost nothing succeeds, the cause is an overload or the client itself, and probes would prolong
it. Probes are therefore postponed while responses are slow, and the budget has to allow them.
"""

from dataclasses import dataclass
from math import inf
from random import Random

from ..api import Action, Connect, Disconnect, Drain, Health, Probe
from ..budget import EARNED_PER_RESPONSE, Work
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
    owed_responses: int = 0
    """The responses of other members that must come before calls trigger the next probe."""


class Prober:
    """Decides when each member is probed, and how."""

    def __init__(self, random: Random, options: HealthAwareOptions, members: Members) -> None:
        self._random = random
        self._options = options
        self._members = members
        self.schedules: dict[Member, Schedule] = {}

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

    def probe(self, member: Member, now: float, *, fresh: bool = False) -> list[Action]:
        """Probe a member unless a probe is pending. A suspect member gets a linearizable read."""
        schedule, health = self.schedules[member], member.health
        if not health.is_connected:
            return []
        if now < schedule.lost_at:  # pending, possibly on an earlier connection
            schedule.probe_at, schedule.probe_from = schedule.lost_at, inf
            return []
        if schedule.failed_probes and now < schedule.probe_from < inf:  # failures add no probes
            return []
        timeout = self._members.cluster.overdue_after(self._options.probe_timeout, now)
        if not self._may_probe(member, timeout, now):
            self._postpone(member, now)
            return []
        fresh = fresh and self._may_connect(member, now)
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

    def _may_probe(self, member: Member, timeout: float, now: float) -> bool:
        """Decide whether to send a probe. Each member gets one per round, whatever happens."""
        schedule, members = self.schedules[member], self._members
        last_at = max(schedule.sent_at, schedule.full_probe_at)
        if now >= last_at + len(members) * self._options.probe_interval:
            return True
        since = min(now - timeout, member.health.ejected_at if schedule.failed_probes else inf)
        if members.budget.is_exhausted and not members.cluster.has_overtaken(since):
            return False  # the rounds are trials enough
        return members.budget.allows(Work.PROBE, since, now)

    def _may_connect(self, member: Member, now: float) -> bool:
        """Decide whether a probe gets a new connection."""
        members, sent_at = self._members, self.schedules[member].sent_at
        if members.cluster.is_overloaded(now):
            return False
        return members.budget.allows(Work.CONNECTION, sent_at, now, is_draw=len(members) == 1)

    def _is_idle(self, now: float) -> bool:
        return all(each.picked_at + self._options.probe_interval < now for each in self._members)

    def probe_later(self, member: Member, now: float) -> None:
        """Let a write in flight stand in for the first probe, which would burden a busy leader."""
        schedule = self.schedules[member]
        schedule.probe_at = min(schedule.probe_at, now + self._options.probe_timeout)

    def _postpone(self, member: Member, now: float) -> None:
        """Ask the budget again later, or when calls to other members succeed."""
        schedule = self.schedules[member]
        schedule.probe_at = now + self._jittered(self._options.reprobe_max)
        if member.health.is_out:
            schedule.probe_from = min(schedule.probe_from, now)

    def probe_due(self, now: float) -> list[Action]:
        """Send the probes that are due, or postpone them."""
        actions: list[Action] = []
        interval, members = self._options.probe_interval, self._members
        is_overloaded = members.cluster.is_overloaded(now)
        is_idle = interval is DEFAULT_PROBE_SECONDS and self._is_idle(now)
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
            if schedule.owed_responses:
                schedule.owed_responses -= 1
            elif schedule.probe_from <= now and self._random.random() * len(self.schedules) < 1.0:
                actions += self._probe_again(member, now)
        return actions

    def _probe_again(self, member: Member, now: float) -> list[Action]:
        """Probe a member again, on a new connection every other time if it is unresponsive."""
        schedule, report = self.schedules[member], member.health.report
        if report is None or report.serving or schedule.new_connection_works:
            return self.probe(member, now)
        # A silent member may only be busy, so a connection in use first gets a long probe
        is_first_turn = report.answered or self._is_idle(now)
        return self.probe(member, now, fresh=schedule.failed_probes % 2 == is_first_turn)

    # Results

    def probe_ended(self, member: Member, report: Health, now: float) -> list[Action] | None:
        """Record a result. Return the next actions, or None if it decides the member's health."""
        schedule = self.schedules[member]
        probe, schedule.pending, schedule.lost_at = schedule.pending, None, -inf
        if not member.health.is_connected:
            return []
        schedule.is_postponed = False
        if report.serving:
            self._members.cluster.reached(schedule.sent_at)
            # A proxy's error page can pass on a new connection, which knows nothing about it
            if not ((probe and probe.fresh_connection) or self._members.cluster.is_overloaded(now)):
                self._members.budget.refill()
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
        schedule.failed_probes = schedule.owed_responses = 0
        schedule.new_connection_works = False
        if not health.is_out:
            schedule.probe_at = now + self._jittered(self._options.probe_interval)
        elif now < health.hold_until:
            schedule.probe_at = health.hold_until
        else:
            return self.probe(member, now)
        return []

    def found_slow(self, member: Member, now: float) -> None:
        """Pause the probes of a member that passed too late, as a fleet's would keep it busy."""
        schedule = self.schedules[member]
        schedule.new_connection_works = False
        schedule.owed_responses, schedule.probe_from = round(1 / EARNED_PER_RESPONSE), now
        schedule.probe_at = now + self._jittered(self._options.probe_interval)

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
