"""A moving average of response times."""

from math import inf
from typing import Final

SAMPLE_SECONDS: Final = 0.01
"""The minimum interval between samples, which saves a busy client CPU time."""
WEIGHT: Final = 0.2
MEMORY_SECONDS: Final = 2.0
"""The age at which the next sample replaces the average."""


class Latency:
    """An average in which one outlier counts as at most twice the usual value."""

    __slots__ = ("sample_at", "seconds")

    def __init__(self) -> None:
        self.seconds = 0.0
        """The average, or 0 before the first sample."""
        self.sample_at = -inf
        """Only requests sent from then on are samples. Slow ones would dominate by end time."""

    def add(self, seconds: float, now: float) -> None:
        """Add a sample."""
        if now < self.sample_at + MEMORY_SECONDS:
            seconds = self.seconds + WEIGHT * min(seconds - self.seconds, self.seconds or seconds)
        self.set(seconds, now)

    def set(self, seconds: float, now: float) -> None:
        """Replace the average."""
        self.seconds, self.sample_at = seconds, now + SAMPLE_SECONDS
