"""Transactions: operations that depend on conditions, carried out as one revision.

::

    etcd.txn().when(version("k") == 0).then(put("k", "v")).otherwise(get("k")).commit()

A :class:`Txn` is immutable: each method returns a new one. It can be an operation of another.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import NoReturn, Self, TypeAlias

from ...balancers.api import Consistency
from ...protos.etcdserverpb import (
    DeleteRangeRequest,
    PutRequest,
    RangeRequest,
    RequestOp,
    TxnRequest,
    TxnResponse,
)
from ...protos.rpcs import KV_TXN
from ..arguments import checks_arguments, set_flags
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..error_handler.retry_modes import Retry
from ..errors import InvalidArgument
from ..interceptors import exactly_once
from ..interceptors.caller import Caller
from ..keys import KeyLike, LeaseLike, to_bytes, to_lease_id, to_range
from ..results import TxnResult
from ..runtime.flow import Flow
from .compare import Compare
from .kv import Order, SortBy, range_request
from .until_known import until_known


class Op:
    """One operation of a transaction; made by :func:`put`, :func:`get`, :func:`delete`."""

    __slots__ = ("_request",)

    def __init__(self, request: RequestOp) -> None:
        self._request = request

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Op) and self._request == other._request

    def __hash__(self) -> int:
        return hash(self._request.SerializeToString(deterministic=True))

    def __repr__(self) -> str:
        return f"Op({str(self._request).strip()})"

    def __bool__(self) -> NoReturn:
        raise TypeError(
            "an Op is part of a transaction: pass it to txn().then(), or call the client's method"
        )

    def to_pb(self) -> RequestOp:
        """Return the protobuf message."""
        return self._request


@checks_arguments
def put(
    key: KeyLike,
    value: KeyLike = b"",
    *,
    lease: LeaseLike | None = None,
    prev_kv: bool = False,
    ignore_value: bool = False,
    ignore_lease: bool = False,
) -> Op:
    """Write one key in a transaction, as ``Client.put`` does; its response is a PutResult."""
    request = PutRequest(
        key=to_bytes(key), value=to_bytes(value, "value"), lease=to_lease_id(lease)
    )
    set_flags(request, prev_kv=prev_kv, ignore_value=ignore_value, ignore_lease=ignore_lease)
    return Op(RequestOp(request_put=request))


@checks_arguments
def get(
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    limit: int = 0,
    revision: int = 0,
    sort_by: SortBy | None = None,
    order: Order | None = None,
    serializable: bool = False,
    keys_only: bool = False,
    count_only: bool = False,
    min_mod_revision: int = 0,
    max_mod_revision: int = 0,
    min_create_revision: int = 0,
    max_create_revision: int = 0,
) -> Op:
    """Read a key or a range in a transaction, as ``Client.range`` does.

    ``count_only``: only count the keys. The response is a RangeResult.
    """
    request = range_request(
        key,
        range_end,
        prefix=prefix,
        from_key=from_key,
        limit=limit,
        revision=revision,
        sort_by=sort_by,
        order=order,
        serializable=serializable,
        keys_only=keys_only,
        count_only=count_only,
        min_mod_revision=min_mod_revision,
        max_mod_revision=max_mod_revision,
        min_create_revision=min_create_revision,
        max_create_revision=max_create_revision,
    )
    return Op(RequestOp(request_range=request))


@checks_arguments
def delete(
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    prev_kv: bool = False,
) -> Op:
    """Delete a key or a range in a transaction, as ``Client.delete`` does.

    The response is a DeleteResult.
    """
    start, end = to_range(key, range_end, prefix, from_key)
    request = DeleteRangeRequest(key=start, range_end=end)
    set_flags(request, prev_kv=prev_kv)
    return Op(RequestOp(request_delete_range=request))


@dataclass(frozen=True, slots=True)
class Txn:
    """A transaction to commit, or to nest in another one, whose response is then a TxnResult."""

    compares: tuple[Compare, ...] = ()
    success: tuple[Op | Txn, ...] = ()
    failure: tuple[Op | Txn, ...] = ()

    def __bool__(self) -> NoReturn:
        raise TypeError(
            "this Txn was not sent: call .commit(), whose result is true if all conditions were"
        )

    def __copy__(self) -> Self:
        return self

    def __deepcopy__(self, memo: object) -> Self:
        return self

    def __reduce__(self) -> tuple[type[Txn], tuple[object, ...]]:
        """Pickle it without its client; ``client.commit(txn)`` sends the copy."""
        return Txn, (self.compares, self.success, self.failure)

    def when(self, *compares: Compare) -> Self:
        """Add conditions, which all have to be true."""
        for compare in compares:
            if not isinstance(compare, Compare):
                raise InvalidArgument(f'a condition is like version("k") == 0, not {compare!r}')
        return replace(self, compares=self.compares + compares)

    def then(self, *ops: Operation) -> Self:
        """Add operations to carry out if all conditions are true."""
        return replace(self, success=self.success + _checked(ops))

    def otherwise(self, *ops: Operation) -> Self:
        """Add operations to carry out if a condition is false."""
        return replace(self, failure=self.failure + _checked(ops))

    def to_pb(self) -> RequestOp:
        """Return the protobuf message of an operation in another transaction."""
        return RequestOp(request_txn=self.to_request())

    def to_request(self) -> TxnRequest:
        """Return the protobuf message."""
        return TxnRequest(
            compare=[compare.to_pb() for compare in self.compares],
            success=[op.to_pb() for op in self.success],
            failure=[op.to_pb() for op in self.failure],
        )


Operation: TypeAlias = Op | Txn


def _checked(ops: tuple[Operation, ...]) -> tuple[Operation, ...]:
    for op in ops:
        if not isinstance(op, Op | Txn):
            raise InvalidArgument(f'an operation is like put("k", "v"), not {op!r}')
    return ops


def commit(
    call: Caller, txn: Txn, *, retry: Retry | None = None, timeout: float | None = None
) -> Flow[TxnResult]:
    """Commit a transaction: all of it or nothing.

    ``retry``: what to do when it may have been carried out already; None: as set for the client;
    see :data:`.Retry`. ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    Raises what its operations raise; OutcomeUnknown when it may have been carried out.
    """
    if not isinstance(txn, Txn):
        raise InvalidArgument(f"txn: a Txn is needed, not {txn!r}")
    request = txn.to_request()
    reads = reads_only(request)
    how = call.retry_of(retry)
    if how == "exactly_once" and not reads:
        return exactly_once.commit(call, request, timeout)
    conditions_alone = bool(request.compare) and not (request.success or request.failure)
    if conditions_alone:
        _read_a_key(request)
    serializable = reads and is_serializable(request)
    return call(
        KV_TXN,
        request,
        timeout,
        _of_conditions if conditions_alone else TxnResult.of,
        need=Consistency.ANY_MEMBER if serializable else Consistency.QUORUM,
        kind=Idempotency.IDEMPOTENT if reads else Idempotency.NON_IDEMPOTENT,
        repeat=how != "safe",
    )


def commit_until_known(call: Caller, txn: Txn, timeout: float | None = None) -> Flow[TxnResult]:
    """Commit a transaction that may be carried out twice, until its outcome is known."""
    request = txn.to_request()

    def attempt(seconds: float, ambiguous_failures: list[AttemptError]) -> Flow[TxnResult]:
        kind = Idempotency.IDEMPOTENT
        return call(
            KV_TXN, request, seconds, TxnResult.of, kind=kind, ambiguous_failures=ambiguous_failures
        )

    return until_known(attempt, call.timeout_seconds if timeout is None else timeout)


def reads_only(request: TxnRequest) -> bool:
    """Return whether a transaction writes nothing, whichever way it goes."""
    return all(
        op.HasField("request_range") or (op.HasField("request_txn") and reads_only(op.request_txn))
        for op in (*request.success, *request.failure)
    )


def is_serializable(request: TxnRequest) -> bool:
    """Return whether any member may answer a read-only transaction from its own data.

    As in etcd, a nested transaction does not count as such a read: it makes the whole one go
    through the log.
    """
    return all(op.request_range.serializable for op in (*request.success, *request.failure))


def _read_a_key(request: TxnRequest) -> None:
    """Make a transaction linearizable that has only conditions.

    Without operations etcd answers from the member's own data: a member without a quorum would
    report a lock as held that another client has by now. The key is one of the conditions', so the
    user may read it.
    """
    count = RangeRequest(key=request.compare[0].key, count_only=True)
    for branch in (request.success, request.failure):
        branch.append(RequestOp(request_range=count))


def _of_conditions(reply: TxnResponse) -> TxnResult:
    """Return the result without the response to the read that was added."""
    return replace(TxnResult.of(reply), responses=())
