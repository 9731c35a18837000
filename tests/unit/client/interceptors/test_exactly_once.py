"""The number of times that writes are applied on a network that loses, delays and duplicates.

The store is the bundled server's, in this process; the network is the test's.
"""

from collections.abc import Callable
from random import Random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcd_pinwheel import (
    AnswerLost,
    EtcdError,
    InvalidArgument,
    KeyNotFound,
    LeaseNotFound,
    NotSent,
    OutcomeUnknown,
    Refused,
    Txn,
    delete,
    get,
    put,
    value,
    version,
)
from etcd_pinwheel.client.config import EXACTLY_ONCE_PREFIX
from etcd_pinwheel.client.errors import NoSpaceOutcomeUnknown, NoSpaceRefused
from etcd_pinwheel.client.interceptors.idempotency_keys import IdempotencyKeys
from etcd_pinwheel.client.liveness.limits import OVERDUE_SECONDS
from etcd_pinwheel.client.operations import kv, txn
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow, Send
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import (
    CompactionRequest,
    InternalRaftRequest,
    LeaseGrantRequest,
    PutRequest,
    TxnRequest,
)
from tests.support.client.harness import A, B, C, ClientHarness
from tests.support.client.unreliable_store import Fate, UnreliableStore
from tests.support.effort import scaled

SLOTS = EXACTLY_ONCE_PREFIX.encode()
POLICIES = ["round_robin", "health_aware", "pinned_single", "pinned_multi"]


class Site:
    """A client of the store; each attempt has the next fate that was said, and then answers."""

    def __init__(self, policy: str = "health_aware", seed: int = 0) -> None:
        slots = IdempotencyKeys(SLOTS, Random(seed), clock=lambda: self.harness.now)
        self.harness = ClientHarness(policy, A, B, C, seed=seed, idempotency_keys=slots)
        self.store = UnreliableStore()
        self.fates: list[Fate | Callable[[], Fate]] = []
        self.draw: Callable[[], Fate] = lambda: Fate.ANSWERED

    def do(self, operation: Callable[..., Flow[Any]], *args: Any, **how: Any) -> Any:
        flow = operation(self.harness.call, *args, **{"retry": "exactly_once", **how})
        return self.harness.run_flow(flow, self._answer)

    def warm_up(self) -> None:
        """Make the first slot, so that the next attempt is a write."""
        self.do(kv.put, "warm", "up")
        self.harness.sent.clear()

    def commit_others(self, **request: Any) -> Any:
        return self.store.apply(InternalRaftRequest(**request))

    def _answer(self, send: Send) -> Any:
        fate = self.fates.pop(0) if self.fates else self.draw
        if not isinstance(fate, Fate):
            fate = fate()
        heard = self.store.serve(send, fate)
        if fate in (Fate.DONE_AND_LATE, Fate.LOST_AND_LATE):
            return self.harness.time_out(send, heard)
        return heard


def times(store: UnreliableStore, name: str) -> int:
    """The number of times that a write of a key was applied."""
    found = store.get(name.encode())
    return found.version if found is not None else 0


# Whatever the network does

WRITES: dict[str, Callable[..., Flow[Any]]] = {
    "put": lambda call, name, **how: kv.put(call, name, "v", prev_kv=True, **how),
    "put of what others may make": lambda call, name, **how: kv.put(
        call, name, ignore_value=True, **how
    ),
    "txn": lambda call, name, **how: txn.commit(
        call, Txn().when(version(name) == 0).then(put(name)).otherwise(put(name, "2")), **how
    ),
    "plain txn": lambda call, name, **how: txn.commit(call, Txn().then(put(name)), **how),
}
AT_MOST_ONCE = [fate for fate in Fate if fate not in (Fate.DONE_AND_DELAYED, Fate.DOUBLED)]
"""The behavior of a transport that delivers an attempt at most once."""
COPIED = [fate for fate in Fate if fate is not Fate.DOUBLED]
"""And one that makes copies of what it has not answered."""


