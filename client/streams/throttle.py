"""A stream machine's view of the client's budget, in durations because their clocks differ."""

from collections.abc import Callable
from math import inf
from typing import Final, NamedTuple

from ...balancers.budget import Budget, Work

ASK_AGAIN_SECONDS: Final = 0.3
"""The delay of the request that shows whether a stall has ended. Without one, it would slip through
before a member with a CPU quota is throttled again."""


class Throttle(NamedTuple):
    """A budget and its clock. Without a budget, everything is allowed."""

    budget: Budget | None = None
    clock: Callable[[], float] = float

    def allows_stream(self, waited_seconds: float, *, has_proxy: bool) -> bool:
        """Decide whether to open a stream because the last one was silent for this long."""
        if self.budget is None:
            return True
        now = self.clock()
        return self.budget.allows(Work.STREAM, now - waited_seconds, now, is_draw=has_proxy)

    def responded(self, seconds: float, *, is_paced: bool = False) -> float:
        """Record a response after this long. Return the most that the next request should wait."""
        budget = self.budget
        if budget and budget.stream_responded(seconds, self.clock(), is_paced=is_paced):
            return ASK_AGAIN_SECONDS
        return inf

    def suspect_after(self, min_seconds: float) -> float:
        """Return a time limit for a response, which grows while the cluster is slow."""
        if self.budget is None:
            return min_seconds
        return self.budget.cluster.suspect_after(min_seconds, self.clock())
