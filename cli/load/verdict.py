"""Evaluation of a ``check perf`` run against etcdctl's thresholds.

This client may be slower than the cluster. A threshold that is missed because the client was
overloaded says nothing about the cluster, so the result is UNDECIDED instead of FAIL.
"""

from dataclasses import dataclass
from enum import Enum
from typing import Final

from .stats import WriteStats

MIN_THROUGHPUT_FRACTION: Final = 0.9
"""The fraction of the target rate that the cluster must exceed."""
MAX_LATENCY_SECONDS: Final = 0.5
MAX_STDDEV_SECONDS: Final = 0.1
OVERLOAD_CPU_UTILIZATION: Final = 0.85
"""At this utilization or above, a process has no CPU time left for more writes."""
OVERLOAD_LAG_FRACTION: Final = 0.1
"""At this much event loop lag or more, a process misses too many scheduled writes."""


class Result(Enum):
    """The outcome of a check."""

    PASS = "PASS"
    FAIL = "FAIL"
    UNDECIDED = "UNDECIDED"


@dataclass(frozen=True, slots=True)
class Verdict:
    """A result and the output lines that explain it."""

    result: Result
    lines: tuple[str, ...]


def judge(stats: WriteStats, target_per_second: float) -> Verdict:
    """Compare the measurements with etcdctl's thresholds."""
    is_overloaded = (
        stats.cpu_utilization >= OVERLOAD_CPU_UTILIZATION
        or stats.lag_fraction >= OVERLOAD_LAG_FRACTION
    )
    per_second = int(stats.writes_per_second) + 1
    slowest, stddev = stats.slowest_seconds, stats.stddev_seconds
    checks = (
        (
            _result(
                stats.writes_per_second > MIN_THROUGHPUT_FRACTION * target_per_second, is_overloaded
            ),
            f"Throughput is {per_second} writes/s",
            f"Throughput too low: {per_second} writes/s",
        ),
        (
            _result(
                slowest <= MAX_LATENCY_SECONDS,
                is_overloaded or slowest - stats.max_lag_seconds <= MAX_LATENCY_SECONDS,
            ),
            f"Slowest request took {slowest:f}s",
            f"Slowest request took too long: {slowest:f}s",
        ),
        (
            _result(stddev <= MAX_STDDEV_SECONDS, is_overloaded),
            f"Stddev is {stddev:f}s",
            f"Stddev too high: {stddev:f}s",
        ),
    )
    lines = error_lines(stats)
    results = {result for result, _, _ in checks} | ({Result.FAIL} if lines else set())
    for result, good, bad in checks:
        lines.append(f"{result.value}: {good if result is Result.PASS else bad}")
    if Result.FAIL in results:
        return Verdict(Result.FAIL, tuple(lines))
    if Result.UNDECIDED in results:
        return Verdict(Result.UNDECIDED, (*lines, _why_undecided(stats)))
    return Verdict(Result.PASS, tuple(lines))


def _result(is_met: bool, may_be_the_client: bool) -> Result:
    if is_met:
        return Result.PASS
    return Result.UNDECIDED if may_be_the_client else Result.FAIL


def error_lines(stats: WriteStats) -> list[str]:
    """Return a heading and one line per distinct error, or an empty list without errors."""
    if not stats.errors:
        return []
    counts = (f"FAIL: ERROR({text}) -> {count}" for text, count in stats.errors.most_common())
    return ["FAIL: too many errors", *counts]


def _why_undecided(stats: WriteStats) -> str:
    if stats.cpu_utilization >= OVERLOAD_CPU_UTILIZATION:
        reason = f"CPU utilization was {stats.cpu_utilization:.0%}"
    else:
        reason = f"it stalled for up to {stats.max_lag_seconds:.2f}s"
    return (
        f"Inconclusive: this client was the bottleneck ({reason})."
        " Use a machine with more idle CPUs, or a smaller --load."
    )
