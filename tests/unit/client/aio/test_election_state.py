"""Observers get each leader of an election once, in order."""

from contextlib import suppress
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import (
    Compacted,
    InvalidArgument,
    NotSent,
    PermissionDenied,
    Txn,
    WaitTimedOut,
    delete,
    put,
)
from etcd_pinwheel.client.aio.election import AsyncLeaderWatch
from etcd_pinwheel.client.aio.recipe_core import AsyncRecipeCore
from etcd_pinwheel.client.errors import EtcdError
from etcd_pinwheel.client.recipes.election_state import ElectionState
from etcd_pinwheel.client.results import KeyValue
from etcd_pinwheel.client.watch.watch import EventType, WatchBatch, WatchEvent
from etcd_pinwheel.protos.errors import Code
from tests.support.client.candidates import JOB, QUEUE
from tests.support.client.fake_store import Store
from tests.support.client.store_streams import StoreStreams
from tests.support.virtual_time import fresh_loop, run_next_timer

State = tuple[int, int, bytes] | None


class Observer:
    """A non-blocking observer of the store's election."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.loop = fresh_loop()
        self.core = StoreStreams(store, self.loop)
        self.leaders = AsyncLeaderWatch(AsyncRecipeCore(self.core), JOB)
        self.reported: list[State] = []

    def do(self, work: Any, *failures: EtcdError) -> Any:
        """Run a coroutine to completion, failing its first requests with these errors."""
        left = list(failures)
        task = self.loop.create_task(work)
        self.loop.run_for(0)
        while not task.done():
            if requests := self.core.runtime.requests:
                if left:
                    self.core.fail(requests[0], left.pop(0))
                else:
                    self.core.answer(requests[0])
            else:
                assert run_next_timer(self.loop), "it waits forever"
        return task.result()

    def open(self) -> Observer:
        self.do(self.leaders.open())
        return self

    @property
    def watches(self) -> list[Any]:
        """The observer's watches that exist on the server."""
        return list(self.core.watches.watches.values())

    def deliver(self) -> None:
        """Let the server send the next revision."""
        for watch in self.watches:
            self.core.watches.deliver(watch)
        self.loop.run_for(0)

    def take_all(self) -> None:
        """Read all changes."""
        while self.take_one():
            pass

    def take_one(self) -> bool:
        """Read one change, if there is one."""
        while True:
            self.deliver()
            try:
                self.reported.append(state(self.do(self.leaders.next_leader(0.0))))
            except WaitTimedOut:
                if not any(watch.next_events(self.store) for watch in self.watches):
                    return False
            else:
                return True

    def compact(self) -> None:
        """End the watch if it needs a revision that was compacted."""
        for watch in self.watches:
            if watch.next_revision <= self.store.revision:
                self.core.watches.end(watch, compacted=self.store.revision)
        self.loop.run_for(0)

    def lose_one(self) -> None:
        """Consume a revision from the watch without applying it."""
        self.deliver()
        if watch := self.leaders._watch:
            with suppress(WaitTimedOut, Compacted):
                self.do(watch.next_batch(0.0))


def state(leader: Any) -> State:
    return (leader.create_revision, leader.mod_revision, leader.key) if leader else None


def leads(store: Store) -> State:
    """Return the leader, computed independently of the client."""
    keys = sorted(store.keys.items(), key=lambda item: (item[1].create_revision, item[0]))
    return next((state(kv) for key, kv in keys if key.startswith(JOB)), None)


leases = st.integers(1, 4)
changes = st.lists(
    st.tuples(st.sampled_from(["put", "delete"]), leases), min_size=1, max_size=3, unique_by=repr
)
"""The changes in one revision. A lease expiry or a transaction changes several keys."""


def change(store: Store, what: list[tuple[str, int]]) -> None:
    ops = {}
    for verb, lease in what:
        store.grant(lease)
        key = QUEUE.key_of(lease)
        op = put(key, b"", lease=lease) if verb == "put" else delete(key)
        ops.setdefault(key, op)  # a transaction changes a key once
    store.answer(Txn().then(*ops.values()).to_request())


