"""Checks of the members that serve a client's streams, for the ``health_aware`` policy.

A watch on a hung, partitioned or lagging member looks like a watch without events. A linearizable
read tells them apart, because a member serves it only after it has caught up with the leader.

Rule 1: cost. A client checks one member (the *host*) per interval. A successful request that needs
a quorum replaces the check.

Rule 2: moving. If the host is silent, a second member (the *witness*) gets a check. The streams
move only if the witness responds and the host still does not. During an election or an overload,
both are slow, and nothing moves. If no other member in the rotation is responsive, all members take
turns as the witness, so an ejected member that has recovered returns before its next probe.

Rule 3: backoff. Slow checks lengthen the interval, up to ``probe_interval``, and fast checks
gradually shorten it again.
"""

from __future__ import annotations

from math import inf
from random import Random

from ..api import Drain, RequestAwareAction
from .detector import FailureDetector
from .members import Member, Members
from .options import (
    GRACE_SECONDS,
    JITTER,
    LATENCY_MULTIPLE,
    MIN_SLOW_SECONDS,
    RECOVERY_STEP,
    HealthAwareOptions,
)
from .probes import Prober


class StreamChecks:
    """The schedule of checks, and the decision to move streams."""

    def __init__(
        self,
        random: Random,
        options: HealthAwareOptions,
        members: Members,
        prober: Prober,
        detector: FailureDetector,
    ) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._prober = prober
        self._detector = detector
        self.due_at = inf
        """When :meth:`advance` must run next, unless an event comes first."""
        self._was_due_at = -inf
        """When the next check was due at the time that the last stream ended."""
        self._host: Member | None = None
        """The member that is being checked."""
        self._started_at = -inf
        self._has_witness = False
        self._move_at = inf
        self._slowness = 0.0
        """The number of recent slow checks. Each but the first doubles the interval."""
        self._fastest = inf

    def advance(self, now: float) -> list[RequestAwareAction]:
        """Take the next step after a timer or any other event."""
        host = self._host
        if host is None:
            return self._start_when_due(now)
        if host.confirmed_at >= self._started_at:
            self._finish(now - self._started_at, now)
        elif not (host.streams and host in self._members.fallback):
            self._finish(None, now)
        else:
            return self._await_host(host, now)
        return []

    def _start_when_due(self, now: float) -> list[RequestAwareAction]:
        pool = self._members.fallback
        hosts = [member for member in pool if member.streams]
        if not hosts or len(pool) < 2 or not self._options.stream_check_interval:
            if self.due_at < inf:
                self._was_due_at, self.due_at = self.due_at, inf
            return []
        if self.due_at == inf:
            # A silent keep-alive stream can be reopened more often than once per interval
            is_reopened = now < self._was_due_at + self._options.stream_check_interval
            self.due_at = self._was_due_at if is_reopened else now + self._interval()
        if now < self.due_at:
            return []
        host = min(
            hosts,
            key=lambda member: max(
                member.confirmed_at, self._prober.schedules[member].check_sent_at
            ),
        )
        if now - host.confirmed_at < self._options.stream_check_interval:
            self.due_at = host.confirmed_at + self._interval()
            return []
        actions = self._prober.check_quorum(host, now)
        self._host, self._started_at = host, self._prober.schedules[host].check_sent_at
        self._has_witness, self._move_at = False, inf
        return [*actions, *self._await_host(host, now)]

    def _await_host(self, host: Member, now: float) -> list[RequestAwareAction]:
        """Wait for the host's response, then involve a witness, and finally move the streams."""
        usual = self._fastest if self._fastest < inf else 0.0
        suspect_at = self._started_at + max(self._members.silence(now), LATENCY_MULTIPLE * usual)
        if now < suspect_at:
            self.due_at = suspect_at
            return []
        others = [member for member in self._members.fallback if member is not host]
        if any(
            member.confirmed_at >= suspect_at and member.health.in_rotation for member in others
        ):
            self.due_at = self._move_at = min(self._move_at, now + GRACE_SECONDS)
            return self._move(host, now) if now >= self._move_at else []
        self.due_at = suspect_at + self._prober.check_timeout(now)
        if now >= self.due_at or not others:
            self._finish(inf, now)
        elif not self._has_witness:
            self._has_witness = True
            return self._prober.check_quorum(self._choose_witness(others, now), now)
        return []

    def _choose_witness(self, others: list[Member], now: float) -> Member:
        """Prefer a responsive member. Without one, an ejected member may have recovered."""
        self._random.shuffle(others)
        responsive = (each for each in others if each.health.in_rotation and not each.is_late(now))
        return next(responsive, None) or min(
            others, key=lambda each: self._prober.schedules[each].check_sent_at
        )

    def _move(self, host: Member, now: float) -> list[RequestAwareAction]:
        self._host, self.due_at = None, now + 2 * self._interval()  # the round had two checks
        actions = self._detector.eject(host, "no response to a stream check", now)
        return [*(actions or [Drain(host.endpoint)]), *self._prober.probe(host, now)]

    def _finish(self, seconds: float | None, now: float) -> None:
        """End a round and schedule the next. ``seconds`` is the host's latency, if it matters."""
        if seconds is not None:
            self._fastest = min(self._fastest, seconds)
            if seconds >= max(MIN_SLOW_SECONDS, LATENCY_MULTIPLE * self._fastest):
                is_at_limit = self._backed_off() >= self._options.probe_interval
                self._slowness += 0.0 if is_at_limit else 1.0
            else:
                self._slowness = max(self._slowness - RECOVERY_STEP, 0.0)
        checks = 2 if self._has_witness else 1
        self._host, self.due_at = None, max(self._started_at + checks * self._interval(), now)

    def _backed_off(self) -> float:
        base = self._options.stream_check_interval
        longer: float = base * 2.0 ** max(self._slowness - 1.0, 0.0)
        return max(base, min(longer, self._options.probe_interval))

    def _interval(self) -> float:
        return self._backed_off() * self._random.uniform(1.0, 1.0 + JITTER)
