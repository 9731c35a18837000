"""Each known difference is reproduced. A row of the table without a difference fails."""

import dataclasses
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import authpb, rpcs
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.lockstep import document
from tests.support.lockstep.callers import answer, secure
from tests.support.lockstep.comparison import Delta, between
from tests.support.lockstep.differences import Excuses, rows
from tests.support.lockstep.orphan import answers
from tests.support.lockstep.pages import both, differing_metrics
from tests.support.lockstep.pair import EVERYTHING, Pair
from tests.support.lockstep.remote import Outcome, Remote, Stream
from tests.support.lockstep.servers import ETCD, PROGRESS_BY_THE_CLOCK, SUBJECT, Servers
from tests.support.lockstep.starting import metrics_while_starting
from tests.support.lockstep.watches import by_watcher
from tests.support.plugins.skips import not_applicable

MIB = 1024 * 1024

Fresh = Callable[..., Servers]
"""Starts servers that a test may kill."""

SCENARIOS: dict[str, Callable[[Pair, Fresh], None]] = {}

Scenario = Callable[[Pair, Fresh], None]


def reproduces(*ids: str) -> Callable[[Scenario], Scenario]:
    def register(scenario: Scenario) -> Scenario:
        SCENARIOS.update(dict.fromkeys(ids, scenario))
        return scenario

    return register


def behaves(pair: Pair, what: str, etcd: str, bundled: str) -> None:
    """Record a difference in behaviour, not in the fields of one reply."""
    assert not list(pair.excuses.unexplained("behaviour", [Delta(what, etcd, bundled)]))


@reproduces("invalid-sort-option")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.KV_RANGE, key=b"a", sort_order=3)
    pair.call(rpcs.KV_TXN, success=[{"request_range": {"key": b"a", "sort_order": 3}}])


def killed_by(servers: Servers, rpc: Any, **fields: Any) -> tuple[str, str]:
    """Send a request that crashes etcd; return both outcomes."""
    request = rpc.request(**fields)
    servers.pair.etcd.call(rpc, request)
    servers.etcd.wait(10)
    outcome: Outcome = servers.pair.bundled.call(rpc, request)
    assert servers.bundled.is_alive
    assert servers.pair.bundled.call(rpcs.KV_PUT, pb.PutRequest(key=b"a")).status == "OK"
    return "the server dies", outcome.status


@reproduces("invalid-sort-target")
def _(pair: Pair, fresh: Fresh) -> None:
    ends = killed_by(fresh(), rpcs.KV_RANGE, key=b"a", range_end=b"z", sort_target=5)
    behaves(pair, "a range sorted by a target that does not exist", *ends)


@reproduces("invalid-alarm")
def _(pair: Pair, fresh: Fresh) -> None:
    ends = killed_by(fresh(), rpcs.MAINTENANCE_ALARM, action=3, alarm=1)
    behaves(pair, "an alarm request with an action that does not exist", *ends)


@reproduces("invalid-alarm-type")
def _(pair: Pair, fresh: Fresh) -> None:
    ends = killed_by(fresh(), rpcs.MAINTENANCE_ALARM, action=1, alarm=3)
    behaves(pair, "an alarm request with a type that does not exist", *ends)


@reproduces("status-alarms")
def _(pair: Pair, fresh: Fresh) -> None:
    for action in (1, 2):
        pair.call(rpcs.MAINTENANCE_ALARM, action=action, alarm=1, memberID=5)
        pair.call(rpcs.MAINTENANCE_STATUS)


@reproduces("leases-of-keys-only")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=5, TTL=1000)
    pair.call(rpcs.KV_PUT, key=b"a", lease=5)
    pair.call(rpcs.KV_RANGE, key=b"a", keys_only=True)


@reproduces("put-of-what-a-txn-has-deleted")
def _(pair: Pair, fresh: Fresh) -> None:
    servers = fresh()
    servers.pair.call(rpcs.KV_PUT, key=b"a", value=b"kept")
    ops = [
        {"request_delete_range": {"key": b"a", "range_end": b"\0"}},
        {"request_put": {"key": b"a", "ignore_value": True}},
    ]
    bundled = servers.pair.bundled
    outcome = killed_by(servers, rpcs.KV_TXN, success=ops)
    what = "a txn that deletes from a key on, and then puts the key with ignore_value"
    behaves(pair, what, *outcome)
    assert bundled.call(rpcs.KV_RANGE, pb.RangeRequest(key=b"a")).reply.kvs[0].version == 2