class Weather:
    """What happens to every attempt, and what else happens meanwhile."""

    def __init__(
        self, random: Random, store: UnreliableStore, fates: list[Fate], *, slots_vanish: bool
    ) -> None:
        self._random = random
        self._store = store
        self._fates = fates
        self._copies = fates is not AT_MOST_ONCE
        self._vanish = slots_vanish
        self._calm = random.random()
        self.written = ""
        self.by_others: list[str] = []
        """Keys that others have put; each once."""

    def fate(self) -> Fate:
        self.arrivals(0.4)
        if self._random.random() < 0.1 and self.written not in self.by_others:
            self.by_others.append(self.written)
            self._store.apply(InternalRaftRequest(put=PutRequest(key=self.written.encode())))
        if self._vanish and self._random.random() < 0.1:
            self._store.end_leases()
        return (
            Fate.ANSWERED
            if self._random.random() < self._calm
            else self._random.choice(self._fates)
        )

    def arrivals(self, likely: float) -> None:
        """Let what is on its way arrive, in any order; where there are copies, some of it again."""
        while self._store.on_their_way and self._random.random() < likely:
            stays = self._copies and self._random.random() < 0.3
            self._store.arrive(self._random.randrange(1000), stays=stays)

    def times(self, name: str) -> int:
        """The number of times that this client's write of a key was applied."""
        return times(self._store, name) - self.by_others.count(name)


@pytest.mark.parametrize(
    ("retry", "fates", "slots_vanish"),
    [
        ("safe", AT_MOST_ONCE, False),
        ("at_least_once", COPIED, False),
        ("exactly_once", AT_MOST_ONCE, True),
        ("exactly_once", COPIED, True),
        ("exactly_once", list(Fate), False),
    ],
    ids=["safe", "at least once", "slots vanish", "copies, slots vanish", "copies of all"],
)
@settings(max_examples=scaled(25, 100))
@given(seed=st.integers(0, 2**32))
def test_a_write_is_applied_once(
    retry: str, fates: list[Fate], slots_vanish: bool, seed: int
) -> None:
    random = Random(seed)
    site = Site(random.choice(POLICIES), seed)
    weather = Weather(random, site.store, fates, slots_vanish=slots_vanish)
    site.draw = weather.fate
    happened, refused = set(), set()
    names = [f"op/{number}" for number in range(4)]
    for name in names:
        weather.written = name
        try:
            site.do(WRITES[random.choice(list(WRITES))], name, retry=retry, timeout=1.0)
        except OutcomeUnknown:
            pass
        except NotSent, Refused:
            refused.add(name)
        except AnswerLost:
            happened.add(name)
        else:
            happened.add(name)
    weather.arrivals(1.0)
    for name in names:
        count = weather.times(name)
        assert count <= 1 or retry == "at_least_once", name
        assert count >= 1 or name not in happened, name
        assert count == 0 or name not in refused, name


# Recovering the response

KEYS = ["a", "b", "c"]
key_names = st.sampled_from(KEYS)
ranges = st.sampled_from([("a", None), ("b", None), ("a", "c"), ("b", "z")])


@st.composite
def operations(draw: st.DrawFn) -> Any:
    match draw(st.integers(0, 3)):
        case 0:
            return put(draw(key_names), draw(st.sampled_from("xyz")), prev_kv=draw(st.booleans()))
        case 1:
            start, end = draw(ranges)
            return delete(start, end, prev_kv=draw(st.booleans()))
        case _:
            start, end = draw(ranges)
            return get(start, end, limit=draw(st.integers(0, 2)), count_only=draw(st.booleans()))


@st.composite
def transactions(draw: st.DrawFn) -> Txn:
    branch = st.lists(operations(), max_size=4)
    action = Txn().then(*draw(branch)).otherwise(*draw(branch))
    if draw(st.booleans()):
        action = action.when(value(draw(key_names)) == draw(st.sampled_from("xyz")))
    return action


@settings(max_examples=scaled(25, 100))
@given(st.lists(st.tuples(transactions(), st.booleans()), min_size=1, max_size=5))
def test_the_first_outcome_is_recovered(program: list[tuple[Txn, bool]]) -> None:
    """The same transactions on two stores, one of which loses the first responses."""
    plain, troubled = Site(seed=7), Site(seed=7)
    for site in (plain, troubled):
        site.warm_up()
    for action, is_lost in program:
        told = _outcome(plain, action)
        troubled.fates = [Fate.DONE_AND_BROKEN] if is_lost else []
        found = _outcome(troubled, action)
        if isinstance(found, AnswerLost):
            assert is_lost
            assert "of the same keys" in str(found) or "deleted before" in str(found)
            assert found.revision == told.revision
        elif isinstance(told, EtcdError):
            assert type(found) is type(told)
            return  # to make sure of a refusal takes a revision, too
        else:
            assert found == told


def _outcome(site: Site, action: Txn) -> Any:
    try:
        return site.do(txn.commit, action)
    except EtcdError as error:
        return error


