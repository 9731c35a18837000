"""When to hedge a read, and how often. No I/O."""

from __future__ import annotations

from typing import Final

from ...balancers.api import RequestKind
from ...balancers.timing import SAMPLE_SECONDS, Estimate
from .attempt_timeouts import STALL_SECONDS

MIN_DELAY_SECONDS: Final = 0.01
"""Shorter delays are within the scheduling noise of a busy machine."""
LATENCY_MULTIPLE: Final = 3.0
"""A read is hedged after this multiple of the recent latency of its kind."""
MEMORY_SECONDS: Final = 30.0
"""The lifetime of that latency. Without a current one, a read is not hedged."""
MAX_TOKENS: Final = 10.0
"""The number of extra requests that a client can save up."""
_WRITE: Final = RequestKind.WRITE


class HedgePolicy:
    """The hedging delays and the budget of one client.

    The budget starts empty, so hedges never exceed ``ratio`` of the successful requests. The check
    after a winning hedge may overdraw it. An update that is lost between threads is harmless.
    """

    __slots__ = ("_latencies", "_sample_at", "delays", "ratio", "tokens")

    def __init__(self, ratio: float) -> None:
        self.ratio = ratio
        self.tokens = 0.0
        self.delays = [0.0] * len(RequestKind)
        """The seconds after which to hedge, by request kind. 0 means not to hedge."""
        self._latencies = [Estimate(MEMORY_SECONDS) for _ in RequestKind]
        self._sample_at = [0.0] * len(RequestKind)

    def succeeded(self, kind: RequestKind, seconds: float, now: float, count: int = 1) -> None:
        """Record the response to a small request, which is a sample of ``count`` of them."""
        self.tokens = min(self.tokens + count * self.ratio, MAX_TOKENS)
        # By send time, because slow requests are more likely to end after any given moment
        if now - seconds < self._sample_at[kind] or kind is _WRITE:
            return
        self._sample_at[kind] = now + SAMPLE_SECONDS
        latency = self._latencies[kind]
        latency.average(seconds, now)
        delay = max(MIN_DELAY_SECONDS, LATENCY_MULTIPLE * latency.seconds)
        self.delays[kind] = delay if self.tokens >= 1.0 and delay < STALL_SECONDS else 0.0

    def spend(self, kind: RequestKind, now: float) -> bool:
        """Pay for a hedge. Return False if the budget is exhausted or the delay is unknown."""
        if self.tokens < 1.0 or not (self.delays[kind] and self._latencies[kind].get(now)):
            return False
        self.tokens -= 1.0
        return True

    def refund(self) -> None:
        """Undo :meth:`spend` for a hedge that was not sent."""
        self.tokens += 1.0

    def won(self) -> None:
        """Pay for the check of the member that a hedge overtook."""
        self.tokens -= 1.0
