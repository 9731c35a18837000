"""Validation of KV requests before they are proposed.

The rules and their order are etcd's, so a request with two faults gets the same error as from etcd.
"""

from typing import Final

from ...protos.errors import (
    INVALID_SORT_OPTION,
    KEY_NOT_FOUND,
    KEY_NOT_PROVIDED,
    LEASE_PROVIDED,
    TOO_MANY_OPS,
    VALUE_PROVIDED,
    Code,
    Refusal,
    Refused,
)
from ...protos.etcdserverpb import (
    DeleteRangeRequest,
    PutRequest,
    RangeRequest,
    TxnRequest,
)
from ..apply.ranges import has_filters
from ..mvcc.slices import Pacer, Work
from .overlaps import Branch, check_overlaps

CANNOT_STREAM_SORTED: Final = Refusal(
    Code.UNIMPLEMENTED, "RangeStream does not support custom sort orders"
)
CANNOT_STREAM_FILTERED: Final = Refusal(
    Code.UNIMPLEMENTED, "RangeStream does not support revision filters"
)

MAX_NESTING: Final = 40
"""The maximum depth of nested transactions.

Python's protobuf parses at most 100 levels of messages. Each nested transaction adds two levels to
the request and to the response. The log entry around the request and the key-value pair in a
response add one more. The limit keeps every accepted request within what clients and members parse.
"""
NESTED_TOO_DEEPLY: Final = Refusal(
    Code.INVALID_ARGUMENT, f"etcdserver: txns are nested more than {MAX_NESTING} deep"
)


def check_range(request: RangeRequest) -> None:
    """Raise ``Refused`` for an empty key or an unknown sort option."""
    if not request.key:
        raise Refused(KEY_NOT_PROVIDED)
    if not (0 <= request.sort_order <= RangeRequest.DESCEND):
        raise Refused(INVALID_SORT_OPTION)
    if not (0 <= request.sort_target <= RangeRequest.VALUE):
        raise Refused(INVALID_SORT_OPTION)


def check_stream(request: RangeRequest) -> None:
    """Raise ``Refused`` as :func:`check_range` does, and for a sort order or a revision filter.

    A sort target without a sort order is accepted.
    """
    check_range(request)
    is_by_key = request.sort_target == RangeRequest.KEY
    if request.sort_order == RangeRequest.DESCEND or (request.sort_order and not is_by_key):
        raise Refused(CANNOT_STREAM_SORTED)
    if has_filters(request):
        raise Refused(CANNOT_STREAM_FILTERED)


def check_put(request: PutRequest) -> None:
    """Raise ``Refused`` for an empty key, or a value or lease that is both set and ignored."""
    if not request.key:
        raise Refused(KEY_NOT_PROVIDED)
    if request.ignore_value and request.value:
        raise Refused(VALUE_PROVIDED)
    if request.ignore_lease and request.lease:
        raise Refused(LEASE_PROVIDED)


def check_delete(request: DeleteRangeRequest) -> None:
    """Raise ``Refused`` for an empty key."""
    if not request.key:
        raise Refused(KEY_NOT_PROVIDED)


def check_txn_in_slices(request: TxnRequest, max_ops: int) -> Work[None]:
    """Validate a transaction in slices; nesting allows far more than `max_ops` operations in all.

    Raises ``Refused`` for invalid operations, too many operations, and operations that write the
    same key. Unlike etcd, it also rejects more than :data:`MAX_NESTING` levels, and never descends
    below that depth.
    """
    pacer = Pacer()
    for branch in (yield from _check_ops(request, max_ops, MAX_NESTING, pacer)):
        if branch.size > 1:
            yield from check_overlaps(branch, pacer)


def _check_ops(
    request: TxnRequest, max_ops: int, max_nesting: int, pacer: Pacer
) -> Work[tuple[Branch, Branch]]:
    """Validate each operation, and return the writes of both branches.

    Nested transactions get what is left of the limits.
    """
    count = max(len(request.compare), len(request.success), len(request.failure))
    if count > max_ops:
        raise Refused(TOO_MANY_OPS)
    if max_nesting < 0:
        raise Refused(NESTED_TOO_DEEPLY)
    for compare in request.compare:
        if not compare.key:
            raise Refused(KEY_NOT_PROVIDED)
    success, failure = Branch(), Branch()
    for ops, branch in ((request.success, success), (request.failure, failure)):
        branch.size = len(ops)
        for op in ops:
            match op.WhichOneof("request"):
                case "request_range":
                    check_range(op.request_range)
                case "request_put":
                    put = op.request_put
                    check_put(put)
                    branch.puts.append(put.key)
                case "request_delete_range":
                    delete = op.request_delete_range
                    check_delete(delete)
                    branch.deletes.append((delete.key, delete.range_end or delete.key + b"\0"))
                case "request_txn":
                    pair = yield from _check_ops(
                        op.request_txn, max_ops - count, max_nesting - 1, pacer
                    )
                    branch.nested.append(pair)
                    branch.size += pair[0].size + pair[1].size
                case None:
                    raise Refused(KEY_NOT_FOUND)
    if pacer.is_due(1 + count):
        yield
    return success, failure


def is_read_only(request: TxnRequest) -> bool:
    """Return whether both branches of a transaction contain only ranges."""
    return all(
        op.WhichOneof("request") == "request_range"
        for branch in (request.success, request.failure)
        for op in branch
    )


def is_serializable(request: TxnRequest) -> bool:
    """Return whether all ranges of a read-only transaction are serializable."""
    return all(
        op.request_range.serializable
        for branch in (request.success, request.failure)
        for op in branch
    )