def nested_txns(others: int) -> bytes:
    """Return a txn with `others` nested ones."""
    whole = innermost = pb.TxnRequest()
    for _ in range(others):
        innermost = innermost.success.add().request_txn
    innermost.success.add().request_put.key = b"a"
    return whole.SerializeToString()


@reproduces("deeply-nested-txn")
def _(pair: Pair, fresh: Fresh) -> None:
    path = rpcs.KV_TXN.path
    pair.call_raw("Txn", path, nested_txns(40))
    refusals = {
        41: "INVALID_ARGUMENT etcdserver: txns are nested more than 40 deep",
        50: "INTERNAL grpc: error unmarshalling request: ",
    }
    for others, refusal in refusals.items():
        payload = nested_txns(others)
        etcd, bundled = (side.call_raw(path, payload).status for side in pair.sides)
        outcome = "refused" if bundled.startswith(refusal) else bundled
        behaves(pair, f"a txn with {others} others within each other", etcd, outcome)


@reproduces("puts-checked-before-ranges", "key-checked-before-lease")
def _(pair: Pair, fresh: Fresh) -> None:
    future = {"request_range": {"key": b"a", "revision": pair.revision + 99}}
    pair.call(rpcs.KV_TXN, success=[future, {"request_put": {"key": b"a", "lease": 404}}])
    neither = {"key": b"none", "lease": 404, "ignore_value": True}
    pair.call(rpcs.KV_TXN, success=[{"request_put": neither}])


@reproduces("order-of-equals")
def _(pair: Pair, fresh: Fresh) -> None:
    for rest in range(3):
        numbers = range(rest, 300, 3)
        pair.call(rpcs.KV_TXN, success=[{"request_put": {"key": b"k%03d" % n}} for n in numbers])
    asked = pb.RangeRequest(key=b"k", range_end=b"l", sort_target="MOD", sort_order="DESCEND")

    def order(side: Remote) -> str:
        kvs = side.call(rpcs.KV_RANGE, asked).reply.kvs
        by_key = sorted(kvs, key=lambda kv: (-kv.mod_revision, kv.key))
        return "in the order of the keys" if list(kvs) == by_key else "in some order"

    behaves(pair, "a range sorted by what many keys have in common", *pair.on_each(order))


@reproduces("token-without-auth")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.KV_PUT, key=b"a", metadata=(("token", "abc.1"),))


@reproduces("malformed-method-name")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call_raw("unknown method", "/nothing", b"")


@reproduces("words-about-malformed-messages")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call_raw("malformed message", rpcs.KV_RANGE.path, b"\xff")


@reproduces("watch-from-a-negative-revision")
def _(pair: Pair, fresh: Fresh) -> None:
    create = pb.WatchRequest(create_request={"key": b"a", "start_revision": -1})
    ends = []
    for stream in pair.on_each(lambda side: watch_stream(side, create)):
        assert stream.wait_for(lambda s: any(r.canceled for r in s.replies), 10)
        created, canceled = stream.replies[0], stream.replies[-1]
        assert created.created
        if created is canceled:
            assert created.watch_id == -1
            assert "compacted" in created.cancel_reason
            ends.append("refused as compacted")
        else:
            assert canceled.compact_revision == pair.compacted_revision
            ends.append("created, then canceled as compacted")
        stream.close()
    behaves(pair, "a watch from a negative revision", *ends)


