"""The checker of histories accepts valid histories and detects each kind of error."""

import random
from collections.abc import Callable
from dataclasses import replace
from math import inf
from typing import Any

import pytest

from tests.support.consistency.history import (
    CompactedHistory,
    Operation,
    Violation,
    WatchedRevision,
    explain,
)
from tests.support.consistency.model import (
    Delete,
    Get,
    Put,
    Read,
    Request,
    State,
    Stored,
    Txn,
    apply,
)
from tests.support.consistency.watching import check_watch
from tests.support.steps import count_steps

KEYS = [b"a", b"b", b"c"]


def request_of(rng: random.Random, state: State, number: int) -> Request:
    key, value = rng.choice(KEYS), b"%d" % number
    modified = state[key].modified if key in state and rng.random() < 0.7 else 0
    return rng.choice(
        [
            Put(key, value),
            Put(key, value),
            Delete(key),
            Txn(key, modified, (Put(key, value), Get(b"a")), (Get(key),)),
            Txn(key, modified, (Delete(key), Put(b"c", value))),
            Read(),
        ]
    )


def make_history(
    seed: int, count: int = 300, lost: float = 0.05
) -> tuple[list[Operation], list[WatchedRevision]]:
    """Return the history of a correct store with several clients, which miss some answers."""
    rng = random.Random(seed)
    state: State = {}
    revision, history, seen = 1, [], []
    for number in range(count):
        request = request_of(rng, state, number)
        state, outcome, changes = apply(request, state, revision + 1)
        if changes:
            revision += 1
            seen.append(WatchedRevision(revision, changes))
        called = number - rng.uniform(0, 5)
        returned = number + rng.uniform(0.1, 5)
        operation = Operation(f"c{number % 5}", request, called, returned, revision, outcome)
        if rng.random() < lost:
            operation = replace(operation, returned=inf, revision=0, outcome=None)
        history.append(operation)
        if rng.random() < lost:  # a request that never arrived
            history.append(Operation("lost", request_of(rng, state, -number - 1), called))
    rng.shuffle(history)
    return history, seen


@pytest.mark.parametrize("seed", range(30))
def test_valid_histories_are_accepted(seed: int) -> None:
    history, seen = make_history(seed)
    timeline = explain(history, {}, 1, seen)
    check_watch("watch", seen, timeline, 2)


@pytest.mark.parametrize("seed", range(5))
def test_a_long_history_is_checked_quickly(seed: int) -> None:
    history, _ = make_history(seed, count=5000, lost=0.01)
    # About 90 lines per operation in a short history. A quadratic search would need thousands.
    assert count_steps(lambda: explain(history, {}, 1)) < 200 * len(history)


def stored(value: bytes, created: int, modified: int, version: int) -> Stored:
    return Stored(value, created, modified, version)


