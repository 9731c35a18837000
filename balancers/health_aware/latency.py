"""Latency estimates. Each expires, so that no decision rests on old evidence."""

from __future__ import annotations

from math import inf

from ..api import PickInfo, RequestKind
from .options import (
    EWMA_WEIGHT,
    FALL_WEIGHT,
    FAR_SAMPLES,
    FAR_SECONDS,
    LATENCY_MULTIPLE,
    MIN_LATE_SECONDS,
    MIN_LATENCY_SECONDS,
    RISE_WEIGHT,
    TRUSTED_SAMPLES,
)


class Estimate:
    """A duration that expires ``memory_seconds`` after the last sample that supported it.

    Feed it with :meth:`set` for the latest sample, :meth:`average` for a typical one, or
    :meth:`lower` for the fastest. The first sample after the expiry replaces it.
    """

    __slots__ = ("_memory", "expires_at", "measured_at", "seconds")

    def __init__(self, memory_seconds: float) -> None:
        self._memory = memory_seconds
        self.seconds = 0.0
        """The last value, which is valid before ``expires_at``."""
        self.measured_at = self.expires_at = -inf

    def get(self, now: float, default: float = 0.0) -> float:
        """Return the estimate in seconds, or the default if it has expired."""
        return self.seconds if now < self.expires_at else default

    def set(self, seconds: float, now: float) -> None:
        """Replace the estimate."""
        self.seconds, self.measured_at, self.expires_at = seconds, now, now + self._memory

    def average(self, seconds: float, now: float) -> None:
        """Add a sample to a moving average, in which an outlier counts as twice the usual value."""
        usual = self.get(now) or seconds
        change = min(seconds - usual, usual)
        self.set(usual + (RISE_WEIGHT if change > 0 else FALL_WEIGHT) * change, now)

    def lower(self, seconds: float, now: float) -> None:
        """Add a sample to a minimum. A slower sample does not renew it."""
        if seconds <= self.seconds or now >= self.expires_at:
            self.set(seconds, now)


class Latencies:
    """The estimates of one member."""

    def __init__(self, memory_seconds: float) -> None:
        self._memory = memory_seconds
        self.round_trip = inf
        """The fastest response in seconds, which approximates the network distance."""
        self._samples = 0
        self._probed_round_trip = 0.0
        self.late_after = MIN_LATE_SECONDS
        """Seconds of silence after which picks prefer other members."""
        self.reset()

    def reset(self) -> None:
        """Forget the responses of an earlier connection."""
        self.overall = Estimate(self._memory)
        self.by_kind = [Estimate(self._memory) for _ in RequestKind]

    @property
    def has_known_distance(self) -> bool:
        """Whether ``round_trip`` rests on enough responses."""
        return self._samples >= (FAR_SAMPLES if self.round_trip > FAR_SECONDS else TRUSTED_SAMPLES)

    def measure(self, request: PickInfo, seconds: float, now: float) -> bool:
        """Record a response, and return whether it replaced an expired estimate."""
        usual = self.overall.get(now, seconds)
        self.overall.set(max(usual + EWMA_WEIGHT * (seconds - usual), MIN_LATENCY_SECONDS), now)
        self.on_round_trip(seconds)
        if not request.is_small:
            return False
        estimate = self.by_kind[request.kind]
        is_new = now >= estimate.expires_at
        estimate.average(seconds, now)
        if is_new:
            self.update_late_threshold(now)
        return is_new

    def on_identified(self, seconds: float) -> None:
        """Record the duration of the cluster ID check."""
        self.on_round_trip(seconds)
        self.late_after = max(MIN_LATE_SECONDS, LATENCY_MULTIPLE * seconds)

    def on_round_trip(self, seconds: float) -> None:
        """Record the duration of a request of any kind."""
        self.round_trip = min(self.round_trip, seconds)
        self._samples += 1

    def on_probed_round_trip(self, seconds: float) -> None:
        """Record a probe's round trip. Two slow probes in a row mean that the route has changed."""
        self.round_trip = max(self.round_trip, min(seconds, self._probed_round_trip))
        self._probed_round_trip = seconds
        self.on_round_trip(seconds)

    def update_late_threshold(self, now: float) -> None:
        """Derive from the latencies when the member counts as late."""
        if usual := max(each.get(now) for each in self.by_kind):
            self.late_after = max(MIN_LATE_SECONDS, LATENCY_MULTIPLE * usual)
