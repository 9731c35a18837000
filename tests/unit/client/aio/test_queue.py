"""Under any interleaving, candidates lead one at a time in order of arrival."""

import asyncio
import math
from collections import Counter
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import (
    ClaimLost,
    ClientClosed,
    ConnectionLost,
    InvalidArgument,
    LossReason,
    WaitTimedOut,
)
from etcd_pinwheel.client.aio.lock import AsyncLeadership
from etcd_pinwheel.client.aio.recipe_core import AsyncRecipeCore
from etcd_pinwheel.protos.errors import Code
from tests.support.client.candidates import QUEUE, Candidate, on_one_lease, settle
from tests.support.client.fake_store import Store
from tests.support.client.store_streams import StoreStreams
from tests.support.virtual_time import fresh_loop, run_next_timer


def queue_of(
    store: Store, count: int, *, own_lease: bool = True, wait: float = math.inf
) -> list[Candidate]:
    """Make candidates with the leases 1, 2, ..."""
    return [Candidate(store, 1 + each, own_lease=own_lease, wait=wait) for each in range(count)]


def leader_of(store: Store) -> Candidate:
    """Make a candidate that leads, on a dedicated lease."""
    (candidate,) = queue_of(store, 1)
    candidate.start()
    settle([candidate])
    return candidate


def check(store: Store, candidates: list[Candidate]) -> None:
    led_by = [candidate.claim.key for candidate in candidates if candidate.is_leading]
    assert len(led_by) <= 1
    if led_by:
        oldest = min(store.keys.values(), key=lambda kv: kv.create_revision)
        assert led_by == [oldest.key]
    waited_for = Counter(
        watch.start
        for candidate in candidates
        for watch in candidate.watches_ahead
        if not candidate.over and candidate.key_name in store.keys
    )
    assert all(times == 1 for times in waited_for.values()), "each key is watched by one candidate"


VERBS = (
    *("start", "advance", "advance", "advance", "deliver", "lose a response"),
    *("cancel", "release", "expire", "expire unnoticed", "delete", "compact"),
)


@given(
    st.booleans(),
    st.lists(st.tuples(st.sampled_from(VERBS), st.integers(0, 3)), max_size=80),
)
def test_one_leads_at_a_time_and_each_gets_its_turn(
    own_leases: bool, program: list[tuple[str, int]]
) -> None:
    store = Store()
    candidates = queue_of(store, 4, own_lease=own_leases)
    for verb, number in program:
        candidate = candidates[number]
        match verb:
            case "lose a response":
                candidate.advance(answered=False)
            case "expire unnoticed":
                store.revoke(candidate.lease_id)
            case "delete":
                store.delete(candidate.key_name)
            case _:
                getattr(candidate, verb)()
        check(store, candidates)
    finish(store, candidates)


def finish(store: Store, candidates: list[Candidate]) -> None:
    """Let each remaining candidate lead and leave; then check that no key is left."""
    order = []
    while True:
        settle(candidates)
        check(store, candidates)
        led_by = [candidate for candidate in candidates if candidate.is_leading]
        if not led_by:
            break
        order.append(led_by[0].claim.fence)
        led_by[0].release()
    assert order == sorted(order), "in order of arrival"
    for candidate in candidates:
        candidate.release()
    settle(candidates)
    for candidate in candidates:
        assert not candidate.busy, f"{candidate} waits forever"
        assert not candidate.watches_ahead
        assert not candidate.own_watches or not candidate.over
        if candidate.claim._begun:
            assert candidate.key_name not in store.keys


def test_a_candidate_waits_only_for_its_predecessor() -> None:
    store = Store()
    candidates = queue_of(store, 5)
    for candidate in candidates:
        candidate.start()
        settle(candidates)
    assert [candidate.is_leading for candidate in candidates] == [True] + [False] * 4
    waited_for = [[watch.start for watch in each.watches_ahead] for each in candidates[1:]]
    assert waited_for == [[candidate.key_name] for candidate in candidates[:-1]]
    candidates[2].cancel()
    settle(candidates)
    assert isinstance(candidates[2].ended_by, asyncio.CancelledError)
    assert [watch.start for watch in candidates[3].watches_ahead] == [candidates[1].key_name]
    watched = [set(each.core.watches.created) - {each.key_name} for each in candidates]
    assert [len(keys) for keys in watched] == [0, 1, 1, 2, 1]