@reproduces("watcher-of-a-refused-id")
def _(pair: Pair, fresh: Fresh) -> None:
    """Another watcher of the key shows when the first put was sent to all."""
    own = pb.WatchRequest(create_request={"key": b"refused", "watch_id": -1})
    empty = pb.WatchRequest(create_request={"key": b"b", "range_end": b"a"})
    other = pb.WatchRequest(create_request={"key": b"refused"})
    streams = pair.on_each(lambda side: watch_stream(side, own, empty, other))
    for stream in streams:
        assert stream.wait_for(lambda s: sum(r.created for r in s.replies) == 3, 10)
    for puts in (1, 2):
        pair.call(rpcs.KV_PUT, key=b"refused")
        for stream in streams:
            assert stream.wait_for(lambda s, n=puts: len(events_of(s, 0)) >= n, 10)
    ends = ["sent" if events_of(stream, -1) else "silent" for stream in streams]
    for stream in streams:
        stream.close()
    behaves(pair, "a watcher that asked for the id -1, after another was refused", *ends)


def events_of(stream: Stream, watch_id: int) -> list[Any]:
    """Return the responses with events of one watcher."""
    return [each for each in stream.replies if each.watch_id == watch_id and each.events]


@reproduces("txn-of-deletions-without-space")
def _(pair: Pair, fresh: Fresh) -> None:
    servers = fresh(f"--quota-backend-bytes={MIB}")
    delete = pb.TxnRequest(success=[{"request_delete_range": {"key": b"k0"}}])
    ends = []
    for side in (servers.pair.etcd, servers.pair.bundled):
        # Each put costs less than a page: without a page for a put there is none for a deletion
        for number in range(2000):
            put = pb.PutRequest(key=b"k%d" % number, value=b"x" * 1024)
            if (refusal := side.call(rpcs.KV_PUT, put).status) != "OK":
                break
        assert refusal.endswith("database space exceeded")
        ends.append(side.call(rpcs.KV_TXN, delete).status)
    behaves(pair, "a txn that only deletes, when the quota is reached", *ends)


@reproduces("hash-revision", "hash-at-compacted-revision")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.KV_PUT, key=b"a")
    pair.call(rpcs.MAINTENANCE_HASH_KV)
    pair.call(rpcs.MAINTENANCE_HASH_KV, revision=pair.compacted_revision)
    pair.call(rpcs.KV_COMPACT, revision=pair.revision, physical=True)
    pair.call(rpcs.MAINTENANCE_HASH_KV, revision=pair.base_revision)


@reproduces("status-version", "status-storage-version", "status-quota", "status-downgrade-info")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.MAINTENANCE_STATUS)


@reproduces("hash-of-everything")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.MAINTENANCE_HASH)


@reproduces("snapshot-version")
def _(pair: Pair, fresh: Fresh) -> None:
    def version(side: Remote) -> str:
        outcome = side.call(rpcs.MAINTENANCE_SNAPSHOT, pb.SnapshotRequest())
        first: Any = outcome.replies[0]
        return str(first.version) or "absent"

    found = [Delta("version", *pair.on_each(version))]
    assert not list(pair.excuses.unexplained("Snapshot", found))


@reproduces("range-stream")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.KV_RANGE_STREAM, key=b"a")


def watch_stream(side: Remote, *requests: pb.WatchRequest) -> Stream:
    stream = side.stream(rpcs.WATCH_WATCH)
    for request in requests:
        stream.send(request)
    return stream


PROGRESS = pb.WatchRequest(progress_request={})


@reproduces("progress-without-watchers")
def _(pair: Pair, fresh: Fresh) -> None:
    create = pb.WatchRequest(create_request={"key": b"a"})
    ends = []
    for stream in pair.on_each(lambda side: watch_stream(side, PROGRESS, create)):
        assert stream.wait_for(lambda s: any(r.created for r in s.replies), 10)
        ends.append("no answer" if stream.replies[0].created else "an answer")
        stream.close()
    behaves(pair, "progress asked for on a stream without watchers", *ends)


@reproduces("progress-of-those-behind")
def _(pair: Pair, fresh: Fresh) -> None:
    start = pair.base_revision + 1
    pair.call(rpcs.KV_PUT, key=b"a")
    create = pb.WatchRequest(create_request={"start_revision": start, **EVERYTHING})
    ends = []
    for stream in pair.on_each(lambda side: watch_stream(side, create, PROGRESS)):
        assert stream.wait_for(lambda s: any(r.events for r in s.replies), 10)
        sent = [reply.watch_id == -1 for reply in stream.replies]
        had = [bool(reply.events) for reply in stream.replies]
        before = True in sent and sent.index(True) < had.index(True)
        ends.append("sent before the events" if before else "not sent before the events")
        stream.close()
    behaves(pair, "progress asked for while a watcher is behind", *ends)


