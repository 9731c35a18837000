"""The applier: sequences of requests as data, checks, and replay after a crash."""

from typing import Any

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.protos.errors import (
    COMPACTED,
    CORRUPT,
    FUTURE_REVISION,
    KEY_NOT_FOUND,
    LEASE_EXISTS,
    LEASE_NOT_FOUND,
    NO_SPACE,
)
from etcd_pinwheel.protos.etcdserverpb import CORRUPT as CORRUPT_ALARM
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmRequest, InternalRaftRequest
from etcd_pinwheel.server_stub.apply.quota import Quota, txn_cost
from etcd_pinwheel.server_stub.apply.requests import WITHOUT_EFFECT, UnknownRequest
from etcd_pinwheel.server_stub.cluster.membership import ClusterMember
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.mvcc.slices import run_to_end
from tests.support.server_stub.machine import Machine, put
from tests.support.server_stub.memory_backend import MemoryBackend

Outcome = tuple[dict[str, Any], Any, int]
PROGRAM: list[Outcome] = [
    (put(b"a", b"1"), {"revision": 2}, 2),
    (put(b"a", b"2", prev_kv=True), {"revision": 3, "prev_kv": b"1"}, 3),
    (put(b"b", prev_kv=True), {"revision": 4, "prev_kv": b""}, 4),
    (put(b"x", b"", ignore_value=True), KEY_NOT_FOUND, 4),
    (put(b"a", lease=5), LEASE_NOT_FOUND, 4),
    ({"lease_grant": {"ID": 5, "TTL": 60}}, {}, 4),
    ({"lease_grant": {"ID": 5, "TTL": 60}}, LEASE_EXISTS, 4),
    (put(b"a", b"3", lease=5), {"revision": 5}, 5),
    (put(b"a", b"", ignore_value=True, ignore_lease=True), {"revision": 6}, 6),
    ({"delete_range": {"key": b"x"}}, {"revision": 6, "deleted": 0}, 6),
    ({"delete_range": {"key": b"b", "range_end": b"z"}}, {"revision": 7, "deleted": 1}, 7),
    ({"compaction": {"revision": 8}}, FUTURE_REVISION, 7),
    ({"compaction": {"revision": 5}}, {"revision": 7}, 7),
    ({"compaction": {"revision": 5}}, COMPACTED, 7),
    ({"lease_revoke": {"ID": 6}}, LEASE_NOT_FOUND, 7),
    ({"lease_revoke": {"ID": 5}}, {}, 8),
    ({"lease_revoke": {"ID": 5}}, LEASE_NOT_FOUND, 8),
]


def run(machine: Machine, index: int, step: Outcome) -> None:
    request, expected, revision = step
    if not isinstance(expected, dict):
        assert machine.refusal(**request) is expected
    else:
        reply = machine(index, **request)
        seen = {"revision": reply.header.revision}
        seen |= {name: getattr(reply, name) for name in ("deleted",) if hasattr(reply, name)}
        if "prev_kv" in expected:
            seen["prev_kv"] = reply.prev_kv.value
        assert {name: seen[name] for name in expected} == expected
    assert machine.store.revision == revision
    machine.lessor._check()


def test_a_sequence_of_requests() -> None:
    machine = Machine()
    for index, step in enumerate(PROGRAM, start=1):
        run(machine, index, step)
    assert machine.applier.index == len(PROGRAM)


@pytest.mark.parametrize("crash_after", range(0, len(PROGRAM) + 1, 3))
def test_replaying_the_log_skips_applied_entries(crash_after: int) -> None:
    """Replaying the whole log gives the same bytes, wherever the backend stopped."""
    whole = Machine()
    for index, step in enumerate(PROGRAM, start=1):
        run(whole, index, step)
    crashed = Machine()
    for index, step in enumerate(PROGRAM[:crash_after], start=1):
        run(crashed, index, step)
    again = Machine(crashed.backend)
    assert again.applier.index == crash_after
    for index, step in enumerate(PROGRAM, start=1):
        if index <= crash_after:
            assert again(index, **step[0]) is None
        else:
            run(again, index, step)
    assert again.dump() == whole.dump()
    assert again.lessor.leases() == whole.lessor.leases()


def test_a_rejected_entry_counts_as_applied() -> None:
    machine = Machine()
    assert machine.refusal(**put(b"a", lease=1)) is LEASE_NOT_FOUND
    assert Machine(machine.backend).applier.index == 1


def test_revoking_a_lease_deletes_its_keys_in_one_revision() -> None:
    machine = Machine()
    machine(lease_grant={"ID": 5, "TTL": 60})
    for key in (b"b", b"a"):
        machine(**put(key, lease=5))
    machine(lease_revoke={"ID": 5})
    assert machine.store.revision == 4
    assert machine.store.range(b"a", b"\0").count == 0
    assert machine.backend.range(Bucket.LEASE, b"", None) == []
    tombstones = machine.backend.range(Bucket.KEY, b"", None)[-2:]
    assert [key[8:17][-1] for key, _ in tombstones] == [0, 1]


