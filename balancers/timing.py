"""The definitions of "overdue" and "overloaded", which routing and racing share."""

from __future__ import annotations

from math import inf
from typing import Final

LATENCY_MULTIPLE: Final = 4
OVERLOAD_SECONDS: Final = 0.25
"""The default latency of a small request above which the cluster counts as overloaded."""
MEMORY_SECONDS: Final = 8.0
"""The time for which a slow response extends time limits. It exceeds the default timeout."""
SAMPLE_SECONDS: Final = 0.01
"""The minimum interval between latency samples, which saves a busy client CPU time."""
RISE_WEIGHT: Final = 0.1
FALL_WEIGHT: Final = 0.3
"""An average rises slowly and falls quickly, so that one slow response does not send the following
requests to a distant member."""


def overdue_after(usual_seconds: float, min_seconds: float) -> float:
    """Return the seconds after which a response is overdue, given its usual latency.

    The minimum reflects what a false alarm would cost the caller.
    """
    seconds = LATENCY_MULTIPLE * usual_seconds
    return seconds if seconds > min_seconds else min_seconds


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


class ClusterLatency(Estimate):
    """The latency of a client's latest small request to any member."""

    def __init__(self, overload_seconds: float = OVERLOAD_SECONDS) -> None:
        super().__init__(MEMORY_SECONDS)
        self._overload_seconds = overload_seconds

    def is_overloaded(self, now: float) -> bool:
        """Return whether the cluster is so slow that extra requests would do harm."""
        return self.seconds > self._overload_seconds and now < self.expires_at

    def was_prompt_since(self, moment: float) -> bool:
        """Return whether the latest response came after that moment, and showed no overload."""
        return self.measured_at > moment and not self.is_overloaded(self.measured_at)

    def overdue_after(self, min_seconds: float, now: float) -> float:
        """Return a time limit that grows while the cluster is slow."""
        return overdue_after(self.get(now), min_seconds)
