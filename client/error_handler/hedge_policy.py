"""When to hedge a read, and how often. No I/O."""

from typing import Final

from ...balancers.api import RequestKind
from ...balancers.budget import Budget
from ...balancers.timing import SAMPLE_SECONDS, Estimate
from .attempt_timeouts import STALL_SECONDS

MIN_DELAY_SECONDS: Final = 0.01
"""Shorter delays are within the scheduling noise of a busy machine."""
LATENCY_MULTIPLE: Final = 3.0
"""A read is hedged after this multiple of the recent latency of its kind."""
MEMORY_SECONDS: Final = 30.0
"""The lifetime of that latency. Without a current one, a read is not hedged."""
_WRITE: Final = RequestKind.WRITE


class HedgePolicy:
    """The hedging delays of one client, and the share of its budget that hedges get.

    The savings start empty, so hedges never exceed ``ratio`` of the successful requests. The check
    after a winning hedge may overdraw them. An update that is lost between threads is harmless.
    """

    __slots__ = ("_budget", "_latencies", "_sample_at", "delays", "ratio")

    def __init__(self, ratio: float, budget: Budget) -> None:
        self.ratio = ratio
        self._budget = budget
        self.delays = [0.0] * len(RequestKind)
        """The seconds after which to hedge, by request kind. 0 means not to hedge."""
        self._latencies = [Estimate(MEMORY_SECONDS) for _ in RequestKind]
        self._sample_at = [0.0] * len(RequestKind)

    def succeeded(self, kind: RequestKind, seconds: float, now: float, count: int = 1) -> None:
        """Record the response to a small request, which is a sample of ``count`` of them."""
        self._budget.save_for_hedges(count * self.ratio)
        # By send time, because slow requests are more likely to end after any given moment
        if now - seconds < self._sample_at[kind] or kind is _WRITE:
            return
        self._sample_at[kind] = now + SAMPLE_SECONDS
        latency = self._latencies[kind]
        latency.average(seconds, now)
        delay = max(MIN_DELAY_SECONDS, LATENCY_MULTIPLE * latency.seconds)
        is_affordable = self._budget.saved_hedges >= 1.0
        self.delays[kind] = delay if is_affordable and delay < STALL_SECONDS else 0.0

    def spend(self, kind: RequestKind, now: float) -> bool:
        """Pay for a hedge. Return False if the budget is exhausted or the delay is unknown."""
        is_known = self.delays[kind] and self._latencies[kind].get(now)
        return bool(is_known) and self._budget.allows_hedge()

    def refund(self) -> None:
        """Undo :meth:`spend` for a hedge that was not sent."""
        self._budget.save_for_hedges(1.0)

    def won(self) -> None:
        """Pay for the check of the member that a hedge overtook."""
        self._budget.save_for_hedges(-1.0)
