"""Background deletion of a claim's key when its lease stays alive and the first attempt fails."""

import asyncio

import pytest

from etcd_pinwheel import (
    ClientClosed,
    ConnectionLost,
    EtcdError,
    InvalidArgument,
    NotSent,
    PermissionDenied,
    WaitTimedOut,
)
from etcd_pinwheel.client.errors import NoSpaceOutcomeUnknown
from etcd_pinwheel.protos.errors import Code
from tests.support.client.candidates import QUEUE, Candidate, on_one_lease, settle
from tests.support.client.fake_store import Store
from tests.support.virtual_time import run_next_timer

KEY = QUEUE.key_of(1)
AHEAD = b"job/ahead"
OUTAGE = NotSent("...", code=Code.UNAVAILABLE)
LOST = ConnectionLost("...", code=Code.UNAVAILABLE)
DENIED = PermissionDenied("...", code=Code.PERMISSION_DENIED)


def queued(store: Store) -> tuple[Candidate, Candidate]:
    """Return two claims on one lease; the first waits behind the claim of another client."""
    store.put(AHEAD, b"")
    one, other = on_one_lease(store, 2, wait=3.0)
    one.waits = other.waits = True
    one.start()
    settle([one])
    assert KEY in store.keys
    return one, other


def time_out(candidate: Candidate) -> None:
    """Let the candidate's wait time out during an outage."""
    candidate.loop.run_for(3.0)
    while candidate.busy:
        candidate.fail(OUTAGE)
        run_next_timer(candidate.loop)
    assert isinstance(candidate.ended_by, WaitTimedOut)


def test_a_key_that_cannot_be_deleted_is_deleted_in_the_background() -> None:
    store = Store()
    one, _ = queued(store)
    time_out(one)
    assert KEY in store.keys
    assert one.work(OUTAGE, LOST, OUTAGE) == 4
    assert list(store.keys) == [AHEAD]
    assert one.claim._key.is_gone
    assert one.core.shared.claims == {}


@pytest.mark.parametrize("lost_response", [True, False])
def test_a_key_that_may_not_exist_is_deleted_in_the_background(lost_response: bool) -> None:
    store = Store()
    (one,) = on_one_lease(store, 1)
    one.waits = True
    one.start()
    if lost_response:
        one.advance(answered=False)
    one.cancel()
    one.cancel()  # again, which abandons the request
    one.cancel()  # and again, while it leaves the queue
    assert isinstance(one.ended_by, asyncio.CancelledError)
    assert (KEY in store.keys) is lost_response
    one.work()
    assert store.keys == {}
    assert one.core.shared.claims == {}


def test_a_key_created_while_the_client_closes_is_deleted() -> None:
    """The key does not exist yet when the client releases its resources."""
    store = Store()
    (one,) = on_one_lease(store, 1)
    one.start()
    creating = one.request
    assert one.given
    one.loop.create_task(one.given.close())
    one.loop.create_task(one.claim._key.end_on_close(1.0))
    one.loop.run_for(0)
    [leaving] = [each for each in one.core.runtime.requests if each is not creating]
    one.core.answer(leaving)
    one.advance()
    settle([one])
    assert one.ended_by is not None
    assert store.keys == {}


def test_the_key_of_an_abandoned_claim_is_deleted_in_the_background() -> None:
    """Its event loop may have been closed, and another one opened."""
    store = Store()
    one, _ = queued(store)
    one.loop.call_soon(one.claim._leave_later)
    one.loop.run_for(0)
    one.work()
    assert list(store.keys) == [AHEAD]


def test_a_lock_that_cannot_be_released_is_released_in_the_background() -> None:
    store = Store()
    one, _ = queued(store)
    store.delete(AHEAD)
    settle([one])
    assert one.is_leading
    one.release()
    while one.busy:
        one.fail(DENIED)
    assert one.ended_by is DENIED, "raised on leaving the block"
    assert not one.claim._key.is_gone
    one.work()
    assert store.keys == {}
    assert one.claim._key.is_gone


def test_releasing_again_does_not_wait_for_the_background() -> None:
    store = Store()
    one, _ = queued(store)
    store.delete(AHEAD)
    settle([one])
    one.release()
    one.fail(DENIED)
    one.release()
    settle([one])
    assert store.keys == {}
    assert one.work() <= 1, "it is deleted already"
    assert one.core.shared.claims == {}