def test_put_and_delete_results_are_recovered() -> None:
    site = Site()
    site.warm_up()
    first = site.do(kv.put, "k", "1")
    site.fates = [Fate.DONE_AND_BROKEN]
    second = site.do(kv.put, "k", "2", prev_kv=True)
    assert second.revision == first.revision + 1
    assert (second.prev_kv.value, second.prev_kv.version) == (b"1", 1)
    site.fates = [Fate.DONE_AND_BROKEN, Fate.DONE_AND_GAVE_UP, Fate.LOST]
    third = site.do(kv.delete, "k", prev_kv=True)
    assert (third.deleted, third.prev_kvs[0].value) == (1, b"2")
    assert third.revision == third.header.revision == second.revision + 1


def test_the_result_is_lost_with_compacted_history() -> None:
    site = Site()
    site.warm_up()
    site.do(kv.put, "k", "1")

    def done_and_compacted() -> Fate:
        revision = site.store.store.revision
        site.store.apply(InternalRaftRequest(put=PutRequest(key=b"others")))
        site.store.apply(InternalRaftRequest(compaction=CompactionRequest(revision=revision + 1)))
        return Fate.ANSWERED

    site.fates = [Fate.DONE_AND_BROKEN, done_and_compacted]
    with pytest.raises(AnswerLost, match=r"applied at revision .* compacted") as caught:
        site.do(kv.put, "k", "2", prev_kv=True)
    found = site.store.get(b"k")
    assert found is not None
    assert (found.value, found.mod_revision) == (b"2", caught.value.revision)
    site.fates = [Fate.DONE_AND_BROKEN, done_and_compacted]
    assert site.do(kv.put, "k", "3").revision > 0  # nothing has to be read for that


@pytest.mark.parametrize(
    ("action", "why"),
    [
        (Txn().then(put("a"), get("a", "c"), put("b")), "between writes of the same keys"),
        (Txn().then(delete("a", "c"), delete("b", "d")), "deleted before"),
        (Txn().then(Txn().then(put("a"))), "a transaction in a transaction"),
        (Txn().then(put("a"), get("", prefix=True)), "between writes of the same keys"),
    ],
)
def test_an_unrecoverable_result_raises(action: Txn, why: str) -> None:
    site = Site()
    site.warm_up()
    assert site.do(txn.commit, action).succeeded
    site.fates = [Fate.DONE_AND_BROKEN]
    with pytest.raises(AnswerLost, match=why) as caught:
        site.do(txn.commit, action)
    assert caught.value.revision == site.store.store.revision


# What it costs, and whose the slots are


def test_each_write_takes_one_request_once_a_slot_exists() -> None:
    site = Site()
    site.do(kv.put, "k", "v")
    assert [send.rpc for send in site.harness.sent] == [
        rpcs.LEASE_LEASE_GRANT,
        rpcs.KV_TXN,
        rpcs.KV_TXN,
    ]
    for _ in range(3):
        site.do(kv.put, "k", "v")
    assert len(site.harness.sent) == 6
    assert len(site.store.store.range(SLOTS, b"`").kvs) == 1


def test_concurrent_calls_have_separate_slots_and_one_lease() -> None:
    site = Site()
    flows = [kv.put(site.harness.call, "k", "v", retry="exactly_once") for _ in range(5)]
    steps: list[Any] = [next(flow) for flow in flows]
    assert {type(step.request) for step in steps} == {LeaseGrantRequest}
    results = []
    while flows:
        left = []
        for flow, step in zip(flows, steps, strict=True):
            heard = site.store.serve(step, Fate.ANSWERED)
            try:
                if isinstance(heard, AttemptFailed):
                    left.append((flow, flow.throw(heard)))
                else:
                    left.append((flow, flow.send(heard)))
            except StopIteration as stop:
                results.append(stop.value)
        flows, steps = [flow for flow, _ in left], [step for _, step in left]
    assert len({result.revision for result in results}) == 5
    slots = site.store.store.range(SLOTS, b"`").kvs
    assert len(slots) == 5
    assert len({slot.lease for slot in slots}) == 1


def test_a_lease_for_slots_may_have_been_granted_by_a_lost_attempt() -> None:
    """The next attempt is told that the lease exists."""
    site = Site()
    site.fates = [Fate.DONE_AND_BROKEN]
    site.do(kv.put, "k", "v")
    assert times(site.store, "k") == 1


