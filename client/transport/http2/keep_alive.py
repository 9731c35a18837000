"""Decides when to ping a silent server, and when it counts as gone."""

from __future__ import annotations

import math
from enum import Enum, auto
from typing import Final

from ....http2.client import GoAway
from ....http2.frames import ErrorCode
from ...runtime import events

SOON_SECONDS: Final = 0.25
"""How long a server that has just answered may be silent while others wait for their answers."""


class Pulse(Enum):
    """What to do about a connection now."""

    WAIT = auto()
    PING = auto()
    GONE = auto()


class KeepAlive:
    """The pings of one connection. Any byte from the server counts as an answer.

    etcd's servers disconnect clients that ping without a call, or more often than every 5 seconds.
    So only a connection with calls is pinged, after ``every_seconds`` of silence. One ping after
    each answer is free, so a server that falls silent under load is pinged after SOON_SECONDS.
    """

    def __init__(self, every_seconds: float | None, timeout_seconds: float) -> None:
        """``every_seconds``: None: never ping."""
        self._every_seconds = math.inf if every_seconds is None else every_seconds
        self._timeout_seconds = timeout_seconds
        self._pinged_at: float | None = None
        self._checked_at = -math.inf

    def check(
        self, now: float, heard_at: float, busy_since: float | None, *, is_free: bool = False
    ) -> tuple[Pulse, float]:
        """Return what to do, and when to check again.

        ``heard_at``: when the last byte arrived. ``busy_since``: when the first of the present
        calls began; None: there are none. ``is_free``: whether the server would not count a ping.
        """
        was_used, self._checked_at = heard_at > self._checked_at, now
        every_seconds = self._every_seconds
        pause = SOON_SECONDS if is_free and every_seconds < math.inf else every_seconds
        if self._pinged_at is not None and heard_at >= self._pinged_at:
            self._pinged_at = None
        if busy_since is None:
            self._pinged_at = None
            return Pulse.WAIT, now + (pause if was_used else every_seconds)
        if self._pinged_at is not None:
            late_at = self._pinged_at + self._timeout_seconds
            return (Pulse.GONE if now >= late_at else Pulse.WAIT), late_at
        due = max(heard_at, busy_since) + pause
        if now < due:
            return Pulse.WAIT, due
        self._pinged_at = now
        return Pulse.PING, now + self._timeout_seconds


class PingPace:
    """How much rarer than the settings say each endpoint is pinged (gRFC A8).

    A server that disconnects a client for too many pings gets half as many from then on.
    """

    def __init__(self) -> None:
        self._factors: dict[str, int] = {}

    def seconds(self, url: str, every_seconds: float | None) -> float | None:
        """Return how long an endpoint has to be silent before a ping."""
        return None if every_seconds is None else every_seconds * self._factors.get(url, 1)

    def heed(self, url: str, goaway: GoAway) -> None:
        """Slow down if that was why a server closes a connection."""
        if (goaway.code, goaway.text) == (ErrorCode.ENHANCE_YOUR_CALM, "too_many_pings"):
            self._factors[url] = 2 * self._factors.get(url, 1)
            events.pings_refused(url)
