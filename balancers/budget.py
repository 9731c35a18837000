"""Limits the load that a client adds to members that do not answer, as gRPC throttles retries."""

from __future__ import annotations

from typing import Final

MAX_TOKENS: Final = 1.0
"""How many calls or probes may stay unanswered before a client sends no more probes. Each client of
a fleet has this credit, and a larger one kept an overloaded cluster down
(docs/benchmarks/fleet.md)."""
TOKEN_RATIO: Final = 0.1
"""How many tokens an answer earns. It limits the added load to this share of the successful
calls."""


class Budget:
    """A token bucket that answers fill and missing answers drain (gRFC A6); it needs no clock.

    When almost nothing is answered, almost nothing is added, so an overload ends when its cause
    does. It has no lock of its own: where several threads use it, a lost count does no harm.

    Invariant: 0 <= spent <= CREDIT.
    """

    __slots__ = ("spent",)

    def __init__(self) -> None:
        self.spent = 0.0
        """How many tokens are missing. While it is 0, there is no need to call ``earn``."""

    @property
    def exhausted(self) -> bool:
        """Whether less than one token is left."""
        return self.spent > MAX_TOKENS - 1.0

    def spend(self) -> None:
        """Record a call or probe that was not answered in time."""
        self.spent = min(self.spent + 1.0, MAX_TOKENS)

    def earn(self, tokens: float = TOKEN_RATIO) -> None:
        """Record an answer."""
        self.spent = max(self.spent - tokens, 0.0)
