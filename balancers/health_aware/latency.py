"""Latency estimates. Each expires, so that no decision rests on old evidence."""

from __future__ import annotations

from math import inf

from ..api import PickInfo, RequestKind
from .options import (
    BASELINE_MEMORY_SECONDS,
    FALL_WEIGHT,
    FAR_SAMPLES,
    FAR_SECONDS,
    LATENCY_MULTIPLE,
    MIN_LATE_SECONDS,
    PATIENCE_MEMORY_SECONDS,
    RISE_WEIGHT,
    TRUSTED_SAMPLES,
)


class Estimate:
    """A duration that expires ``memory_seconds`` after the last sample that supported it.

    Feed it with one of :meth:`set`, :meth:`average`, :meth:`sustain` and :meth:`lower`. The first
    sample after the expiry replaces it.
    """

    __slots__ = ("_earlier", "_memory", "expires_at", "measured_at", "seconds")

    def __init__(self, memory_seconds: float) -> None:
        self._memory = memory_seconds
        self._earlier = inf
        """The earlier sample that a minimum includes."""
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

    def sustain(self, seconds: float, now: float) -> None:
        """Keep the faster of the last two samples, so that one slow sample has no effect."""
        self.set(min(seconds, self._earlier) if now < self.expires_at else seconds, now)
        self._earlier = seconds

    def lower(self, seconds: float, now: float) -> None:
        """Keep the fastest sample. After half of the memory, the fastest since then replaces it."""
        self._earlier = min(seconds, self._earlier) if now < self.expires_at else seconds
        if seconds <= self.seconds or now >= self.measured_at + self._memory / 2:
            self.set(self._earlier, now)
            self._earlier = inf


class Latencies:
    """The estimates of one member."""

    def __init__(self, memory_seconds: float) -> None:
        self._memory = memory_seconds
        self.round_trip = Estimate(BASELINE_MEMORY_SECONDS)
        """The fastest response, which approximates the network distance."""
        self._samples = 0
        self._slowest_kind = Estimate(PATIENCE_MEMORY_SECONDS)
        self.reset()

    def reset(self) -> None:
        """Forget the responses of an earlier connection."""
        self.overall = Estimate(self._memory)
        """The typical latency of all requests, including large ones."""
        self.by_kind = [Estimate(self._memory) for _ in RequestKind]
        """The typical latency of small requests."""

    def late_after(self, now: float) -> float:
        """Return the seconds of silence after which picks prefer other members."""
        slowest = self._slowest_kind  # read without get(), because most picks come here
        usual = slowest.seconds if now < slowest.expires_at else 0.0
        seconds = LATENCY_MULTIPLE * (usual or self.round_trip.get(now))
        return seconds if seconds > MIN_LATE_SECONDS else MIN_LATE_SECONDS

    def distance(self, now: float) -> float:
        """Return the round trip in seconds, or 0 unless it rests on enough responses."""
        seconds = self.round_trip.get(now)
        needed = FAR_SAMPLES if seconds > FAR_SECONDS else TRUSTED_SAMPLES
        return seconds if self._samples >= needed else 0.0

    def measure(self, request: PickInfo, seconds: float, now: float) -> bool:
        """Record a response, and return whether it replaced an expired estimate."""
        self.overall.average(seconds, now)
        if not request.is_small:
            return False
        self.on_round_trip(seconds, now)
        estimate = self.by_kind[request.kind]
        is_new = now >= estimate.expires_at
        estimate.average(seconds, now)
        self._slowest_kind.set(max(each.get(now) for each in self.by_kind), now)
        return is_new

    def on_round_trip(self, seconds: float, now: float) -> None:
        """Record the duration of a small request of any kind, including the client's own."""
        self._samples = self._samples + 1 if now < self.round_trip.expires_at else 1
        self.round_trip.lower(seconds, now)
