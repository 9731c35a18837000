"""How far a copy in another cluster is behind. No I/O."""

from __future__ import annotations

import math
from datetime import datetime
from typing import NamedTuple


class MirrorLag(NamedTuple):
    """How far a mirror is behind its source."""

    revisions: int
    """How many revisions of the source it has not applied."""
    seconds: float
    """At most so old is the state that the destination shows. A mirror that keeps up asks every
    second; ``math.inf``: the first copy is not complete."""


class Question(NamedTuple):
    """The source's revision at some moment."""

    time: float
    """In seconds since the epoch."""
    revision: int


class LagMeter:
    """Compares what the source had at some moments with what was applied since.

    Every second, the source's revision is read, and then the watch is asked how far it is. Its
    answer comes after all earlier events, so when it is read, they have been applied.
    """

    def __init__(self) -> None:
        self.reached = 0
        """Everything up to this revision of the source was applied."""
        self.synced_at = -math.inf
        """The destination has everything that the source had at this time."""
        self._last: Question | None = None
        self._before: Question | None = None
        """The question before the last one: if it is not covered by now, the mirror is behind."""
        self._covered = 0
        """As ``reached``, but including the answers of old members."""

    def ask(self, question: Question) -> None:
        """Record that the source had reached a revision, and that the watch is asked next."""
        self._before, self._last = self._last, question

    def applied(self, revision: int) -> None:
        """Record that a revision was applied, and all before it."""
        self.reached = max(self.reached, revision)
        self._cover(self.reached)

    def complete(self, revision: int, synced_at: datetime | None) -> None:
        """Record what the destination shows when the mirror begins there, or goes on.

        That is less than before if the destination was restored from a backup.
        """
        self.reached = self._covered = revision
        if synced_at is not None:
            self.synced_at = synced_at.timestamp()
        self._cover(revision)

    def answered(self, revision: int) -> None:
        """Record the watch's answer: everything up to this revision was delivered, and applied.

        etcd before 3.4.25 and 3.5.8 does not tell the revision, and its answer can overtake events
        by some milliseconds. So it counts for the question before.
        """
        tells_nothing = revision <= self.reached
        self.applied(revision)
        if tells_nothing and self._before is not None:
            self._cover(self._before.revision)

    def forget_questions(self) -> None:
        """Forget what was asked: the watch was interrupted, and has to catch up."""
        self._last = self._before = None

    def lag(self, now: float) -> MirrorLag:
        """Return how far the copy is behind, at a time in seconds since the epoch."""
        newest = self._before or self._last
        revisions = 0 if newest is None else max(0, newest.revision - self._covered)
        return MirrorLag(revisions, max(0.0, now - self.synced_at))

    def _cover(self, revision: int) -> None:
        self._covered = max(self._covered, revision)
        for question in (self._before, self._last):
            if question is not None and question.revision <= self._covered:
                self.synced_at = max(self.synced_at, question.time)
