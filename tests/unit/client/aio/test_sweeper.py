"""Claims on a shared lease that come back: after a delayed request, or after a snapshot restore."""

import asyncio

import pytest

from etcd_pinwheel import ConnectionLost, LossReason, NotSent, PermissionDenied
from etcd_pinwheel.client.aio.recipe_core import AsyncRecipeCore
from etcd_pinwheel.client.aio.sweeper import AsyncSweeper
from etcd_pinwheel.client.runtime.async_waiting import GRACE_SECONDS
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import LeaseTimeToLiveRequest
from tests.support.client.candidates import QUEUE, on_one_lease, settle
from tests.support.client.fake_store import Store
from tests.support.virtual_time import run_next_timer

KEY = QUEUE.key_of(1)
LOST = ConnectionLost("...", code=Code.UNAVAILABLE)


@pytest.fixture
def store():
    return Store()


def hold(candidate):
    candidate.start()
    settle([candidate])
    assert candidate.is_leading


def release(candidate):
    candidate.release()
    settle([candidate])
    assert KEY not in candidate.store.keys


def reconnect(candidate):
    candidate.loop.call_soon(candidate.core.caller.channel.history.suspect)
    candidate.loop.run_for(0)


def abandon_join(candidate):
    """Cancel a claim whose request gets no response, and return that request."""
    candidate.start()
    delayed = candidate.request.message
    candidate.cancel()
    candidate.loop.run_for(GRACE_SECONDS)
    settle([candidate])
    assert isinstance(candidate.ended_by, asyncio.CancelledError)
    return delayed


def test_a_canceled_claim_waits_for_its_request_before_it_deletes_the_key(store):
    (one,) = on_one_lease(store, 1)
    one.start()
    joining = one.request
    one.cancel()
    assert one.core.runtime.requests == [joining]
    settle([one])
    assert isinstance(one.ended_by, asyncio.CancelledError)
    assert (store.revision, store.keys) == (3, {}), "it was created and then deleted"
    assert not one.core._running, "the outcome is known, so there is nothing to check"


@pytest.mark.parametrize("delay_seconds", [0, 1, 100])
def test_a_key_that_an_abandoned_request_creates_is_deleted(store, delay_seconds):
    (one,) = on_one_lease(store, 1)
    delayed = abandon_join(one)
    one.sweep(delay_seconds)
    store.answer(delayed)
    assert KEY in store.keys
    one.sweep(5)
    assert store.keys == {}
    one.sweep(200)
    assert not one.core._running, "the worker ends"


def test_a_key_that_a_duplicate_request_creates_after_the_release_is_deleted(store):
    (one,) = on_one_lease(store, 1)
    one.start()
    duplicate = one.request.message
    one.core.caller.ambiguous_failures.append(LOST)  # the retry interceptor sent it again
    settle([one])
    release(one)
    store.answer(duplicate)
    one.sweep(5)
    assert store.keys == {}


def test_an_outage_does_not_use_up_the_checks(store):
    (one,) = on_one_lease(store, 1)
    store.answer(abandon_join(one))
    for _ in range(100):
        while not one.core.runtime.requests:
            assert run_next_timer(one.loop)
        one.core.fail(one.core.runtime.requests[0], NotSent("...", code=Code.UNAVAILABLE))
    one.sweep(5)
    assert store.keys == {}


def test_the_next_claim_keeps_a_key_that_an_abandoned_request_created(store):
    one, other = on_one_lease(store, 2)
    store.answer(abandon_join(one))
    hold(other)
    one.sweep(200)
    assert other.is_leading


def test_a_revived_claim_is_deleted_and_other_keys_are_kept(store):
    (one,) = on_one_lease(store, 1)
    hold(one)
    store.put(b"workers/1", b"v", lease=1)
    snapshot = store.snapshot()
    release(one)
    store.restore(snapshot)
    reconnect(one)
    one.sweep(5)
    assert list(store.keys) == [b"workers/1"]
    assert not one.core._running


def test_a_claim_is_recognized_with_an_earlier_value(store):
    (one,) = on_one_lease(store, 1)
    hold(one)
    snapshots = []
    for value in ("second", "third"):
        one.run(one.claim.proclaim(value))
        settle([one])
        snapshots.append(store.snapshot())
    release(one)
    store.restore(snapshots[0])
    reconnect(one)
    one.sweep(5)
    assert store.keys == {}


def test_the_claim_of_another_process_on_the_lease_is_kept(store):
    (one,) = on_one_lease(store, 1)
    hold(one)
    release(one)
    store.put(KEY, b"v", lease=1)
    reconnect(one)
    one.sweep(5)
    assert KEY in store.keys


def test_a_held_claim_survives_a_reconnection(store):
    (one,) = on_one_lease(store, 1)
    hold(one)
    reconnect(one)
    one.sweep(5)
    assert one.is_leading
    assert not one.claim.lost
    assert not one.core._running


@pytest.mark.parametrize("revives", [True, False])
def test_a_held_claim_that_the_snapshot_lacks_is_lost(store, revives):
    one, other = on_one_lease(store, 2)
    empty = store.snapshot()
    hold(one)
    snapshot = store.snapshot() if revives else empty
    release(one)
    hold(other)
    store.restore(snapshot)
    reconnect(one)
    one.sweep(5)
    assert other.claim.lost.reason is LossReason.DELETED
    assert store.keys == {}


def test_a_new_claim_does_not_take_the_position_of_a_revived_one(store):
    one, other = on_one_lease(store, 2)
    hold(one)
    store.put(b"job/holder", b"")
    snapshot = store.snapshot()
    release(one)
    store.restore(snapshot)
    other.start()
    settle([other])
    assert other.busy, "it waits behind the client that got the lock"
    assert store.keys[KEY].create_revision > store.keys[b"job/holder"].create_revision


def test_held_claims_are_checked_without_permission_to_list_the_lease(store, monkeypatch):
    def answer(request):
        if isinstance(request, LeaseTimeToLiveRequest):
            raise PermissionDenied("...", code=Code.PERMISSION_DENIED)
        return Store.answer(store, request)

    (one,) = on_one_lease(store, 1)
    empty = store.snapshot()
    hold(one)
    store.restore(empty)
    monkeypatch.setattr(store, "answer", answer)
    reconnect(one)
    one.sweep(5)
    assert one.claim.lost.reason is LossReason.DELETED


@pytest.mark.parametrize("is_held_again", [True, False])
def test_a_barrier_that_reuses_a_revision_is_kept(store, is_held_again):
    (one,) = on_one_lease(store, 1)
    sweeper = AsyncSweeper.of(AsyncRecipeCore(one.core))
    store.put(b"gate", b"", lease=1)
    sweeper.note_hold(one.given, b"gate", store.revision)
    sweeper.note_release(b"gate", store.revision)
    if is_held_again:
        sweeper.note_hold(one.given, b"gate", store.revision)
    reconnect(one)
    one.sweep(5)
    assert (b"gate" in store.keys) is is_held_again
