"""The ``health_aware`` policy: send each call to the less loaded of two healthy members.

This policy does not model any release of etcd's client. It keeps a connection to every endpoint and
a :class:`.health_record.Record` for each, fed by call outcomes and probes.

Rule 1: picks. The *rotation* is the set of connected, healthy endpoints. A pick draws two of them
at random and takes the one with fewer in-flight calls (power of two choices). If one is more than
twice as slow as the other, in-flight calls are weighted by latency. Smaller differences are
ignored, so similar members share the load evenly. A member's latency expires after a while without
responses, so a slow member is tried again.

Rule 2: ejection. A member leaves the rotation on suspicion or after a failed probe. Suspicion means
consecutive failed calls, a failover, or silence while other members respond, and it can eject only
a fraction of the endpoints. A probe fails if the member is unresponsive, not serving, leaderless, a
learner, corrupt or lagging.

Rule 3: recovery. An ejected member returns after its first successful quorum call or linearizable
probe, and its share then ramps up (slow start). It is probed about as often as it would receive
calls. Only a member that is ejected repeatedly stays out for a minimum time. A member that lost its
connection serves as soon as it reconnects, one call at a time until its first response.

Rule 4: overload protection. If the other members are slow too, or almost nothing succeeds, the
cause is an overload or the client itself, and probes would prolong it. A member therefore counts as
late only after several times the latest response's latency, and routine probes are postponed while
responses are slow. Timed-out calls and probes drain a budget that responses refill (budget.py).
While the budget is exhausted, one member is probed per ``probe_interval``, and each member is
probed once when it is ejected.

Rule 5: fallback. If the rotation is empty, all connected endpoints serve calls.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import inf
from random import Random
from typing import Final

from .api import (
    Action,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    Drain,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    FailedOver,
    Failure,
    Health,
    Probe,
    Probed,
    SetBalancerTimer,
    TimerFired,
)
from .budget import Budget
from .health_record import (
    EWMA_WEIGHT,
    FAILURE_WEIGHT,
    LATENCY_MULTIPLE,
    MAX_LENIENCY,
    MIN_LATENCY_SECONDS,
    HealthAwareOptions,
    Record,
    Watermark,
)

SLOWNESS_RATIO: Final = 2.0
"""Latency affects a pick only if one member is more than this many times as slow as the other."""
CHECK_SECONDS: Final = 0.05
"""Minimum interval between the checks for silent members that responses trigger."""
REMOVED_TIMEOUT_FACTOR: Final = 10.0
"""Multiplier for the probe timeout after a failed probe. No call waits for that probe, and a busy
member would still have to process a timed-out probe in addition to the next one."""
MAX_SKIPPED_INTERVALS: Final = 6
"""Maximum number of consecutive routine probes that successful calls may replace. Only a probe
detects a corrupt store."""
_QUORUM: Final = Consistency.QUORUM
"""Cached because looking up an Enum member takes ten times as long on Python 3.11."""


class HealthAware:
    """Balancer that sends calls to healthy members and probes the others until they recover.

    Args:
        random: Source of randomness for picks and jitter.
        options: Tuning options. None uses the defaults.
    """

    def __init__(self, random: Random, options: HealthAwareOptions | None = None) -> None:
        self._random = random
        self._draw = random.random
        self._options = options or HealthAwareOptions()
        self._memory = self._options.latency_memory
        self._records: dict[Endpoint, Record] = {}
        self._rotation: list[Record] = []
        """Pool for quorum calls. Invariant: the records with ``in_rotation``."""
        self._any: list[Record] = []
        """Pool for ``ANY_MEMBER`` calls. Invariant: the records with ``serves_any``."""
        self._fallback: list[Record] = []
        """Pool of last resort. Invariant: all records are connected."""
        self._watermark = Watermark(self._options.max_lag)
        self._budget = Budget()
        """Probe budget, drained by calls and probes that time out."""
        self._no_probes_until = -inf
        """When the next probe may be sent despite an exhausted budget."""
        self._last_latency = 0.0
        """Latency of the latest successful call to any member."""
        self._next_check = -inf
        self._timer_at = inf

    # Balancer interface

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event from the driver.

        Args:
            event: The event to handle. Events for unknown endpoints are ignored.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        match event:
            case EndpointsChanged(endpoints):
                actions = self._set_endpoints(endpoints)
            case Connected(endpoint) if record := self._records.get(endpoint):
                actions = self._connected(record, now)
            case Disconnected(endpoint) if record := self._records.get(endpoint):
                record.down()
                actions = []
            case Probed(endpoint, health) if record := self._records.get(endpoint):
                actions = self._probe_ended(record, health, now)
            case FailedOver(endpoint, failure) if record := self._records.get(endpoint):
                actions = self._suspect(record, f"failed over: {failure.name.lower()}", now)
            case TimerFired():
                self._timer_at = inf
                actions = self._probe_due(now)
            case _:
                return ()
        self._rebuild_pools()
        return self._with_timer(actions, now)

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the less loaded of two random healthy endpoints.

        Args:
            need: The consistency that the call requires.
            now: Monotonic time in seconds.
            tried: Endpoints on which this call has already failed, most recent last. They are
                avoided if possible.

        Returns:
            The endpoint, or None if none is connected.
        """
        needs_quorum = need is _QUORUM
        pool = self._rotation if needs_quorum else self._any
        if tried or not pool:
            pool = self._untried(pool, tried)
            if not pool:
                return None
        count = len(pool)
        if count == 1:
            record = pool[0]
        else:
            first = int(self._draw() * count)
            second = int(self._draw() * (count - 1))
            if second >= first:
                second += 1
            record = self._better(pool[first], pool[second], now)
        record.in_flight += 1
        if not needs_quorum:
            record.in_flight_any += 1
        if record.waiting_since > now:
            record.waiting_since = now
        return record.endpoint

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Record the outcome of a call, which may eject or restore a member.

        Args:
            endpoint: The endpoint that :meth:`pick` returned.
            failure: The kind of failure, or None if the call succeeded.
            seconds: The duration of the attempt, in seconds.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        record = self._records.get(endpoint)
        if record is None:
            return ()
        in_flight = record.in_flight
        if in_flight:
            record.in_flight = in_flight = in_flight - 1
        if in_flight_any := record.in_flight_any:
            record.in_flight_any = min(in_flight_any, in_flight)
        if failure is not None:
            actions = self._call_failed(record, failure, seconds, now)
            return self._with_timer(actions, now) if actions else ()
        latency = seconds
        if now - record.responded_at < self._memory:
            latency = record.latency + EWMA_WEIGHT * (seconds - record.latency)
        record.latency = latency if latency > MIN_LATENCY_SECONDS else MIN_LATENCY_SECONDS
        record.responded_at = now
        record.waiting_since = now if in_flight else inf
        self._last_latency = seconds
        if self._budget.spent:
            self._budget.earn()
        if not in_flight_any:
            record.failures = record.open_failures = 0
            record.quorum_response_at = now
            if record.out_reason and record.read_proves_recovery and record.hold_until <= now:
                self._restore(record, now)
        return () if now < self._next_check else self._check_others(now)

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Monotonic time in seconds.

        Returns:
            The status of each endpoint, including its latency and ejection reason.
        """
        return {
            endpoint: EndpointStatus(
                connected=record.connected,
                eligible=record in (self._rotation or self._fallback),
                ejected_until=max(now, record.hold_until) if record.out_reason else None,
                latency_seconds=record.latency if record.responded_at > -inf else None,
                reason=record.out_reason,
                ejections=record.times_removed,
            )
            for endpoint, record in self._records.items()
        }

    # Picks

    def _better(self, one: Record, other: Record, now: float) -> Record:
        """Return the record with the lower cost, or the first one on a tie."""
        if now < one.warm_at and (
            one.awaits_first_response or self._draw() * self._options.slow_start < one.warm_at - now
        ):
            return other
        if now < other.warm_at and other.awaits_first_response:
            return one
        cost: float = one.in_flight + 1
        other_cost: float = other.in_flight + 1
        if one.open_failures or other.open_failures:
            cost += FAILURE_WEIGHT * one.open_failures
            other_cost += FAILURE_WEIGHT * other.open_failures
        latency, other_latency = one.latency, other.latency
        if latency > SLOWNESS_RATIO * other_latency or other_latency > SLOWNESS_RATIO * latency:
            remembered = now - self._memory
            if one.responded_at > remembered and other.responded_at > remembered:
                cost, other_cost = cost * latency, other_cost * other_latency
        return other if cost > other_cost else one

    def _untried(self, pool: list[Record], tried: Sequence[Endpoint]) -> list[Record]:
        """Return the records on which the call has not failed yet, or else the next best ones."""
        fresh = [record for record in pool if record.endpoint not in tried]
        if fresh:
            return fresh
        if len(pool) > 1:  # the call has failed everywhere, so avoid only the latest endpoint
            return [record for record in pool if record.endpoint != tried[-1]]
        fallback = [record for record in self._fallback if record.endpoint not in tried]
        return fallback or pool or self._fallback

    def _rebuild_pools(self) -> None:
        records = self._records.values()
        self._rotation = [record for record in records if record.in_rotation]
        self._any = [record for record in records if record.serves_any]
        connected = [record for record in records if record.connected]
        self._fallback = [record for record in connected if record.may_reach_quorum] or connected

    # Call outcomes

    def _tolerated_silence(self) -> float:
        """Return the base silence limit in seconds, which grows while all members are slow."""
        return max(self._options.silence, LATENCY_MULTIPLE * self._last_latency)

    def _call_failed(
        self, record: Record, failure: Failure, seconds: float, now: float
    ) -> list[Action]:
        silence = self._tolerated_silence()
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
                self._budget.spend()
            case Failure.UNAVAILABLE:
                record.on_response(now)
            case Failure.NOT_SENT | Failure.BROKEN:
                record.waiting_since = inf
        record.failures += 1
        record.open_failures += 1
        if record.failures >= self._options.eject_after:
            return self._eject(record, failure, now)
        return self._probe(record, now)

    def _eject(self, record: Record, failure: Failure, now: float) -> list[Action]:
        if not self._may_remove(record):
            return self._probe(record, now)
        options = self._options
        if now - record.ejected_at > options.forgiven_after:
            record.ejections = 0
        record.ejections += 1
        record.ejected_at = now
        if record.ejections > 1:
            hold = min(options.hold_first * 2 ** min(record.ejections - 2, 30), options.hold_max)
            record.hold_until = now + hold * self._random.uniform(0.75, 1.25)
        reason = f"{record.failures} calls in a row failed: {failure.name.lower()}"
        return [*self._remove(record, reason), *self._probe(record, now, charged=True)]

    def _check_others(self, now: float) -> Sequence[Action]:
        """Look for silent members and for ejected members that may have recovered.

        This runs only after a response, which proves that the client itself is not stalled.
        """
        self._next_check = now + CHECK_SECONDS
        actions: list[Action] = []
        silence = self._tolerated_silence()
        for record in self._rotation:
            silent = now - record.waiting_since
            if silent > record.silence_limit(silence):
                actions += self._suspect(record, f"silent for {silent:.2f} s", now, silent=True)
        if len(self._rotation) < len(self._records) and self._last_latency <= self._options.silence:
            actions += self._probe_instead_of_calls(now)
        return self._with_timer(actions, now) if actions else ()

    def _probe_instead_of_calls(self, now: float) -> list[Action]:
        """Probe each ejected member with the probability that it would have received this call.

        A fleet of any size thus sends a recovering member no more probes than it will send calls.
        """
        actions: list[Action] = []
        for record in self._records.values():
            if record.probe_from <= now and self._draw() * len(self._records) < 1.0:
                actions += self._probe_again(record, now, charged=True)
        return actions

    def _suspect(
        self, record: Record, reason: str, now: float, *, silent: bool = False
    ) -> list[Action]:
        """Take a member out of the rotation until a probe decides, without draining its streams."""
        if not self._may_remove(record):
            return self._probe(record, now)
        record.leave(reason, silent=silent)
        self._rebuild_pools()
        return self._probe(record, now)

    def _may_remove(self, record: Record) -> bool:
        """Return whether suspicion may eject the member, given the limits on ejections."""
        if record.out_reason or not record.connected:
            return False
        connected = [each for each in self._records.values() if each.connected]
        max_removed = max(1, int(self._options.max_ejected_share * len(connected)))
        others_out = sum(1 for each in connected if each.out_reason)
        return len(self._rotation) > 1 and others_out < max_removed

    def _remove(self, record: Record, reason: str) -> list[Action]:
        """Take a member out of the rotation and drain its streams if another one can take them."""
        record.leave(reason)
        self._rebuild_pools()
        if record.drained or not self._rotation:
            return []
        record.drained = True
        return [Drain(record.endpoint)]

    # Probes

    def _probe(
        self, record: Record, now: float, *, fresh: bool = False, charged: bool = False
    ) -> list[Action]:
        """Probe a member unless a probe is pending. A suspect member gets a linearizable read."""
        if not record.connected:
            return []
        if now < record.probe_expires_at:  # pending, possibly on an earlier connection
            record.probe_at, record.probe_from = record.probe_expires_at, inf
            return []
        if (
            not charged
            and self._budget.exhausted
            and not self._may_probe_without_budget(record, now)
        ):
            return []
        timeout = max(
            record.leniency * self._options.probe_timeout, LATENCY_MULTIPLE * self._last_latency
        )
        silent = now - record.waiting_since > record.silence_limit(self._tolerated_silence())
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

    def _probe_due(self, now: float) -> list[Action]:
        actions: list[Action] = []
        for record in self._records.values():
            if record.probe_at > now:
                continue
            interval = self._options.probe_interval
            next_at = record.quorum_response_at + interval
            skipped_until = min(next_at, record.full_probe_at + MAX_SKIPPED_INTERVALS * interval)
            if not record.out_reason and not record.open_failures and now < skipped_until:
                record.probe_at = next_at  # a recent call proved more than a probe would
            elif not record.postponed and self._last_latency > self._options.silence:
                record.postponed = True  # only once, in case the members are always this slow
                delay = self._options.reprobe_max if record.out_reason else interval
                record.probe_at = now + self._jittered(delay)
            else:
                if actions and not self._rotation:
                    self._probe_later(record, now)  # one at a time, in case of an overload
                    continue
                actions += self._probe_again(record, now)
        return actions

    def _probe_again(self, record: Record, now: float, *, charged: bool = False) -> list[Action]:
        """Probe a member again, on a new connection every other time if it is unresponsive."""
        is_odd = record.failed_probes % 2 == 1 and not record.new_connection_works
        failed = record.health is not None and not record.health.serving
        return self._probe(record, now, fresh=is_odd and failed, charged=charged)

    def _probe_ended(self, record: Record, health: Health, now: float) -> list[Action]:
        probe, record.probe, record.probe_expires_at = record.probe, None, -inf
        if not record.connected:
            return []
        record.postponed = False
        if health.serving:
            self._budget.earn(1.0)
        elif not health.answered:
            self._budget.spend()
        if probe is not None and probe.fresh_connection:
            record.new_connection_works = health.serving
            return self._probe(record, now) if health.serving else self._probe_later(record, now)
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
            if self._rotation:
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
            return self._probe(record, now)
        else:
            self._restore(record, now)
        return []

    def _restore(self, record: Record, now: float) -> None:
        """Return a member to the rotation, after a probe or call has shown that it is healthy."""
        if record.out_for_silence:  # a false alarm
            record.leniency = min(2 * record.leniency, MAX_LENIENCY)
        else:
            record.leniency = 1.0
            record.warm_at = now + self._options.slow_start
        record.recover()
        record.probe_at = now + self._jittered(self._options.probe_interval)
        self._rebuild_pools()

    def _found_unhealthy(self, record: Record, problem: str, now: float) -> list[Action]:
        actions = self._remove(record, problem)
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

    # Connections and timers

    def _set_endpoints(self, endpoints: tuple[Endpoint, ...]) -> list[Action]:
        removed = [endpoint for endpoint in self._records if endpoint not in endpoints]
        known = self._records
        self._records = {each: known.get(each) or Record(each) for each in endpoints}
        return [*map(Connect, endpoints), *(Disconnect(e, graceful=True) for e in removed)]

    def _connected(self, record: Record, now: float) -> list[Action]:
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
        return []

    def _with_timer(self, actions: list[Action], now: float) -> list[Action]:
        """Append a SetBalancerTimer if the next probe is due before the current timer expires."""
        due = min((each.probe_at for each in self._records.values() if each.connected), default=inf)
        if due < self._timer_at:
            self._timer_at = due
            actions.append(SetBalancerTimer(due))
        return actions
