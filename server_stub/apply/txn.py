"""Branch selection and validation for transactions.

There are three passes, as in etcd. First, all comparisons are evaluated against the state before
the transaction, including nested ones. Next, every operation on the chosen path is checked, so that
a rejected transaction has no effect. Finally, :mod:`.writes` runs the operations in order.

Nothing here recurses, because etcd commits transactions that are nested as deeply as
``--max-txn-ops`` allows. The passes run in slices: one request can have 100,000 operations, and a
comparison can cover the whole store.
"""

import operator
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, NamedTuple, Protocol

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
from ..mvcc.slices import Pacer, Work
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
"""The field that each target compares. ``KeyValue`` and ``Compare`` use the same name."""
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


class Step(NamedTuple):
    """One operation on the path of a transaction."""

    op: RequestOp
    kind: str | None
    """The field of ``op`` that is set."""
    depth: int
    """The number of nested transactions around the operation."""
    succeeded: bool = False
    """For a nested transaction: whether its comparisons hold."""


@dataclass(frozen=True, slots=True)
class Path:
    """The operations that a transaction runs, in order. A nested txn precedes its operations."""

    succeeded: bool
    steps: list[Step]


def choose(state: State, request: TxnRequest) -> Work[Path]:
    """Evaluate all comparisons and return the resulting path."""
    pacer = Pacer()
    path = Path((yield from _all_hold(state, request, pacer)), [])
    branches = [iter((request.success if path.succeeded else request.failure)[:])]
    while branches:
        op = next(branches[-1], None)
        if op is None:
            branches.pop()
            continue
        kind, depth = op.WhichOneof("request"), len(branches) - 1
        if kind == "request_txn":
            nested = op.request_txn
            succeeded = yield from _all_hold(state, nested, pacer)
            path.steps.append(Step(op, kind, depth, succeeded))
            branches.append(iter((nested.success if succeeded else nested.failure)[:]))
        else:
            path.steps.append(Step(op, kind, depth))
        if pacer.is_due():
            yield
    return path


def _all_hold(state: State, request: TxnRequest, pacer: Pacer) -> Work[bool]:
    """Return whether each comparison holds for every key in its range.

    A missing key compares as zeros, but a comparison of its value is false, even for NOT_EQUAL.
    """
    for compare in request.compare:
        found = (yield from state.range_in_slices(compare.key, compare.range_end)).values
        if not found and (compare.target == Compare.VALUE or not _holds(_ABSENT, compare)):
            return False
        for stored in found:
            if not _holds(KeyValue.FromString(stored), compare):
                return False
            if pacer.is_due():
                yield
        if pacer.is_due():
            yield
    return True


def _holds(pair: KeyValue, compare: Compare) -> bool:
    test = _HOLDS.get(compare.result)
    if test is None:  # etcd treats an unknown result as true
        return True
    field = _FIELDS.get(compare.target)
    if field is None:  # and an unknown target as equal
        return test(0, 0)
    return test(getattr(pair, field), getattr(compare, field))


def check(state: State, path: Path) -> Work[None]:
    """Raise ``Refused`` for the first operation on the path that would fail."""
    pacer = Pacer()
    deleted_from: bytes | None = None
    for op, kind, _, _ in path.steps:
        if kind == "request_put":
            _check_put(state, op.request_put, deleted_from)
        elif kind == "request_range":
            _check_range(state, op.request_range)
        elif kind == "request_delete_range":
            deleted_from = lowest_open_start(op.request_delete_range, deleted_from)
        if pacer.is_due():
            yield


def lowest_open_start(deletion: DeleteRangeRequest, lowest: bytes | None) -> bytes | None:
    """Return the lowest start key of the open-ended deletions so far.

    Other deletions need no tracking, because validation rejects a later put of a key they cover.
    """
    if deletion.range_end != FROM_KEY:
        return lowest
    return deletion.key if lowest is None else min(lowest, deletion.key)


def _check_put(state: State, request: PutRequest, deleted_from: bytes | None) -> None:
    """Check a put. Earlier operations delete all keys from ``deleted_from``, unless it is None."""
    if request.lease and not state.has_lease(request.lease):
        raise Refused(LEASE_NOT_FOUND)
    if request.ignore_value or request.ignore_lease:
        is_deleted = deleted_from is not None and request.key >= deleted_from
        if is_deleted or not state.has_key(request.key):
            raise Refused(KEY_NOT_FOUND)


def _check_range(state: State, request: RangeRequest) -> None:
    if request.revision == 0:
        return
    if request.revision > state.revision:
        raise Refused(FUTURE_REVISION)
    if request.revision < state.compacted_revision:
        raise Refused(COMPACTED)