@reproduces("progress-before-the-start")
def _(pair: Pair, fresh: Fresh) -> None:
    """A watcher from now on shows when notifications were sent on the stream."""
    pair = Pair(*(fresh(**PROGRESS_BY_THE_CLOCK).pair.sides), pair.excuses)
    future = pb.WatchCreateRequest(key=b"a", progress_notify=True, start_revision=1000)
    creates = [future, pb.WatchCreateRequest(key=b"a", progress_notify=True)]
    ends = []
    for side in pair.sides:
        stream = watch_stream(side, *(pb.WatchRequest(create_request=each) for each in creates))
        assert stream.wait_for(lambda s: len(by_watcher(s.replies).get(1, [])) >= 4, 30)
        ends.append("sent" if len(by_watcher(stream.replies)[0]) > 1 else "not sent")
        stream.close()
    behaves(pair, "progress of a watch of the future", *ends)


@reproduces("much-of-the-past-in-pieces")
def _(pair: Pair, fresh: Fresh) -> None:
    for _ in range(20):
        pair.call(rpcs.KV_PUT, key=b"a", value=b"x" * MIB)
    start = pair.base_revision + 1
    create = pb.WatchRequest(create_request={"key": b"a", "start_revision": start})
    ends = []
    for stream in pair.on_each(lambda side: watch_stream(side, create)):
        assert stream.wait_for(lambda s: sum(len(r.events) for r in s.replies) == 20, 20)
        with_events = sum(bool(reply.events) for reply in stream.replies)
        ends.append("one answer" if with_events == 1 else "several answers")
        stream.close()
    behaves(pair, "a watch of 20 MiB of past events", *ends)


@reproduces("tombstone-at-compaction")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.KV_PUT, key=b"a")
    deletion = pair.call(rpcs.KV_DELETE_RANGE, key=b"a").reply.header.revision
    pair.call(rpcs.KV_COMPACT, revision=deletion, physical=True)
    pair.call(rpcs.KV_PUT, key=b"a")
    create = pb.WatchRequest(create_request={"key": b"a", "start_revision": deletion})
    ends = []
    for stream in pair.on_each(lambda side: watch_stream(side, create)):
        assert stream.wait_for(lambda s: any(r.events for r in s.replies), 10)
        events = [event for reply in stream.replies for event in reply.events]
        ends.append("a deletion" if events[0].type else "no event")
        stream.close()
    behaves(pair, "watch from the compacted revision, which is a deletion", *ends)


@reproduces("version-page")
def _(pair: Pair, fresh: Fresh) -> None:
    etcd, bundled = both(pair, "/version")
    found = between(etcd.document, bundled.document, "/version.body")
    assert not list(pair.excuses.unexplained("http", found))


@reproduces(
    "proposals-without-a-leader",
    "users-without-a-leader",
    "downgrade-cancelled-without-a-leader",
    "local-health",
)
def _(pair: Pair, fresh: Fresh) -> None:
    for row in rows():
        for path in row.path:
            asked, _, _ = path.partition(", of a member without a quorum")
            etcd, bundled = answers().get(asked, ("", ""))
            if etcd != bundled:
                behaves(pair, path, etcd, bundled)


@reproduces(
    "calls-that-need-a-user", "auth-status-for-all", "code-of-a-refused-caller", "refused-observers"
)
def _(pair: Pair, fresh: Fresh) -> None:
    servers = secured(fresh)
    asked = (
        rpcs.MAINTENANCE_STATUS,
        rpcs.AUTH_AUTH_STATUS,
        rpcs.MAINTENANCE_HASH,
        rpcs.ELECTION_OBSERVE,
    )
    for rpc in asked:
        etcd, bundled = (answer(side, rpc, "nobody") for side in servers.sides)
        found = [Delta("to nobody", etcd, bundled)] if etcd != bundled else []
        assert not list(pair.excuses.unexplained(rpc.name, found))


