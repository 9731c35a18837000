"""Leases over time: expiry, keep-alive, and keys that change their lease."""

from typing import Any

import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.pair import EVERYTHING, Pair
from tests.support.lockstep.program import keep_alive
from tests.support.lockstep.remote import Remote
from tests.support.lockstep.watches import by_watcher

EXPIRY_SECONDS = 30.0
SHORT_TTL = 6
"""Long enough for the next call to arrive in time on a busy machine."""


def test_a_lease_expires(pair: Pair) -> None:
    """Both servers delete its keys in one revision, and the lease."""
    streams = pair.on_each(lambda side: side.stream(rpcs.WATCH_WATCH))
    create = {**EVERYTHING, "prev_kv": True}
    for stream in streams:
        stream.send(pb.WatchRequest(create_request=create))
        assert stream.wait_for(lambda s: bool(s.replies), pair.settle_seconds)
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=5, TTL=SHORT_TTL)
    for key in (b"b", b"a", b"c"):
        pair.call(rpcs.KV_PUT, key=key, lease=5)

    def deleted(stream: Any) -> bool:
        return any(event.type for reply in stream.replies for event in reply.events)

    try:
        for stream in streams:
            assert stream.wait_for(deleted, EXPIRY_SECONDS)
        etcd, bundled = (by_watcher(stream.replies)[0] for stream in streams)
        assert etcd == bundled
        assert [event.kv.key for event in bundled[-1].events] == [b"a", b"b", b"c"]
    finally:
        for stream in streams:
            stream.close()
    pair.call(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=5, keys=True)
    pair.call(rpcs.LEASE_LEASE_LEASES)
    pair.call(rpcs.LEASE_LEASE_REVOKE, ID=5)
    pair.call(rpcs.KV_RANGE, **EVERYTHING)
    assert keep_alive(pair, 5).TTL == 0


def test_each_write_has_a_separate_revision(pair: Pair) -> None:
    """Revocations and puts at the same time answer with the revision that they have made."""
    numbers = range(1, 41)

    def revisions(side: Remote) -> list[int]:
        for number in numbers:
            side.call(rpcs.LEASE_LEASE_GRANT, pb.LeaseGrantRequest(ID=number, TTL=1000))
            side.call(rpcs.KV_PUT, pb.PutRequest(key=b"leased %d" % number, lease=number))
        calls = []
        for number in numbers:
            revoke = pb.LeaseRevokeRequest(ID=number)
            calls.append(side.begin(rpcs.LEASE_LEASE_REVOKE, revoke))
            calls.append(side.begin(rpcs.KV_PUT, pb.PutRequest(key=b"%d" % number)))
        return sorted(call().reply.header.revision for call in calls)

    for found in pair.on_each(revisions):
        assert found == list(range(found[0], found[0] + 2 * len(numbers)))


def test_keep_alive_prevents_expiry(pair: Pair) -> None:
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=5, TTL=SHORT_TTL)
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=6, TTL=SHORT_TTL)
    pair.call(rpcs.KV_PUT, key=b"kept", lease=5)
    pair.call(rpcs.KV_PUT, key=b"lost", lease=6)
    watches = pair.on_each(lambda side: side.stream(rpcs.WATCH_WATCH))
    keepers = pair.on_each(lambda side: side.stream(rpcs.LEASE_LEASE_KEEP_ALIVE))
    watched = pb.WatchRequest(create_request={"key": b"lost", "start_revision": pair.revision + 1})
    try:
        for watch in watches:
            watch.send(watched)
            for _ in range(int(EXPIRY_SECONDS / 0.1)):
                for keeper in keepers:
                    keeper.send(pb.LeaseKeepAliveRequest(ID=5))
                if watch.wait_for(lambda s: len(s.replies) > 1, 0.1):
                    break
            else:
                pytest.fail("the other lease did not run out")
    finally:
        for stream in (*watches, *keepers):
            stream.close()
    pair.call(rpcs.KV_RANGE, **EVERYTHING)


def test_leases_are_listed_in_order_of_expiry(pair: Pair) -> None:
    for lease, ttl in ((1, 300), (2, 100), (3, 200), (4, 50)):
        pair.call(rpcs.LEASE_LEASE_GRANT, ID=lease, TTL=ttl)
    pair.call(rpcs.LEASE_LEASE_LEASES)
    keep_alive(pair, 4)
    pair.call(rpcs.LEASE_LEASE_REVOKE, ID=2)
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=5, TTL=150)
    reply = pair.call(rpcs.LEASE_LEASE_LEASES).reply
    assert [lease.ID for lease in reply.leases] == [4, 5, 3, 1]


def test_many_messages_on_one_keep_alive_stream(pair: Pair) -> None:
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=5, TTL=100)
    streams = pair.on_each(lambda side: side.stream(rpcs.LEASE_LEASE_KEEP_ALIVE))
    try:
        for stream in streams:
            for lease in (5, 404, 0, -1, 5):
                stream.send(pb.LeaseKeepAliveRequest(ID=lease))
            stream.half_close()
            assert stream.wait_for(lambda s: s.ended is not None, pair.settle_seconds)
        etcd, bundled = streams
        assert etcd.replies == bundled.replies
        assert etcd.ended == bundled.ended == "OK"
        assert len(etcd.replies) == 5
    finally:
        for stream in streams:
            stream.close()


def test_keys_move_between_leases(pair: Pair) -> None:
    for lease in (1, 2):
        pair.call(rpcs.LEASE_LEASE_GRANT, ID=lease, TTL=100)

    def look() -> None:
        for lease in (1, 2):
            pair.call(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=lease, keys=True)

    for lease in (1, 2, 0, 1):
        pair.call(rpcs.KV_PUT, key=b"a", lease=lease)
        look()
    pair.call(rpcs.KV_PUT, key=b"a", ignore_lease=True, value=b"x")
    pair.call(rpcs.KV_DELETE_RANGE, key=b"a")
    look()
    ops = [{"request_put": {"key": b"k%d" % n, "lease": 1 + n % 2}} for n in range(6)]
    pair.call(rpcs.KV_TXN, success=ops)
    look()
    pair.call(rpcs.LEASE_LEASE_REVOKE, ID=1)
    look()
    pair.call(rpcs.KV_RANGE, **EVERYTHING)


def test_revoking_a_lease_without_keys_creates_no_revision(pair: Pair) -> None:
    before = pair.revision
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=1, TTL=100)
    pair.call(rpcs.LEASE_LEASE_REVOKE, ID=1)
    pair.call(rpcs.KV_RANGE, **EVERYTHING)
    assert pair.revision == before
