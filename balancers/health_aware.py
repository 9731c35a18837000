"""``health_aware``: each call goes to the less busy and faster one of two healthy members.

This policy models no release of etcd's client. It keeps a connection to every endpoint, and a
:class:`.health_record.Record` of each, fed by the outcomes of calls and by probes.

Rule 1: picks. The *rotation* is all endpoints that are connected and healthy. A pick draws two of
them at random and takes the one with fewer calls in flight (power of two choices). If one is more
than twice as slow as the other, its calls weigh as much more as it is slower; smaller differences
do not count, so similar members share evenly. A member that has answered nothing for a while has no
known latency and is tried again.

Rule 2: removal. A member leaves the rotation on suspicion (several calls in a row failed, a call
failed over, or it is silent while others answer) or on the result of a probe (no answer, not
serving, no leader, learner, corrupt, lagging). Suspicion may remove only a part of the endpoints.

Rule 3: return. A removed member is back with its first answer to a call or probe that needs a
quorum, and then its share grows (slow start). It is probed about as often as it would get calls.
Only a member that is ejected repeatedly stays out for a minimum time. A member that lost its
connection serves as soon as it is connected again, with one call at a time until its first answer.

Rule 4: more trouble, fewer probes. If the other members are slow too, or almost nothing is
answered, the cause is an overload or the client itself, and probes would prolong it. So a member
counts as late only if it takes several times as long as the last answer did, routine probes wait
while answers are slow, and calls and probes without an answer use up a budget that answers fill
(budget.py). Without budget, one member is probed each ``probe_interval``, and each member once when
it is ejected.

Rule 5: always an endpoint. If the rotation is empty, all connected endpoints serve.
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
"""How many times as fast one of two members must be for the difference to count."""
CHECK_SECONDS: Final = 0.05
"""How often answers to calls trigger a check of the members that do not answer."""
REMOVED_TIMEOUT_FACTOR: Final = 10.0
"""The factor for a probe's timeout after a failed one. No call waits for it, and a busy member
would still work on a probe that has timed out, and then on the next."""
MAX_SKIPPED_INTERVALS: Final = 6
"""How many times in a row answered calls replace the probe. No call shows that a store is
corrupt."""
_QUORUM: Final = Consistency.QUORUM
"""A constant, since Python 3.11 takes ten times as long to look up a member of an Enum."""


class HealthAware:
    """Sends calls to healthy members, and probes the others until they recover."""

    def __init__(self, random: Random, options: HealthAwareOptions | None = None) -> None:
        self._random = random
        self._draw = random.random
        self._options = options or HealthAwareOptions()
        self._memory = self._options.latency_memory
        self._records: dict[Endpoint, Record] = {}
        self._rotation: list[Record] = []
        """For calls that need a quorum. Invariant: the records with ``in_rotation``."""
        self._any: list[Record] = []
        """For other calls. Invariant: the records with ``serves_any``."""
        self._fallback: list[Record] = []
        """For calls that find no other endpoint. Invariant: all are connected."""
        self._watermark = Watermark(self._options.max_lag)
        self._budget = Budget()
        """For probes. Calls and probes without an answer use it up."""
        self._no_probes_until = -inf
        """When the next probe may be sent without budget."""
        self._last_latency = 0.0
        """The latency of the last answer, from any member."""
        self._next_check = -inf
        self._timer_at = inf

    # The contract of a balancer

    def update(self, event: Event, now: float) -> Sequence[Action]:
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
        """Return the better of two records; the first if they are equal."""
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
        """Return the records on which the call has not failed yet, or others rather than none."""
        fresh = [record for record in pool if record.endpoint not in tried]
        if fresh:
            return fresh
        if len(pool) > 1:  # it has failed everywhere: avoid the latest endpoint
            return [record for record in pool if record.endpoint != tried[-1]]
        fallback = [record for record in self._fallback if record.endpoint not in tried]
        return fallback or pool or self._fallback

    def _rebuild_pools(self) -> None:
        records = self._records.values()
        self._rotation = [record for record in records if record.in_rotation]
        self._any = [record for record in records if record.serves_any]
        connected = [record for record in records if record.connected]
        self._fallback = [record for record in connected if record.may_reach_quorum] or connected

    # Outcomes of calls

    def _tolerated_silence(self) -> float:
        """Return how long any member may be silent: longer while the others are slow, too."""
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
                if seconds < record.silence_limit(
                    silence
                ):  # its deadline was too short to prove anything
                    return []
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
        """Find silent members, and removed ones that may have recovered.

        This runs after an answer, which shows that the client itself works.
        """
        self._next_check = now + CHECK_SECONDS
        actions: list[Action] = []
        silence = self._tolerated_silence()
        for record in self._rotation:
            silent = now - record.waiting_since
            if silent > record.silence_limit(silence):
                actions += self._suspect(record, f"silent for {silent:.2f} s", now)
        if len(self._rotation) < len(self._records) and self._last_latency <= self._options.silence:
            actions += self._probe_instead_of_calls(now)
        return self._with_timer(actions, now) if actions else ()

    def _probe_instead_of_calls(self, now: float) -> list[Action]:
        """Probe each removed member with the probability that this call had gone there.

        So a fleet of any size sends a member that recovers no more probes than it will send calls.
        """
        actions: list[Action] = []
        for record in self._records.values():
            if record.probe_from <= now and self._draw() * len(self._records) < 1.0:
                actions += self._probe_again(record, now, charged=True)
        return actions

    def _suspect(self, record: Record, reason: str, now: float) -> list[Action]:
        """Remove a member until a probe shows more; its streams stay."""
        if not self._may_remove(record):
            return self._probe(record, now)
        record.leave(reason)
        self._rebuild_pools()
        return self._probe(record, now)

    def _may_remove(self, record: Record) -> bool:
        """Return whether suspicion may remove it: not the last member, and only a part of all."""
        if record.out_reason or not record.connected:
            return False
        connected = [each for each in self._records.values() if each.connected]
        max_removed = max(1, int(self._options.max_ejected_share * len(connected)))
        others_out = sum(1 for each in connected if each.out_reason)
        return len(self._rotation) > 1 and others_out < max_removed

    def _remove(self, record: Record, reason: str) -> list[Action]:
        """Remove a member, and move its streams if there is another one for them."""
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
        """Probe a member now, unless a probe is pending; with a read if its health is in doubt."""
        if not record.connected:
            return []
        if now < record.probe_expires_at:  # maybe on an earlier connection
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
        """Return whether a member may be probed without budget; if not, postpone its probe."""
        if record.probe_at <= now and self._no_probes_until <= now:
            self._no_probes_until = now + self._jittered(self._options.probe_interval)
            return True
        # At random times, since the first member that is due gets the turn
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
                record.probe_at = next_at  # a call has just shown more than a probe would
            elif not record.postponed and self._last_latency > self._options.silence:
                record.postponed = True  # only once: the members are busy, or always this slow
                delay = self._options.reprobe_max if record.out_reason else interval
                record.probe_at = now + self._jittered(delay)
            else:
                if actions and not self._rotation:
                    self._probe_later(record, now)  # only one: the cluster may be overloaded
                    continue
                actions += self._probe_again(record, now)
        return actions

    def _probe_again(self, record: Record, now: float, *, charged: bool = False) -> list[Action]:
        """Probe a member; if it does not answer, on a new connection every second time."""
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
            # A call was answered meanwhile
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
        """Return why a member cannot be in the rotation; empty if it can."""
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
        if record.out_reason.startswith("silent"):  # a false alarm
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
        # The member answers on a new connection but not on this one, so this one is broken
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
        """Return the pause with jitter."""
        return seconds * self._random.uniform(0.6, 1.4)

    # Connections and timers

    def _set_endpoints(self, endpoints: tuple[Endpoint, ...]) -> list[Action]:
        removed = [endpoint for endpoint in self._records if endpoint not in endpoints]
        known = self._records
        self._records = {each: known.get(each) or Record(each) for each in endpoints}
        return [*map(Connect, endpoints), *(Disconnect(e, graceful=True) for e in removed)]

    def _connected(self, record: Record, now: float) -> list[Action]:
        """Use the connection at once, with a slow start if it is not the first.

        There is no probe: a restarted etcd serves clients only after it has reached its leader, and
        the probes of a fleet would add to the load of its new connections.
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
        """Add a WakeAt for the next probe, if it is due before the last WakeAt."""
        due = min((each.probe_at for each in self._records.values() if each.connected), default=inf)
        if due < self._timer_at:
            self._timer_at = due
            actions.append(SetBalancerTimer(due))
        return actions