def secured(fresh: Fresh) -> Pair:
    """Return new servers that ask for users."""
    pair = fresh("--bcrypt-cost=4").pair
    secure(pair)
    return pair


@reproduces("rights-in-nested-txns")
def _(pair: Pair, fresh: Fresh) -> None:
    put = {"request_put": {"key": b"not alice's"}}
    asked = pb.TxnRequest(success=[{"request_txn": {"success": [put]}}])
    ends = []
    for side in secured(fresh).sides:
        side.log_in("alice", "alice")
        ends.append(side.call(rpcs.KV_TXN, asked).status)
    behaves(pair, "a put of somebody else's key by a txn within a txn", *ends)


@reproduces("exit-after-a-signal")
def _(pair: Pair, fresh: Fresh) -> None:
    servers = fresh()
    behaves(
        pair, "the exit code after SIGTERM", str(servers.etcd.stop()), str(servers.bundled.stop())
    )


@reproduces("invalid-permission")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.AUTH_ROLE_ADD, name="r")
    pair.call(rpcs.AUTH_ROLE_GRANT_PERMISSION, name="r", perm={"key": b"b", "range_end": b"a"})
    pair.call(rpcs.AUTH_ROLE_DELETE, role="r")


@reproduces("permission-granted-again")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.AUTH_ROLE_ADD, name="r")
    for end, kind in ((b"", "READ"), (b"b", "READWRITE"), (b"b", "READ")):
        perm = {"permType": kind, "key": b"a", "range_end": end}
        pair.call(rpcs.AUTH_ROLE_GRANT_PERMISSION, name="r", perm=perm)

    def kinds(side: Remote) -> str:
        found = side.call(rpcs.AUTH_ROLE_GET, pb.AuthRoleGetRequest(role="r")).reply.perm
        return " and ".join(authpb.Permission.Type.Name(p.permType) for p in found if p.range_end)

    behaves(pair, "a right that was granted again, as a smaller one", *pair.on_each(kinds))
    pair.call(rpcs.AUTH_ROLE_DELETE, role="r")


@reproduces("long-name")
def _(pair: Pair, fresh: Fresh) -> None:
    ends = killed_by(fresh(), rpcs.AUTH_ROLE_ADD, name="r" * 32_769)
    behaves(pair, "a role name of more than 32,768 bytes", *ends)


@reproduces("long-password")
def _(pair: Pair, fresh: Fresh) -> None:
    request = pb.AuthUserAddRequest(name="alice", password="x" * 73)
    etcd, bundled = fresh().pair.on_each(lambda side: side.call(rpcs.AUTH_USER_ADD, request).status)
    assert etcd in ("UNKNOWN bcrypt: password length exceeds 72 bytes", "OK")  # OK with old bcrypt
    behaves(pair, "a password of more than 72 bytes", etcd, bundled)


@reproduces("name-not-utf8")
def _(pair: Pair, fresh: Fresh) -> None:
    path, request = rpcs.AUTH_ROLE_ADD.path, b"\x0a\x01\xfe"  # field 1, the name
    etcd, bundled = fresh().pair.on_each(lambda side: side.call_raw(path, request).status)
    assert etcd.startswith("INTERNAL") or etcd == "OK"
    behaves(pair, "a new role name that is not UTF-8", etcd, bundled)


@reproduces("probes-while-starting")
def _(pair: Pair, fresh: Fresh) -> None:
    ends = metrics_while_starting(ETCD, timeout_seconds=1), metrics_while_starting(None)
    behaves(pair, "/metrics on the client port of a member that waits for a quorum", *ends)


@reproduces("range-stream-by-a-target")
def _(pair: Pair, fresh: Fresh) -> None:
    for number in range(30):
        pair.call(rpcs.KV_PUT, key=b"k%02d" % number, value=b"%02d" % (number * 7 % 30))
    asked = pb.RangeRequest(key=b"k", range_end=b"l", sort_target="VALUE")

    def keys(side: Remote) -> str:
        pieces: Any = side.call(rpcs.KV_RANGE_STREAM, asked).replies
        found = [kv.key for piece in pieces for kv in piece.range_response.kvs]
        return "each key once" if len(found) == len(set(found)) == 30 else "not each key once"

    behaves(pair, "a streamed range with a sort target and no order", *pair.on_each(keys))


