"""The changes that the cluster really committed, taken from the members' stores."""

import zlib
from bisect import bisect_right
from dataclasses import dataclass, field, fields, is_dataclass, replace
from math import inf

from tests.support.consistency.conversion import to_stored
from tests.support.consistency.history import Timeline
from tests.support.consistency.model import Change, Stored, Txn

SMALL, LARGE = b"small/", b"large/"
_MAX_VALUE_BYTES = 40


def transform(value, function):
    """Apply a function to a request, an outcome or a change, and to everything in it."""
    if isinstance(value, tuple):
        value = tuple(transform(each, function) for each in value)
    elif isinstance(value, dict):
        value = {key: transform(each, function) for key, each in value.items()}
    elif is_dataclass(value):
        value = type(value)(*(transform(getattr(value, f.name), function) for f in fields(value)))
    return function(value)


def abridge(value):
    """Replace the large values in a request or an outcome with their start and a checksum."""

    def shorten(part):
        is_large = isinstance(part, bytes) and len(part) > _MAX_VALUE_BYTES
        return b"%s%x" % (part[:16], zlib.crc32(part)) if is_large else part

    return transform(value, shorten)


@dataclass
class Epoch:
    """The time between two snapshot restores."""

    start: float
    bump: int = 0
    end: float = inf
    commits: dict = field(default_factory=dict)
    """For each revision, its time and the new value of each key that it changed."""


class Ledger:
    """The commits of each epoch."""

    def __init__(self, namespace):
        self._namespace = namespace
        self.epochs = [Epoch(-inf)]

    def begin_epoch(self, now, bump):
        self.epochs[-1].end = now
        self.epochs.append(Epoch(now, bump))

    def add(self, now, revision, kvs):
        """Record a revision when the first member applies it."""
        commits = self.epochs[-1].commits
        if revision not in commits:
            keys = [kv.key.removeprefix(self._namespace) for kv in kvs]
            values = [abridge(to_stored(kv)) if kv.version else None for kv in kvs]
            commits[revision] = now, dict(zip(keys, values, strict=True))

    def was_restored(self, start=0, end=inf):
        return any(start <= epoch.start <= end for epoch in self.epochs)

    def histories(self, prefix):
        """Return the history of a prefix for each epoch that committed anything."""
        commits, histories = {}, []
        for epoch in self.epochs:
            if epoch.commits:
                first = min(epoch.commits) - epoch.bump
                commits = {r: each for r, each in commits.items() if r < first} | epoch.commits
                histories.append(History(epoch, commits, prefix))
        return histories


class History:
    """The commits under a prefix in one epoch, including those that its snapshot had.

    The consistency checkers expect consecutive revisions, but locks and markers create revisions
    too. A *position* counts only the revisions of this prefix.
    """

    def __init__(self, epoch, commits, prefix):
        self.epoch = epoch
        self.timeline = Timeline(1, [{}])
        self.revisions = [0]
        self._positions = {0: 0}
        for revision, (_, values) in sorted(commits.items()):
            if values := {key: each for key, each in values.items() if key.startswith(prefix)}:
                self.revisions.append(revision)
                self._positions[revision] = len(self.revisions)
                self._append(self.renumber(values))
        self.first = self.position(min(epoch.commits) - 1)

    def _append(self, values):
        state = self.timeline.states[-1]
        self.timeline.changes.append(tuple(Change(k, state.get(k), v) for k, v in values.items()))
        self.timeline.states.append({key: each for key, each in (state | values).items() if each})

    def position(self, revision):
        return bisect_right(self.revisions, revision)

    def renumber(self, value):
        """Replace the revisions in a value with positions, or with -1 if they never existed."""

        def convert(part):
            if isinstance(part, Stored):
                part = replace(part, created=self._positions.get(part.created, -1))
            if isinstance(part, Stored | Txn):
                part = replace(part, modified=self._positions.get(part.modified, -1))
            return part

        return transform(value, convert)
