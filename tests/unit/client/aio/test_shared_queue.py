"""Shared locks and semaphores, step by step on a fake store."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.client.recipes.lock_queue import LockQueue
from tests.support.client.candidates import Candidate, settle
from tests.support.client.fake_store import Store

SHARED, ALONE = LockQueue(b"job/", is_shared=True), LockQueue(b"job/")
PAIR = LockQueue(b"job/", limit=2)


def queue_of(store: Store, queues: list[LockQueue]) -> list[Candidate]:
    return [
        Candidate(store, 1 + number, own_lease=True, queue=queue)
        for number, queue in enumerate(queues)
    ]


def holders(candidates: list[Candidate]) -> list[Candidate]:
    """Return the current holders, and check that none of them conflict."""
    held = [each for each in candidates if each.is_leading]
    queues = [each.queue for each in held]
    assert len(held) <= 1 or all(queue.is_shared for queue in queues) or queues == [PAIR, PAIR]
    return held


@given(
    st.lists(st.sampled_from([SHARED, ALONE]), min_size=2, max_size=6)
    | st.lists(st.just(PAIR), min_size=2, max_size=6),
    st.lists(
        st.tuples(
            st.sampled_from(["start", "advance", "advance", "deliver", "release", "expire"]),
            st.integers(0, 5),
        ),
        max_size=60,
    ),
)
def test_holders_never_conflict(queues: list[LockQueue], steps: list[tuple[str, int]]) -> None:
    store = Store()
    candidates = queue_of(store, queues)
    for verb, number in steps:
        candidate = candidates[number % len(candidates)]
        getattr(candidate, verb)()
        holders(candidates)
    while True:
        settle(candidates)
        if not (held := holders(candidates)):
            break
        held[0].release()
    for candidate in candidates:
        assert not candidate.busy, f"{candidate} waits forever"


@pytest.mark.parametrize(
    ("queues", "expected"),
    [
        ([SHARED, SHARED, ALONE, SHARED], [1, 2]),
        ([ALONE, SHARED, SHARED], [1]),
        ([PAIR, PAIR, PAIR], [1, 2]),
    ],
)
def test_admission_order(queues: list[LockQueue], expected: list[int]) -> None:
    """In order of arrival: a reader that comes after a waiting writer waits, too."""
    store = Store()
    candidates = queue_of(store, queues)
    for candidate in candidates:
        candidate.start()
        settle(candidates)
    assert [each.lease_id for each in holders(candidates)] == expected
    for candidate in holders(candidates):
        candidate.release()
    settle(candidates)
    assert len(holders(candidates)) == (2 if queues[-2:] == [SHARED, SHARED] else 1)