@pytest.mark.parametrize("own_lease", [True, False])
@pytest.mark.parametrize("steps", range(12))
def test_an_interrupt_at_any_step_leaves_no_key(steps: int, own_lease: bool) -> None:
    store = Store()
    store.put(b"job/ahead", b"")
    (candidate,) = queue_of(store, 1, own_lease=own_lease)
    candidate.start()
    for _ in range(steps):
        candidate.advance()
    candidate.cancel()
    settle([candidate])
    assert isinstance(candidate.ended_by, asyncio.CancelledError)
    assert list(store.keys) == [b"job/ahead"]
    assert candidate.core.watches.watches == {}
    assert (1 in store.gone) is (own_lease and steps > 0)


@pytest.mark.parametrize("own_lease", [True, False])
def test_a_request_without_a_response_is_retried(own_lease: bool) -> None:
    store = Store()
    (candidate,) = queue_of(store, 1, own_lease=own_lease)
    candidate.start()
    if own_lease:
        candidate.advance()  # granting its lease
    candidate.advance(answered=False)
    assert store.keys, "the write was applied"
    settle([candidate])
    assert candidate.is_leading
    candidate.release()
    candidate.advance(answered=False)
    settle([candidate])
    assert candidate.claim._key.is_gone
    assert (store.keys, store.revision) == ({}, 3)


@pytest.mark.parametrize("own_lease", [True, False])
def test_a_candidate_that_gets_no_response_leaves_the_queue(own_lease: bool) -> None:
    store = Store()
    (candidate,) = queue_of(store, 1, own_lease=own_lease)
    candidate.start()
    if own_lease:
        candidate.advance()  # granting its lease
    while not candidate.over:
        candidate.advance(answered=candidate.is_leaving)
    assert isinstance(candidate.ended_by, ConnectionLost)
    assert store.keys == {}


def test_an_outage_does_not_change_the_position_in_the_queue() -> None:
    store = Store()
    store.put(b"job/ahead", b"")
    (candidate,) = queue_of(store, 1)
    candidate.start()
    candidate.advance()
    candidate.advance()
    outage = ConnectionLost("...", code=Code.UNAVAILABLE)
    for _ in range(5):
        candidate.fail(outage)
        assert candidate.busy
        candidate.advance()
    settle([candidate])
    for _ in range(5):  # the watched revision was compacted in the meantime
        (watch,) = candidate.watches_ahead
        candidate.core.watches.end(watch, compacted=store.revision)
        candidate.loop.run_for(0)
        assert candidate.request, "it rereads the queue"
        candidate.fail(outage)
        assert run_next_timer(candidate.loop)
        settle([candidate])
    store.delete(b"job/ahead")
    settle([candidate])
    assert candidate.is_leading


@pytest.mark.parametrize("how", ["lease", "key"])
def test_a_candidate_whose_key_is_lost_stops_waiting(how: str) -> None:
    """In clientv3 it waits forever (etcd issue 19597)."""
    store = Store()
    store.put(b"job/ahead", b"")
    (candidate,) = queue_of(store, 1)
    candidate.start()
    settle([candidate])
    assert candidate.watches_ahead
    if how == "lease":
        candidate.expire()
    else:
        store.delete(candidate.key_name)
        candidate.deliver()
    settle([candidate])
    assert isinstance(candidate.ended_by, ClaimLost)
    assert candidate.ended_by.reason == ("expired" if how == "lease" else "deleted")


def test_a_candidate_waits_only_until_its_timeout() -> None:
    store = Store()
    store.put(b"job/ahead", b"")
    (candidate,) = queue_of(store, 1, wait=3.0)
    candidate.start()
    settle([candidate])
    candidate.loop.run_for(2.9)
    assert candidate.busy
    candidate.loop.run_for(0.1)
    settle([candidate])
    assert isinstance(candidate.ended_by, WaitTimedOut)
    assert "could not acquire" in str(candidate.ended_by)
    assert list(store.keys) == [b"job/ahead"]


