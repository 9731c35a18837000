"""Transactions are rejected before they are sent if protobuf could not parse their response."""

import pytest

from etcd_pinwheel import Client, InvalidArgument, Txn, put
from etcd_pinwheel.client.operations.txn import MAX_DEPTH
from etcd_pinwheel.compat.etcd3 import transactions
from etcd_pinwheel.protos.etcdserverpb import TxnRequest, TxnResponse


def nested(depth, wrap=lambda op: Txn().then(op), op=None):
    op = put("k") if op is None else op
    for _ in range(depth):
        op = wrap(op)
    return op


def test_the_deepest_response_can_be_parsed():
    response = inner = TxnResponse()
    for _ in range(MAX_DEPTH - 1):
        inner = inner.responses.add().response_txn
    inner.responses.add().response_range.kvs.add(key=b"k")
    assert TxnResponse.FromString(response.SerializeToString()) == response


def test_the_deepest_transaction_is_converted():
    for txn in (nested(MAX_DEPTH), nested(MAX_DEPTH, op=Txn())):
        request = txn.to_request()
        assert TxnRequest.FromString(request.SerializeToString()) == request


@pytest.mark.parametrize("depth", [MAX_DEPTH + 1, 2000])
@pytest.mark.parametrize("branch", ["then", "otherwise"])
def test_a_deeper_transaction_is_rejected(depth, branch):
    with Client("127.0.0.1:1") as etcd, pytest.raises(InvalidArgument, match="at most 49 levels"):
        etcd.commit(nested(depth, getattr(Txn(), branch)))


def test_the_compatibility_layer_has_the_same_limit():
    def wrap(op):
        return transactions.Txn([], [op])

    nested(MAX_DEPTH, wrap, transactions.Get("k")).build_message()
    with pytest.raises(InvalidArgument, match="at most 49 levels"):
        nested(MAX_DEPTH + 1, wrap, transactions.Get("k")).build_message()
