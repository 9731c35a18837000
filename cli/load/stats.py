"""Write statistics for one process, or merged across several."""

import math
from collections import Counter
from dataclasses import dataclass, field


@dataclass(slots=True)
class WriteStats:
    """Write counts and latencies, and indicators of client overload."""

    writes: int = 0
    errors: Counter[str] = field(default_factory=Counter)
    total_seconds: float = 0.0
    total_squares: float = 0.0
    slowest_seconds: float = 0.0
    elapsed_seconds: float = 0.0
    """The time from the start of the first write to the end of the last."""
    cpu_utilization: float = 0.0
    """CPU time as a fraction of the elapsed time, for the busiest process."""
    max_lag_seconds: float = 0.0
    """The longest event loop lag: how late a timer fired."""
    lag_fraction: float = 0.0
    """Total event loop lag as a fraction of the elapsed time."""

    def record_write(self, seconds: float) -> None:
        """Record a successful write and its latency."""
        self.writes += 1
        self.total_seconds += seconds
        self.total_squares += seconds * seconds
        self.slowest_seconds = max(self.slowest_seconds, seconds)

    def merge(self, other: WriteStats) -> None:
        """Merge in the statistics of a process that ran concurrently."""
        self.writes += other.writes
        self.errors += other.errors
        self.total_seconds += other.total_seconds
        self.total_squares += other.total_squares
        self.slowest_seconds = max(self.slowest_seconds, other.slowest_seconds)
        self.elapsed_seconds = max(self.elapsed_seconds, other.elapsed_seconds)
        self.cpu_utilization = max(self.cpu_utilization, other.cpu_utilization)
        self.max_lag_seconds = max(self.max_lag_seconds, other.max_lag_seconds)
        self.lag_fraction = max(self.lag_fraction, other.lag_fraction)

    @property
    def writes_per_second(self) -> float:
        """The throughput of successful writes."""
        return self.writes / self.elapsed_seconds if self.elapsed_seconds else 0.0

    @property
    def stddev_seconds(self) -> float:
        """The standard deviation of the write latency."""
        if not self.writes:
            return 0.0
        mean = self.total_seconds / self.writes
        return math.sqrt(max(self.total_squares / self.writes - mean * mean, 0.0))
