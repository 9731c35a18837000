"""Safeguards for writes to kine, which acknowledges some that it does not apply.

kine implements a put of an existing key as a read and a conditional update, and ignores whether the
condition held (``Put`` in its pkg/server/put.go). The update is lost if another write comes first.
In 0.16.2, it is lost whenever the key was not the last one written.

kine also takes any transaction of a certain shape for one that Kubernetes sends, and ignores the
fields in which they differ (``Txn`` in pkg/server/limited.go). So only the transactions that it
implements exactly may write. The others are not sent to a connection that has shown its kind, and
fail after their response if they were its first request.
"""

import math
from typing import Any, Final

from google.protobuf.message import Message

from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.etcdserverpb import (
    Compare,
    DeleteRangeRequest,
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
from ..error_handler.request_kinds import reads_only
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import status_text
from ..runtime.flow import AttemptFailed, Flow, Send
from .call import Call

_USE_ONE_KEY: Final = "use compare_and_swap, which compares and writes one key"


def reject_if_misread(request: TxnRequest) -> None:
    """Raise AttemptFailed for a transaction that must not be sent to a server other than etcd."""
    if _may_be_misread(request):
        text = f"the server is not etcd, and may misread this transaction; {_USE_ONE_KEY}"
        raise AttemptFailed(Code.INVALID_ARGUMENT, text, Delivery.ANSWERED)  # like kine's own


def confirm_write(call: Call, response: Any) -> Flow[Any]:
    """Return the true response to a Put or Txn that a server other than etcd has acknowledged.

    Raises AttemptFailed if the write was not applied, or if that cannot be determined.
    """
    if call.rpc is not KV_TXN:
        return (yield from _confirm_put(call, response))
    if _may_be_misread(call.request):
        text = (
            "the server is not etcd, and may have misread the transaction and written the compared"
            f" key instead, or only part of a range; {_USE_ONE_KEY}"
        )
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


def _may_be_misread(request: TxnRequest) -> bool:
    """Return whether a transaction writes, and is not a create, update or delete of Kubernetes."""
    if reads_only(request):  # kine rejects these itself
        return False
    if len(request.compare) != 1 or len(request.success) != 1:
        return True
    (compare,), (write,), otherwise = request.compare, request.success, list(request.failure)
    key, revision = compare.key, compare.mod_revision
    if (compare.target, compare.result, compare.range_end) != (Compare.MOD, Compare.EQUAL, b""):
        return True
    reads_the_key = otherwise == [RequestOp(request_range=RangeRequest(key=key))]
    if write.HasField("request_put"):
        put = write.request_put
        is_plain = put == PutRequest(key=key, value=put.value, lease=put.lease)
        is_create = revision == 0 and not otherwise
        return not (is_plain and (is_create or reads_the_key))
    delete = write.request_delete_range
    is_plain = delete == DeleteRangeRequest(key=key, prev_kv=delete.prev_kv)
    # kine takes revision 0 for a delete without a condition
    return not (is_plain and revision != 0 and reads_the_key)
