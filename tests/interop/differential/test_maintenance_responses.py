"""Alarms, quota, snapshots, and the state after a kill."""

import hashlib
import time
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.pair import EVERYTHING, Pair
from tests.support.lockstep.remote import Remote
from tests.support.lockstep.servers import Servers
from tests.support.real_etcds import since

NOSPACE, CORRUPT = 1, 2
ACTIVATE, DEACTIVATE = 1, 2
MIB = 1024 * 1024
REFUSED_BY_ALARMS: list[tuple[Any, dict[str, Any]]] = [
    (rpcs.KV_PUT, {"key": b"a", "value": b"1"}),
    (rpcs.KV_TXN, {"success": [{"request_put": {"key": b"a"}}]}),
    (rpcs.KV_TXN, {"success": [{"request_range": {"key": b"a"}}]}),
    (rpcs.KV_TXN, {"failure": [{"request_put": {"key": b"a"}}]}),
    (rpcs.KV_TXN, {"success": [{"request_delete_range": {"key": b"none"}}]}),
    (rpcs.KV_DELETE_RANGE, {"key": b"b"}),
    (rpcs.KV_DELETE_RANGE, {"key": b"none"}),
    (rpcs.KV_RANGE, {"key": b"a"}),
    (rpcs.KV_RANGE, {"key": b"a", "serializable": True}),
    (rpcs.LEASE_LEASE_GRANT, {"TTL": 100, "ID": 3}),
    (rpcs.LEASE_LEASE_REVOKE, {"ID": 1}),
    (rpcs.LEASE_LEASE_TIME_TO_LIVE, {"ID": 2}),
    (rpcs.LEASE_LEASE_LEASES, {}),
    (rpcs.KV_COMPACT, {"revision": 1}),
    (rpcs.MAINTENANCE_HASH_KV, {}),
    (rpcs.MAINTENANCE_STATUS, {}),
    (rpcs.MAINTENANCE_ALARM, {}),
    (rpcs.CLUSTER_MEMBER_LIST, {}),
    (rpcs.MAINTENANCE_DEFRAGMENT, {}),
]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("alarm", [NOSPACE, CORRUPT])
def test_calls_during_an_alarm(pair: Pair, alarm: int) -> None:
    for lease in (1, 2):
        pair.call(rpcs.LEASE_LEASE_GRANT, ID=lease, TTL=100)
    pair.call(rpcs.KV_PUT, key=b"a")
    pair.call(rpcs.KV_PUT, key=b"b", lease=1)
    member = pair.call(rpcs.MAINTENANCE_STATUS).reply.header.member_id
    for _ in range(2):
        pair.call(rpcs.MAINTENANCE_ALARM, action=ACTIVATE, memberID=member, alarm=alarm)
    for rpc, fields in REFUSED_BY_ALARMS:
        pair.call(rpc, **fields)
    for kind in (0, NOSPACE, CORRUPT):
        pair.call(rpcs.MAINTENANCE_ALARM, alarm=kind)
        pair.call(rpcs.MAINTENANCE_ALARM, alarm=kind, memberID=member)
    for _ in range(2):
        pair.call(rpcs.MAINTENANCE_ALARM, action=DEACTIVATE, memberID=member, alarm=alarm)
    for rpc, fields in REFUSED_BY_ALARMS:
        pair.call(rpc, **fields)


@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        (rpcs.CLUSTER_MEMBER_ADD, {}),
        (rpcs.CLUSTER_MEMBER_ADD, {"peerURLs": ["nonsense"]}),
        (rpcs.CLUSTER_MEMBER_ADD, {"peerURLs": ["http://127.0.0.1:9/path"]}),
        (rpcs.CLUSTER_MEMBER_REMOVE, {"ID": 404}),
        (rpcs.CLUSTER_MEMBER_PROMOTE, {"ID": 404}),
        (rpcs.CLUSTER_MEMBER_UPDATE, {"ID": 404, "peerURLs": ["http://127.0.0.1:9"]}),
        (rpcs.MAINTENANCE_MOVE_LEADER, {"targetID": 404}),
    ],
)
def test_rejected_membership_changes_match_etcd(
    pair: Pair, rpc: Any, fields: dict[str, Any]
) -> None:
    pair.call(rpc, **fields)
    pair.call(rpcs.CLUSTER_MEMBER_LIST, linearizable=True)


