"""Health tracking for the ``health_aware`` policy: which members may serve calls.

Rule 1: ejection. The *rotation* is the set of connected, healthy endpoints. A member leaves it on
suspicion or after a failed probe. Suspicion means consecutive failed calls, a failover, or silence
while other members respond, and it can eject only a fraction of the endpoints. A probe fails if the
member is unresponsive, not serving, leaderless, a learner, corrupt or lagging.

Rule 2: recovery. An ejected member returns after its first successful quorum call or linearizable
probe, and its share then ramps up (slow start). It is probed about as often as it would receive
calls. Only a member that is ejected repeatedly stays out for a minimum time. A member that lost its
connection serves as soon as it reconnects, one call at a time until its first response.

Rule 3: overload protection. If the other members are slow too, or almost nothing succeeds, the
cause is an overload or the client itself, and probes would prolong it. A member therefore counts as
late only after several times the latest response's latency, and routine probes are postponed while
responses are slow. Timed-out calls and probes drain a budget that responses refill (budget.py).
While the budget is exhausted, one member is probed per ``probe_interval``, and each member is
probed once when it is ejected.

Rule 4: fallback. If the rotation is empty, all connected endpoints serve calls.
"""

from __future__ import annotations

from math import inf
from random import Random
from typing import Final

from .api import (
    Action,
    CheckQuorum,
    Connect,
    Disconnect,
    Drain,
    Endpoint,
    EndpointsChanged,
    Failure,
    Health,
    Identity,
    Probe,
    RequestAwareAction,
    RequestKind,
)
from .budget import Budget
from .health_record import (
    LATENCY_MULTIPLE,
    MAX_LENIENCY,
    MIN_LATE_SECONDS,
    HealthAwareOptions,
    Record,
    Watermark,
)

CHECK_SECONDS: Final = 0.05
"""Minimum interval between the checks for silent members that responses trigger."""
REMOVED_TIMEOUT_FACTOR: Final = 10.0
"""Multiplier for the probe timeout after a failed probe. No call waits for that probe, and a busy
member would still have to process a timed-out probe in addition to the next one."""
CHECK_TIMEOUT_FACTOR: Final = 3.0
"""A quorum check may take this multiple of ``probe_timeout``, which outlasts an election."""
MAX_SKIPPED_INTERVALS: Final = 6
"""Maximum number of consecutive routine probes that successful calls may replace. Only a probe
detects a corrupt store."""


