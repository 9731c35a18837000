"""Exponential backoff between connection attempts to an endpoint."""

import math
from random import Random
from typing import Final

from ...base import environment
from ..error_handler.backoff import Backoff

FIRST_BACKOFF_SECONDS: Final = 0.1
"""The delay after the first failure. It doubles with each further failure."""

EAGER_SECONDS: Final = 0.25
"""The minimum delay after a failed attempt when a call is waiting for the endpoint. However many
calls wait, a client tries a member that is down at most four times per second."""

STEADY_SECONDS: Final = 1.0
"""A connection that is lost sooner counts as a failed attempt. Otherwise the client would reconnect
hundreds of times per second to a member that accepts connections and drops them."""

REPORT_SECONDS: Final = 1.0
"""A connection attempt counts as failed this long after its timeout if grpcio reports nothing. With
threads, grpcio does not report a connection that is lost right after it was established."""

OVERDUE_MARGIN_SECONDS: Final = 0.1
"""The time in which the transport reports a timeout itself, with a better reason."""

JITTER: Final = 0.2
"""The maximum fraction by which a delay is randomly shortened, so that a fleet's clients do not all
reconnect, or look a name up, at once."""


class ReconnectBackoff:
    """The reconnect schedule of one endpoint.

    Args:
        max_seconds: The maximum delay between attempts.
        random: The source of jitter.
        attempt_timeout_seconds: The time after which an attempt without a result counts as failed.
    """

    def __init__(
        self,
        max_seconds: float = math.inf,
        random: Random | None = None,
        *,
        attempt_timeout_seconds: float = math.inf,
    ) -> None:
        self._backoff = Backoff(
            random or environment.new_random(),
            first_seconds=FIRST_BACKOFF_SECONDS,
            max_seconds=max_seconds,
            jitter=JITTER,
            only_shorter=True,
        )
        self._attempt_timeout_seconds = attempt_timeout_seconds
        self._failures = 0
        """The number of consecutive failures."""
        self._up_since: float | None = None
        self._eager_seconds = EAGER_SECONDS
        self._ended = -math.inf
        """When the latest attempt failed."""
        self.due: float | None = None
        """When the next attempt starts, or None if one is in progress or has succeeded."""
        self.deadline = math.inf
        """The deadline of the attempt in progress, or ``math.inf`` if there is none."""
        self._overdue_at = math.inf

    @property
    def has_ever_failed(self) -> bool:
        """Whether any attempt has failed, or any connection was lost right away."""
        return self._ended > -math.inf

    @property
    def connect_seconds(self) -> float:
        """The ``connect_timeout`` setting."""
        return self._attempt_timeout_seconds - REPORT_SECONDS

    @property
    def overdue_at(self) -> float:
        """When an attempt that may outlast ``connect_seconds`` has used them up."""
        return self._overdue_at if self.deadline < math.inf else math.inf

    def begin(self, now: float, handshake_seconds: float = 0.0) -> None:
        """Record the start of an attempt, whose handshake may have a longer time limit."""
        self.due = self._up_since = None
        self._eager_seconds = EAGER_SECONDS
        self.deadline = now + max(self._attempt_timeout_seconds, handshake_seconds + REPORT_SECONDS)
        is_longer = handshake_seconds > self.connect_seconds
        self._overdue_at = (
            now + self.connect_seconds + OVERDUE_MARGIN_SECONDS if is_longer else math.inf
        )

    def keep_waiting(self) -> None:
        """Record that the overdue attempt has been reported."""
        self._overdue_at = math.inf

    def end(self) -> None:
        """Stop reconnecting."""
        self.due = None
        self.deadline = math.inf

    def handshake_completed(self) -> None:
        """Lift the attempt's deadline, because the cluster ID check has its own."""
        self.deadline = math.inf
        self._eager_seconds = STEADY_SECONDS  # a failed check, unlike a refusal, costs the member

    def succeed(self, now: float) -> None:
        """Record that the endpoint is connected."""
        self.due = None
        self.deadline = math.inf
        self._up_since, self._eager_seconds = now, EAGER_SECONDS

    def fail(self, now: float) -> None:
        """Record that an attempt failed, or that a connection was lost."""
        self.deadline = math.inf
        up_since, self._up_since = self._up_since, None
        if up_since is not None and now - up_since >= STEADY_SECONDS:
            self._failures = 0
            self.due = now
            return
        self._ended = now
        self._failures += 1
        self.due = now + self._backoff.seconds(self._failures)

    def bring_forward(self, now: float) -> None:
        """Start the next attempt as soon as allowed, because a call needs the endpoint."""
        if self.due is not None:
            self.due = min(self.due, max(now, self._ended + self._eager_seconds))