def test_leases_are_restored_with_their_ttl_and_keys() -> None:
    machine = Machine()
    machine(lease_grant={"ID": -5, "TTL": 60})
    machine(**put(b"a", lease=-5))
    machine(lease_checkpoint={"checkpoints": [{"ID": -5, "remaining_TTL": 20}, {"ID": 9}]})
    lease = Machine(machine.backend).lessor.lease(-5)
    assert (lease.ttl_seconds, lease.remaining_seconds, lease.keys) == (60, 20, {b"a"})


def test_a_transaction_creates_one_revision() -> None:
    machine = Machine()
    machine(**put(b"a"))
    request: dict[str, Any] = {
        "txn": {
            "compare": [{"key": b"a", "version": 1}],
            "success": [
                {"request_put": {"key": b"b", "prev_kv": True}},
                {"request_range": {"key": b"a", "range_end": b"\0"}},
                {"request_txn": {"success": [{"request_delete_range": {"key": b"a"}}]}},
            ],
        }
    }
    reply = machine(**request)
    assert (reply.succeeded, reply.header.revision, machine.store.revision) == (True, 3, 3)
    put_reply, range_reply, nested = reply.responses
    assert put_reply.response_put.header.revision == 3
    assert [pair.key for pair in range_reply.response_range.kvs] == [b"a", b"b"]
    assert nested.response_txn.HasField("header")
    assert nested.response_txn.header.revision == 0
    assert nested.response_txn.responses[0].response_delete_range.deleted == 1


def test_a_rejected_transaction_has_no_effect() -> None:
    machine = Machine()
    ops = [{"request_put": {"key": b"a"}}, {"request_put": {"key": b"b", "lease": 4}}]
    assert machine.refusal(txn={"success": ops}) is LEASE_NOT_FOUND
    assert machine.store.revision == 1
    assert machine.store.range(b"a", b"").count == 0


def raise_alarm(machine: Machine, alarm: Any, action: Any = AlarmRequest.ACTIVATE) -> Any:
    return machine(alarm=AlarmRequest(action=action, memberID=3, alarm=alarm)).alarms


NEEDS_SPACE: list[dict[str, Any]] = [
    put(b"k"),
    {"lease_grant": {"ID": 1, "TTL": 5}},
    {"txn": {"failure": [{"request_put": {"key": b"k"}}]}},
    {"txn": {"success": [{"request_txn": {"success": [{"request_put": {"key": b"k"}}]}}]}},
]
FREES_SPACE: list[dict[str, Any]] = [
    {"delete_range": {"key": b"k"}},
    {"txn": {"success": [{"request_delete_range": {"key": b"k"}}]}},
    {"compaction": {"revision": 1}},
    {"lease_revoke": {"ID": 9}},
]


@pytest.mark.parametrize("request_", NEEDS_SPACE)
def test_without_space_requests_that_need_space_are_rejected(request_: dict[str, Any]) -> None:
    machine = Machine()
    raise_alarm(machine, NOSPACE)
    before = machine.dump()
    assert machine.refusal(**request_) is NO_SPACE
    after = machine.dump()
    assert before.pop("meta") != after.pop("meta")
    assert before == after
    raise_alarm(machine, NOSPACE, AlarmRequest.DEACTIVATE)
    machine(**request_)


@pytest.mark.parametrize("request_", FREES_SPACE)
def test_without_space_other_requests_are_applied(request_: dict[str, Any]) -> None:
    machine = Machine()
    machine(lease_grant={"ID": 9, "TTL": 5})
    raise_alarm(machine, NOSPACE)
    assert machine(**request_) is not None


@pytest.mark.parametrize("request_", [*NEEDS_SPACE, *FREES_SPACE])
def test_a_corrupt_cluster_changes_nothing(request_: dict[str, Any]) -> None:
    machine = Machine()
    raise_alarm(machine, CORRUPT_ALARM)
    assert machine.refusal(**request_) is CORRUPT


def test_a_request_over_the_quota_is_applied_but_returns_no_space() -> None:
    machine = Machine(quota_bytes=2_000)
    machine(**put(b"a", b"x" * 1_000))
    assert machine.refusal(**put(b"b", b"x" * 1_000)) is NO_SPACE
    assert machine.store.range(b"b", b"").count == 1
    assert machine(delete_range={"key": b"b"}).deleted == 1


def test_alarms_are_stored_and_listed_by_type() -> None:
    machine = Machine()
    (raised,) = raise_alarm(machine, NOSPACE)
    assert (raised.memberID, raised.alarm) == (3, NOSPACE)
    assert len(raise_alarm(machine, NOSPACE)) == 1
    assert list(raise_alarm(machine, 0)) == []
    again = Machine(machine.backend)
    assert again.applier.alarms.active == {NOSPACE}
    assert len(raise_alarm(again, 0, AlarmRequest.GET)) == 1
    assert list(raise_alarm(again, CORRUPT_ALARM, AlarmRequest.GET)) == []
    assert len(raise_alarm(again, NOSPACE, AlarmRequest.DEACTIVATE)) == 1
    assert list(raise_alarm(again, NOSPACE, AlarmRequest.DEACTIVATE)) == []
    assert Machine(again.backend).applier.alarms.active == frozenset()