def test_alarms_of_other_members_and_both_types(pair: Pair) -> None:
    for member, alarm in ((7, NOSPACE), (5, NOSPACE), (7, CORRUPT)):
        pair.call(rpcs.MAINTENANCE_ALARM, action=ACTIVATE, memberID=member, alarm=alarm)
    pair.call(rpcs.MAINTENANCE_STATUS)
    for alarm in (0, NOSPACE, CORRUPT):
        fields: dict[str, Any] = {"alarm": alarm}
        asked = pb.AlarmRequest(**fields)
        listed = [side.call(rpcs.MAINTENANCE_ALARM, asked).reply for side in pair.sides]
        etcd, bundled = (sorted((a.memberID, a.alarm) for a in reply.alarms) for reply in listed)
        assert etcd == bundled  # etcd iterates over a map
    for member, alarm in ((7, CORRUPT), (404, CORRUPT), (7, NOSPACE), (5, NOSPACE)):
        pair.call(rpcs.MAINTENANCE_ALARM, action=DEACTIVATE, memberID=member, alarm=alarm)
    pair.call(rpcs.MAINTENANCE_ALARM)


def fill(side: Remote) -> list[str]:
    """Write until there is no space; return the results of calls then and after freeing space."""
    value = b"x" * MIB
    puts = (pb.PutRequest(key=b"k%03d" % number, value=value) for number in range(200))
    refused = (status for put in puts if (status := side.call(rpcs.KV_PUT, put).status) != "OK")
    ends = [next(refused)]

    def note(rpc: Any, **fields: Any) -> Any:
        outcome = side.call(rpc, rpc.request(**fields))
        ends.append(f"{rpc.name} {outcome.status}")
        return outcome

    alarms = note(rpcs.MAINTENANCE_ALARM).reply.alarms
    ends.append(str(alarms))
    note(rpcs.KV_PUT, key=b"tiny")
    note(rpcs.KV_TXN, success=[{"request_put": {"key": b"tiny"}}])
    note(rpcs.LEASE_LEASE_GRANT, TTL=10)
    note(rpcs.KV_RANGE, key=b"k001")
    ends += map(str.strip, note(rpcs.MAINTENANCE_STATUS).reply.errors)
    revision = note(rpcs.KV_DELETE_RANGE, **EVERYTHING).reply.header.revision
    note(rpcs.KV_COMPACT, revision=revision, physical=True)
    note(rpcs.MAINTENANCE_DEFRAGMENT)
    note(rpcs.KV_PUT, key=b"tiny")
    note(rpcs.MAINTENANCE_ALARM, action=DEACTIVATE, memberID=alarms[0].memberID, alarm=NOSPACE)
    note(rpcs.KV_PUT, key=b"tiny")
    ends.append(str(note(rpcs.MAINTENANCE_STATUS).reply.errors))
    return ends


@pytest.mark.slow
def test_calls_without_space_and_after_freeing_it(start_servers: Callable[..., Servers]) -> None:
    """The amount of data that fits differs; the behaviour after that must not."""
    servers = start_servers(f"--quota-backend-bytes={16 * MIB}")
    etcd, bundled = servers.pair.on_each(fill)
    assert etcd == bundled


@since("3.6")
def test_hashes_of_the_last_compactions(pair: Pair) -> None:
    """Ten are kept; that of an earlier one is refused, as for every other compacted revision."""
    compacted = []
    for number in range(12):
        for key in (b"a", b"b%d" % number):
            pair.call(rpcs.KV_PUT, key=key, value=b"%d" % number)
        if number % 3 == 0:
            pair.call(rpcs.KV_DELETE_RANGE, key=b"a")
        compacted.append(pair.revision)
        pair.call(rpcs.KV_COMPACT, revision=pair.revision, physical=True)
    statuses = [pair.call(rpcs.MAINTENANCE_HASH_KV, revision=at).status for at in compacted]
    assert statuses.count("OK") == 10
    for at in range(pair.base_revision, pair.revision + 2):
        pair.call(rpcs.MAINTENANCE_HASH_KV, revision=at)


