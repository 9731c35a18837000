"""Latency estimates. Each expires, so that no decision rests on old evidence."""

from ..api import PickInfo, RequestKind
from ..timing import MEMORY_SECONDS, Estimate, overdue_after
from .options import (
    BASELINE_MEMORY_SECONDS,
    FAR_SAMPLES,
    FAR_SECONDS,
    MIN_LATE_SECONDS,
    TRUSTED_SAMPLES,
)


class Latencies:
    """The estimates of one member."""

    def __init__(self, memory_seconds: float) -> None:
        self._memory = memory_seconds
        self.round_trip = Estimate(BASELINE_MEMORY_SECONDS)
        """The fastest response, which approximates the network distance."""
        self._samples = 0
        self._slowest_kind = Estimate(MEMORY_SECONDS)
        self.reset()

    def reset(self) -> None:
        """Forget the responses of an earlier connection."""
        self.overall = Estimate(self._memory)
        """The typical latency of all requests, including large ones."""
        self.by_kind = [Estimate(self._memory) for _ in RequestKind]
        """The typical latency of small requests."""

    def late_after(self, now: float) -> float:
        """Return the seconds of silence after which picks prefer other members."""
        usual = self._slowest_kind.get(now) or self.round_trip.get(now)
        return overdue_after(usual, MIN_LATE_SECONDS)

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
