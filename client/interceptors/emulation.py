"""Safeguards for writes to kine, which acknowledges some that it does not apply.

kine implements a put of an existing key as a read and a conditional update, and ignores whether the
condition held (``Put`` in its pkg/server/put.go). The update is lost if another write comes first.
In 0.16.2, it is lost whenever the key was not the last one written.

kine also takes any transaction of a certain shape for Kubernetes' compare-and-swap, and ignores the
fields in which they differ (``isUpdate`` in pkg/server/update.go).

Both checks start from the response, because a client may not know its server before the first call.
"""

import math
from typing import Any

from google.protobuf.message import Message

from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.etcdserverpb import (
    Compare,
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    RequestOp,
    TxnRequest,
    TxnResponse,
)
from ...protos.mvccpb import KeyValue
from ...protos.rpc import Rpc
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import status_text
from ..runtime.flow import AttemptFailed, Flow, Send
from .call import Call


def confirm_write(call: Call, response: Any) -> Flow[Any]:
    """Return the true response to a Put or Txn that a server other than etcd has acknowledged.

    Raises AttemptFailed if the write was not applied, or if that cannot be determined.
    """
    if not response.header.revision:  # kine always reports one
        return response
    if call.rpc is not KV_TXN:
        return (yield from _confirm_put(call, response))
    if feature := _ignored_feature(call.request):
        text = f"the server is not etcd, and may have ignored {feature}; use compare_and_swap"
        raise AttemptFailed(Code.UNKNOWN, text, Delivery.UNKNOWN)
    return response


def _confirm_put(call: Call, acknowledged: PutResponse) -> Flow[PutResponse]:
    """Read the key at the put's revision, and apply the put if it is not there."""
    put: PutRequest = call.request
    revision = acknowledged.header.revision
    if put.ignore_value or put.ignore_lease:  # kine rejects these
        return acknowledged
    try:
        read = yield _send(call, KV_RANGE, RangeRequest(key=put.key, revision=revision))
    except AttemptFailed as failed:
        reason = status_text(failed.code, failed.text)
        text = f"the server is not etcd, and the read that confirms its put failed: {reason}"
        raise AttemptFailed(Code.UNKNOWN, text, Delivery.UNKNOWN) from failed
    found = _entry(put.key, read)
    if (found.mod_revision, found.value, found.lease) == (revision, put.value, put.lease):
        return acknowledged
    return (yield from _replace(call, found))


def _replace(call: Call, previous: KeyValue) -> Flow[PutResponse]:
    """Apply a put as a compare-and-swap, whose outcome kine does report."""
    put: PutRequest = call.request
    write = RequestOp(request_put=PutRequest(key=put.key, value=put.value, lease=put.lease))
    read = RequestOp(request_range=RangeRequest(key=put.key))
    while call.time_left > 0:
        unchanged = Compare(key=put.key, target=Compare.MOD, mod_revision=previous.mod_revision)
        request = TxnRequest(compare=[unchanged], success=[write], failure=[read])
        swap: TxnResponse = yield _send(call, KV_TXN, request)
        if swap.succeeded:
            has_previous = put.prev_kv and previous.mod_revision
            return PutResponse(header=swap.header, prev_kv=previous if has_previous else None)
        current = _entry(put.key, *(each.response_range for each in swap.responses))
        if current.mod_revision == previous.mod_revision:  # how kine reports a database error
            break
        previous = current
    text = "the server is not etcd, and did not apply the put; try again, or check its log"
    raise AttemptFailed(Code.FAILED_PRECONDITION, text, Delivery.ANSWERED)


def _send(call: Call, rpc: Rpc[Any, Any], request: Message) -> Send:
    """Return the step for a further request of the call's attempt."""
    timeout = None if call.deadline == math.inf else max(call.time_left, MIN_ATTEMPT_SECONDS)
    return Send(call.subchannel, rpc, request, timeout, call.headers or None)


def _entry(key: bytes, *reads: RangeResponse) -> KeyValue:
    """Return a key's entry. That of a missing key has revision 0."""
    return next((each for read in reads for each in read.kvs if each.key == key), KeyValue())


def _ignored_feature(request: TxnRequest) -> str:
    """Name a part of a transaction that kine would accept and ignore, or return an empty string."""
    if len(request.compare) != 1 or len(request.success) != 1:
        return ""
    (compare,), (op,) = request.compare, request.success
    is_put, is_delete = op.HasField("request_put"), op.HasField("request_delete_range")
    if (compare.target, compare.result) != (Compare.MOD, Compare.EQUAL):
        return ""
    if not (is_put or is_delete):
        return ""
    if compare.key != (op.request_put if is_put else op.request_delete_range).key:
        return "that the transaction compares one key and writes another"
    if compare.range_end or op.request_delete_range.range_end:
        return "the end of the transaction's range"
    if op.request_put.ignore_value or op.request_put.ignore_lease:
        return "the transaction's ignore_value or ignore_lease"
    if any(not each.HasField("request_range") for each in request.failure):
        return "the write in the transaction's else branch"
    return ""