@reproduces("downgrade-cancelled-without-one")
def _(pair: Pair, fresh: Fresh) -> None:
    pair.call(rpcs.MAINTENANCE_DOWNGRADE, action="CANCEL")


@reproduces("downgrade-version")
def _(pair: Pair, fresh: Fresh) -> None:
    """Each server is asked about the release before its own."""

    def version(side: Remote) -> str:
        own = side.call(rpcs.MAINTENANCE_STATUS, pb.StatusRequest()).reply.version
        asked = pb.DowngradeRequest(version=f"3.{int(own.split('.')[1]) - 1}")
        return str(side.call(rpcs.MAINTENANCE_DOWNGRADE, asked).reply.version)

    found = [Delta("version", *pair.on_each(version))]
    assert not list(pair.excuses.unexplained("Downgrade", found))


@reproduces("downgrade-enable")
def _(pair: Pair, fresh: Fresh) -> None:
    """Each server's own release counts."""
    ends = [
        side.call(rpcs.MAINTENANCE_DOWNGRADE, pb.DowngradeRequest(action="ENABLE", version=version))
        for side, version in zip(fresh().pair.sides, ("3.4.0", "3.6.0"), strict=True)
    ]
    behaves(pair, "a downgrade to the release before", *(end.status for end in ends))


@reproduces("metrics-not-measured")
def _(pair: Pair, fresh: Fresh) -> None:
    """Check all metrics of a row. etcd has some of them only after their event."""
    pair.call(rpcs.CLUSTER_MEMBER_PROMOTE, ID=404)
    missed = {delta.path: delta for delta in differing_metrics(pair)}
    for row in rows():
        if row.id.startswith("metrics-"):
            named = [missed.pop(path) for path in row.path if path in missed]
            assert named
            assert not list(pair.excuses.unexplained("http", named))
    assert not missed


@reproduces("memory-of-go")
def _(pair: Pair, fresh: Fresh) -> None:
    etcd, bundled = (page.document for page in both(pair, "/debug/vars"))
    missing = etcd.keys() - bundled.keys()
    assert missing
    found = [Delta(f"/debug/vars.{name}", "some", "absent") for name in missing]
    assert not list(pair.excuses.unexplained("http", found))


@reproduces("member-update-with-bad-urls")
def _(pair: Pair, fresh: Fresh) -> None:
    servers = fresh()

    def update(side: Remote, urls: list[str]) -> str:
        (own,) = side.call(rpcs.CLUSTER_MEMBER_LIST, pb.MemberListRequest()).reply.members
        asked = pb.MemberUpdateRequest(ID=own.ID, peerURLs=urls)
        return side.call(rpcs.CLUSTER_MEMBER_UPDATE, asked).status

    for urls in ([], ["nonsense"]):
        etcd, bundled = (update(side, urls) for side in (servers.pair.etcd, servers.pair.bundled))
        behaves(pair, "an update of a member to URLs that are none", etcd, bundled)


@reproduces("member-remove-of-the-last-voter")
def _(pair: Pair, fresh: Fresh) -> None:
    servers = fresh("--strict-reconfig-check=false")
    (own,) = servers.pair.bundled.call(
        rpcs.CLUSTER_MEMBER_LIST, pb.MemberListRequest()
    ).reply.members
    ends = killed_by(servers, rpcs.CLUSTER_MEMBER_REMOVE, ID=own.ID)
    behaves(pair, "a removal of the last voter, without the strict check", *ends)


@reproduces("member-update-of-a-learner")
def _(pair: Pair, fresh: Fresh) -> None:
    servers = fresh()

    def updated(side: Remote) -> bool:
        asked = pb.MemberAddRequest(peerURLs=["http://127.0.0.1:9"], isLearner=True)
        learner = side.call(rpcs.CLUSTER_MEMBER_ADD, asked).reply.member
        update = pb.MemberUpdateRequest(ID=learner.ID, peerURLs=["http://127.0.0.1:8"])
        members = side.call(rpcs.CLUSTER_MEMBER_UPDATE, update).reply.members
        return bool(next(each.isLearner for each in members if each.ID == learner.ID))

    etcd, bundled = (str(updated(side)) for side in (servers.pair.etcd, servers.pair.bundled))
    behaves(pair, "whether a learner is listed as one after an update", etcd, bundled)


