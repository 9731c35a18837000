"""Apply durations by request type, and the warning about slow entries."""

import logging
from collections.abc import Sequence
from typing import Final

from ..apply.applied_entry import AppliedEntry
from ..latencies import APPLY_BOUNDS_SECONDS, LatenciesByKind

log = logging.getLogger(__name__)

SLOW_APPLY_SECONDS: Final = 0.1


class ApplyTimes:
    """Histograms of apply durations. Entries that are applied together split the time evenly."""

    def __init__(self, slow_seconds: float) -> None:
        self._slow_seconds = slow_seconds
        self._seconds = 0.0
        """The time spent so far on a partly applied entry."""
        self.durations = LatenciesByKind(APPLY_BOUNDS_SECONDS)
        self.slow = 0

    def passed(self, applied: Sequence[AppliedEntry], seconds: float) -> None:
        """Record the time spent on one slice, and the entries that it finished."""
        self._seconds += seconds
        if not applied:
            return
        each_seconds, self._seconds = self._seconds / len(applied), 0.0
        for entry in applied:
            if entry.kind:
                self.durations.observe(entry.kind, entry.refused is None, each_seconds)
        if each_seconds > self._slow_seconds:
            self.slow += 1
            log.warning(
                "apply request took too long",
                extra={
                    "took": f"{each_seconds:.3f}s",
                    "expected-duration": f"{self._slow_seconds:g}s",
                    "requests": [entry.kind for entry in applied],
                },
            )
