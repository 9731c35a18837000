"""The queue of a lock: which claim holds, what each waits for, and that writes are idempotent."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import (
    ClientClosed,
    Compacted,
    ConnectionLost,
    InvalidArgument,
    KeyValue,
    NoLeader,
    NotSent,
    PermissionDenied,
    ReplyTooLarge,
    TimedOut,
)
from etcd_pinwheel.client.aio.claim_key import ClaimKey
from etcd_pinwheel.client.aio.hold import AsyncHold
from etcd_pinwheel.client.aio.key_deletion import KeyDeletion
from etcd_pinwheel.client.aio.lock import read_holder
from etcd_pinwheel.client.aio.recipe_core import AsyncRecipeCore
from etcd_pinwheel.client.error_handler.decision import Idempotency
from etcd_pinwheel.client.error_handler.retry_modes import is_temporary
from etcd_pinwheel.client.operations.txn import Txn
from etcd_pinwheel.client.recipes.lock_queue import (
    Joined,
    Position,
    change,
    changed,
    find,
    found_on,
    holder_among,
    leave,
    prefix_of,
    spans,
)
from etcd_pinwheel.client.results import TxnResult
from etcd_pinwheel.protos.errors import Code
from tests.support.client.candidates import JOB, QUEUE, Candidate, settle
from tests.support.client.fake_store import Store


def kv(key: bytes, created: int) -> KeyValue:
    return KeyValue(key, b"", created, created, 1, 1)


def test_the_oldest_claim_holds_the_lock() -> None:
    assert holder_among([]) is None
    a, b, c = kv(b"job/a", 7), kv(b"job/b", 5), kv(b"job/c", 5)
    assert holder_among([a, c, b]) is b


def test_keys_and_prefixes() -> None:
    assert prefix_of("job") == b"job/"
    assert prefix_of("job/") == b"job//", "as in clientv3"
    assert QUEUE.key_of(0x694D9F) == b"job/694d9f"
    with pytest.raises(InvalidArgument, match="name must not be empty"):
        prefix_of("")


@pytest.mark.parametrize(
    ("kind", "temporary"),
    [
        (NotSent, True),
        (TimedOut, True),
        (ConnectionLost, True),
        (NoLeader, True),
        (ReplyTooLarge, False),
        (PermissionDenied, False),
        (Compacted, False),
    ],
)
def test_temporary_errors(kind: Any, temporary: bool) -> None:
    assert is_temporary(kind("...", code=Code.UNKNOWN)) is temporary


def commit(store: Store, txn: Txn) -> TxnResult:
    return TxnResult.of(store.answer(txn.to_request()))


def join(store: Store, lease: int, value: bytes = b"v") -> Joined:
    store.grant(lease)
    return Joined.of(commit(store, QUEUE.join(lease, value)))


def look(store: Store, own: KeyValue) -> Position | None:
    return Position.of(commit(store, QUEUE.look(own)), own)


def test_joining_and_reading_the_position() -> None:
    store = Store()
    store.put(b"job/unrelated", b"")
    store.delete(b"job/unrelated")
    claims = [join(store, lease) for lease in (3, 2, 1)]
    assert [claim.holds for claim in claims] == [True, False, False]
    positions = [look(store, claim.own) for claim in claims]
    assert {claim.holder for claim in claims} == {claims[0].own}
    for found in (positions[1:], [claim.position for claim in claims[1:]]):
        watched = [QUEUE.to_watch(position, is_first=True)[1] for position in found]
        assert watched == [[(b"job/3", None)], [(b"job/2", None)]], "only the one just before it"
    assert positions[0].ahead == ()
    store.revoke(2)
    assert look(store, claims[2].own).ahead[0].key == b"job/3"
    assert look(store, claims[1].own) is None


@given(st.sets(st.binary(min_size=1, max_size=4), min_size=1), st.integers(1, 8))
def test_spans_cover_each_key_once(keys: set[bytes], count: int) -> None:
    found = spans(keys, count)
    assert len(found) == min(count, len(keys))
    for key in keys:
        assert sum(start <= key < (end or start + b"\0") for start, end in found) == 1


def test_spans_leave_out_the_gaps_between_the_leases_of_members() -> None:
    keys = [b"job/%x" % (member << 48 | lease) for member in (2, 7) for lease in range(14, 19)]
    assert spans(keys, 2) == [(keys[0], keys[4] + b"\0"), (keys[5], keys[9] + b"\0")]


def test_the_holder_is_the_oldest_claim() -> None:
    store, found = Store(), []
    candidate = Candidate(store, 1, own_lease=True)

    async def read() -> None:
        found.append(await read_holder(AsyncRecipeCore(candidate.core), JOB, None))

    for lease in (2, 1):
        candidate.run(read())
        candidate.advance()
        join(store, lease)
    candidate.run(read())
    candidate.advance()
    assert found == [None, *[KeyValue.of(store.keys[QUEUE.key_of(2)])] * 2]


def test_a_key_created_again_is_another_claim() -> None:
    store = Store()
    first = join(store, 1).own
    join(store, 2)
    store.delete(first.key)
    assert not join(store, 1).holds
    assert look(store, first) is None
    assert changed(commit(store, change(first, 1, b"w")), first) is None
    commit(store, leave(first.key, first.create_revision))
    assert first.key in store.keys, "only the claim with this fence is deleted"
    assert found_on(commit(store, find(first.key)), 2) is None
    second = found_on(commit(store, find(first.key)), 1)
    commit(store, leave(first.key, second.create_revision))
    assert first.key not in store.keys


def test_joining_is_idempotent() -> None:
    store = Store()
    assert join(store, 1).own == join(store, 1).own


def leader(store: Store) -> Candidate:
    candidate = Candidate(store, 1, own_lease=False)
    candidate.start()
    settle([candidate])
    return candidate


def test_a_claim_that_is_found_gets_the_new_value() -> None:
    store = Store()
    candidate = Candidate(store, 1, own_lease=False)
    first = join(store, 1, b"old").own
    candidate.start()
    settle([candidate])
    assert candidate.claim.fence == first.create_revision
    assert store.keys[first.key].value == b"v"


def test_the_same_value_is_written_again() -> None:
    """Observers must see the proclamation."""
    store = Store()
    candidate = leader(store)
    candidate.run(candidate.claim.proclaim(b"v"))
    settle([candidate])
    assert store.keys[candidate.key_name].version == 2


def test_all_writes_are_sent_as_idempotent() -> None:
    store = Store()
    candidate = leader(store)
    candidate.run(candidate.claim.proclaim(b"w"))
    settle([candidate])
    candidate.release()
    settle([candidate])
    call: Any = candidate.core.caller
    assert call.kinds[-3:] == [Idempotency.IDEMPOTENT] * 3


def repeatedly(candidate: Candidate, counts: list[int], late: list[Any]) -> None:
    """Serve the candidate's requests over a network that duplicates and reorders them."""
    store = candidate.store
    while request := candidate.request:
        for _ in range(counts.pop() if counts else 0):
            store.answer(request.message)
        late.append(request.message)
        candidate.advance()
        if counts and counts[-1] % 2:
            store.answer(late[counts[-1] % len(late)])


