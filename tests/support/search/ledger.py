"""The changes that the cluster really committed, taken from the members' stores."""

import zlib
from bisect import bisect_right
from dataclasses import dataclass, field, fields, is_dataclass, replace
from math import inf
from typing import NamedTuple

from tests.support.consistency.conversion import to_stored
from tests.support.consistency.history import Timeline
from tests.support.consistency.model import Change, Stored, Txn

SMALL, LARGE = b"small/", b"large/"
KEYS = [SMALL + b"%d" % number for number in range(4)]
RECIPE_KEYS = b"recipes/"
_MARKERS = b"__etcd_pinwheel/"
_MAX_VALUE_BYTES = 1000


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
        self.escaped_keys = []
        """The keys that were written outside of the namespace."""
        self.expiries = {}
        """When a leader first found each lease expired. Any other lease ends by a revocation."""
        self._states = {}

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
            allowed = self._namespace, _MARKERS
            self.escaped_keys += [kv.key for kv in kvs if not kv.key.startswith(allowed)]

    def was_restored(self, start=0, end=inf):
        return any(start <= epoch.start <= end for epoch in self.epochs)

    def histories(self, prefix):
        """Return the history of a prefix for each epoch that committed anything."""
        return [History(epoch, commits, prefix) for epoch, commits in self._with_snapshots()]

    def epoch_at(self, seconds):
        return next(epoch for epoch in self.epochs if seconds < epoch.end)

    def states(self, seconds, prefix, namespace=b""):
        """Return the states of a prefix in the epoch of a moment. The run must have ended."""
        epoch = self.epoch_at(seconds)
        if (key := (epoch.start, prefix, namespace)) not in self._states:
            commits = next(commits for each, commits in self._with_snapshots() if each is epoch)
            self._states[key] = States(commits, prefix, namespace)
        return self._states[key]

    def _with_snapshots(self):
        """Yield each epoch that committed anything, with its own and its snapshot's commits."""
        commits = {}
        for epoch in self.epochs:
            if epoch.commits:
                first = min(epoch.commits) - epoch.bump
                commits = {r: each for r, each in commits.items() if r < first} | epoch.commits
                yield epoch, commits


class State(NamedTuple):
    """The keys under a prefix after a commit."""

    revision: int
    seconds: float
    values: dict


class States:
    """The successive states of a prefix, with keys that are relative to a namespace."""

    def __init__(self, commits, prefix, namespace):
        self._states = [State(0, -inf, {})]
        for revision, (seconds, values) in sorted(commits.items()):
            if keys := [key for key in values if key.startswith(namespace + prefix)]:
                merged = self.last.values | {k.removeprefix(namespace): values[k] for k in keys}
                existing = {key: each for key, each in merged.items() if each}
                self._states.append(State(revision, seconds, existing))

    @property
    def last(self):
        return self._states[-1]

    def at_revision(self, revision):
        return self._states[bisect_right(self._states, revision, key=lambda s: s.revision) - 1]

    def at_time(self, seconds):
        return self.between(seconds, seconds)[0]

    def between(self, start=-inf, end=inf):
        """Return the states that were current at some time in an interval."""
        first, last = (bisect_right(self._states, t, key=lambda s: s.seconds) for t in (start, end))
        return self._states[first - 1 : last]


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
