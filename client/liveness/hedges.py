"""The delay and the price of a hedged read."""

from math import inf
from typing import Final

from ...balancers.api import RequestKind
from ...balancers.latency import Latency
from .budget import EARNED_PER_RESPONSE, Budget

MIN_DELAY_SECONDS: Final = 0.01
"""Shorter delays are within the scheduling noise of a busy machine."""
DELAY_MULTIPLE: Final = 3
"""A read is hedged after this multiple of the usual latency of its kind."""


class Hedges:
    """The hedging delays of one client. Only savings pay for a hedge, at a price of ``2 / ratio``
    responses."""

    __slots__ = ("_budget", "_latencies", "_price", "delays")

    def __init__(self, ratio: float, budget: Budget) -> None:
        self._budget = budget
        # A hedge that wins is followed by a check of the member that lost
        self._price = 2 * EARNED_PER_RESPONSE / ratio if ratio else inf
        self._latencies = [Latency() for _ in RequestKind]
        self.delays = [inf] * len(RequestKind)
        """The seconds after which to hedge, by request kind."""

    def record(self, kind: RequestKind, sent_at: float, now: float) -> None:
        """Record the response to a small request."""
        latency = self._latencies[kind]
        if sent_at >= latency.sample_at and kind is not RequestKind.WRITE:
            latency.add(now - sent_at, now)
            delay = max(MIN_DELAY_SECONDS, DELAY_MULTIPLE * latency.seconds)
            self.delays[kind] = delay if self._budget.has_saved(self._price) else inf

    def spend(self, kind: RequestKind) -> bool:
        """Pay for a hedge. Return False if there must be none."""
        return self.delays[kind] < inf and self._budget.spend(self._price)
