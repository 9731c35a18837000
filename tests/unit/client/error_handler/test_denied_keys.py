"""The description of a denied request."""

import pickle

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import PermissionDenied
from etcd_pinwheel.cli.exits import error_message
from etcd_pinwheel.client.error_handler.advice import explain_denial
from etcd_pinwheel.client.telemetry.losses import lease_lost
from etcd_pinwheel.client.telemetry.observer import Observer
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.errors import Code

TEXT = "etcdserver: permission denied"


def denied(request, text=TEXT):
    error = PermissionDenied(text, code=Code.PERMISSION_DENIED)
    explain_denial(error, request)
    return error


def put(key, **options):
    return pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"secret", **options))


def puts(keys):
    return pb.TxnRequest(success=map(put, keys))


@pytest.mark.parametrize(
    ("key", "end", "name"),
    [
        (b"a", b"", "'a'"),
        (b"a/", b"a0", "the prefix 'a/'"),
        (b"a", b"c", "the range ['a', 'c')"),
        (b"a", b"\0", "all keys from 'a'"),
        (b"\0", b"\0", "all keys"),
        ("键\n\x1b".encode(), b"", r"'键\n\x1b'"),
        (b"\xff\0", b"", r"b'\xff\x00'"),
        pytest.param(b"k" * 10**6, b"", f"'{'k' * 120}'... (1,000,000 bytes)", id="huge"),
    ],
)
def test_a_range_is_named_in_the_terms_of_a_permission(key, end, name):
    assert denied(pb.RangeRequest(key=key, range_end=end)).needs == f"read permission on {name}"


def test_a_transaction_is_described_with_all_branches_and_no_values():
    deletion = pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=b"d", prev_kv=True))
    request = pb.TxnRequest(
        compare=[pb.Compare(key=key, value=b"secret") for key in (b"a", b"b")],
        success=[put(b"b"), put(b"c", lease=0x1F)],
        failure=[pb.RequestOp(request_txn=pb.TxnRequest(failure=[deletion]))],
    )
    assert denied(request).needs == (
        "read permission on 'a', and readwrite permission on 'b' and 'd',"
        " and write permission on 'c' and every key of lease 1f"
    )


def test_grouping_does_not_hide_the_key_that_is_elsewhere():
    keys = [b"app/users/%d/name" % number for number in range(127)]
    assert denied(puts([*keys, b"other/k"])).needs == (
        "write permission on 'other/k' and 127 keys under 'app/users/'"
    )


def test_keys_without_a_common_prefix_are_counted():
    assert denied(puts(b"k%d" % number for number in range(128))).needs == (
        "write permission on 'k0', 'k1', 'k2', 'k3' and 124 more"
    )


def test_generated_keys_come_with_their_prefix():
    keys = b"q/jobs/0000-000000000000002a-5f3c9e01", b"q/cutoffs/694d8f3a6c1b2e07"
    assert denied(puts(keys)).needs.endswith("(the prefix 'q/' covers generated keys)")


KEYS = st.lists(st.sampled_from([b"/", b"a", b"\xff", b"\n", b"\0" * 200]), max_size=12).map(
    b"".join
)


@given(st.lists(st.tuples(KEYS, KEYS), min_size=1, max_size=128))
def test_any_ranges_give_a_printable_line_of_limited_length(ranges):
    compares = [pb.Compare(key=key, range_end=end) for key, end in ranges]
    needs = denied(pb.TxnRequest(compare=compares)).needs
    assert needs.isprintable()
    assert len(needs) < 4500


def test_a_proxy_or_a_request_without_keys_adds_nothing():
    assert denied(pb.RangeRequest(key=b"a"), "RBAC: access denied").needs == ""
    assert denied(pb.DefragmentRequest()).explanation == TEXT


def test_the_keys_are_shown_and_pickled_but_leave_etcds_text_alone(logged):
    error = pickle.loads(pickle.dumps(denied(pb.LeaseKeepAliveRequest(ID=0x1F))))
    assert (error.text, error.args, error.advice) == (TEXT, (TEXT,), "")
    message = f"{TEXT}; the request needs write permission on every key of lease 1f"
    assert str(error).startswith(message)
    assert error_message(error) == message
    lease_lost(Observer(), 0x1F, 10, "denied", error)
    assert logged[0]["cause"].endswith(message)
