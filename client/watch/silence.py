"""Detection of a watch that etcd's grpc-proxy has stopped serving. No I/O.

The proxy keeps its clients' streams open whatever happens to its upstream stream. A watch stays
silent forever after a response above ``--max-recv-bytes``, or after a snapshot restore. A quiet
range looks the same, so the client reads a *summary* of the range, which any lasting change alters.

Each step follows ``SILENCE_SECONDS`` without events:

1. The client compares the current summary with that at the watch's position, until they differ.
2. The change may have been on its way. If it still has not arrived, the watch is created again.
3. The watch ends.
"""

from collections import OrderedDict
from dataclasses import dataclass
from enum import Enum, auto
from math import inf
from typing import Final

from .reads import RangeSummary, Summaries, SummarizeRange
from .watcher import Watcher, WatcherState

SILENCE_SECONDS: Final = 10.0
REST_FACTOR: Final = 9
"""The delay after a read, as a multiple of its duration. Each read scans its range."""


class Step(Enum):
    """The next step for a watch that stays silent."""

    READ = auto()
    RECREATE = auto()
    END = auto()


@dataclass(slots=True)
class _Silence:
    since_revision: int
    """The watch has received everything up to this revision, and no event after it."""
    baseline: RangeSummary | None = None
    step: Step = Step.READ


class SilenceChecks:
    """The proxied watches of a stream, with at most one read in flight."""

    def __init__(self) -> None:
        self._silences: dict[Watcher, _Silence] = {}
        self._due: OrderedDict[Watcher, float] = OrderedDict()
        """The time of each live watch's next step, earliest first."""
        self._reading: tuple[Watcher, _Silence] | None = None
        self._rest_until = -inf

    @property
    def due_at(self) -> float:
        """The time of the next step. Infinite while a read is in flight."""
        return max(next(iter(self._due.values()), inf), self._rest_until)

    def heard(self, watcher: Watcher, revision: int, now: float) -> None:
        """Record a watch's creation after a revision, or its events up to that revision."""
        if watcher.request.filters:  # it may ignore any change
            return
        silence = self._silences.get(watcher)
        if silence is None or revision > silence.since_revision:
            self._silences[watcher] = _Silence(revision)
        self._postpone(watcher, now)

    def discard(self, watcher: Watcher) -> None:
        """Forget a watch that has ended, or that a member now serves directly."""
        self._silences.pop(watcher, None)
        self._due.pop(watcher, None)

    def next_step(self, now: float) -> SummarizeRange | tuple[Step, Watcher] | None:
        """Return a read to start, a watch to create again or to end, or None if nothing is due."""
        while self.due_at <= now:
            watcher, _ = self._due.popitem(last=False)
            if watcher.state is not WatcherState.LIVE:
                continue
            silence, keys = self._silences[watcher], watcher.request
            if (step := silence.step) is not Step.READ:
                silence.step = Step.END
                return step, watcher
            self._reading, self._rest_until = (watcher, silence), inf
            revision = 0 if silence.baseline else silence.since_revision
            is_past = revision <= watcher.known_revision
            private = watcher.private
            end = private.end if private and private.surplus_from is None else keys.range_end
            return SummarizeRange(keys.key, end, revision if is_past else 0)
        return None

    def finish_read(self, summaries: Summaries, now: float) -> Watcher | None:
        """Compare the summaries. Return the watch, unless it has ended or received events."""
        assert self._reading is not None
        (watcher, silence), self._reading = self._reading, None
        self._rest_until = now + REST_FACTOR * summaries.scan_seconds
        if self._silences.get(watcher) is not silence:
            return None
        self._postpone(watcher, now)
        silence.baseline = silence.baseline or summaries.earlier
        current = summaries.current
        if current is not None and current.header.revision >= silence.since_revision:
            # A compaction may have removed the earlier state
            silence.baseline = silence.baseline or current
            oldest, newest = watcher.replay.last_put_revision, silence.since_revision
            if current != silence.baseline or not oldest <= current.mod_revision <= newest:
                silence.step = Step.RECREATE
        return watcher

    def _postpone(self, watcher: Watcher, now: float) -> None:
        self._due[watcher] = now + SILENCE_SECONDS
        self._due.move_to_end(watcher)