def test_a_lease_has_one_claim_in_a_queue() -> None:
    store = Store()
    one, other, third = on_one_lease(store, 3)
    one.start()
    other.start()
    assert isinstance(other.ended_by, InvalidArgument), "while the first one joins the queue"
    settle([one])
    third.start()
    assert isinstance(third.ended_by, InvalidArgument), "while the first one holds the lock"
    assert one.is_leading, "the others did not delete its key"


@pytest.mark.parametrize("how", ["release", "interrupt", "delete"])
def test_a_lease_can_be_used_again_after_its_claim_has_ended(how: str) -> None:
    store = Store()
    one, other = on_one_lease(store, 2)
    one.start()
    if how == "interrupt":
        one.cancel()
    settle([one])
    if how == "release":
        one.release()
        settle([one])
    elif how == "delete":
        store.delete(one.key_name)
        one.deliver()
    other.start()
    settle([other])
    assert other.is_leading
    one.release()  # too late: the key belongs to the other claim now
    settle([one, other])
    assert other.is_leading


def test_a_lease_cannot_be_used_again_before_the_key_is_deleted() -> None:
    store = Store()
    one, other = on_one_lease(store, 2)
    one.start()
    settle([one])
    one.release()
    other.start()
    assert isinstance(other.ended_by, InvalidArgument), "or the deletion would hit the new claim"


def test_a_loss_is_reported_once() -> None:
    store = Store()
    candidate = leader_of(store)
    lost, reported = candidate.claim.lost, []
    lost.add_callback(reported.append)
    candidate.compact()
    assert not lost.is_set(), "the key existed when it was read"
    candidate.deliver()
    store.delete(candidate.key_name)
    candidate.deliver()
    candidate.expire()
    assert reported == [LossReason.DELETED]
    with pytest.raises(ClaimLost, match="deleted"):
        lost.check()
    candidate.run(candidate.claim.proclaim("v"))
    assert isinstance(candidate.ended_by, ClaimLost)


def test_a_key_deleted_before_a_compaction_is_detected() -> None:
    store = Store()
    candidate = leader_of(store)
    store.delete(candidate.key_name)
    candidate.compact()
    assert candidate.claim.lost.reason is LossReason.DELETED


def test_closing_the_client_reports_the_loss_at_once() -> None:
    """The watch ends first, and the key is not read again."""
    candidate = leader_of(Store())
    watches = candidate.core.watches
    candidate.loop.call_soon(watches.close, ClientClosed("the client is closed"))
    candidate.loop.run_for(0)
    assert candidate.claim.lost.reason is LossReason.CLOSED


def test_resigning_calls_no_callback() -> None:
    store = Store()
    candidate = leader_of(store)
    reported: list[LossReason] = []
    candidate.claim.lost.add_callback(reported.append)
    candidate.release()
    settle([candidate])
    assert candidate.claim.lost.reason is LossReason.RESIGNED
    assert reported == []
    assert store.keys == {}


def test_proclaiming_without_the_key_raises_claim_lost() -> None:
    store = Store()
    candidate = leader_of(store)
    store.delete(candidate.key_name)
    candidate.run(candidate.claim.proclaim("w"))
    settle([candidate])
    assert isinstance(candidate.ended_by, ClaimLost)
    assert store.keys == {}


@pytest.mark.parametrize(
    ("ttl", "lease", "timeout", "text"),
    [
        (5, object(), None, "give either ttl"),
        (None, 4711, None, "kept-alive lease"),
        (5, None, -1.0, "timeout"),
    ],
)
def test_wrong_arguments_raise_invalid_argument(
    ttl: Any, lease: Any, timeout: Any, text: str
) -> None:
    core = AsyncRecipeCore(StoreStreams(Store(), fresh_loop()))
    with pytest.raises(InvalidArgument, match=text):
        AsyncLeadership(core, QUEUE, "v", ttl, lease, timeout)


def test_properties_need_a_held_claim() -> None:
    (candidate,) = queue_of(Store(), 1)
    claim = candidate.claim
    for _ in range(2):
        for ask in (lambda: claim.fence, lambda: claim.lost, lambda: claim.condition):
            with pytest.raises(InvalidArgument, match="open it first"):
                ask()
        candidate.start()