@given(
    st.lists(st.sampled_from([b"a", b"b", b"c"]), min_size=1, max_size=8),
    st.lists(st.integers(0, 5), max_size=30),
)
def test_each_value_is_written_once_despite_duplicates(
    values: list[bytes], counts: list[int]
) -> None:
    store = Store()
    candidate, late = Candidate(store, 1, own_lease=False), []
    core = AsyncRecipeCore(candidate.core)
    key = ClaimKey(core, QUEUE, candidate.given, AsyncHold(core), is_shared=False)
    candidate.run(key.reserve())
    candidate.run(key.create(b"first"))
    repeatedly(candidate, counts, late)
    reported = [b"first"]
    for value in values:
        candidate.run(key.set_value(value))
        repeatedly(candidate, counts, late)
        assert key.current == KeyValue.of(store.keys[key.name])
        reported.append(value)
    assert [event.kv.value for _, event in store.history] == reported
    candidate.run(key.delete(None))
    repeatedly(candidate, counts, [])
    assert store.keys == {}


def test_the_key_is_read_again_until_that_succeeds() -> None:
    store = Store()
    candidate = leader(store)
    candidate.waits = True
    candidate.compact()
    assert candidate.work(NotSent("...", code=Code.UNAVAILABLE)) == 2
    assert candidate.own_watches, "it watches from that revision"
    assert not candidate.claim.lost


@pytest.mark.parametrize("how", ["refused", "gone", "stopped", "closed"])
def test_a_key_that_cannot_be_watched_is_reported(how: str) -> None:
    store = Store()
    candidate, reported = Candidate(store, 1, own_lease=False), []
    candidate.waits = True
    own = join(store, 1).own
    deletion = KeyDeletion(AsyncRecipeCore(candidate.core), own, reported.append)
    candidate.loop.call_soon(deletion.start, store.revision)
    candidate.loop.run_for(0)
    if how == "gone":
        store.delete(own.key)
    elif how == "closed":
        candidate.core.runtime.closed = ClientClosed("...")
    candidate.compact()
    if how == "stopped":
        candidate.loop.call_soon(deletion.stop)
        candidate.loop.run_for(0)
    refused = PermissionDenied("...", code=Code.PERMISSION_DENIED)
    candidate.work(*[refused] * (how == "refused"))
    expected = {"refused": [PermissionDenied], "gone": [Compacted], "closed": [ClientClosed]}
    assert [type(each) for each in reported] == expected.get(how, [])