@given(
    st.lists(changes, max_size=5),
    st.lists(st.one_of(changes, st.sampled_from(["take", "elsewhere"])), max_size=40),
)
def test_every_leader_is_reported_once_and_in_order(before: list[Any], steps: list[Any]) -> None:
    store = Store()
    for step in before:
        change(store, step)
    observer = Observer(store).open()
    expected = [leads(store)]
    for step in steps:
        if step == "take":
            observer.take_one()
        elif step == "elsewhere":
            store.put(b"jobs", b"")
        else:
            change(store, step)
            if leads(store) != expected[-1]:
                expected.append(leads(store))
    observer.take_all()
    assert observer.reported == expected
    assert len(observer.core.watches.created) == 1, "nothing was read again"


steps = st.one_of(
    changes, st.sampled_from(["take", "take", "compact", "interrupt", "compact and interrupt"])
)


@given(st.lists(steps, max_size=40))
def test_after_a_gap_the_latest_leader_is_reported(steps: list[Any]) -> None:
    """Compactions and interrupts skip leaders, but not the latest, and none is repeated."""
    store = Store()
    change(store, [("put", 1)])
    observer = Observer(store).open()
    happened = [leads(store)]
    for step in steps:
        if step == "take":
            observer.take_one()
        elif isinstance(step, str):
            if "compact" in step:
                observer.compact()
            if "interrupt" in step:
                observer.lose_one()
        else:
            change(store, step)
            if leads(store) != happened[-1]:
                happened.append(leads(store))
    observer.take_all()
    assert observer.reported[-1] == leads(store)
    assert all(
        one != other for one, other in zip(observer.reported, observer.reported[1:], strict=False)
    )
    remaining = iter(happened)
    assert all(reported in remaining for reported in observer.reported), (
        "in the order of the history"
    )
    assert len(observer.watches) == 1, "no other watch is left open"


def test_an_outage_delays_a_restart() -> None:
    store = Store()
    observer = Observer(store).open()
    observer.take_all()
    change(store, [("put", 1)])
    observer.compact()
    outage = [NotSent("unreachable", code=Code.UNAVAILABLE)] * 3
    refused = PermissionDenied("...", code=Code.PERMISSION_DENIED)
    with pytest.raises(PermissionDenied):
        observer.do(observer.leaders.next_leader(), *outage, refused)
    assert observer.loop.now > 0.0, "it backed off"
    observer.take_all()
    assert observer.reported == [None, leads(store)]


def test_an_observer_can_be_closed_at_any_time() -> None:
    store = Store()
    observer = Observer(store)
    with pytest.raises(InvalidArgument, match="open it first"):
        observer.do(observer.leaders.next_leader())
    observer.open()
    with pytest.raises(InvalidArgument, match="opened once"):
        observer.open()
    observer.do(observer.leaders.close())
    with pytest.raises(InvalidArgument, match="closed"):
        observer.do(observer.leaders.next_leader())
    assert observer.watches == []
    late = Observer(store)
    opening = late.loop.create_task(late.leaders.open())
    late.loop.run_for(0)
    late.do(late.leaders.close())
    late.core.answer(late.core.runtime.requests[0])
    assert opening.done()
    assert late.watches == []


def test_old_batches_and_progress_change_nothing() -> None:
    state = ElectionState()
    assert state.replace([], 5)
    assert not state.replace([], 6)
    kv = KeyValue(b"job/1", b"", 6, 6, 1, 1)
    event = WatchEvent(EventType.PUT, kv, None)
    assert not state.apply(WatchBatch(6, (event,)))
    assert not state.apply(WatchBatch(9, ()))
    assert state.revision == 9
    assert state.apply(WatchBatch(10, (event,)))
    assert state.leader is kv
