"""Protection for the etcd members of a mixed cluster against transactions that they mishandle.

These measures apply before a transaction is proposed. Once it is in the log, it is too late.
"""

from typing import Final

from ...protos.errors import KEY_NOT_FOUND, Refused
from ...protos.etcdserverpb import RequestOp, TxnRequest, TxnResponse
from ..apply.txn import lowest_open_start
from ..auth.keys import is_well_formed
from ..mvcc.slices import Pacer, Work

CHECKS_ALL_RANGES: Final = (3, 7)
"""The first release in which every member checks the top-level ranges of a transaction."""


def check_puts(request: TxnRequest) -> Work[None]:
    """Reject a put that keeps the value or lease of a key that an earlier operation may delete.

    etcd's validation overlooks an open-ended deletion. Every etcd member then panics on the entry,
    and again at each restart. Both branches of a nested transaction count as if they ran.
    """
    pacer = Pacer()
    for branch in (request.success, request.failure):
        deleted_from: bytes | None = None
        ops = branch[::-1]  # a stack, with the next operation on top
        while ops:
            op = ops.pop()
            kind = op.WhichOneof("request")
            if kind == "request_txn":
                ops += reversed((*op.request_txn.success, *op.request_txn.failure))
            elif kind == "request_delete_range":
                deleted_from = lowest_open_start(op.request_delete_range, deleted_from)
            elif kind == "request_put" and deleted_from is not None:
                put = op.request_put
                if (put.ignore_value or put.ignore_lease) and put.key >= deleted_from:
                    raise Refused(KEY_NOT_FOUND)
            if pacer.is_due():
                yield


def has_inverted_range(request: TxnRequest) -> Work[bool]:
    """Return whether a comparison, range or deletion ends before it starts, at any depth."""
    pacer = Pacer()
    pending = [request]
    while pending:
        txn = pending.pop()
        ranges = [(compare.key, compare.range_end) for compare in txn.compare]
        for op in (*txn.success, *txn.failure):
            ranges += (
                (each.key, each.range_end) for each in (op.request_range, op.request_delete_range)
            )
            if op.HasField("request_txn"):
                pending.append(op.request_txn)
        if any(end and not is_well_formed(key, end) for key, end in ranges):
            return True
        if pacer.is_due(1 + len(ranges)):
            yield
    return False


def can_fail_on_ranges(request: TxnRequest, *, may_read_all: bool) -> bool:
    """Return whether a top-level range could make a member reject the transaction."""
    return any(
        op.HasField("request_range") and (op.request_range.revision or not may_read_all)
        for op in (*request.success, *request.failure)
    )


def nest_ranges(request: TxnRequest) -> TxnRequest:
    """Return an equivalent transaction in which each top-level range is in a nested one.

    etcd 3.5 and 3.6 drop the top-level ranges from other members' transactions before they check
    permissions and revisions, so they would apply writes that the proposer rejects. They do check
    nested ranges. Unlike a check before proposing, this cannot race with a compaction.
    """
    nested = TxnRequest()
    nested.CopyFrom(request)
    for op, original in zip(
        (*nested.success, *nested.failure), (*request.success, *request.failure), strict=True
    ):
        if original.HasField("request_range"):
            op.request_txn.success.append(original)
    return nested


def unnest_ranges(request: TxnRequest, response: TxnResponse) -> TxnResponse:
    """Return the response to ``request``, given the response to ``nest_ranges(request)``."""
    ops: list[RequestOp] = (request.success if response.succeeded else request.failure)[:]
    return TxnResponse(
        header=response.header,
        succeeded=response.succeeded,
        responses=[
            each.response_txn.responses[0] if op.HasField("request_range") else each
            for op, each in zip(ops, response.responses, strict=True)
        ],
    )
