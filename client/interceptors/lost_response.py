"""Reconstruction of the lost response of an exactly-once write.

The marker gives the write's revision and the branch that it took. The rest comes from the store's
history: the state before the write is at the previous revision, and the state after it at its own.

AnswerLost is raised if that history was compacted, or if an operation saw the store in the middle
of its transaction. That applies to a read between two writes of its keys, to a deletion that
overlaps an earlier write, and to a nested transaction.
"""

from collections.abc import Sequence
from typing import TypeAlias

from ...protos.etcdserverpb import (
    DeleteRangeRequest,
    DeleteRangeResponse,
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    RequestOp,
    ResponseHeader,
    ResponseOp,
    TxnRequest,
    TxnResponse,
)
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..errors import AnswerLost, CallError
from ..keys import FROM_KEY, prefix_end
from ..runtime.flow import Flow
from .sub_requests import SubRequests

Keys: TypeAlias = tuple[bytes, bytes]
"""A key and a range end, as in requests."""


def reconstruct(
    sender: SubRequests, write: TxnRequest, header: ResponseHeader, *, took_then: bool
) -> Flow[TxnResponse]:
    """Return the response of a transaction that was applied at the header's revision."""
    ops = write.success if took_then else write.failure
    history = _History(sender, header.revision)
    response = TxnResponse(header=header, succeeded=took_then)
    for position, op in enumerate(ops):
        op_response = yield from history.response(op, ops[:position], ops[position + 1 :])
        response.responses.append(op_response)
    return response


def written_by(op: RequestOp) -> Keys | None:
    """Return the keys that an operation changes, or None for a read or a transaction."""
    if op.HasField("request_put"):
        return op.request_put.key, b""
    if op.HasField("request_delete_range"):
        return op.request_delete_range.key, op.request_delete_range.range_end
    return None


def overlaps(one: Keys, other: Keys) -> bool:
    """Return whether two ranges can have a key in common."""
    return _begins_before_end(one, other) and _begins_before_end(other, one)


def _begins_before_end(one: Keys, other: Keys) -> bool:
    start, end = other
    if not end:
        return one[0] <= start
    return end == FROM_KEY or one[0] < end


class _History:
    """The store just before and just after a write."""

    def __init__(self, sender: SubRequests, revision: int) -> None:
        self._sender = sender
        self._revision = revision
        self._has_changed = False
        """Whether an operation so far has changed something."""

    def response(
        self, op: RequestOp, before: Sequence[RequestOp], after: Sequence[RequestOp]
    ) -> Flow[ResponseOp]:
        """Return the response of an operation, given those before and after it."""
        match op.WhichOneof("request"):
            case "request_put":
                put = yield from self._put(op.request_put)
                return ResponseOp(response_put=put)
            case "request_delete_range":
                deleted = yield from self._delete(op.request_delete_range, before)
                return ResponseOp(response_delete_range=deleted)
            case "request_range":
                found = yield from self._range(op.request_range, before, after)
                return ResponseOp(response_range=found)
            case _:
                raise self._lost("a transaction in a transaction")

    def _put(self, request: PutRequest) -> Flow[PutResponse]:
        self._has_changed = True
        response = PutResponse(header=self._header())
        if request.prev_kv:
            previous = yield from self._read(RangeRequest(key=request.key), self._revision - 1)
            if previous.kvs:
                response.prev_kv.CopyFrom(previous.kvs[0])
        return response

    def _delete(
        self, request: DeleteRangeRequest, before: Sequence[RequestOp]
    ) -> Flow[DeleteRangeResponse]:
        keys = (request.key, request.range_end)
        if _any_writes(before, keys):
            raise self._lost("a deletion of keys of which others were deleted before")
        there = RangeRequest(key=keys[0], range_end=keys[1], count_only=not request.prev_kv)
        previous = yield from self._read(there, self._revision - 1)
        self._has_changed = self._has_changed or previous.count > 0
        return DeleteRangeResponse(
            header=self._header(), deleted=previous.count, prev_kvs=previous.kvs
        )

    def _range(
        self, request: RangeRequest, before: Sequence[RequestOp], after: Sequence[RequestOp]
    ) -> Flow[RangeResponse]:
        keys = (request.key, request.range_end)
        sees_writes = _any_writes(before, keys)
        slots = (self._sender.prefix, prefix_end(self._sender.prefix))
        sees_later = _any_writes(after, keys) or overlaps(slots, keys)
        if not request.revision and sees_writes and sees_later:
            raise self._lost("a read between writes of the same keys")
        at = request.revision or (self._revision if sees_writes else self._revision - 1)
        response = yield from self._read(request, at)
        response.header.CopyFrom(self._header())
        return response

    def _read(self, request: RangeRequest, revision: int) -> Flow[RangeResponse]:
        historical = RangeRequest()
        historical.CopyFrom(request)
        historical.revision = revision
        historical.serializable = False  # a member that lags may not have the revision
        try:
            reply: RangeResponse = yield from self._sender.send(KV_RANGE, historical)
        except CallError as error:
            raise self._lost(error.text) from error
        return reply

    def _header(self) -> ResponseHeader:
        """Return the header of an operation within a transaction: only the revision is set."""
        return ResponseHeader(revision=self._revision - (not self._has_changed))

    def _lost(self, reason: str) -> AnswerLost:
        return AnswerLost(self._revision, reason, rpc=KV_TXN.path)


def _any_writes(ops: Sequence[RequestOp], keys: Keys) -> bool:
    return any(
        op.HasField("request_txn") or ((written := written_by(op)) and overlaps(written, keys))
        for op in ops
    )