class HealthTracker:
    """The state of every endpoint, and the decisions to eject, probe and restore members.

    Args:
        random: Source of randomness for jitter.
        options: The policy's options.
    """

    def __init__(self, random: Random, options: HealthAwareOptions) -> None:
        self._random = random
        self._draw = random.random
        self._options = options
        self.records: dict[Endpoint, Record] = {}
        self.rotation: list[Record] = []
        """Pool for quorum calls. Invariant: the records with ``in_rotation``."""
        self.readable: list[Record] = []
        """Pool for ``ANY_MEMBER`` calls: the records with ``serves_any``, or else those with
        ``serves_locally``."""
        self.fallback: list[Record] = []
        """Pool of last resort. Invariant: all records are connected."""
        self.refresh_at = [-inf] * len(RequestKind)
        """When each request kind's preferred members must be chosen again; see selection.py."""
        self._watermark = Watermark(options.max_lag)
        self.budget = Budget()
        """Probe budget, drained by calls and probes that time out."""
        self._no_probes_until = -inf
        """When the next probe may be sent despite an exhausted budget."""
        self.last_latency = 0.0
        """Latency of the latest successful call to any member."""
        self.next_check = -inf
        """When a response should next trigger :meth:`check_others`."""

    def rebuild_pools(self) -> None:
        """Update the pools after a change of any record's eligibility."""
        records = self.records.values()
        self.rotation = [record for record in records if record.in_rotation]
        self.readable = [record for record in records if record.serves_any] or [
            record for record in records if record.serves_locally
        ]
        connected = [record for record in records if record.connected]
        self.fallback = [record for record in connected if record.may_reach_quorum] or connected
        self.refresh_at[:] = [-inf] * len(RequestKind)

    # Call outcomes

    def tolerated_silence(self) -> float:
        """Return the base silence limit in seconds, which grows while all members are slow."""
        return max(self._options.silence, LATENCY_MULTIPLE * self.last_latency)

    def call_failed(
        self, record: Record, failure: Failure, seconds: float, now: float
    ) -> list[Action]:
        """Record a failed call, which may eject the member."""
        silence = self.tolerated_silence()
        match failure:
            case Failure.CANCELLED:
                record.on_no_response(now, silence)
                return []
            case Failure.REFUSED:
                record.on_response(now)
                return []
            case Failure.TIMED_OUT:
                record.on_no_response(now, silence)
                if seconds < record.silence_limit(silence):
                    return []  # the deadline was too short to prove anything
                self.budget.spend()
            case Failure.UNAVAILABLE:
                record.on_response(now)
            case Failure.NOT_SENT | Failure.BROKEN:
                record.waiting_since = inf
        record.failures += 1
        record.open_failures += 1
        if record.failures >= self._options.eject_after:
            return self._eject(record, failure, now)
        return self.probe(record, now)

    def read_served(
        self, record: Record, revision: int, wanted: int, now: float
    ) -> list[RequestAwareAction]:
        """Record the revision of a serializable read, and check a member that stays behind."""
        record.revision = revision
        if revision >= min(record.missing_revision, wanted):
            record.missing_revision, record.missing_since = 0, inf
        if revision >= wanted:
            return []
        if not record.missing_revision:  # normal for a moment after each write
            record.missing_revision, record.missing_since = wanted, now
        elif now - record.missing_since > self.tolerated_silence():
            record.missing_since = now
            return self.check_quorum(record, now)  # a caching proxy passes it, and stays in use
        return []

    def _eject(self, record: Record, failure: Failure, now: float) -> list[Action]:
        if not self._may_remove(record):
            return self.probe(record, now)
        options = self._options
        if now - record.ejected_at > options.forgiven_after:
            record.ejections = 0
        record.ejections += 1
        record.ejected_at = now
        if record.ejections > 1:
            hold = min(options.hold_first * 2 ** min(record.ejections - 2, 30), options.hold_max)
            record.hold_until = now + hold * self._random.uniform(0.75, 1.25)
        reason = f"{record.failures} calls in a row failed: {failure.name.lower()}"
        return [*self.remove(record, reason, now), *self.probe(record, now, charged=True)]

    def check_others(self, now: float) -> list[Action]:
        """Look for silent members and for ejected members that may have recovered.

        This runs only after a response, which proves that the client itself is not stalled.
        """
        self.next_check = now + CHECK_SECONDS
        actions: list[Action] = []
        silence = self.tolerated_silence()
        for record in self.rotation:
            silent = now - record.waiting_since
            if silent > record.silence_limit(silence):
                actions += self.suspect(record, f"silent for {silent:.2f} s", now, silent=True)
        if len(self.rotation) < len(self.records) and self.last_latency <= self._options.silence:
            actions += self._probe_instead_of_calls(now)
        return actions

    def _probe_instead_of_calls(self, now: float) -> list[Action]:
        """Probe each ejected member with the probability that it would have received this call.

        A fleet of any size thus sends a recovering member no more probes than it will send calls.
        """
        actions: list[Action] = []
        for record in self.records.values():
            if record.probe_from <= now and self._draw() * len(self.records) < 1.0:
                actions += self._probe_again(record, now, charged=True)
        return actions

    def suspect(
        self, record: Record, reason: str, now: float, *, silent: bool = False
    ) -> list[Action]:
        """Take a member out of the rotation until a probe decides, without draining its streams."""
        if not self._may_remove(record):
            return self.probe(record, now)
        record.leave(reason, now, silent=silent)
        self.rebuild_pools()
        return self.probe(record, now)

    def _may_remove(self, record: Record) -> bool:
        """Return whether suspicion may eject the member, given the limits on ejections."""
        if record.out_reason or not record.connected:
            return False
        connected = [each for each in self.records.values() if each.connected]
        max_removed = max(1, int(self._options.max_ejected_share * len(connected)))
        others_out = sum(1 for each in connected if each.out_reason)
        return len(self.rotation) > 1 and others_out < max_removed

    def remove(self, record: Record, reason: str, now: float) -> list[Action]:
        """Take a member out of the rotation and drain its streams if another one can take them."""
        record.leave(reason, now)
        self.rebuild_pools()
        if record.drained or not self.rotation:
            return []
        record.drained = True
        return [Drain(record.endpoint)]

    # Probes

    def probe(
        self,
        record: Record,
        now: float,
        *,
        fresh: bool = False,
        charged: bool = False,
    ) -> list[Action]:
        """Probe a member unless a probe is pending. A suspect member gets a linearizable read."""
        if not record.connected:
            return []
        if now < record.probe_expires_at:  # pending, possibly on an earlier connection
            record.probe_at, record.probe_from = record.probe_expires_at, inf
            return []
        if (
            not charged
            and self.budget.exhausted
            and not self._may_probe_without_budget(record, now)
        ):
            return []
        timeout = max(
            record.leniency * self._options.probe_timeout, LATENCY_MULTIPLE * self.last_latency
        )
        silent = now - record.waiting_since > record.silence_limit(self.tolerated_silence())
        linearizable = bool(record.out_reason) or silent or record.open_failures > 0
        brief = linearizable and record.read_proves_recovery
        if record.out_reason and record.failed_probes:
            timeout *= REMOVED_TIMEOUT_FACTOR
        record.probe = Probe(
            record.endpoint, timeout, fresh_connection=fresh, linearizable=linearizable, brief=brief
        )
        record.probe_sent_at, record.probe_expires_at = now, now + 4 * timeout
        record.probe_at, record.probe_from = record.probe_expires_at, inf
        return [record.probe]

    def _may_probe_without_budget(self, record: Record, now: float) -> bool:
        """Claim the one probe per interval that needs no budget, or else postpone the probe."""
        if record.probe_at <= now and self._no_probes_until <= now:
            self._no_probes_until = now + self._jittered(self._options.probe_interval)
            return True
        # Randomized, because the first member that is due claims the probe
        turn = self._no_probes_until + self._options.reprobe_first * self._draw()
        record.probe_at = max(record.probe_at, turn)
        if record.out_reason:
            record.probe_from = min(record.probe_from, now)
        return False

    def probe_due(self, now: float) -> list[Action]:
        """Send the probes that are due, or postpone them."""
        actions: list[Action] = []
        for record in self.records.values():
            if record.probe_at > now:
                continue
            interval = self._options.probe_interval
            next_at = record.quorum_response_at + interval
            skipped_until = min(next_at, record.full_probe_at + MAX_SKIPPED_INTERVALS * interval)
            if not record.out_reason and not record.open_failures and now < skipped_until:
                record.probe_at = next_at  # a recent call proved more than a probe would
            elif not record.postponed and self.last_latency > self._options.silence:
                record.postponed = True  # only once, in case the members are always this slow
                delay = self._options.reprobe_max if record.out_reason else interval
                record.probe_at = now + self._jittered(delay)
            else:
                if actions and not self.rotation:
                    self._probe_later(record, now)  # one at a time, in case of an overload
                    continue
                actions += self._probe_again(record, now)
        return actions

    def _probe_again(self, record: Record, now: float, *, charged: bool = False) -> list[Action]:
        """Probe a member again, on a new connection every other time if it is unresponsive."""
        is_odd = record.failed_probes % 2 == 1 and not record.new_connection_works
        failed = record.health is not None and not record.health.serving
        return self.probe(record, now, fresh=is_odd and failed, charged=charged)

    def probe_ended(self, record: Record, health: Health, now: float) -> list[Action]:
        """Record the result of a probe, which may eject or restore the member."""
        probe, record.probe, record.probe_expires_at = record.probe, None, -inf
        if not record.connected:
            return []
        record.postponed, record.missing_revision = False, 0
        if health.serving:
            self.budget.earn(1.0)
        elif not health.answered:
            self.budget.spend()
        if probe is not None and probe.fresh_connection:
            record.new_connection_works = health.serving
            return self.probe(record, now) if health.serving else self._probe_later(record, now)
        if not health.answered and record.quorum_response_at > record.probe_sent_at:
            # A call succeeded after the probe was sent
            record.probe_at = record.quorum_response_at + self._options.probe_interval
            return []
        if probe is None or not probe.brief:
            record.full_probe_at = now
        record.health = health
        if health.serving:
            record.open_failures = 0
            record.on_response(now)
        if problem := self._unhealthy_reason(health, now):
            return self._found_unhealthy(record, problem, now)
        if probe is not None and not probe.linearizable and health.applied_index:
            record.on_probed_round_trip((now - record.probe_sent_at) / 2)  # it has two requests
        if health.applied_index:
            self._watermark.observe(health.applied_index, now)
        return self._found_healthy(record, probe is not None and probe.linearizable, now)

    def _unhealthy_reason(self, health: Health, now: float) -> str:
        """Return why a member must stay out of the rotation, or an empty string if it need not."""
        if not health.serving:
            return health.reason or "not serving"
        if health.corrupt:
            return "corrupt"
        if health.learner:
            return "a learner"
        if not health.has_leader:
            return health.reason or "no leader"
        if health.applied_index and self._watermark.behind(health.applied_index, now):
            if self.rotation:
                return "lagging"
            self._watermark.reset()
        return ""

    def _found_healthy(self, record: Record, linearizable: bool, now: float) -> list[Action]:
        record.failed_probes = 0
        record.new_connection_works = False
        if not record.out_reason:
            record.probe_at = now + self._jittered(self._options.probe_interval)
        elif now < record.hold_until:
            record.probe_at = record.hold_until
        elif not linearizable:
            return self.probe(record, now)
        else:
            self.restore(record, now)
        return []

    def restore(self, record: Record, now: float) -> None:
        """Return a member to the rotation, after a probe or call has shown that it is healthy."""
        if record.out_for_silence:  # a false alarm
            record.leniency = min(2 * record.leniency, MAX_LENIENCY)
        else:
            record.leniency = 1.0
            record.warm_at = now + self._options.slow_start
        record.recover()
        record.probe_at = now + self._jittered(self._options.probe_interval)
        self.rebuild_pools()

    def _found_unhealthy(self, record: Record, problem: str, now: float) -> list[Action]:
        actions = self.remove(record, problem, now)
        if not record.health or record.health.serving or not record.new_connection_works:
            return [*actions, *self._probe_later(record, now)]
        # The member responds on a new connection, so the existing connection is broken
        record.new_connection_works = False
        return [*actions, Disconnect(record.endpoint), Connect(record.endpoint)]

    def _probe_later(self, record: Record, now: float) -> list[Action]:
        options = self._options
        delay = options.reprobe_first * 2.0 ** min(record.failed_probes, 30)
        record.failed_probes += 1
        jitter = self._jittered(1.0)
        record.probe_from = now + jitter * min(delay, options.reprobe_max)
        record.probe_at = now + jitter * min(delay, options.probe_interval)
        return []

    def _jittered(self, seconds: float) -> float:
        """Return the delay with jitter of up to 40% in either direction."""
        return seconds * self._random.uniform(0.6, 1.4)

    # Quorum checks

    @property
    def check_timeout(self) -> float:
        """The timeout of a quorum check in seconds."""
        usual = CHECK_TIMEOUT_FACTOR * self._options.probe_timeout
        return max(usual, LATENCY_MULTIPLE * self.last_latency)

    def check_quorum(
        self, record: Record, now: float, *, require_leader: bool = False
    ) -> list[RequestAwareAction]:
        """Send a member one linearizable read, unless one is pending."""
        if now < record.check_expires_at:
            return []
        timeout = self.check_timeout
        record.check_sent_at, record.check_expires_at = now, now + 2 * timeout
        record.waiting_since = min(record.waiting_since, now)
        return [CheckQuorum(record.endpoint, timeout, require_leader)]

    def quorum_checked(self, record: Record, health: Health, now: float) -> list[Action]:
        """Record the result of a check. A failure ejects nobody, since it may be an election."""
        record.check_expires_at = -inf
        if not health.answered:
            record.on_no_response(now, self.tolerated_silence())
            return []
        record.on_response(now)
        if health.learner or health.corrupt:
            record.health = health
            return self._found_unhealthy(record, self._unhealthy_reason(health, now), now)
        if health.has_leader:
            record.confirmed_at = max(record.confirmed_at, record.check_sent_at)
            record.on_round_trip(now - record.check_sent_at)
            record.open_failures, record.quorum_response_at = 0, now
            if record.out_reason and record.read_proves_recovery and record.hold_until <= now:
                self.restore(record, now)
        return []

    # Connections

    def set_endpoints(self, event: EndpointsChanged) -> list[Action]:
        """Replace the endpoints, keeping the records of those that stay."""
        endpoints, known = event.endpoints, self.records
        removed = [endpoint for endpoint in known if endpoint not in endpoints]
        self.records = {each: known.get(each) or Record(each) for each in endpoints}
        for endpoint, record in self.records.items():
            zone = event.labels.get(endpoint, {}).get("zone")
            record.is_local = zone is not None and zone == event.zone
        return [*map(Connect, endpoints), *(Disconnect(e, graceful=True) for e in removed)]

    def connected(self, record: Record, identity: Identity | None, now: float) -> list[Action]:
        """Start using a connection immediately, with a slow start after a reconnect.

        No probe is sent. A restarted etcd serves clients only after it has reached its leader, and
        a fleet's probes would add to the load of its reconnects.
        """
        if record.connected:
            return []
        if record.hold_until <= now:
            record.out_reason = ""
        if record.ever_connected:
            record.warm_at = now + self._options.slow_start
            record.leniency = MAX_LENIENCY
        record.up(now)
        first = now + self._options.probe_interval * (1.0 + self._draw())
        record.probe_at = record.hold_until if record.out_reason else first
        if identity is None:
            return []
        record.member_id = identity.member_id
        record.on_round_trip(identity.seconds)
        record.late_after = max(MIN_LATE_SECONDS, LATENCY_MULTIPLE * identity.seconds)
        if all(each.responded_at == -inf for each in self.records.values()):
            self.last_latency = identity.seconds  # a client may start during an overload
        if identity.is_learner:
            record.health = Health(serving=True, learner=True)
            record.leave(self._unhealthy_reason(record.health, now), now)
            self._probe_later(record, now)
        return []
