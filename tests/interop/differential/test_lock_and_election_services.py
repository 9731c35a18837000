"""etcd's Lock and Election services: the same callers queue at both servers."""

from typing import Any

import grpc
import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.remote import Outcome, Remote

DOOR = b"door"
LEASES = (1, 2, 3)


def key(lease: int) -> bytes:
    return b"door/%x" % lease


@pytest.fixture
def leases(pair: Pair) -> Pair:
    for lease in LEASES:
        pair.call(rpcs.LEASE_LEASE_GRANT, ID=lease, TTL=600)
    return pair


def until(pair: Pair, side: Remote, kind: int, which: bytes) -> None:
    """Wait until a key was put or deleted, since the test began."""
    stream = side.stream(rpcs.WATCH_WATCH)
    create = pb.WatchCreateRequest(key=which, start_revision=pair.base_revision)
    stream.send(pb.WatchRequest(create_request=create))
    seen = stream.wait_for(
        lambda stream: any(event.type == kind for each in stream.replies for event in each.events),
        pair.settle_seconds,
    )
    stream.close()
    assert seen, (side.name, which)


class Waiting:
    """A call at both servers that has to wait, with its place in the queue."""

    def __init__(self, pair: Pair, rpc: Rpc[Any, Any], lease: int, **fields: Any) -> None:
        self._pair, self._rpc = pair, rpc
        self._request = rpc.request(name=DOOR, lease=lease, **fields)
        self._calls = pair.on_each(self._begin)
        for side in pair.sides:
            until(pair, side, 0, key(lease))

    def _begin(self, side: Remote) -> Any:
        rpc = self._rpc
        call = side.channel.unary_unary(
            rpc.path, rpc.request.SerializeToString, rpc.reply.FromString
        )
        return call.future(self._request, timeout=20)

    def outcome(self) -> Outcome:
        """Wait for the responses, and compare them."""
        etcd, bundled = map(_outcome, self._calls)
        self._pair.compare(self._rpc, self._request, etcd, bundled, token=False)
        return etcd

    def cancel(self) -> None:
        for call in self._calls:
            assert call.cancel()


def _outcome(call: Any) -> Outcome:
    try:
        return Outcome("OK", (call.result(),))
    except grpc.RpcError as error:
        return Outcome.of_error(error)


def test_locks_are_taken_in_turn(leases: Pair) -> None:
    pair = leases
    assert pair.call(rpcs.LOCK_LOCK, name=DOOR, lease=1).reply.key == key(1)
    assert pair.call(rpcs.LOCK_LOCK, name=DOOR, lease=1).reply.key == key(1), "it has it already"
    second, third = (Waiting(pair, rpcs.LOCK_LOCK, lease) for lease in (2, 3))
    pair.call(rpcs.LOCK_UNLOCK, key=key(1))
    assert second.outcome().reply.key == key(2)
    pair.call(rpcs.LEASE_LEASE_REVOKE, ID=2)
    assert third.outcome().reply.key == key(3)
    pair.call(rpcs.LOCK_UNLOCK, key=key(3))
    pair.call(rpcs.KV_RANGE, key=b"door/", range_end=b"door0")


def test_a_canceled_waiter_leaves_the_queue(leases: Pair) -> None:
    pair = leases
    pair.call(rpcs.LOCK_LOCK, name=DOOR, lease=1)
    Waiting(pair, rpcs.LOCK_LOCK, 2).cancel()
    for side in pair.sides:
        until(pair, side, 1, key(2))
    third = Waiting(pair, rpcs.LOCK_LOCK, 3)
    pair.call(rpcs.LOCK_UNLOCK, key=key(1))
    assert third.outcome().reply.key == key(3)


def test_a_lease_that_ends_in_the_queue(leases: Pair) -> None:
    pair = leases
    pair.call(rpcs.LOCK_LOCK, name=DOOR, lease=1)
    second = Waiting(pair, rpcs.LOCK_LOCK, 2)
    pair.call(rpcs.LEASE_LEASE_REVOKE, ID=2)
    pair.call(rpcs.LOCK_UNLOCK, key=key(1))
    assert second.outcome().status == "UNKNOWN mutex: session is expired"


class Observers:
    """An open call of Observe at both servers."""

    def __init__(self, pair: Pair) -> None:
        self._streams = pair.on_each(self._begin)

    def _begin(self, side: Remote) -> Any:
        rpc = rpcs.ELECTION_OBSERVE
        call = side.channel.unary_stream(
            rpc.path, rpc.request.SerializeToString, rpc.reply.FromString
        )
        return call(rpc.request(name=DOOR), timeout=20)

    def see(self, value: bytes) -> None:
        """Wait for the next leader, or its next value; compare all but the header.

        Its revision is that of the store, which may be further by then.
        """
        etcd, bundled = (next(stream).kv for stream in self._streams)
        assert etcd.value == value
        assert etcd == bundled

    def cancel(self) -> None:
        for stream in self._streams:
            stream.cancel()


def test_leaders_follow_each_other(leases: Pair) -> None:
    pair, observers = leases, Observers(leases)
    first = pair.call(rpcs.ELECTION_CAMPAIGN, name=DOOR, lease=1, value=b"a").reply.leader
    observers.see(b"a")
    second = Waiting(pair, rpcs.ELECTION_CAMPAIGN, 2, value=b"b")
    pair.call(rpcs.ELECTION_LEADER, name=DOOR)
    pair.call(rpcs.ELECTION_PROCLAIM, leader=first, value=b"a2")
    observers.see(b"a2")
    pair.call(rpcs.ELECTION_CAMPAIGN, name=DOOR, lease=1, value=b"a3")
    observers.see(b"a3")
    pair.call(rpcs.ELECTION_RESIGN, leader=first)
    leader = second.outcome().reply.leader
    observers.see(b"b")
    late = pair.call(rpcs.ELECTION_PROCLAIM, leader=first, value=b"late")
    assert late.status == "UNKNOWN election: not leader"
    pair.call(rpcs.ELECTION_RESIGN, leader=first)
    pair.call(rpcs.ELECTION_PROCLAIM, leader=leader, value=b"b2")
    observers.see(b"b2")
    observers.cancel()


REFUSED: list[tuple[Rpc[Any, Any], dict[str, Any]]] = [
    (rpcs.LOCK_LOCK, {"name": DOOR, "lease": 404}),
    (rpcs.LOCK_UNLOCK, {}),
    (rpcs.ELECTION_CAMPAIGN, {"name": DOOR, "lease": 404}),
    (rpcs.ELECTION_PROCLAIM, {"value": b"x"}),
    (rpcs.ELECTION_PROCLAIM, {"leader": {}}),
    (rpcs.ELECTION_PROCLAIM, {"leader": {"key": b"none", "rev": 5}}),
    (rpcs.ELECTION_RESIGN, {}),
    (rpcs.ELECTION_RESIGN, {"leader": {}}),
    (rpcs.ELECTION_LEADER, {"name": DOOR}),
]


@pytest.mark.parametrize(("rpc", "fields"), REFUSED)
def test_rejections_match_etcd(pair: Pair, rpc: Rpc[Any, Any], fields: dict[str, Any]) -> None:
    """The same texts; etcd's codes are all UNKNOWN, as these services lose those of the others."""
    etcd, bundled = pair.on_each(lambda side: side.call(rpc, rpc.request(**fields)).status)
    assert etcd.startswith("UNKNOWN ")
    assert etcd.partition(" ")[2] == bundled.partition(" ")[2]