def test_a_read_only_transaction_needs_no_slot() -> None:
    site = Site()
    site.do(txn.commit, Txn().then(get("k")))
    assert [send.rpc for send in site.harness.sent] == [rpcs.KV_TXN]


def test_a_deleted_slot_is_replaced() -> None:
    site = Site()
    site.warm_up()
    site.store.end_leases()
    assert site.do(kv.put, "k", "v").revision > 0
    assert times(site.store, "k") == 1


def test_a_modified_slot_is_not_mistaken_for_an_applied_write() -> None:
    site = Site()
    site.warm_up()
    (slot,) = site.store.store.range(SLOTS, b"`").kvs
    site.store.apply(InternalRaftRequest(put=PutRequest(key=slot.key, value=b"x" * 17)))
    site.do(kv.put, "k", "v")
    assert times(site.store, "k") == 1


def test_a_lost_slot_after_an_ambiguous_attempt_gives_an_unknown_outcome() -> None:
    site = Site()
    site.warm_up()

    def leases_end() -> Fate:
        site.store.end_leases()
        return Fate.ANSWERED

    site.fates = [Fate.LOST, leases_end]
    with pytest.raises(OutcomeUnknown, match="the write's marker is gone") as raised:
        site.do(kv.put, "k", "v")
    assert raised.value.endpoint == site.harness.sent[-1].subchannel.url
    assert raised.value.elapsed_seconds > 0
    site.do(kv.put, "k", "v")
    assert times(site.store, "k") == 1


def test_a_rejection_after_an_ambiguous_attempt_is_verified() -> None:
    """Its first attempt may still arrive: it is kept out, and then the refusal is the truth."""
    site = Site()
    site.warm_up()
    site.fates = [Fate.DELAYED]
    with pytest.raises(KeyNotFound):
        site.do(kv.put, "k", ignore_value=True)
    site.store.apply(InternalRaftRequest(put=PutRequest(key=b"k", value=b"others")))
    assert len(site.store.on_their_way) == 1
    site.store.arrive(0)
    assert times(site.store, "k") == 1


def test_a_rejection_after_the_write_was_applied_is_ignored() -> None:
    site = Site()
    site.warm_up()
    site.store.apply(InternalRaftRequest(put=PutRequest(key=b"k", value=b"others")))

    def deleted() -> Fate:
        site.store.apply(InternalRaftRequest(delete_range={"key": b"k"}))
        return Fate.ANSWERED

    site.fates = [Fate.DONE_AND_BROKEN, deleted]
    done = site.do(kv.put, "k", ignore_value=True, prev_kv=True)
    assert done.prev_kv.value == b"others"
    assert done.revision == site.store.store.revision - 1


def test_an_unambiguous_rejection_is_raised_and_the_slot_is_reused() -> None:
    site = Site()
    site.warm_up()
    with pytest.raises(LeaseNotFound):
        site.do(kv.put, "k", "v", lease=99)
    site.do(kv.put, "k", "v")
    assert len(site.harness.sent) == 2


# A full store, whose error is the same whether a write was rejected or applied


@pytest.mark.parametrize("before", [[], [Fate.LOST], [Fate.DELAYED]])
def test_a_write_rejected_by_a_full_store_stays_rejected(before: list[Fate]) -> None:
    site = Site()
    site.warm_up()
    site.fates = [*before, Fate.FULL]
    site.draw = lambda: Fate.FULL
    with pytest.raises(NoSpaceRefused):
        site.do(kv.put, "k", "v")
    while site.store.on_their_way:
        site.store.arrive(0)
    assert times(site.store, "k") == 0


@pytest.mark.parametrize("before", [[], [Fate.LOST]])
def test_a_write_applied_by_a_full_store_succeeds(before: list[Fate]) -> None:
    site = Site()
    site.warm_up()
    site.do(kv.put, "k", "1")
    site.fates = [*before, Fate.DONE_AND_FULL]
    site.draw = lambda: Fate.FULL
    done = site.do(kv.put, "k", "2", prev_kv=True)
    written = site.store.get(b"k")
    assert written is not None
    assert (written.version, written.mod_revision) == (2, done.revision)
    assert done.prev_kv.value == b"1"


def test_deletions_work_in_a_full_store() -> None:
    site = Site()
    site.warm_up()
    site.do(kv.put, "k", "v")
    site.draw = lambda: Fate.FULL
    assert site.do(kv.delete, "k").deleted == 1


