"""Protection for the etcd members of a mixed cluster against transactions that they mishandle.

These measures apply before a transaction is proposed. Once it is in the log, it is too late.
"""

from __future__ import annotations

from typing import Final

from ...protos.errors import KEY_NOT_FOUND, Refused
from ...protos.etcdserverpb import RequestOp, TxnRequest, TxnResponse
from ..mvcc.index import FROM_KEY
from ..mvcc.slices import Pacer, Work

CHECKS_ALL_RANGES: Final = (3, 7)
"""The first release in which every member checks the top-level ranges of a transaction."""


def check_puts(request: TxnRequest) -> Work[None]:
    """Reject a put that keeps the value or lease of a key that the same branch may delete.

    etcd's validation overlooks a deletion without an end. Every etcd member then panics on the
    entry, and again at each restart.
    """
    pacer = Pacer()
    for branch in (request.success, request.failure):
        kept: list[bytes] = []
        deleted_from: list[bytes] = []
        ops = list(branch)
        while ops:
            op = ops.pop()
            kind = op.WhichOneof("request")
            if kind == "request_txn":
                ops += (*op.request_txn.success, *op.request_txn.failure)
            elif kind == "request_put":
                if op.request_put.ignore_value or op.request_put.ignore_lease:
                    kept.append(op.request_put.key)
            elif op.request_delete_range.range_end == FROM_KEY:
                deleted_from.append(op.request_delete_range.key)
            if pacer.is_due():
                yield
        if kept and deleted_from and min(deleted_from) <= max(kept):
            raise Refused(KEY_NOT_FOUND)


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
