"""The choice among healthy members for the ``health_aware`` policy: by zone, latency and load.

Rule 1: zone. If a member in the client's zone is available, the other zones get no requests.

Rule 2: latency. The *preferred* members for a request kind are those within a window of the fastest
one. A member's latency expires after a while without responses. It then gets one *trial*
request, unless its round trip alone is outside the window.

Rule 3: load. A pick draws two preferred members at random and takes the one with fewer requests in
flight (power of two choices).

Rule 4: lateness. A member that keeps requests waiting for unusually long gets no more of them while
another member is responsive.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from random import Random
from typing import Final

from .api import Endpoint, PickInfo, RequestKind
from .health_record import (
    EWMA_WEIGHT,
    FAILURE_WEIGHT,
    FALL_WEIGHT,
    LATENCY_MULTIPLE,
    MIN_LATE_SECONDS,
    MIN_LATENCY_SECONDS,
    RISE_WEIGHT,
    TRUSTED_SAMPLES,
    HealthAwareOptions,
    Record,
)
from .health_tracker import HealthTracker

WINDOW_RATIO: Final = 1.1
"""The window extends to this multiple of the fastest latency, plus ``latency_window``."""
FAR_TRIAL_FACTOR: Final = 4
"""Trials are this many times less frequent for a member that is both slower and farther away."""
REFRESH_SECONDS: Final = 0.05
"""The lifetime of a list of preferred members."""


class Selector:
    """Chooses a member from the pools of a :class:`.HealthTracker`."""

    def __init__(self, random: Random, options: HealthAwareOptions, tracker: HealthTracker) -> None:
        self._draw = random.random
        self._options = options
        self._memory = options.latency_memory
        self._tracker = tracker
        self._refresh_at = tracker.refresh_at
        self._preferred: list[list[Record]] = [[] for _ in RequestKind]
        self._awaiting_trial: list[list[Record]] = [[] for _ in RequestKind]
        """The preferred members without a latency, if there is one to compare it with."""

    def forget(self) -> None:
        """Drop the references to endpoints that may have been removed."""
        self._preferred = [[] for _ in RequestKind]
        self._awaiting_trial = [[] for _ in RequestKind]

    def choose(self, request: PickInfo, now: float) -> Record | None:
        """Choose for a first attempt. Return None if :meth:`choose_again` has to decide."""
        kind = request.kind
        if now >= self._refresh_at[kind]:
            self._refresh(kind, now)
        pool = self._preferred[kind]
        if not pool:
            return None
        record = pool[0] if len(pool) == 1 else self._less_loaded(pool, now)
        if now - record.waiting_since > record.late_after:
            return None
        if (trials := self._awaiting_trial[kind]) and record in trials and request.is_small:
            record.trial_at[kind], self._refresh_at[kind] = now, -inf
        return record

    def _refresh(self, kind: RequestKind, now: float) -> None:
        pool, remembered = self._fastest(self._pool(kind), kind, now), now - self._memory
        unmeasured = [each for each in pool if each.measured_at[kind] <= remembered]
        if len(unmeasured) == len(pool):
            unmeasured = []
        on_trial = [
            each for each in unmeasured if each.in_flight and each.trial_at[kind] > remembered
        ]
        self._preferred[kind] = [each for each in pool if each not in on_trial]
        self._awaiting_trial[kind], self._refresh_at[kind] = unmeasured, now + REFRESH_SECONDS

    def choose_again(
        self, kind: RequestKind, now: float, tried: Sequence[Endpoint], avoided: Record | None
    ) -> Record | None:
        """Choose when the usual choice is late, was already tried, or does not exist.

        Args:
            kind: The kind of request.
            now: Monotonic time in seconds.
            tried: The endpoints on which the call has failed, most recent last.
            avoided: A member to use only if no other one can respond.
        """
        pool, fallback = self._pool(kind), self._tracker.fallback
        if avoided is not None:
            others = [
                each for each in fallback if each is not avoided and _may_respond(each, tried, now)
            ]
            if others:
                pool, fallback = [each for each in pool if each is not avoided], others
        candidates = _untried(pool, fallback, tried)
        if not candidates:
            return None
        responsive = [each for each in candidates if not each.is_late(now)]
        if not responsive:
            # After an election, the member that confirmed the new leader may still be ejected
            since = max(each.waiting_since for each in candidates)
            responsive = [
                each for each in fallback if each.confirmed_at > since and not each.is_late(now)
            ]
        return self._less_loaded(self._fastest(responsive or candidates, kind, now), now)

    def choose_extra(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint]
    ) -> Record | None:
        """Choose an untried member for a hedge or a search for newer data, if one is promising."""
        kind, wanted = request.kind, request.min_revision
        untried = [each for each in self._pool(kind) if each.endpoint not in tried]
        candidates = [each for each in untried if not each.is_late(now)]
        if wanted:
            leaderless = [
                each
                for each in self._tracker.records.values()
                if each.serves_locally and each.endpoint not in tried
            ]
            candidates = candidates or leaderless or untried
        # A near member is usually a moment behind, so it is tried before a far one that is current
        near = self._fastest(candidates, kind, now)
        current = [each for each in near if each.revision >= wanted]
        return self._less_loaded(current or near, now) if near else None

    def choose_for_stream(self, now: float, tried: Sequence[Endpoint]) -> Record | None:
        """Return a member that has streams already, so that one check covers them all."""
        pool = self._tracker.rotation
        for record in [each for each in pool if each.is_local] or pool:
            if record.streams and record.endpoint not in tried and not record.is_late(now):
                return record
        return None

    def measure(self, record: Record, request: PickInfo, seconds: float, now: float) -> None:
        """Record the latency of a response."""
        latency, kind = seconds, request.kind
        if now - record.responded_at < self._memory:
            latency = record.latency + EWMA_WEIGHT * (seconds - record.latency)
        record.latency = latency if latency > MIN_LATENCY_SECONDS else MIN_LATENCY_SECONDS
        record.responded_at = now
        if seconds < record.round_trip or record.samples < TRUSTED_SAMPLES:
            record.on_round_trip(seconds)
        if not request.is_small:
            return
        if now - record.measured_at[kind] >= self._memory:
            self.set_latency(record, kind, seconds, now)
            return
        usual = record.latencies[kind]
        if seconds < usual:
            record.latencies[kind] = usual + FALL_WEIGHT * (seconds - usual)
        else:  # an outlier counts as twice the usual latency
            excess = seconds - usual
            record.latencies[kind] = usual + RISE_WEIGHT * (excess if excess < usual else usual)
        record.measured_at[kind] = now

    def set_latency(self, record: Record, kind: RequestKind, seconds: float, now: float) -> None:
        """Replace a member's latency for a request kind, with immediate effect on picks."""
        record.latencies[kind], record.measured_at[kind] = seconds, now
        self._refresh_at[kind] = -inf
        self.update_patience(record, now)

    def update_patience(self, record: Record, now: float) -> None:
        """Derive from a member's latencies when it counts as late."""
        remembered = now - self._memory
        measured = zip(record.latencies, record.measured_at, strict=True)
        usual = max((seconds for seconds, at in measured if at > remembered), default=None)
        if usual is not None:
            record.late_after = max(MIN_LATE_SECONDS, LATENCY_MULTIPLE * usual)

    def _pool(self, kind: RequestKind) -> list[Record]:
        is_local = kind is RequestKind.SERIALIZABLE_READ
        return self._tracker.readable if is_local else self._tracker.rotation

    def _fastest(self, records: list[Record], kind: RequestKind, now: float) -> list[Record]:
        """Return the members in the client's zone, if any, that are within the latency window."""
        records = [each for each in records if each.is_local] or records
        if len(records) < 2:
            return records
        remembered = now - self._memory
        estimates: list[float] = []
        best_latency = best_distance = inf
        for record in records:
            is_measured = record.measured_at[kind] > remembered
            is_trusted = record.has_known_distance
            distance = record.round_trip if is_trusted else 0.0
            estimates.append(record.latencies[kind] if is_measured else distance)
            if now < record.warm_at:  # during its slow start, it must not displace the others
                continue
            if is_measured:
                best_latency = min(best_latency, estimates[-1])
            elif is_trusted:
                best_distance = min(best_distance, distance)
        best = best_latency
        if best == inf:  # the last latency includes queueing, which is no reason to exclude anyone
            latest = max(records, key=lambda record: record.measured_at[kind])
            best = latest.latencies[kind] if latest.measured_at[kind] > -inf else best_distance
        limit = best * WINDOW_RATIO + self._options.latency_window
        within = [
            each for each, seconds in zip(records, estimates, strict=True) if seconds <= limit
        ]
        near = min((each.round_trip for each in within), default=inf) + self._options.latency_window
        recently = now - FAR_TRIAL_FACTOR * self._memory
        return [
            each
            for each in within
            if each.round_trip <= near
            or each.measured_at[kind] <= recently
            or each.latencies[kind] <= limit
        ] or records

    def _less_loaded(self, pool: list[Record], now: float) -> Record:
        """Return the less loaded of two random members."""
        count = len(pool)
        if count == 1:
            return pool[0]
        pair = int(self._draw() * (count * (count - 1)))
        first = pair % count
        one, other = pool[first], pool[first - 1 - pair // count]
        if now < one.warm_at and (
            one.awaits_first_response or self._draw() * self._options.slow_start < one.warm_at - now
        ):
            return other
        if now < other.warm_at and other.awaits_first_response:
            return one
        excess = one.in_flight - other.in_flight
        if one.open_failures or other.open_failures:
            excess += FAILURE_WEIGHT * (one.open_failures - other.open_failures)
        return other if excess > 0 else one


def _may_respond(record: Record, tried: Sequence[Endpoint], now: float) -> bool:
    """Return False if the member has ignored its last probe or this call's last attempt."""
    if tried and record.endpoint == tried[-1] and record.is_late(now):
        return False
    return record.health is None or record.health.answered


def _untried(pool: list[Record], fallback: list[Record], tried: Sequence[Endpoint]) -> list[Record]:
    """Return the records on which the call has not failed yet, or else the next best ones."""
    fresh = [record for record in pool if record.endpoint not in tried]
    if fresh:
        return fresh
    if len(pool) > 1:  # the call has failed everywhere, so avoid only the latest endpoint
        return [record for record in pool if record.endpoint != tried[-1]]
    return [record for record in fallback if record.endpoint not in tried] or pool or fallback