def test_a_snapshot_is_complete(pair: Pair) -> None:
    for number in range(20):
        pair.call(rpcs.KV_PUT, key=b"k%d" % number, value=b"x" * 50_000)
    for side in pair.sides:
        outcome = side.call(rpcs.MAINTENANCE_SNAPSHOT, pb.SnapshotRequest())
        assert outcome.status == "OK"
        assert_complete([(part.remaining_bytes, part.blob) for part in outcome.replies])


def assert_complete(parts: list[tuple[int, bytes]]) -> None:
    blobs = [blob for _, blob in parts]
    saved = b"".join(blobs)
    assert len(saved) % 512 == 32
    assert blobs[-1] == hashlib.sha256(saved[:-32]).digest()
    left = len(saved) - 32
    for remaining, blob in parts[:-1]:
        left -= len(blob)
        assert len(blob) <= 32 * 1024
        assert remaining == left
    assert parts[-1][0] == 0


@pytest.mark.slow
def test_a_kill_loses_nothing(start_servers: Callable[..., Servers]) -> None:
    """Acknowledged changes survive SIGKILL: keys, revisions, leases, alarms, hashes."""
    servers = start_servers()
    pair = servers.pair
    granted_at = time.monotonic()
    for lease in (1, 2):
        pair.call(rpcs.LEASE_LEASE_GRANT, ID=lease, TTL=1000 * lease)
    for number in range(50):
        pair.call(rpcs.KV_PUT, key=b"k%d" % (number % 7), value=b"%d" % number, lease=number % 3)
    pair.call(rpcs.KV_DELETE_RANGE, key=b"k3")
    pair.call(rpcs.KV_COMPACT, revision=pair.revision - 20, physical=True)
    pair.call(rpcs.MAINTENANCE_ALARM, action=ACTIVATE, memberID=7, alarm=CORRUPT)
    pair.call(rpcs.MAINTENANCE_ALARM, action=DEACTIVATE, memberID=7, alarm=CORRUPT)
    for _ in range(2):
        servers.kill_and_restart()
        compare_everything(servers.pair, granted_at)
        pair.call(rpcs.KV_PUT, key=b"k1", value=b"afterwards", prev_kv=True)


def compare_lease(pair: Pair, lease: int, granted_at: float) -> None:
    """Compare a lease after a restart, which may take one server much longer than the other."""
    asked = pb.LeaseTimeToLiveRequest(ID=lease, keys=True)
    replies = pair.on_each(lambda side: side.call(rpcs.LEASE_LEASE_TIME_TO_LIVE, asked).reply)
    elapsed = time.monotonic() - granted_at
    for reply in replies:
        # The remaining TTL is rounded down, and a new leader adds an election timeout.
        assert reply.grantedTTL - elapsed - 1 <= reply.TTL <= reply.grantedTTL + 1
        reply.ClearField("TTL")
    pair.compare_replies("LeaseTimeToLive", asked, *replies)


def compare_everything(pair: Pair, granted_at: float) -> None:
    pair.call(rpcs.KV_RANGE, **EVERYTHING)
    pair.call(rpcs.LEASE_LEASE_LEASES)
    for lease in (1, 2):
        compare_lease(pair, lease, granted_at)
    pair.call(rpcs.MAINTENANCE_ALARM)
    pair.call(rpcs.CLUSTER_MEMBER_LIST)
    for revision in range(pair.compacted_revision, pair.revision + 1):
        pair.call(rpcs.MAINTENANCE_HASH_KV, revision=revision)
        pair.call(rpcs.KV_RANGE, revision=revision, **EVERYTHING)
