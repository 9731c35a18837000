"""The part of its history that a watch requests again, to verify it on a new stream. No I/O.

A restored cluster reuses revision numbers. Once it has passed a watch's position again, its
revision looks normal (history.py), and a watch that resumed at its position would skip the new
changes before it. A watch therefore resumes at its last event, and expects to receive that event
again, followed by nothing up to its position. Anything else proves that the history has diverged.
A lagging member cannot cause a mismatch, because it has a prefix of the same history.

A replay is never required. It skips revisions that have been compacted or are too far back. It
also misses a restore if the last event recurred identically while earlier ones differ, if only a
last revision of over ``MAX_REPLAY_EVENTS`` differs, or through etcd's grpc-proxy if the user may
read only the watched key.

Through etcd's grpc-proxy, a replay needs a private range (private_range.py). After a start at a
compacted revision, other watches of the range would join the dead upstream watch.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from ...protos.mvccpb import Event

MAX_REPLAY_REVISIONS: Final = 10_000
"""The server scans every replayed revision. A cluster that has lost more than this is unlikely to
catch up before its clients reconnect, so its lower revision reveals the restore."""
MAX_REPLAY_EVENTS: Final = 128
"""A revision with more events, such as the deletion of a large range, is not requested again."""


@dataclass(eq=False, slots=True)
class Replay:
    """The recent history of one watch, and its comparison with what the server sends again."""

    start: int = 0
    """The start revision of the latest create request."""
    is_pending: bool = False
    """Whether the history before the position has yet to be verified on this stream."""
    awaits_last: bool = False
    """Whether the server has yet to send the last event again."""
    _quiet_from: int = 0
    """The watch had no events from this revision up to its position."""
    _last_from: int = 0
    """The start revision that replays the last event, or 0 if there is none to replay."""
    _last_fingerprint: int = 0
    _oldest: int = 1
    """The oldest revision that is not known to be compacted."""

    @property
    def last_put_revision(self) -> int:
        """The revision of the watch's last event if that is known to be a put, or else 0."""
        return self._last_from if self._last_from == self._quiet_from - 1 else 0

    @property
    def quiet_after(self) -> int:
        """The revision after which a pending replay verifies that the watch had no event."""
        return max(self.start, self._quiet_from) - 1

    def started_at(self, revision: int) -> None:
        """Record the first revision that the watch covers."""
        self._quiet_from = revision

    def record(self, events: Sequence[Event]) -> None:
        """Record the events of the watch's latest revision."""
        last = events[-1]
        revision = last.kv.mod_revision
        self._quiet_from = revision + 1
        self._last_fingerprint = _fingerprint(last)
        if len(events) > MAX_REPLAY_EVENTS:
            self._last_from = 0
        elif last.type == Event.DELETE:
            # Some releases drop a deletion at the compaction revision (etcd issue 18089). Starting
            # one revision earlier makes the server report that compaction.
            self._last_from = revision - 1
        else:
            self._last_from = revision

    def begin(self, position: int, *, starts_early: bool) -> int:
        """Return the start revision of the next create request.

        ``starts_early`` asks for a start before the position even if there is nothing to verify.
        """
        oldest = max(self._oldest, position - MAX_REPLAY_REVISIONS)
        self.awaits_last = self.is_pending and self._last_from >= oldest
        start = position
        if self.awaits_last:
            start = self._last_from
        elif self.is_pending:
            start = self._quiet_from
        if starts_early:
            start = min(start, position - 1)
        self.start = min(position, max(start, oldest))
        self.is_pending = self.is_pending and self.start < position
        return self.start

    def skip_compacted(self, compact_revision: int, position: int) -> bool:
        """Shorten the replay after a compaction. Return False if the watch itself is affected."""
        oldest = max(compact_revision, self.start + 1)  # kine rejects the compacted revision too
        if not (0 < self.start <= compact_revision and oldest <= position):
            return False
        self._oldest = oldest
        return True

    def matches_events(self, events: Sequence[Event], position: int, *, complete: bool) -> bool:
        """Return whether a response agrees with what the watch has seen before its position."""
        for event in events:
            revision = event.kv.mod_revision
            if revision >= self._quiet_from:
                self.is_pending = False
                return revision >= position and not self.awaits_last
            if revision == self._quiet_from - 1 and _fingerprint(event) == self._last_fingerprint:
                self.awaits_last = False
        if not (complete and events):
            return True
        return self.matches_progress(events[-1].kv.mod_revision, position)

    def matches_progress(self, revision: int, position: int) -> bool:
        """Return whether the server may have sent every event up to ``revision`` by now."""
        if revision >= position - 1:
            self.is_pending = False
        return not (self.awaits_last and revision >= self._quiet_from - 1)


def _fingerprint(event: Event) -> int:
    """Identify an event without referencing it, which would keep its whole response in memory."""
    kv = event.kv
    return hash((kv.key, kv.value, kv.version))
