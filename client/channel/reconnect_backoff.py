"""When the next attempt to connect to an endpoint is due."""

from __future__ import annotations

import math
from random import Random
from typing import Final

from ..error_handler.backoff import Backoff

FIRST_BACKOFF_SECONDS: Final = 0.1
"""The pause after a first failure; each next one is twice as long."""

EAGER_SECONDS: Final = 0.25
"""How soon after a failed attempt a call that needs the endpoint can start another one. However
many calls wait, one client connects to a member that is down at most four times a second."""

STEADY_SECONDS: Final = 1.0
"""A connection that is lost sooner counts as a failed attempt. Otherwise a member that accepts
connections and drops them would be connected to hundreds of times a second."""

JITTER: Final = 0.2
"""By which share a pause is shorter at random, so that the clients of a failed member do not all
come back to it at the same moment."""


class ReconnectBackoff:
    """The attempts to connect to one endpoint, and the pauses between them."""

    __slots__ = (
        "_backoff",
        "_ended",
        "_failures",
        "_patience_seconds",
        "_up_since",
        "due",
        "late_at",
    )

    def __init__(
        self,
        longest_seconds: float = math.inf,
        random: Random | None = None,
        *,
        patience_seconds: float = math.inf,
    ) -> None:
        """``patience_seconds``: after which an attempt without any result has failed."""
        self._backoff = Backoff(
            random or Random(),
            first_seconds=FIRST_BACKOFF_SECONDS,
            most_seconds=longest_seconds,
            jitter=JITTER,
            only_shorter=True,
        )
        self._patience_seconds = patience_seconds
        self._failures = 0
        """In a row."""
        self._up_since: float | None = None
        self._ended = -math.inf
        """When the latest attempt failed."""
        self.due: float | None = None
        """When the next attempt begins; None: one is under way, or has succeeded."""
        self.late_at = math.inf
        """When the attempt under way counts as failed; ``math.inf``: there is none."""

    def begin(self, now: float) -> None:
        """Record that an attempt begins."""
        self.due = None
        self.late_at = now + self._patience_seconds

    def end(self) -> None:
        """Make no further attempts."""
        self.due = None
        self.late_at = math.inf

    def succeed(self, now: float) -> None:
        """Record that the endpoint is connected."""
        self.due = None
        self.late_at = math.inf
        self._up_since = now

    def fail(self, now: float) -> None:
        """Record that an attempt failed, or that a connection was lost."""
        self.late_at = math.inf
        up_since, self._up_since = self._up_since, None
        if up_since is not None and now - up_since >= STEADY_SECONDS:
            self._failures = 0
            self.due = now
            return
        self._ended = now
        self._failures += 1
        self.due = now + self._backoff.seconds(self._failures)

    def renew(self, now: float) -> None:
        """Have a connection that may be dead replaced at once."""
        self._up_since = None
        self.due = now

    def bring_forward(self, now: float) -> None:
        """Start the next attempt as soon as allowed, because a call needs the endpoint."""
        if self.due is not None:
            self.due = min(self.due, max(now, self._ended + EAGER_SECONDS))
