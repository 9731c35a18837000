"""Replication lag of a mirror (sans-I/O)."""

import math
from datetime import datetime
from typing import NamedTuple


class MirrorLag(NamedTuple):
    """How far a mirror is behind its source.

    Args:
        revisions: The number of source revisions not yet applied.
        seconds: An upper bound on the age of the destination's data, or ``math.inf`` until the
            initial copy is complete. A mirror that keeps up samples the source once per second.
    """

    revisions: int
    seconds: float


class Question(NamedTuple):
    """A sample of the source's revision."""

    time: float
    """Seconds since the epoch."""
    revision: int


class LagMeter:
    """Lag estimator that compares samples of the source's revision with the applied revision.

    Once per second, the mirror reads the source's revision and then requests watch progress. The
    notification follows all earlier events, so they have been applied by the time it is read.
    """

    def __init__(self) -> None:
        self.reached = 0
        """The source revision up to which everything has been applied."""
        self.synced_at = -math.inf
        """The destination has all changes that the source had at this time."""
        self._last: Question | None = None
        self._previous: Question | None = None
        """The previous sample. The mirror is behind if this one is not covered yet."""
        self._covered = 0
        """Like ``reached``, but also counting notifications from old etcd versions."""

    def ask(self, sample: Question) -> None:
        """Record a sample, just before requesting watch progress."""
        self._previous, self._last = self._last, sample

    def applied(self, revision: int) -> None:
        """Record that all revisions up to this one were applied."""
        self.reached = max(self.reached, revision)
        self._cover(self.reached)

    def complete(self, revision: int, synced_at: datetime | None) -> None:
        """Record the destination's state when the mirror starts or resumes.

        The revision goes backward if the destination was restored from a backup.
        """
        self.reached = self._covered = revision
        if synced_at is not None:
            self.synced_at = synced_at.timestamp()
        self._cover(revision)

    def answered(self, revision: int) -> None:
        """Record a progress notification: all events up to this revision were applied.

        Before etcd 3.4.25 and 3.5.8, the notification has no usable revision and can overtake
        events by a few milliseconds. It then counts only for the previous sample.
        """
        lacks_revision = revision <= self.reached
        self.applied(revision)
        if lacks_revision and self._previous is not None:
            self._cover(self._previous.revision)

    def forget_questions(self) -> None:
        """Discard the samples, because the watch was interrupted and has to catch up."""
        self._last = self._previous = None

    def lag(self, now: float) -> MirrorLag:
        """Return the lag at ``now``, in seconds since the epoch."""
        newest = self._previous or self._last
        revisions = 0 if newest is None else max(0, newest.revision - self._covered)
        return MirrorLag(revisions, max(0.0, now - self.synced_at))

    def _cover(self, revision: int) -> None:
        self._covered = max(self._covered, revision)
        for sample in (self._previous, self._last):
            if sample is not None and sample.revision <= self._covered:
                self.synced_at = max(self.synced_at, sample.time)
