"""Transactions that are deeper or longer than protobuf or one slice can take."""

import pytest
from google.protobuf.message import DecodeError

from etcd_pinwheel.protos.errors import KEY_NOT_FOUND, NO_SPACE, USER_EMPTY, Refused
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmRequest, InternalRaftRequest, TxnRequest
from etcd_pinwheel.server_stub.apply.lenient_parser import merge_leniently
from etcd_pinwheel.server_stub.apply.quota import txn_cost
from etcd_pinwheel.server_stub.apply.requests import parse_request
from etcd_pinwheel.server_stub.auth.user import User
from etcd_pinwheel.server_stub.mvcc.slices import KEYS_PER_SLICE, run_to_end
from etcd_pinwheel.server_stub.services.txn_compat import check_puts
from tests.support.server_stub.machine import Machine, put
from tests.support.server_stub.raw_protobuf import ODD_FIELDS, deep_txn, field, tag

PUT, TXN = 4, 6
"""Field numbers in ``InternalRaftRequest``."""


def machine_with_root():
    machine = Machine()
    machine(auth_user_add={"name": "root", "options": {"no_password": True}})
    machine(auth_user_grant_role={"user": "root", "role": "root"})
    machine(auth_enable={})
    return machine


def apply(machine, data):
    return machine.applier.apply(machine.applier.index + 1, 2, parse_request(data), now=0.0)


@pytest.mark.parametrize("depth", [48, 49, 50, 127, 3000])
def test_a_deep_txn_is_applied(depth):
    machine = Machine()
    response = apply(machine, field(TXN, deep_txn(depth, b"k")))
    assert [each.key for each in machine.store.range(b"k", b"").kvs] == [b"k"]
    for _ in range(depth):
        response = response.responses[0].response_txn
    assert response.responses[0].response_put.header.revision == 2


@pytest.mark.parametrize("refusal", [USER_EMPTY, NO_SPACE])
def test_a_deep_txn_is_checked_down_to_its_last_level(refusal):
    machine = machine_with_root()
    if refusal is NO_SPACE:
        machine(alarm={"action": AlarmRequest.ACTIVATE, "alarm": NOSPACE})
    with pytest.raises(Refused) as caught:
        apply(machine, field(TXN, deep_txn(3000, b"k")))
    assert (caught.value.refusal, machine.store.revision) == (refusal, 1)


@pytest.mark.parametrize("unknown", ODD_FIELDS.values(), ids=ODD_FIELDS)
def test_unknown_fields_that_protobuf_rejects_are_dropped(unknown):
    data = field(PUT, field(1, b"k") + unknown + field(2, b"v"))
    with pytest.raises(DecodeError):
        InternalRaftRequest.FromString(data)
    assert parse_request(data) == InternalRaftRequest(**put(b"k"))


def test_the_lenient_parser_agrees_with_protobuf():
    request = InternalRaftRequest(
        header={"ID": 2**64 - 1, "username": "jörg"},
        txn={
            "compare": [{"key": b"k", "target": 9, "mod_revision": 0}],
            "success": [{"request_txn": {}}, {"request_range": {"key": b"k", "revision": -1}}],
            "failure": [{"request_put": {"key": b"k", "value": bytes(300)}}],
        },
    )
    parsed = InternalRaftRequest()
    merge_leniently(parsed, request.SerializeToString())
    assert parsed == request


@pytest.mark.parametrize("data", [b"\x80", b"\xff" * 11, tag(1, 7), tag(50, 3), tag(2, 2) + b"\5"])
def test_the_lenient_parser_rejects_damaged_data(data):
    with pytest.raises(DecodeError):
        merge_leniently(TxnRequest(), data)


@pytest.mark.parametrize(
    "op",
    [
        lambda key: {"request_put": {"key": key}},
        lambda key: {"request_range": {"key": key}},
        lambda key: {"request_delete_range": {"key": key}},
    ],
    ids=["puts", "ranges", "deletions"],
)
def test_no_slice_runs_more_operations_than_its_share(op):
    machine, count = Machine(), 4 * KEYS_PER_SLICE
    request = TxnRequest(success=[op(b"%d" % number) for number in range(count)])
    slices = sum(1 for _ in machine.applier.writes.txn(request))
    assert slices == 3 * count // KEYS_PER_SLICE, "four for each of the three passes"


def test_many_small_comparisons_run_in_slices():
    machine = Machine()
    request = TxnRequest(compare=[{"key": b"k"}] * 4 * KEYS_PER_SLICE)
    assert sum(1 for _ in machine.applier.writes.txn(request)) == 4


def test_ranges_are_checked_but_not_read_without_a_caller():
    machine = Machine()
    machine(**put(b"k"))

    def apply_txn(index, revision):
        ops = [
            {"request_range": {"key": b"k", "revision": revision}},
            {"request_put": {"key": b"x"}},
        ]
        request = InternalRaftRequest(txn={"success": ops})
        return run_to_end(machine.applier.apply_in_slices(index, 2, request, 0.0, has_caller=False))

    assert not apply_txn(2, 0).responses[0].response_range.kvs
    with pytest.raises(Refused):
        apply_txn(3, 99)
    assert machine.store.revision == 3


def test_the_cost_and_the_permissions_of_a_long_txn_are_checked_in_slices():
    machine = machine_with_root()
    puts = [{"request_put": {"key": b"k"}}] * 100
    request = TxnRequest(success=[{"request_txn": {"success": puts}}] * 50)
    root = User("root", machine.applier.auth.revision)
    for work in (
        txn_cost(request),
        check_puts(request),
        machine.applier.authorizer.check_txn(root, request),
    ):
        assert sum(1 for _ in work) == 5000 // KEYS_PER_SLICE


@pytest.mark.parametrize("is_nested", [False, True])
def test_a_put_that_keeps_a_value_is_rejected_only_after_an_open_ended_delete(is_nested):
    def check(*ops):
        branch = [{"request_txn": {"success": ops}}] if is_nested else ops
        run_to_end(check_puts(TxnRequest(failure=branch)))

    def delete_from(key):
        return {"request_delete_range": {"key": key, "range_end": b"\0"}}

    keep = {"request_put": {"key": b"k", "ignore_value": True}}
    check(keep, delete_from(b"a"))
    check(delete_from(b"l"), keep)
    with pytest.raises(Refused) as raised:
        check(delete_from(b"k"), delete_from(b"l"), keep)
    assert raised.value.refusal is KEY_NOT_FOUND