@reproduces("not-supported-for-learner")
def _(pair: Pair, fresh: Fresh) -> None:
    def refused(binary: Path | None) -> str:
        with LocalCluster(size=1, processes=True, binary=binary) as cluster:
            learner = Remote("learner", cluster.add_learner().endpoint)
            return learner.call(rpcs.KV_PUT, pb.PutRequest(key=b"a")).status

    behaves(pair, "what a learner does not serve", refused(ETCD), refused(None))


def added_again(side: Remote) -> str | None:
    """Add, remove and add a learner within one second; return None if it took longer."""
    asked = pb.MemberAddRequest(peerURLs=["http://127.0.0.1:9"], isLearner=True)
    began = int(time.time())
    first = side.call(rpcs.CLUSTER_MEMBER_ADD, asked).reply.member
    side.call(rpcs.CLUSTER_MEMBER_REMOVE, pb.MemberRemoveRequest(ID=first.ID))
    again = side.call(rpcs.CLUSTER_MEMBER_ADD, asked)
    if again.status == "OK":
        member = again.reply.member
        side.call(rpcs.CLUSTER_MEMBER_REMOVE, pb.MemberRemoveRequest(ID=member.ID))
    return again.status if int(time.time()) == began else None


@reproduces("member-added-again-within-a-second")
def _(pair: Pair, fresh: Fresh) -> None:
    servers = fresh()
    found: dict[str, str] = {}
    while len(found) < 2:
        time.sleep(1.1 - time.time() % 1)  # the start of a second
        for name, side in (("etcd", servers.pair.etcd), ("bundled", servers.pair.bundled)):
            if (status := added_again(side)) is not None:
                found[name] = status
    what = "a member added again in the second in which it was added and removed"
    behaves(pair, what, found["etcd"], found["bundled"])


@pytest.mark.sampled(cases=1)
@not_applicable(SUBJECT is not None, "two etcds of one release do not differ")
@pytest.mark.parametrize("row", [row.id for row in rows() if row.is_current])
def test_a_difference_exists(pair: Pair, start_servers: Callable[..., Servers], row: str) -> None:
    watched = Pair(pair.etcd, pair.bundled, Excuses())
    vars(watched).update({**vars(pair), "excuses": watched.excuses})
    SCENARIOS[row](watched, start_servers)
    assert row in watched.excuses.fired


def test_every_scenario_has_a_row() -> None:
    assert SCENARIOS.keys() == {row.id for row in rows()}


def test_rows_have_unique_ids() -> None:
    assert len({row.id for row in rows()}) == len(rows())
    for row in rows():
        prose = (row.what, row.etcd_does, row.bundled_does, row.reason)
        assert all(prose), row.id
        assert not any("|" in text for text in prose), row.id


def test_the_document_is_up_to_date() -> None:
    assert document.DOCUMENT.read_text() == document.text()


def test_a_row_explains_nothing_else() -> None:
    """If one value differs, the row does not apply."""
    found = next(row for row in rows() if row.id == "hash-at-compacted-revision")
    row = dataclasses.replace(found, until=None)
    delta = Delta("status", row.etcd, row.bundled)
    excuses = Excuses([row])
    asked = pb.HashKVRequest(revision=3)
    assert not list(excuses.unexplained("HashKV", [delta], asked, at_compacted_revision=True))
    for other in (
        dataclasses.replace(delta, path="hash"),
        dataclasses.replace(delta, etcd="OK"),
        dataclasses.replace(delta, bundled=row.etcd + "!"),
    ):
        assert list(excuses.unexplained("HashKV", [other], asked, at_compacted_revision=True))
    assert list(excuses.unexplained("HashKV", [delta], asked, at_compacted_revision=False))
    assert list(excuses.unexplained("Range", [delta], asked, at_compacted_revision=True))