def test_the_next_claim_on_the_lease_deletes_the_key_of_the_last_one() -> None:
    store = Store()
    one, other = queued(store)
    time_out(one)
    store.put(b"job/behind", b"")
    other.start()
    while not other.watches_ahead:
        other.advance()
    assert store.keys[KEY].create_revision > store.keys[b"job/behind"].create_revision
    one.work()
    assert KEY in store.keys, "the background deletion uses the earlier claim's fence"
    assert other.busy, "it joins the queue behind later clients"
    assert one.core.shared.claims == {KEY: other.claim._key}
    store.delete(AHEAD)
    store.delete(b"job/behind")
    settle([other])
    assert other.is_leading


@pytest.mark.parametrize("in_flight", [True, False])
def test_deleting_a_key_that_may_not_exist_spares_the_next_claim(in_flight: bool) -> None:
    """The background deletion reads the key first, and finds that of the next claim."""
    store = Store()
    one, other = on_one_lease(store, 2)
    one.waits = other.waits = True
    one.start()
    while one.busy:
        one.fail(OUTAGE if one.is_leaving else LOST)
        run_next_timer(one.loop)
    [leaving] = one.background
    if not in_flight:  # it failed, and is retried after a backoff
        one.core.fail(leaving, OUTAGE)
    other.start()
    for _ in range(5):
        other.advance()
    assert other.is_leading
    one.work()
    one.sweep(200)
    assert other.is_leading
    assert KEY in store.keys


@pytest.mark.parametrize("error", [OUTAGE, DENIED])
def test_a_key_that_was_never_created_is_not_deleted(error: EtcdError) -> None:
    store = Store()
    (one,) = on_one_lease(store, 1)
    one.waits = True
    one.start()
    while one.busy:
        one.fail(error)
        run_next_timer(one.loop)
    assert isinstance(one.ended_by, type(error))
    assert one.work() == 0
    assert one.core.shared.claims == {}


def test_the_next_claim_fails_while_the_old_key_cannot_be_deleted() -> None:
    store = Store()
    one, other = queued(store)
    time_out(one)
    other.start()
    while other.busy:
        other.fail(DENIED)
    assert other.ended_by is DENIED
    assert one.core.shared.claims == {KEY: one.claim._key}
    one.work()
    assert list(store.keys) == [AHEAD]
    assert one.core.shared.claims == {}


def test_a_key_in_use_is_not_deleted_for_the_next_claim() -> None:
    store = Store()
    one, other = queued(store)
    other.start()
    assert isinstance(other.ended_by, InvalidArgument)
    assert one.busy
    assert KEY in store.keys


def test_a_rejected_deletion_is_not_retried() -> None:
    store = Store()
    one, _ = queued(store)
    time_out(one)
    assert one.work(LOST, DENIED) == 2
    assert KEY in store.keys
    assert not one.claim._key.is_gone
    assert one.core.shared.claims == {}, "the next claim finds the old key"


@pytest.mark.parametrize("closed", [ClientClosed("..."), RuntimeError("no running event loop")])
def test_nothing_runs_in_the_background_of_a_closed_client(closed: Exception) -> None:
    store = Store()
    one, _ = queued(store)
    one.core.runtime.closed = closed
    time_out(one)
    assert not one.core.runtime.background
    assert one.core.shared.claims == {}


def test_an_owned_lease_is_revoked_in_the_background() -> None:
    store = Store()
    store.put(AHEAD, b"")
    one = Candidate(store, 1, own_lease=True, wait=3.0)
    one.waits = True
    one.start()
    settle([one])
    time_out(one)
    assert one.core.shared.claims == {}
    one.work()
    assert 1 in store.gone
    assert list(store.keys) == [AHEAD]


@pytest.mark.parametrize("own_lease", [True, False])
def test_the_key_that_filled_the_store_is_deleted(own_lease: bool) -> None:
    """etcd applies the write and then responds with NOSPACE."""
    store = Store()
    one = Candidate(store, 1, own_lease=own_lease, wait=3.0)
    one.unanswered = NoSpaceOutcomeUnknown("...", code=Code.RESOURCE_EXHAUSTED)
    one.start()
    if own_lease:
        one.advance()  # granting its lease
    one.advance(answered=False)
    assert KEY in store.keys
    settle([one])
    assert isinstance(one.ended_by, NoSpaceOutcomeUnknown)
    assert store.keys == {}
