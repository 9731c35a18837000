"""The JSON gateway turns any body into a request or rejects it with status 400."""

import json

import pytest
from google.protobuf.json_format import MessageToDict
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.errors import Code, Refused
from etcd_pinwheel.server_stub.api.gateway import PATHS, _parse_body
from tests.support.malformed import DEPTHS, each_extreme, mutated_json

BODIES = {
    "/v3/kv/txn": {
        "compare": [{"key": "YQ==", "target": "MOD", "result": 1, "mod_revision": "7"}],
        "success": [{"requestTxn": {"failure": [{"request_range": {"keys_only": True}}]}}],
    },
    "/v3/watch": {"create_request": {"key": "YQ", "filters": ["NOPUT"], "start_revision": 2}},
    "/v3/cluster/member/add": {"peerURLs": ["http://a:2380"], "unknown": 1},
}


def read(path, body):
    """Return the requests in a body, as the server would log them, or None if it is rejected."""
    rpc = PATHS[path]
    try:
        messages = _parse_body(rpc, body)
    except Refused as refused:
        code = refused.refusal.wire_code
    else:
        return [rpc.request.FromString(each.SerializeToString()) for each in messages]
    assert code is Code.INVALID_ARGUMENT
    return None


@pytest.mark.parametrize("path", BODIES)
@given(data=st.data())
def test_any_body(path, data):
    read(path, data.draw(mutated_json(BODIES[path])))


@pytest.mark.parametrize("path", BODIES)
def test_extreme_values_in_a_body(path):
    assert read(path, json.dumps(BODIES[path]).encode())
    for body in each_extreme(BODIES[path]):
        read(path, body)


@pytest.mark.parametrize("depth", [48, 49, 50, 51, *DEPTHS])
def test_nested_transactions_are_rejected_or_can_be_decoded_again(depth):
    read("/v3/kv/txn", b'{"success":[{"request_txn":' * depth + b"{}" + b"}]}" * depth)


@given(st.binary(), st.binary(), st.integers(-(2**63), 2**63 - 1), st.booleans())
def test_a_request_survives_a_round_trip(key, value, lease, uses_proto_names):
    request = pb.PutRequest(key=key, value=value, lease=lease, prev_kv=True)
    fields = MessageToDict(request, preserving_proto_field_name=uses_proto_names)
    assert read("/v3/kv/put", json.dumps(fields).encode()) == [request]
