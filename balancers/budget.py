"""Token bucket that limits extra load on unresponsive members, like gRPC's retry throttling."""

from __future__ import annotations

from typing import Final

MAX_TOKENS: Final = 1.0
"""Number of calls or probes that may time out before the client stops probing. Every client in a
fleet has this many tokens, and a larger value keeps an overloaded cluster from recovering
(docs/benchmarks/fleet.md)."""
TOKEN_RATIO: Final = 0.1
"""Tokens earned per response. Extra load is limited to this fraction of the successful calls."""


class Budget:
    """Token bucket that responses refill and timeouts drain (gRFC A6). It needs no clock.

    When almost nothing succeeds, the client adds almost no load, so an overload ends with its
    cause. There is no lock, because an update that is lost between threads is harmless.

    Invariant: 0 <= spent <= capacity.
    """

    __slots__ = ("capacity", "spent")

    def __init__(self, capacity: float = MAX_TOKENS) -> None:
        self.capacity = capacity
        self.spent = 0.0
        """Number of missing tokens."""

    @property
    def exhausted(self) -> bool:
        """Whether less than one token is left."""
        return self.spent > self.capacity - 1.0

    def spend(self) -> None:
        """Record a call or probe that timed out."""
        self.spent = min(self.spent + 1.0, self.capacity)

    def earn(self, tokens: float = TOKEN_RATIO) -> None:
        """Record a response."""
        self.spent = max(self.spent - tokens, 0.0)
