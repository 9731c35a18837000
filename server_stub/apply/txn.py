"""Transactions: which branches are taken, and whether their operations are valid.

There are three passes, as in etcd. First all comparisons, including nested ones, are made against
the state before the transaction. Then every operation on the chosen path is checked, so that a
transaction that fails has no effect. Then the operations run in order, each seeing the changes of
those before it. A comparison may cover the whole store, so comparisons run in slices.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from ...protos.errors import COMPACTED, FUTURE_REVISION, KEY_NOT_FOUND, LEASE_NOT_FOUND, Refused
from ...protos.etcdserverpb import (
    Compare,
    DeleteRangeRequest,
    PutRequest,
    RangeRequest,
    RequestOp,
    TxnRequest,
)
from ...protos.mvccpb import KeyValue
from ..mvcc.index import FROM_KEY
from ..mvcc.slices import KEYS_PER_SLICE, Work
from ..mvcc.store import RangeResult

_HOLDS: Final[dict[int, Callable[[bytes | int, bytes | int], bool]]] = {
    Compare.EQUAL: operator.eq,
    Compare.NOT_EQUAL: operator.ne,
    Compare.GREATER: operator.gt,
    Compare.LESS: operator.lt,
}
_FIELDS: Final[dict[int, str]] = {
    Compare.VERSION: "version",
    Compare.CREATE: "create_revision",
    Compare.MOD: "mod_revision",
    Compare.VALUE: "value",
    Compare.LEASE: "lease",
}
"""The field that a target compares. The key-value and the request use the same name."""
_ABSENT: Final = KeyValue()


class State(Protocol):
    """The state before the transaction, for comparisons and checks."""

    @property
    def revision(self) -> int: ...
    @property
    def compacted_revision(self) -> int: ...
    def range_in_slices(self, key: bytes, end: bytes, /) -> Work[RangeResult]: ...
    def has_key(self, key: bytes, /) -> bool: ...
    def has_lease(self, lease_id: int, /) -> bool: ...


@dataclass(frozen=True, slots=True)
class Path:
    """The branch that a transaction takes, and the paths of the transactions in it, in order."""

    succeeded: bool
    ops: Sequence[RequestOp]
    nested: list[Path]


def choose(state: State, request: TxnRequest) -> Work[Path]:
    """Evaluate all comparisons and return the resulting path."""
    succeeded = True
    for compare in request.compare:
        if not (yield from holds(state, compare)):
            succeeded = False
            break
    ops = request.success if succeeded else request.failure
    nested: list[Path] = []
    for inner in (op.request_txn for op in ops if op.WhichOneof("request") == "request_txn"):
        nested += [(yield from choose(state, inner))]
    return Path(succeeded, ops, nested)


def holds(state: State, compare: Compare) -> Work[bool]:
    """Return whether a comparison holds for every key of its range.

    A missing key compares as zeros. But a comparison of its value is always false, even NOT_EQUAL.
    """
    found = (yield from state.range_in_slices(compare.key, compare.range_end)).values
    for start in range(0, len(found), KEYS_PER_SLICE):
        if start:
            yield
        page = map(KeyValue.FromString, found[start : start + KEYS_PER_SLICE])
        if not all(_holds_for(pair, compare) for pair in page):
            return False
    if found:
        return True
    return compare.target != Compare.VALUE and _holds_for(_ABSENT, compare)


def _holds_for(pair: KeyValue, compare: Compare) -> bool:
    test = _HOLDS.get(compare.result)
    if test is None:  # in etcd an unknown result is true
        return True
    field = _FIELDS.get(compare.target)
    if field is None:  # and an unknown target is equal
        return test(0, 0)
    return test(getattr(pair, field), getattr(compare, field))


def check(state: State, path: Path) -> None:
    """Raise ``Refused`` if an operation on the path would fail, for the first one that does."""
    deleted: list[DeleteRangeRequest] = []
    for op in _ops_along(path):
        if op.WhichOneof("request") == "request_put":
            _check_put(state, op.request_put, deleted)
        elif op.WhichOneof("request") == "request_delete_range":
            deleted.append(op.request_delete_range)
        else:
            _check_range(state, op.request_range)


def check_ranges(state: State, path: Path) -> None:
    """Raise ``Refused`` if a range on the path requests a revision that cannot be read."""
    for op in _ops_along(path):
        if op.WhichOneof("request") == "request_range":
            _check_range(state, op.request_range)


def _ops_along(path: Path) -> Iterator[RequestOp]:
    nested = iter(path.nested)
    for op in path.ops:
        if op.WhichOneof("request") == "request_txn":
            yield from _ops_along(next(nested))
        else:
            yield op


def _check_put(state: State, request: PutRequest, deleted: Sequence[DeleteRangeRequest]) -> None:
    """Check a put that follows `deleted`: to keep its value or lease, the key must exist."""
    if request.lease and not state.has_lease(request.lease):
        raise Refused(LEASE_NOT_FOUND)
    if (request.ignore_value or request.ignore_lease) and (
        not state.has_key(request.key)
        or any(_includes(deletion, request.key) for deletion in deleted)
    ):
        raise Refused(KEY_NOT_FOUND)


def _includes(deletion: DeleteRangeRequest, key: bytes) -> bool:
    """Whether a deletion includes `key`."""
    start, end = deletion.key, deletion.range_end
    return start <= key and (key < end or end == FROM_KEY) if end else key == start


def _check_range(state: State, request: RangeRequest) -> None:
    if request.revision == 0:
        return
    if request.revision > state.revision:
        raise Refused(FUTURE_REVISION)
    if request.revision < state.compacted_revision:
        raise Refused(COMPACTED)