ONE = stored(b"1", 2, 2, 1)
TWO = stored(b"2", 2, 3, 2)
INVALID_HISTORIES: dict[str, list[Operation]] = {
    "a stale read": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("r", Read(), 2, 3, 1, {}),
    ],
    "a read of another time than it says": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("r", Read(), 2, 3, 2, {}),
    ],
    "a lost write": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("w", Put(b"a", b"2"), 2, 3, 3, None),
    ],
    "a write that was applied twice": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("r", Read(), 2, 3, 3, {b"a": stored(b"1", 2, 3, 2)}),
    ],
    "an unknown write that was applied twice": [
        Operation("w", Put(b"a", b"1"), 0),
        Operation("r", Read(), 2, 3, 3, {b"a": stored(b"1", 2, 3, 2)}),
    ],
    "an unknown write seen before it was made": [
        Operation("r", Read(), 0, 1, 2, {b"a": ONE}),
        Operation("w", Put(b"a", b"1"), 2),
    ],
    "two writes of one revision": [
        Operation("v", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("w", Put(b"b", b"1"), 0, 1, 2, None),
    ],
    "writes in another order than they were made in": [
        Operation("v", Put(b"a", b"2"), 0, 1, 3, ONE),
        Operation("w", Put(b"a", b"1"), 2, 3, 2, None),
    ],
    "a value that was never written": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("r", Read(), 2, 3, 2, {b"a": stored(b"?", 2, 2, 1)}),
    ],
    "a transaction that compared with the past": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("t", Txn(b"a", 0, (Put(b"a", b"2"),)), 2, 3, 3, (True, (None,))),
    ],
    "half a transaction": [
        Operation(
            "t", Txn(b"a", 0, (Put(b"a", b"1"), Put(b"b", b"1"))), 0, 1, 2, (True, (None,) * 2)
        ),
        Operation("r", Read(), 2, 3, 2, {b"a": ONE}),
    ],
    "a past that changed": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("w", Put(b"a", b"2"), 2, 3, 3, ONE),
        Operation("r", Read(at=2, serializable=True), 4, 5, 3, {b"a": TWO}),
    ],
    "a stale member that shows what never was": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("w", Put(b"a", b"2"), 2, 3, 3, ONE),
        Operation("r", Read(serializable=True), 4, 5, 2, {b"a": TWO}),
    ],
    "a delete of what was deleted": [
        Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
        Operation("d", Delete(b"a"), 2, 3, 3, ONE),
        Operation("e", Delete(b"a"), 4, 5, 4, ONE),
    ],
    "a time before the start": [Operation("r", Read(serializable=True), 0, 1, 0 + 1, {b"a": ONE})],
}


@pytest.mark.parametrize("case", INVALID_HISTORIES)
def test_an_invalid_history_is_detected(case: str) -> None:
    with pytest.raises(Violation):
        explain(INVALID_HISTORIES[case], {}, 1)


def test_a_serializable_read_may_be_stale() -> None:
    explain(
        [
            Operation("w", Put(b"a", b"1"), 0, 1, 2, None),
            Operation("r", Read(serializable=True), 2, 3, 1, {}),
        ],
        {},
        1,
    )


INVALID_WATCHES: dict[str, Callable[[list[WatchedRevision]], list[Any]]] = {
    "a compaction that explains nothing": lambda seen: [
        *seen[:5],
        CompactedHistory(4),
        *seen[5:],
    ],
    "more left out than was compacted": lambda seen: [
        *seen[:5],
        CompactedHistory(9),
        *seen[12:],
    ],
    "a gap": lambda seen: seen[:10] + seen[11:],
    "a repetition": lambda seen: [*seen[:10], seen[9], *seen[10:]],
    "two in the wrong order": lambda seen: [
        *seen[:10],
        seen[11],
        seen[10],
        *seen[12:],
    ],
    "a late start": lambda seen: seen[1:],
    "a change left out": lambda seen: [
        WatchedRevision(each.revision, each.changes[1:]) if len(each.changes) > 1 else each
        for each in seen
    ],
    "a change made up": lambda seen: [
        WatchedRevision(seen[0].revision, seen[1].changes),
        *seen[1:],
    ],
    "a revision in two pieces": lambda seen: [
        piece
        for each in seen
        for piece in (
            [
                WatchedRevision(each.revision, each.changes[:1]),
                WatchedRevision(each.revision, each.changes[1:]),
            ]
            if len(each.changes) > 1
            else [each]
        )
    ],
}


def test_compacted_revisions_may_be_missing_if_reported() -> None:
    history, seen = make_history(seed=1)
    timeline = explain(history, {}, 1, seen)
    kept = next(number for number, each in enumerate(seen) if each.revision == 12)
    check_watch("watch", [*seen[:5], CompactedHistory(12), *seen[kept:]], timeline, 2)


@pytest.mark.parametrize("case", INVALID_WATCHES)
def test_an_invalid_watch_is_detected(case: str) -> None:
    history, seen = make_history(seed=1)
    timeline = explain(history, {}, 1, seen)
    assert any(len(each.changes) > 1 for each in seen)
    with pytest.raises(Violation):
        check_watch("watch", INVALID_WATCHES[case](seen), timeline, 2)
