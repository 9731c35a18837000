"""Statistics over recorded requests: failures, gaps and latencies."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

SLOW_SECONDS: Final = 0.25
"""A successful request that takes longer counts as slow."""
UNANSWERED: Final = "Unanswered"
"""The error of a request that was still in flight when Ctrl-C ended the run."""


@dataclass(frozen=True, slots=True)
class Call:
    """One call; times are in seconds since the load began."""

    due: float
    """When it should have started. Its time counts from here, even if it started late."""
    ended: float
    error: str = ""
    """The error's type; empty: it succeeded."""
    kind: str = ""
    number: int = 0
    """Counts the calls of its kind."""
    member: str = ""
    """The member that responded or on which it failed, or empty if unknown."""

    @property
    def seconds(self) -> float:
        return self.ended - self.due


def cut_short(due: float, now: float) -> Call | None:
    """Record a cancelled request as unanswered, or return None if it had only just begun."""
    return Call(due, now, UNANSWERED) if now - due > SLOW_SECONDS else None


@dataclass(frozen=True, slots=True)
class Figures:
    """The calls of one client."""

    calls: int
    failed: int
    slow: int
    """Succeeded, but only after more than 250 ms."""
    longest_gap_ms: float
    """The longest time without a success."""
    p50_ms: float | None
    """Of the calls that succeeded; None if there were none."""
    p99_ms: float | None
    errors: Mapping[str, int]
    """The number of failed calls, by error type."""


def figures(calls: Sequence[Call], seconds: float) -> Figures:
    """Summarize the requests of a load that lasted ``seconds``."""
    done = [call for call in calls if not call.error]
    took = [call.seconds for call in done]
    return Figures(
        calls=len(calls),
        failed=len(calls) - len(done),
        slow=sum(each > SLOW_SECONDS for each in took),
        longest_gap_ms=longest_gap([0.0, *(call.ended for call in done), seconds]) * 1000,
        p50_ms=percentile_ms(took, 50),
        p99_ms=percentile_ms(took, 99),
        errors=dict(Counter(call.error for call in calls if call.error).most_common()),
    )


def longest_gap(moments: Iterable[float]) -> float:
    """Return the longest time between consecutive moments, or 0 if there are fewer than two."""
    return max((later - earlier for earlier, later in pairwise(sorted(moments))), default=0.0)


def percentile_ms(seconds: Sequence[float], percent: float) -> float | None:
    """Return a nearest-rank percentile in milliseconds, or None if there are no values."""
    if not seconds:
        return None
    rank = math.ceil(percent / 100 * len(seconds))
    return sorted(seconds)[max(rank, 1) - 1] * 1000