@pytest.mark.parametrize(
    ("transaction", "raised"),
    [
        (Txn().then(delete("k")).otherwise(put("k")), NoSpaceRefused),
        (Txn().then(Txn().then(put("k"))), NoSpaceRefused),
        # What only deletes is let in by etcd from 3.5.7 on, so it is sent all the same
        (Txn().then(delete("k"), delete("l")), NoSpaceOutcomeUnknown),
        (Txn().then(Txn().then(delete("k"))), NoSpaceOutcomeUnknown),
        (Txn().when(version("k") == 0).then(delete("k")), NoSpaceOutcomeUnknown),
        (Txn().otherwise(delete("k")), NoSpaceOutcomeUnknown),
    ],
)
def test_a_full_store_that_rejects_every_transaction_is_handled(
    transaction: Txn, raised: type[Exception]
) -> None:
    site = Site()
    site.warm_up()
    site.draw = lambda: Fate.FULL
    with pytest.raises(raised):
        site.do(txn.commit, transaction)


def test_not_sent_is_raised_if_no_slot_can_be_created() -> None:
    site = Site()
    site.draw = lambda: Fate.LOST
    with pytest.raises(NotSent, match="its marker request failed"):
        site.do(kv.put, "k", "v", timeout=0.5)
    txns = [send.request for send in site.harness.sent if send.rpc is not rpcs.LEASE_LEASE_GRANT]
    assert all(op.request_put.key.startswith(SLOTS) for txn in txns for op in txn.success)


def test_an_interrupted_write_does_not_give_its_slot_to_the_next() -> None:
    site = Site()
    site.warm_up()
    flow = kv.put(site.harness.call, "k", "v", retry="exactly_once")
    step = next(flow)
    assert isinstance(step, Send)
    flow.close()
    site.do(kv.put, "other", "v")
    site.store.serve(step, Fate.ANSWERED)
    assert times(site.store, "other") == times(site.store, "k") == 1


def test_a_range_deletion_spares_the_slots() -> None:
    site = Site()
    site.warm_up()
    for key in ("A", "_", "__etcd", "z"):
        site.do(kv.put, key, "v")
    answered = site.do(kv.delete, "", prefix=True, prev_kv=True)
    assert answered.deleted == 5
    assert [each.key for each in answered.prev_kvs] == [b"A", b"_", b"__etcd", b"warm", b"z"]
    left = site.store.store.range(b"\0", b"\0").kvs
    assert [each.key.startswith(SLOTS) for each in left] == [True]
    site.do(kv.put, "A", "v")
    site.do(kv.put, "z", "v")
    site.fates = [Fate.DONE_AND_BROKEN]
    assert site.do(kv.delete_prefix, "").deleted == 2


@pytest.mark.parametrize(
    "misuse",
    [
        lambda call: kv.put(call, EXACTLY_ONCE_PREFIX + "x", retry="exactly_once"),
        lambda call: kv.delete(call, EXACTLY_ONCE_PREFIX, prefix=True, retry="exactly_once"),
        lambda call: kv.delete(call, EXACTLY_ONCE_PREFIX + "x", retry="exactly_once"),
        lambda call: txn.commit(
            call, Txn().then(Txn().otherwise(delete("", prefix=True))), retry="exactly_once"
        ),
    ],
)
def test_modifying_the_slots_is_rejected(misuse: Callable[..., Flow[Any]]) -> None:
    site = Site()
    with pytest.raises(InvalidArgument, match="cannot write keys that start with"):
        site.harness.run_flow(misuse(site.harness.call), lambda _: pytest.fail("sent"))


def test_the_operation_limit_accounts_for_the_slot() -> None:
    """Of etcd's 128 the slot takes one, and one more where there are conditions."""
    site = Site()
    for conditions, most in (((), 127), ((version("k") == 0,), 126)):
        fits = Txn().when(*conditions).then(*(put(f"k/{number}") for number in range(most)))
        assert len(site.do(txn.commit, fits).responses) == most
        with pytest.raises(Refused, match="too many operations"):
            site.do(txn.commit, fits.then(put("one more")))


def test_a_write_with_a_late_response_is_resent_early() -> None:
    site = Site()
    site.warm_up()
    site.fates = [Fate.LOST_AND_LATE]
    site.do(kv.put, "k", "v", timeout=10.0)
    first, second = site.harness.sent
    assert first.timeout_seconds - second.timeout_seconds < 2 * OVERDUE_SECONDS
    assert isinstance(second.request, TxnRequest)
    assert first.request == second.request
