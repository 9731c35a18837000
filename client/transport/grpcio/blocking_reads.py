"""The choice between grpcio's futures and its blocking calls for single-key reads. No I/O.

Only a future can keep running next to a hedge or a retry, but it needs a thread and much more CPU
time. A blocking call has to be canceled instead. It is therefore used only on a busy connection
whose reads are fast, where it saves the most and risks the least.
"""

from __future__ import annotations

from math import inf
from typing import Final

BUSY_READS: Final = 20
MAX_GAP_SECONDS: Final = 0.1
"""A connection is busy after that many reads without a longer gap."""
STALL_FACTOR: Final = 3.0
"""A read that takes this multiple of its patience, or half of its cutoff, counts as a stall."""
STALLED_SECONDS: Final = 30.0
"""The period after a stall in which all reads use futures."""


class BlockingReads:
    """The recent reads of one connection. An update that is lost between threads is harmless."""

    def __init__(self) -> None:
        self._reads = 0
        self._idle_at = self._stalled_until = -inf

    def are_allowed(self, now: float) -> bool:
        """Return whether the next read may be a blocking call."""
        return self._reads >= BUSY_READS and self._stalled_until <= now < self._idle_at

    def record(self, started: float, now: float, patience: float, cutoff: float) -> None:
        """Record a read, with the two parts of its :data:`.Patience`."""
        self._reads = self._reads + 1 if started < self._idle_at else 1
        self._idle_at = now + MAX_GAP_SECONDS
        factor = 1 if now < self._stalled_until else STALL_FACTOR
        if now - started > min(factor * patience, cutoff / 2):
            self._stalled_until = now + STALLED_SECONDS
