"""The audit that compares a client's acknowledged writes and events with the store."""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import pairwise

from .recording import PUT, Recording, sender


@dataclass(frozen=True, slots=True)
class WriteAudit:
    """The audit of a client's puts and gets."""

    acknowledged: int
    lost: int
    """Acknowledged, but not in the store."""
    twice: int
    """Applied more than once."""
    unacknowledged_applied: int
    """Failed with an unknown outcome, but applied. That is allowed."""
    stale_reads: int


@dataclass(frozen=True, slots=True)
class EventAudit:
    """The audit of a client's watch."""

    seen: int = 0
    lost: int = 0
    """In the store, but never delivered."""
    twice: int = 0
    reordered: int = 0
    """Delivered after an event with a later revision."""

    @property
    def wrong(self) -> int:
        return self.lost + self.twice + self.reordered


def audit_writes(recording: Recording) -> WriteAudit:
    puts = [call for call in recording.calls if call.kind == PUT]
    acknowledged = {call.number for call in puts if not call.error}
    stored = recording.stored if puts else {}  # a watch-only client records another's keys
    return WriteAudit(
        acknowledged=len(acknowledged),
        lost=len(acknowledged - stored.keys()),
        twice=sum(each.version > 1 for each in stored.values()),
        unacknowledged_applied=len(stored.keys() - acknowledged),
        stale_reads=recording.stale_reads,
    )


def audit_events(recording: Recording) -> EventAudit:
    events = recording.watched
    if events is None:
        return EventAudit()
    delivered = Counter((event.number, event.revision) for event in events)
    revisions = defaultdict[int, list[int]](list)  # each client watches its own puts
    for event in events:
        revisions[sender(PUT, event.number, recording.clients)].append(event.revision)

    def is_overdue(number: int) -> bool:
        # A fleet closes without catching up, so only an event that was skipped is lost.
        seen = revisions[sender(PUT, number, recording.clients)]
        return not recording.fleet or recording.stored[number].revision < max(seen, default=0)

    return EventAudit(
        seen=len(events),
        lost=sum(map(is_overdue, recording.stored.keys() - {event.number for event in events})),
        twice=sum(count - 1 for count in delivered.values()),
        reordered=sum(new < old for seen in revisions.values() for old, new in pairwise(seen)),
    )


def violations(recording: Recording) -> dict[str, int]:
    """Count the broken guarantees by kind. A failed request is not one."""
    writes, events = audit_writes(recording), audit_events(recording)
    counts = {
        "lost writes": writes.lost,
        "duplicated writes": writes.twice,
        "stale reads": writes.stale_reads,
        "lost watch events": events.lost,
        "duplicated watch events": events.twice,
        "reordered watch events": events.reordered,
    }
    return {kind: count for kind, count in counts.items() if count}
