"""What was measured while writing: of one process, and added up over several."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass, field


@dataclass(slots=True)
class Figures:
    """Counts and times of writes; times are in seconds."""

    writes: int = 0
    errors: Counter[str] = field(default_factory=Counter)
    total_seconds: float = 0.0
    total_squares: float = 0.0
    slowest_seconds: float = 0.0
    elapsed_seconds: float = 0.0
    """From the first write to the end of the last."""
    busy_share: float = 0.0
    """How much of a processor the process used, or the busiest of them."""
    latest_seconds: float = 0.0
    """How late the process was at worst when it wanted to do something."""
    late_share: float = 0.0
    """How much of the time it was late."""

    def answered(self, seconds: float) -> None:
        """Count a write that was carried out."""
        self.writes += 1
        self.total_seconds += seconds
        self.total_squares += seconds * seconds
        self.slowest_seconds = max(self.slowest_seconds, seconds)

    def add(self, other: Figures) -> None:
        """Add what another process measured at the same time."""
        self.writes += other.writes
        self.errors += other.errors
        self.total_seconds += other.total_seconds
        self.total_squares += other.total_squares
        self.slowest_seconds = max(self.slowest_seconds, other.slowest_seconds)
        self.elapsed_seconds = max(self.elapsed_seconds, other.elapsed_seconds)
        self.busy_share = max(self.busy_share, other.busy_share)
        self.latest_seconds = max(self.latest_seconds, other.latest_seconds)
        self.late_share = max(self.late_share, other.late_share)

    @property
    def writes_per_second(self) -> float:
        """How many writes were carried out in a second."""
        return self.writes / self.elapsed_seconds if self.elapsed_seconds else 0.0

    @property
    def deviation_seconds(self) -> float:
        """The standard deviation of the writes' times."""
        if not self.writes:
            return 0.0
        mean = self.total_seconds / self.writes
        return math.sqrt(max(self.total_squares / self.writes - mean * mean, 0.0))
