"""A moving average of response times."""

from math import inf
from typing import Final

SAMPLE_SECONDS: Final = 0.01
"""The minimum interval between samples, which saves a busy client CPU time."""
WEIGHT: Final = 0.2
MEMORY_SECONDS: Final = 2.0
"""The age at which the next sample replaces the average."""
MAX_MEMORY_SECONDS: Final = 600.0


class Latency:
    """An average in which one outlier counts as at most twice the usual value.

    It expires, so that a member that was slow is tried again. If such a trial confirms it, it lasts
    for twice its age, because that member is probably far away.
    """

    __slots__ = ("expires_at", "sample_at", "seconds")

    def __init__(self) -> None:
        self.seconds = 0.0
        """The average, or 0 before the first sample."""
        self.sample_at = -inf
        """Only requests sent from then on are samples. Slow ones would dominate by end time."""
        self.expires_at = -inf

    def current(self, now: float) -> float:
        """Return the average, or 0 if it has expired."""
        return self.seconds if now < self.expires_at else 0.0

    def add(self, seconds: float, now: float) -> None:
        """Add a sample."""
        if now < self.sample_at + MEMORY_SECONDS:
            seconds = self.seconds + WEIGHT * min(seconds - self.seconds, self.seconds or seconds)
        self.set(seconds, now)

    def set(self, seconds: float, now: float) -> None:
        """Replace the average."""
        memory = MEMORY_SECONDS
        if now >= self.expires_at and self.seconds / 2 < seconds < self.seconds * 2:
            memory = min(2 * (now - self.sample_at), MAX_MEMORY_SECONDS)
        self.seconds, self.sample_at, self.expires_at = seconds, now + SAMPLE_SECONDS, now + memory
