"""Txns that an etcd would die of, or apply in another way than this server.

This server refuses them when it applies them, if at all. While an etcd may be a member that is too
late, so they are refused before they are in the log, whichever branch they would take.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from ...protos.errors import COMPACTED, FUTURE_REVISION, KEY_NOT_FOUND, PERMISSION_DENIED, Refused
from ...protos.etcdserverpb import Compare, DeleteRangeRequest, RangeRequest, RequestOp, TxnRequest
from ..auth.keys import FROM_KEY

CHECKS_ALL_RANGES: Final = (3, 7)
"""In earlier releases only the member that has proposed a txn looks at its ranges."""


def check_puts(request: TxnRequest) -> None:
    """Raise ``Refused`` for a put that keeps the value or lease of a key that the txn deletes.

    etcd overlooks a deletion without an end, and dies then, again at every start.
    """
    for branch in (request.success, request.failure):
        kept = [
            op.request_put.key
            for op in _all_of(branch)
            if op.request_put.ignore_value or op.request_put.ignore_lease
        ]
        deletes = (op.request_delete_range for op in _all_of(branch))
        last = max(kept, default=None)
        if last and any(each.range_end == FROM_KEY and each.key <= last for each in deletes):
            raise Refused(KEY_NOT_FOUND)


def check_no_inverted_range(request: TxnRequest) -> None:
    """Raise ``Refused`` for a range that ends before it begins; for a user who is not root.

    Whether etcd permits one depends on the shape of its tree of permissions.
    """
    ranges: list[Compare | RangeRequest | DeleteRangeRequest] = [*request.compare]
    for op in _all_of((*request.success, *request.failure)):
        ranges += op.request_range, op.request_delete_range, *op.request_txn.compare
    if any(each.range_end not in (b"", FROM_KEY) and each.range_end <= each.key for each in ranges):
        raise Refused(PERMISSION_DENIED)


def past_revisions(request: TxnRequest) -> list[int]:
    """Return the revisions that the txn's own ranges name, without those of nested txns."""
    ops = (*request.success, *request.failure)
    return [op.request_range.revision for op in ops if op.request_range.revision]


def check_revisions(revisions: list[int], compacted: int, current: int) -> None:
    """Raise ``Refused`` if one of them cannot be read."""
    if max(revisions) > current:
        raise Refused(FUTURE_REVISION)
    if min(revisions) < compacted:
        raise Refused(COMPACTED)


def _all_of(ops: Iterable[RequestOp]) -> Iterator[RequestOp]:
    """Yield ops, and all that are nested in them."""
    for op in ops:
        yield op
        if op.HasField("request_txn"):
            yield from _all_of((*op.request_txn.success, *op.request_txn.failure))
