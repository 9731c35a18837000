"""Transactions: conditional operations that are applied atomically, as one revision.

::

    etcd.txn().when(version("k") == 0).then(put("k", "v")).otherwise(get("k")).commit()

A :class:`Txn` is immutable: each method returns a new one. It can be an operation of another.
"""

from dataclasses import dataclass, replace
from typing import Final, NoReturn, Self, TypeAlias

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
from ..arguments import Duration, checks_arguments, set_flags
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..error_handler.request_kinds import is_serializable, reads_only
from ..error_handler.retry_modes import Retry
from ..errors import InvalidArgument
from ..interceptors.caller import Caller
from ..keys import KeyLike, LeaseLike, to_bytes, to_lease_id, to_range
from ..results import TxnResult
from ..runtime.flow import Flow
from .compare import Compare
from .kv import Order, SortBy, range_request
from .until_known import until_known

MAX_DEPTH: Final = 49
"""The maximum nesting depth of an operation. protobuf parses messages up to 100 levels deep,
and each transaction takes two, so the response to a deeper operation could not be read."""


def check_depth(depth: int) -> None:
    """Raise InvalidArgument if this many transactions cannot enclose an operation."""
    if depth > MAX_DEPTH:
        raise InvalidArgument(
            f"transactions can be nested at most {MAX_DEPTH} levels deep; "
            "flatten the transaction, or split it"
        )


