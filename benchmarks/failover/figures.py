"""Figures of a recording around a fault: latencies, who answered, audits of writes and events."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise

from benchmarks.failover.record import PUT, Recording, WatchEvent
from etcd_pinwheel.loadgen.stats import Call, percentile_ms

BEFORE, DOWN, AFTER = "before", "during", "after"
PHASES = (BEFORE, DOWN, AFTER)


@dataclass(frozen=True, slots=True)
class Span:
    """When a fault began and ended, in seconds since the load began."""

    struck: float
    undone: float

    def phase(self, call: Call) -> str:
        """Return the phase in which a call was due."""
        if call.due < self.struck:
            return BEFORE
        return DOWN if call.due < self.undone else AFTER


@dataclass(frozen=True, slots=True)
class Latency:
    """Latencies of the calls that succeeded; None if there were none."""

    p50_ms: float | None
    p99_ms: float | None
    max_ms: float | None


@dataclass(frozen=True, slots=True)
class Audit:
    """What callers were told about writes, compared with the store."""

    acknowledged: int
    lost: int
    """Acknowledged, but not in the store."""
    twice: int
    """Applied more than once."""
    unacknowledged_applied: int
    """Failed with an unknown outcome, and applied. That is allowed."""
    stale_reads: int
    """Reads that missed a write acknowledged before they began."""


@dataclass(frozen=True, slots=True)
class EventAudit:
    """The events of a watch, compared with the store."""

    seen: int
    lost: int
    """In the store, but never delivered."""
    twice: int
    reordered: int
    """Delivered after an event of a later revision."""

    @property
    def wrong(self) -> int:
        return self.lost + self.twice + self.reordered


def latencies(calls: Sequence[Call], span: Span) -> dict[str, Latency]:
    """Return the latencies before, during and after a fault."""
    done = [call for call in calls if not call.error]
    return {
        phase: latency([call.seconds for call in done if span.phase(call) == phase])
        for phase in PHASES
    }


def latency(seconds: Sequence[float]) -> Latency:
    most = max(seconds) * 1000 if seconds else None
    return Latency(percentile_ms(seconds, 50), percentile_ms(seconds, 99), most)


def audit(recording: Recording) -> Audit:
    """Compare what callers were told with what is in the store."""
    puts = [call for call in recording.calls if call.kind == PUT]
    acknowledged = {call.number for call in puts if not call.error}
    stored = recording.stored
    return Audit(
        acknowledged=len(acknowledged),
        lost=len(acknowledged - stored.keys()),
        twice=sum(each.version > 1 for each in stored.values()) if puts else 0,
        unacknowledged_applied=len(stored.keys() - acknowledged) if puts else 0,
        stale_reads=recording.stale_reads,
    )


def audit_events(recording: Recording) -> EventAudit:
    """Compare the events of a watch with what is in the store."""
    events: Sequence[WatchEvent] = recording.watched
    delivered = Counter((event.number, event.revision) for event in events)
    numbers = {event.number for event in events}
    return EventAudit(
        seen=len(events),
        lost=len(recording.stored.keys() - numbers),
        twice=sum(count - 1 for count in delivered.values()),
        reordered=sum(later.revision < earlier.revision for earlier, later in pairwise(events)),
    )


def answered_by(calls: Iterable[Call], span: Span) -> dict[str, Counter[str]]:
    """Count the calls that each member answered, by phase."""
    counts: dict[str, Counter[str]] = {phase: Counter() for phase in PHASES}
    for call in calls:
        if not call.error:
            counts[span.phase(call)][call.member] += 1
    return counts
