"""The clock for lease expiry."""

from collections.abc import Callable
from typing import Final

COUNTED_HEARTBEATS: Final = 3
"""A gap between beats counts for at most this many heartbeat intervals. The rest is a stall."""


class LeaseClock:
    """A clock that pauses while this process cannot serve requests.

    If the server is suspended or busy, a renewal that a client sent in time waits in the socket.
    The lease must not expire before the server reads it, so stalls do not count toward the TTL.
    Only leases use this clock. In particular, leadership checks do not.
    """

    def __init__(self, clock: Callable[[], float], beat_seconds: float) -> None:
        """Wrap ``clock`` (monotonic seconds). Call :meth:`beat` every ``beat_seconds``."""
        self._clock = clock
        self._max_gap_seconds = COUNTED_HEARTBEATS * beat_seconds
        self._beat_at = self._counted = clock()

    def __call__(self) -> float:
        """Return monotonic seconds, excluding stalls."""
        return self._counted + min(self._clock() - self._beat_at, self._max_gap_seconds)

    def beat(self) -> None:
        """Record that the process is responsive."""
        self._counted = self()
        self._beat_at = self._clock()