def test_reloading_takes_over_the_state_in_the_backend():
    stale = Machine()
    raise_alarm(stale, NOSPACE)
    current = Machine(stale.backend)
    raise_alarm(current, NOSPACE, AlarmRequest.DEACTIVATE)
    current(lease_grant={"ID": 9, "TTL": 5})
    current(**put(b"k", lease=9))
    stale.applier.reload()
    assert stale.applier.alarms.active == frozenset()
    assert (stale.applier.index, stale.store.revision) == (current.applier.index, 2)
    stale(lease_revoke={"ID": 9})
    assert stale.store.range(b"k", b"").count == 0


def test_a_transaction_costs_its_more_expensive_branch() -> None:
    from etcd_pinwheel.protos.etcdserverpb import TxnRequest

    put_op: dict[str, Any] = {"request_put": {"key": b"kk", "value": b"vvv"}}
    request = TxnRequest(success=[put_op], failure=[put_op, {"request_txn": {"success": [put_op]}}])
    assert run_to_end(txn_cost(request)) == 2 * (256 + 5)
    assert run_to_end(txn_cost(TxnRequest(success=[{"request_range": {"key": b"k"}}]))) == 0


class Sized(MemoryBackend):
    """A backend with a given size, which counts the reads of it."""

    reads = 0

    @property
    def size_bytes(self) -> int:
        self.reads += 1
        return self.has_bytes

    @size_bytes.setter
    def size_bytes(self, value: int) -> None:
        self.has_bytes = value


def test_the_quota_checks_the_size_often_only_near_the_limit() -> None:
    backend = Sized()
    quota = Quota(backend, 1_000_000)
    for _ in range(100):
        assert quota.has_room_for(100)
    assert backend.reads == 1
    backend.has_bytes = 999_900
    while quota.has_room_for(100):
        pass
    assert not quota.has_room_for(100)
    assert quota.has_room_for(99)
    assert quota.has_room_for(0)


def test_a_quota_of_0_means_no_limit() -> None:
    backend = Sized()
    backend.has_bytes = 1 << 60
    assert Quota(backend, 0).has_room_for(1 << 60)


def test_members_join_and_publish_their_attributes() -> None:
    machine = Machine()
    member = ClusterMember(8, ("http://peer:1",), "old")
    change = raftpb.ConfChange(type=raftpb.ConfChangeAddNode, node_id=8, context=member.to_json())
    machine.applier.apply_change(1, 1, change)
    attributes = {"name": "new", "client_urls": ["http://client:1"]}
    machine(cluster_member_attr_set={"member_ID": 8, "member_attributes": attributes})
    machine(cluster_member_attr_set={"member_ID": 9, "member_attributes": attributes})
    machine(cluster_version_set={"ver": "3.7.0"})
    membership = Machine(machine.backend).applier.membership
    assert membership.cluster.members == (
        ClusterMember(8, ("http://peer:1",), "new", ("http://client:1",)),
    )
    assert membership.version == "3.7.0"


def test_an_unknown_request_is_not_skipped() -> None:
    machine = Machine()
    newer = InternalRaftRequest.FromString(b"\xba\x09\x00")
    with pytest.raises(UnknownRequest, match=r"a request with the fields \[151\]"):
        machine.applier.apply(1, 2, newer, 0.0)
    assert machine.applier.index == 0


@pytest.mark.parametrize("field", sorted(WITHOUT_EFFECT))
def test_reads_that_etcd_logs_change_nothing(field: str) -> None:
    machine = Machine()
    machine.applier.auth.is_enabled = True
    machine(**{field: {}})
    assert (machine.applier.index, machine.store.revision) == (1, 1)


def test_etcds_internal_writes_need_no_user() -> None:
    machine = Machine()
    machine(**put(b"a"))
    machine.applier.auth.is_enabled = True
    machine(compaction={"revision": 2})
    machine(alarm={"action": AlarmRequest.ACTIVATE, "alarm": NOSPACE})
    assert (machine.store.compacted_revision, machine.applier.alarms.active) == (2, {NOSPACE})


def test_the_empty_entry_of_a_term_is_recorded() -> None:
    machine = Machine()
    assert machine.applier.apply(1, 3, None, 0.0) is None
    again = Machine(machine.backend).applier
    assert (again.index, again.term) == (1, 3)


def test_a_compaction_passes_on_its_remaining_work() -> None:
    machine = Machine()
    machine(**put(b"a"))
    machine(**put(b"a"))
    machine(compaction={"revision": 3})
    (compaction,) = machine.compactions
    while compaction.step():
        pass
    assert len(machine.backend.range(Bucket.KEY, b"", None)) == 1
