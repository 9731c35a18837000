"""Checks of requests before they are proposed.

The rules and their order are etcd's, so that a request with two faults is refused for the same one.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from ...protos.errors import (
    DUPLICATE_KEY,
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
    RequestOp,
    TxnRequest,
)
from ..apply.ranges import has_filters

CANNOT_STREAM_SORTED: Final = Refusal(
    Code.UNIMPLEMENTED, "RangeStream does not support custom sort orders"
)
CANNOT_STREAM_FILTERED: Final = Refusal(
    Code.UNIMPLEMENTED, "RangeStream does not support revision filters"
)

Interval = tuple[bytes, bytes]
"""A key and the end of its range, as on the wire: an empty end is the one key."""

MAX_NESTING: Final = 40
"""How many levels of txns a txn may contain.

Python's protobuf parses no message with more than 100 levels. Each nested txn adds two to the
request and to the reply; the entry in the log around the request, and the key-value in a reply, add
one more. A request that only its proposer could apply, because no other member can parse it, would
stop all others.
"""
NESTED_TOO_DEEPLY: Final = Refusal(
    Code.INVALID_ARGUMENT, f"etcdserver: txns are nested more than {MAX_NESTING} deep"
)


def check_range(request: RangeRequest) -> None:
    """Raise ``Refused`` (KEY_NOT_PROVIDED, INVALID_SORT_OPTION)."""
    if not request.key:
        raise Refused(KEY_NOT_PROVIDED)
    if not (0 <= request.sort_order <= RangeRequest.DESCEND):
        raise Refused(INVALID_SORT_OPTION)
    if not (0 <= request.sort_target <= RangeRequest.VALUE):
        raise Refused(INVALID_SORT_OPTION)


def check_stream(request: RangeRequest) -> None:
    """Raise ``Refused`` (CANNOT_STREAM_SORTED, CANNOT_STREAM_FILTERED), or as :func:`check_range`.

    A sort target without an order is taken.
    """
    check_range(request)
    is_by_key = request.sort_target == RangeRequest.KEY
    if request.sort_order == RangeRequest.DESCEND or (request.sort_order and not is_by_key):
        raise Refused(CANNOT_STREAM_SORTED)
    if has_filters(request):
        raise Refused(CANNOT_STREAM_FILTERED)


def check_put(request: PutRequest) -> None:
    """Raise ``Refused`` (KEY_NOT_PROVIDED, VALUE_PROVIDED, LEASE_PROVIDED)."""
    if not request.key:
        raise Refused(KEY_NOT_PROVIDED)
    if request.ignore_value and request.value:
        raise Refused(VALUE_PROVIDED)
    if request.ignore_lease and request.lease:
        raise Refused(LEASE_PROVIDED)


def check_delete(request: DeleteRangeRequest) -> None:
    """Raise ``Refused`` (KEY_NOT_PROVIDED)."""
    if not request.key:
        raise Refused(KEY_NOT_PROVIDED)


def check_txn(request: TxnRequest, max_ops: int) -> None:
    """Raise ``Refused`` for invalid ops, too many ops, and ops that write the same key.

    Also for txns that are nested too deeply, which etcd does not limit.
    """
    _check_ops(request, max_ops, MAX_NESTING)
    written_keys(request.success)
    written_keys(request.failure)


def _check_ops(request: TxnRequest, max_ops: int, max_nesting: int) -> None:
    """Check the ops one by one; nested txns get what is left of the limits."""
    ops = max(len(request.compare), len(request.success), len(request.failure))
    if ops > max_ops:
        raise Refused(TOO_MANY_OPS)
    if max_nesting < 0:
        raise Refused(NESTED_TOO_DEEPLY)
    if not all(compare.key for compare in request.compare):
        raise Refused(KEY_NOT_PROVIDED)
    for branch in (request.success, request.failure):
        for op in branch:
            _check_op(op, max_ops - ops, max_nesting - 1)


def _check_op(op: RequestOp, max_nested_ops: int, max_nesting: int) -> None:
    match op.WhichOneof("request"):
        case "request_range":
            check_range(op.request_range)
        case "request_put":
            check_put(op.request_put)
        case "request_delete_range":
            check_delete(op.request_delete_range)
        case "request_txn":
            _check_ops(op.request_txn, max_nested_ops, max_nesting)
        case None:
            raise Refused(KEY_NOT_FOUND)


def written_keys(ops: Sequence[RequestOp]) -> tuple[set[bytes], list[Interval]]:
    """Return the keys that a branch puts and the ranges that it deletes, with nested txns.

    Raises ``Refused(DUPLICATE_KEY)`` if a key is put twice, or put and deleted: the order of ops
    would matter then. The two branches of one nested transaction exclude each other, so both may
    put the same key. Deletions may overlap.
    """
    deleted = [
        (op.request_delete_range.key, op.request_delete_range.range_end)
        for op in ops
        if op.WhichOneof("request") == "request_delete_range"
    ]
    put: set[bytes] = set()
    for op in ops:
        if op.WhichOneof("request") == "request_txn":
            then_put, then_deleted = written_keys(op.request_txn.success)
            else_put, else_deleted = written_keys(op.request_txn.failure)
            _refuse_overlap(then_put, put, deleted)
            _refuse_overlap(else_put, put, deleted)
            put |= then_put | else_put
            deleted += then_deleted + else_deleted
    for op in ops:
        if op.WhichOneof("request") == "request_put":
            key = op.request_put.key
            _refuse_overlap((key,), put, deleted)
            put.add(key)
    return put, deleted


def _refuse_overlap(keys: Iterable[bytes], put: set[bytes], deleted: list[Interval]) -> None:
    for key in keys:
        if key in put or any(_covers(interval, key) for interval in deleted):
            raise Refused(DUPLICATE_KEY)


def _covers(interval: Interval, key: bytes) -> bool:
    """Return whether a deletion covers `key`. An open-ended one covers nothing here, as in etcd."""
    start, end = interval
    return start <= key < end if end else key == start


def is_read_only(request: TxnRequest) -> bool:
    """Return whether a txn has only ranges, in both branches."""
    return all(
        op.WhichOneof("request") == "request_range"
        for branch in (request.success, request.failure)
        for op in branch
    )


def is_serializable(request: TxnRequest) -> bool:
    """Return whether all ranges of a read-only txn are serializable."""
    return all(
        op.request_range.serializable
        for branch in (request.success, request.failure)
        for op in branch
    )
