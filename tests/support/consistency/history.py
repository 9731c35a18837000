"""A strict serializability checker for client histories.

Every etcd response has the store's revision, so the order of successful operations is known: by
revision, with a write before the reads that saw it. Two properties remain to be checked:

- Every revision has one write, and replaying the writes reproduces the responses.
- The order agrees with real time: an operation never precedes one that ended before it began.

Only writes with an unknown outcome need a search. For each revision that no known write explains,
the checker tries each of them, depth first.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf

from .model import Change, Delete, Outcome, Put, Read, Request, State, Txn, apply

MAX_STEPS = 1_000_000


class Violation(AssertionError):
    """The history is not strictly serializable. The message says where."""


class Undecided(Exception):
    """The search gave up, because too many concurrent writes have an unknown outcome."""


@dataclass(frozen=True, slots=True)
class WatchedRevision:
    """All changes of one revision, as received together by a watch of every key."""

    revision: int
    changes: tuple[Change, ...]


@dataclass(frozen=True, slots=True)
class CompactedHistory:
    """A watch was canceled because the history before a revision is compacted."""

    until: int


@dataclass(frozen=True, slots=True)
class Operation:
    """A client's request, with its start and end times and its response.

    If the outcome is unknown, there is no revision and no end time. The operation may then take
    effect at any time after the call, or never.
    """

    client: str
    request: Request
    called: float
    returned: float = inf
    revision: int = 0
    """The revision in the response header."""
    outcome: Outcome = None

    @property
    def is_known(self) -> bool:
        return self.revision > 0

    @property
    def wrote(self) -> bool:
        """Whether the response implies that the operation created a revision."""
        return self.is_known and _wrote(self.request, self.outcome)


def _wrote(request: object, outcome: object) -> bool:
    match request:
        case Put():
            return True
        case Read():
            return False
        case Txn(_, _, then, otherwise):
            assert isinstance(outcome, tuple)
            held, outcomes = outcome
            steps = zip(then if held else otherwise, outcomes, strict=True)
            return any(_wrote(step, each) for step, each in steps)
        case Delete():
            return outcome is not None
        case _:
            return False


@dataclass(slots=True)
class Timeline:
    """The order that explains a history: the state and the changes of each revision."""

    first: int
    states: list[State]
    changes: list[tuple[Change, ...]] = field(default_factory=lambda: [()])

    @property
    def last(self) -> int:
        return self.first + len(self.states) - 1

    def state(self, revision: int) -> State:
        return self.states[revision - self.first]

    def changed(self, revision: int) -> tuple[Change, ...]:
        return self.changes[revision - self.first]


def explain(
    operations: Sequence[Operation],
    start: State,
    start_revision: int,
    received: Iterable[WatchedRevision] = (),
) -> Timeline:
    """Find a serial order that explains the responses, or raise ``Violation`` or ``Undecided``.

    `start` is the state at `start_revision`, before the first operation. `received` is what watches
    of all keys saw. It shows which write with an unknown outcome created a revision.
    """
    check_real_time(operations)
    watched: dict[int, tuple[Change, ...]] = {}
    for seen in received:
        if not all(change.is_whole for change in seen.changes):
            continue
        changes = watched.setdefault(seen.revision, seen.changes)
        if changes != seen.changes:
            raise Violation(f"{seen.revision} was received as {changes}, and as {seen.changes}")
    return _Search(operations, start, start_revision, watched).run()


def check_real_time(operations: Sequence[Operation]) -> None:
    """Raise ``Violation`` if an operation saw an older revision than one that ended before it."""
    known = [each for each in operations if each.is_known]
    by_return = iter(sorted(known, key=lambda each: each.returned))
    ended = next(by_return, None)
    newest: Operation | None = None
    for operation in sorted(known, key=lambda each: each.called):
        while ended is not None and ended.returned < operation.called:
            if newest is None or ended.revision > newest.revision:
                newest = ended
            ended = next(by_return, None)
        if newest is None or _may_be_stale(operation):
            continue
        enough = newest.revision + (1 if operation.wrote else 0)
        if operation.revision < enough:
            raise Violation(
                f"{operation} is of revision {operation.revision}, but began after {newest} ended"
            )


def _may_be_stale(operation: Operation) -> bool:
    return isinstance(operation.request, Read) and operation.request.serializable


class _Search:
    """A depth-first search. Only the revisions of unknown writes have several candidates."""

    def __init__(
        self,
        operations: Sequence[Operation],
        start: State,
        first: int,
        watched: Mapping[int, tuple[Change, ...]],
    ) -> None:
        self._timeline = Timeline(first, [start])
        self._watched = watched
        self._writes: dict[int, Operation] = {}
        self._seen_at: dict[int, list[Operation]] = defaultdict(list)
        self._unknown = [
            each for each in operations if not each.is_known and not isinstance(each.request, Read)
        ]
        self._used: list[Operation | None] = []
        self._steps = 0
        self._deepest = (first, "nothing was tried")
        for operation in operations:
            if operation.wrote:
                other = self._writes.setdefault(operation.revision, operation)
                if other is not operation:
                    raise Violation(f"one revision, two writes: {other} and {operation}")
            elif operation.is_known:
                self._seen_at[operation.revision].append(operation)
        known = [each for each in operations if each.is_known]
        self._last = max((first, *(each.revision for each in known), *watched))
        too_old = [each for each in known if each.revision < first]
        if too_old:
            raise Violation(f"older than the start, {first}: {too_old[0]}")
        self._deadlines = _deadlines(known, first, self._last)

    def run(self) -> Timeline:
        self._check_answers(self._timeline.first, self._timeline.state(self._timeline.first))
        choices = [self._candidates(self._timeline.first + 1)]
        while choices and len(self._timeline.states) <= self._last - self._timeline.first:
            revision = self._timeline.last + 1
            if self._advance(choices[-1], revision):
                choices.append(self._candidates(revision + 1))
            else:
                choices.pop()
                self._undo()
        if not choices:
            revision, reason = self._deepest
            raise Violation(f"revision {revision} cannot be explained: {reason}")
        return self._timeline

    def _candidates(self, revision: int) -> Iterator[Operation]:
        known = self._writes.get(revision)
        if known is not None:
            return iter((known,))
        by_when = self._deadlines.get(revision, inf)
        used = {id(each) for each in self._used}
        return iter(
            [each for each in self._unknown if id(each) not in used and each.called <= by_when]
        )

    def _advance(self, candidates: Iterator[Operation], revision: int) -> bool:
        """Try the next candidates for `revision` until one fits."""
        for write in candidates:
            self._steps += 1
            if self._steps > MAX_STEPS:
                raise Undecided(f"gave up at revision {revision}; deepest: {self._deepest}")
            before = self._timeline.states[-1]
            state, outcome, changes = apply(write.request, before, revision)
            if not changes:
                self._note(revision, f"{write} changes nothing there")
                continue
            if write.is_known and outcome != write.outcome:
                self._note(revision, f"{write} should have been answered {outcome}")
                continue
            if self._watched.get(revision, changes) != changes:
                self._note(revision, f"{write}, but watched: {self._watched[revision]}")
                continue
            try:
                self._check_answers(revision, state)
            except Violation as violation:
                self._note(revision, str(violation))
                continue
            self._timeline.states.append(state)
            self._timeline.changes.append(changes)
            self._used.append(None if write.is_known else write)
            return True
        self._note(revision, "")
        return False

    def _undo(self) -> None:
        if self._used:
            self._used.pop()
            self._timeline.states.pop()
            self._timeline.changes.pop()

    def _check_answers(self, revision: int, state: State) -> None:
        for operation in self._seen_at.get(revision, ()):
            request = operation.request
            if isinstance(request, Read) and request.at:
                past = self._timeline.state(request.at) if request.at < revision else state
                expected: Outcome = past
            else:
                _, expected, changes = apply(request, state, revision + 1)
                if changes:
                    raise Violation(f"{operation} should have made a revision")
            if expected != operation.outcome:
                raise Violation(f"{operation} should have been answered {expected}")

    def _note(self, revision: int, reason: str) -> None:
        """Record why the search stopped at its last revision."""
        if revision > self._deepest[0] or (revision == self._deepest[0] and reason):
            self._deepest = revision, reason or "no write made it"


def _deadlines(known: Sequence[Operation], first: int, last: int) -> dict[int, float]:
    """Return the latest start time for each revision's write, which is when it was first seen."""
    deadlines: dict[int, float] = {}
    seen: dict[int, float] = defaultdict(lambda: inf)
    for operation in known:
        seen[operation.revision] = min(seen[operation.revision], operation.returned)
    earliest = inf
    for revision in range(last, first, -1):
        earliest = min(earliest, seen.get(revision, inf))
        deadlines[revision] = earliest
    return deadlines