class Op:
    """One operation of a transaction, from :func:`put`, :func:`get` or :func:`delete`."""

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
        """Convert the operation to protobuf.

        Returns:
            The ``RequestOp`` message.
        """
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
    """Write one key in a transaction.

    Args:
        key: The key.
        value: The value.
        lease: The lease to attach the key to. None detaches the key from its lease.
        prev_kv: Return the key's previous state.
        ignore_value: Keep the current value. The key must exist.
        ignore_lease: Keep the current lease. The key must exist.

    Returns:
        An operation for :meth:`Txn.then` or :meth:`Txn.otherwise`. Its response is a PutResult.

    Raises:
        InvalidArgument: An argument is invalid.
    """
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
    """Read a key or a range in a transaction.

    Args:
        key: The key, or the start of the range.
        range_end: The end of the range, exclusive.
        prefix: Select all keys that start with ``key``.
        from_key: Select all keys from ``key`` on.
        limit: The maximum number of keys, or 0 for all.
        revision: The revision to read at, or 0 for the current one.
        sort_by: The field to sort by. None sorts by key.
        order: The sort order. None is ascending.
        serializable: Allow a stale read. It has an effect only if all operations allow it.
        keys_only: Omit the values.
        count_only: Only count the keys.
        min_mod_revision: Omit keys last modified before this revision. 0 is no bound.
        max_mod_revision: Omit keys last modified after this revision. 0 is no bound.
        min_create_revision: Omit keys created before this revision. 0 is no bound.
        max_create_revision: Omit keys created after this revision. 0 is no bound.

    Returns:
        An operation for :meth:`Txn.then` or :meth:`Txn.otherwise`. Its response is a RangeResult.

    Raises:
        InvalidArgument: An argument is invalid.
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
    """Delete a key or a range in a transaction.

    Args:
        key: The key, or the start of the range.
        range_end: The end of the range, exclusive.
        prefix: Select all keys that start with ``key``.
        from_key: Select all keys from ``key`` on.
        prev_kv: Return the deleted keys.

    Returns:
        An operation for :meth:`Txn.then` or :meth:`Txn.otherwise`. Its response is a DeleteResult.

    Raises:
        InvalidArgument: An argument is invalid.
    """
    start, end = to_range(key, range_end, prefix, from_key)
    request = DeleteRangeRequest(key=start, range_end=end)
    set_flags(request, prev_kv=prev_kv)
    return Op(RequestOp(request_delete_range=request))


@dataclass(frozen=True, slots=True)
class Txn:
    """A transaction to commit, or to nest in another. A nested one yields a TxnResult.

    Transactions can be nested up to 49 levels deep, counting the outermost. The bundled server has
    a lower limit.
    """

    compares: tuple[Compare, ...] = ()
    success: tuple[Op | Txn, ...] = ()
    failure: tuple[Op | Txn, ...] = ()

    def __bool__(self) -> NoReturn:
        raise TypeError(
            "this Txn was not sent; call .commit(), whose result is true if all conditions held"
        )

    def __copy__(self) -> Self:
        return self

    def __deepcopy__(self, memo: object) -> Self:
        return self

    def __reduce__(self) -> tuple[type[Txn], tuple[object, ...]]:
        """Pickle it without its client; ``client.commit(txn)`` sends the copy."""
        return Txn, (self.compares, self.success, self.failure)

    def when(self, *compares: Compare) -> Self:
        """Add conditions, all of which must hold.

        Args:
            *compares: Comparisons such as ``version("k") == 0``.

        Returns:
            A new transaction.

        Raises:
            InvalidArgument: An argument is not a comparison.
        """
        for compare in compares:
            if not isinstance(compare, Compare):
                raise InvalidArgument(
                    f'a condition must be a comparison such as version("k") == 0; got {compare!r}'
                )
        return replace(self, compares=self.compares + compares)

    def then(self, *ops: Operation) -> Self:
        """Add operations to apply if all conditions hold.

        Args:
            *ops: Operations from :func:`put`, :func:`get` and :func:`delete`, or transactions.

        Returns:
            A new transaction.

        Raises:
            InvalidArgument: An argument is not an operation.
        """
        return replace(self, success=self.success + _checked(ops))

    def otherwise(self, *ops: Operation) -> Self:
        """Add operations to apply if a condition fails.

        Args:
            *ops: Operations from :func:`put`, :func:`get` and :func:`delete`, or transactions.

        Returns:
            A new transaction.

        Raises:
            InvalidArgument: An argument is not an operation.
        """
        return replace(self, failure=self.failure + _checked(ops))

    def to_pb(self) -> RequestOp:
        """Convert the transaction to a protobuf operation, for nesting.

        Returns:
            The ``RequestOp`` message.
        """
        return RequestOp(request_txn=self.to_request())

    def to_request(self) -> TxnRequest:
        """Convert the transaction to protobuf.

        A claim's ``condition`` is relative to the namespace that created the transaction, if any.

        Returns:
            The ``TxnRequest`` message.

        Raises:
            InvalidArgument: The transaction is nested too deeply.
        """
        return self._to_request(1, self._namespace())

    def _namespace(self) -> bytes:
        return b""

    def _to_request(self, depth: int, namespace: bytes) -> TxnRequest:
        return TxnRequest(
            compare=[compare.to_pb(namespace) for compare in self.compares],
            success=_requests(self.success, depth, namespace),
            failure=_requests(self.failure, depth, namespace),
        )


Operation: TypeAlias = Op | Txn


def _requests(ops: tuple[Operation, ...], depth: int, namespace: bytes) -> list[RequestOp]:
    """Convert the operations of a branch that ``depth`` transactions enclose."""
    if ops:
        check_depth(depth)
    return [
        RequestOp(request_txn=op._to_request(depth + 1, namespace))
        if isinstance(op, Txn)
        else op.to_pb()
        for op in ops
    ]


def _checked(ops: tuple[Operation, ...]) -> tuple[Operation, ...]:
    for op in ops:
        if not isinstance(op, Op | Txn):
            raise InvalidArgument(
                f'an operation must be an Op such as put("k", "v"), or a Txn; got {op!r}'
            )
    return ops


def commit(
    caller: Caller, txn: Txn, *, retry: Retry | None = None, timeout: Duration | None = None
) -> Flow[TxnResult]:
    """Commit a transaction."""
    if not isinstance(txn, Txn):
        raise InvalidArgument(f"txn must be a Txn; got {txn!r}")
    request = txn._to_request(1, caller.full_key(b""))
    reads = reads_only(request)
    conditions_alone = bool(request.compare) and not (request.success or request.failure)
    if conditions_alone:
        _read_a_key(request)
    serializable = reads and is_serializable(request)
    return caller.invoke(
        KV_TXN,
        request,
        timeout,
        _of_conditions if conditions_alone else TxnResult.of,
        need=Consistency.ANY_MEMBER if serializable else Consistency.QUORUM,
        kind=Idempotency.IDEMPOTENT if reads else Idempotency.NON_IDEMPOTENT,
        retry=caller.retry_of(retry),
    )


def commit_until_known(
    caller: Caller,
    txn: Txn,
    timeout: Duration | None = None,
    unanswered: list[AttemptError] | None = None,
) -> Flow[TxnResult]:
    """Commit an idempotent transaction, and retry as :func:`until_known` does."""
    request = txn._to_request(1, caller.full_key(b""))

    def attempt(seconds: float, ambiguous_failures: list[AttemptError]) -> Flow[TxnResult]:
        kind = Idempotency.IDEMPOTENT
        return caller.invoke(
            KV_TXN, request, seconds, TxnResult.of, kind=kind, ambiguous_failures=ambiguous_failures
        )

    return until_known(attempt, caller.resolve_timeout(timeout), unanswered)


def _read_a_key(request: TxnRequest) -> None:
    """Make a transaction without operations linearizable, by adding a read.

    etcd would serve it from the member's own data, so a partitioned member could report a lock as
    held after it has passed to another client. The key comes from a condition, so the user has
    permission to read it.
    """
    count = RangeRequest(key=request.compare[0].key, count_only=True)
    for branch in (request.success, request.failure):
        branch.append(RequestOp(request_range=count))


def _of_conditions(response: TxnResponse) -> TxnResult:
    """Return the result without the response to the read that was added."""
    return replace(TxnResult.of(response), responses=())
