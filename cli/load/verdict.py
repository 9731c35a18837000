"""Whether a cluster has passed ``check perf``, by etcdctl's limits.

This client may be slower than the cluster. What it measures then says nothing about the cluster, so
a limit that is missed for that reason is no failure, and the check ends undecided.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Final

from .figures import Figures

LEAST_SHARE: Final = 0.9
"""The share of the wanted writes that has to be carried out."""
MOST_SECONDS: Final = 0.5
"""What the slowest write may take."""
MOST_DEVIATION_SECONDS: Final = 0.1
BUSY_SHARE: Final = 0.85
"""A process that uses more of a processor has no time left for more writes."""
LATE_SHARE: Final = 0.1
"""A process that is late for more of the time misses too many writes."""


class Result(Enum):
    """How a check ended."""

    PASS = "PASS"
    FAIL = "FAIL"
    UNDECIDED = "UNDECIDED"


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result, and what led to it."""

    result: Result
    lines: tuple[str, ...]


def judge(figures: Figures, wanted_per_second: float) -> Verdict:
    """Compare what was measured with etcdctl's limits."""
    is_slow = figures.busy_share >= BUSY_SHARE or figures.late_share >= LATE_SHARE
    per_second = int(figures.writes_per_second) + 1
    slowest, deviation = figures.slowest_seconds, figures.deviation_seconds
    checks = (
        (
            _result(figures.writes_per_second > LEAST_SHARE * wanted_per_second, is_slow),
            f"Throughput is {per_second} writes/s",
            f"Throughput too low: {per_second} writes/s",
        ),
        (
            _result(
                slowest <= MOST_SECONDS,
                is_slow or slowest - figures.latest_seconds <= MOST_SECONDS,
            ),
            f"Slowest request took {slowest:f}s",
            f"Slowest request took too long: {slowest:f}s",
        ),
        (
            _result(deviation <= MOST_DEVIATION_SECONDS, is_slow),
            f"Stddev is {deviation:f}s",
            f"Stddev too high: {deviation:f}s",
        ),
    )
    lines = error_lines(figures)
    results = {result for result, _, _ in checks} | ({Result.FAIL} if lines else set())
    for result, good, bad in checks:
        lines.append(f"{result.value}: {good if result is Result.PASS else bad}")
    if Result.FAIL in results:
        return Verdict(Result.FAIL, tuple(lines))
    if Result.UNDECIDED in results:
        return Verdict(Result.UNDECIDED, (*lines, _why_undecided(figures)))
    return Verdict(Result.PASS, tuple(lines))


def _result(is_kept: bool, may_be_the_client: bool) -> Result:
    if is_kept:
        return Result.PASS
    return Result.UNDECIDED if may_be_the_client else Result.FAIL


def error_lines(figures: Figures) -> list[str]:
    """Return a line for each kind of error, after a first one; none without errors."""
    if not figures.errors:
        return []
    counts = (f"FAIL: ERROR({text}) -> {count}" for text, count in figures.errors.most_common())
    return ["FAIL: too many errors", *counts]


def _why_undecided(figures: Figures) -> str:
    if figures.busy_share >= BUSY_SHARE:
        reason = f"its processor was busy for {100 * figures.busy_share:.0f} % of the time"
    else:
        reason = f"it was held up for up to {figures.latest_seconds:.2f} s, by other programs"
    return (
        f"This client was too slow to tell: {reason}."
        " Run it on a machine with more free processors, or use a smaller --load."
    )
