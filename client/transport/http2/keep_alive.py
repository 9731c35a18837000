"""Keepalive pings and the detection of dead connections."""

import math
from collections.abc import Callable
from enum import Enum, auto
from typing import Final

from ....http2.client import GoAway
from ....http2.frames import ErrorCode
from ...runtime import events

EARLY_PING_SECONDS: Final = 0.25
"""The silence that triggers a ping when the server has just responded and other calls wait."""
RECHECK_SECONDS: Final = 0.1
"""The interval at which a connection with an overdue ping is reconsidered."""


class KeepAliveAction(Enum):
    """The outcome of a keepalive check."""

    WAIT = auto()
    PING = auto()
    DEAD = auto()


class KeepAlive:
    """The keepalive state of one connection. Any byte from the server acknowledges a ping.

    etcd disconnects clients that ping without an active call, or more often than every 5 seconds.
    So only a connection with calls is pinged, after ``every_seconds`` of silence. etcd does not
    count the first ping after a response, so a server that goes silent under load is pinged after
    only ``EARLY_PING_SECONDS``.
    """

    def __init__(
        self,
        every_seconds: float | None,
        timeout_seconds: float,
        may_close: Callable[[float], bool] | None = None,
    ) -> None:
        """``every_seconds`` is the ping interval, or None to disable pings.

        ``may_close`` gets the age of an overdue ping, and may keep the connection open.
        """
        self._may_close = may_close
        self._every_seconds = math.inf if every_seconds is None else every_seconds
        self._timeout_seconds = timeout_seconds
        self._pinged_at: float | None = None
        self._checked_at = -math.inf

    def check(
        self, now: float, received_at: float, busy_since: float | None, *, is_free: bool = False
    ) -> tuple[KeepAliveAction, float]:
        """Return the action to take and the time of the next check.

        Args:
            now: The current time.
            received_at: When the last byte arrived.
            busy_since: When the connection became busy, or None if it has no calls.
            is_free: Whether a ping would be exempt from the server's rate limit.
        """
        was_used, self._checked_at = received_at > self._checked_at, now
        every_seconds = self._every_seconds
        delay = EARLY_PING_SECONDS if is_free and every_seconds < math.inf else every_seconds
        if self._pinged_at is not None and received_at >= self._pinged_at:
            self._pinged_at = None
        if busy_since is None:
            self._pinged_at = None
            return KeepAliveAction.WAIT, now + (delay if was_used else every_seconds)
        if self._pinged_at is not None:
            ping_deadline = self._pinged_at + self._timeout_seconds
            if now < ping_deadline:
                return KeepAliveAction.WAIT, ping_deadline
            if self._may_close is None or self._may_close(now - self._pinged_at):
                return KeepAliveAction.DEAD, ping_deadline
            return KeepAliveAction.WAIT, now + RECHECK_SECONDS
        due = max(received_at, busy_since) + delay
        if now < due:
            return KeepAliveAction.WAIT, due
        self._pinged_at = now
        return KeepAliveAction.PING, now + self._timeout_seconds


class PingThrottle:
    """Per-endpoint backoff of the ping interval (gRFC A8).

    The interval doubles each time a server disconnects the client for sending too many pings.
    """

    def __init__(self) -> None:
        self._factors: dict[str, int] = {}

    def seconds(self, url: str, every_seconds: float | None) -> float | None:
        """Return an endpoint's effective ping interval."""
        return None if every_seconds is None else every_seconds * self._factors.get(url, 1)

    def on_goaway(self, url: str, goaway: GoAway) -> None:
        """Double the interval if the GOAWAY reports too many pings."""
        if (goaway.code, goaway.text) == (ErrorCode.ENHANCE_YOUR_CALM, "too_many_pings"):
            self._factors[url] = 2 * self._factors.get(url, 1)
            events.pings_refused(url)
