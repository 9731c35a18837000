"""Retry and routing properties that depend on a request's content rather than on its RPC."""

from typing import Any, Final

from ...balancers.api import Consistency, PickInfo, RequestKind
from ...protos import rpcs
from ...protos.etcdserverpb import AlarmRequest, TxnRequest
from ...protos.rpc import Rpc
from .decision import READ_ONLY, Idempotency

_SERVED_LOCALLY: Final = frozenset(
    {
        rpcs.MAINTENANCE_DEFRAGMENT,
        rpcs.MAINTENANCE_HASH,
        rpcs.MAINTENANCE_HASH_KV,
        rpcs.MAINTENANCE_STATUS,
    }
)

MAX_SMALL_READS: Final = 16
"""The latency of a longer read-only transaction, such as a batch of ``get_many``, reflects its
size. Hedging it would duplicate large responses and make a healthy member look slow."""
BULKY_BYTES: Final = 32 * 1024
"""A larger write needs several round trips on a new TCP connection."""

STREAM: Final = PickInfo(RequestKind.STREAM)
_WRITE: Final = PickInfo(RequestKind.WRITE, is_small=True)
_BULKY_WRITE: Final = PickInfo(RequestKind.WRITE, is_small=True, is_bulky=True)
_ADMINISTRATIVE_WRITE: Final = PickInfo(RequestKind.WRITE)
_ROUTINE_WRITES: Final = frozenset(
    {rpcs.KV_PUT, rpcs.KV_DELETE_RANGE, rpcs.LEASE_LEASE_GRANT, rpcs.LEASE_LEASE_REVOKE}
)
# Indexed by ``is_small``
_LINEARIZABLE: Final = [PickInfo(RequestKind.LINEARIZABLE_READ, small) for small in (False, True)]
_SERIALIZABLE: Final = [PickInfo(RequestKind.SERIALIZABLE_READ, small) for small in (False, True)]
_QUORUM: Final = Consistency.QUORUM


def pick_info_of(rpc: Rpc[Any, Any], request: Any, need: Consistency) -> PickInfo:
    """Describe a unary request for the balancer. A small read is safe to hedge."""
    if rpc is rpcs.KV_RANGE:
        is_small = not request.range_end
    elif rpc in _ROUTINE_WRITES:
        return _BULKY_WRITE if request.ByteSize() > BULKY_BYTES else _WRITE
    elif rpc is rpcs.KV_TXN:
        if not reads_only(request):
            return _BULKY_WRITE if request.ByteSize() > BULKY_BYTES else _WRITE
        ops = (*request.success, *request.failure)
        is_small = 0 < len(ops) <= MAX_SMALL_READS and all(
            op.request_range.key and not op.request_range.range_end for op in ops
        )
    elif need is _QUORUM and rpc not in READ_ONLY:
        return _ADMINISTRATIVE_WRITE
    else:
        is_small = False
    return (_LINEARIZABLE if need is _QUORUM else _SERIALIZABLE)[is_small]


def idempotency_of(rpc: Rpc[Any, Any], request: Any) -> Idempotency | None:
    """Return the idempotency of a request, or None if its RPC decides."""
    if rpc is rpcs.KV_TXN:
        return Idempotency.IDEMPOTENT if reads_only(request) else Idempotency.NON_IDEMPOTENT
    if rpc is rpcs.LEASE_LEASE_GRANT and request.ID:  # a retry would find the ID taken
        return Idempotency.NON_IDEMPOTENT
    return None


def consistency_of(rpc: Rpc[Any, Any], request: Any) -> Consistency:
    """Return whether a request needs a quorum, or any member can serve it from its own data."""
    if rpc is rpcs.KV_RANGE:
        is_local = request.serializable
    elif rpc is rpcs.KV_TXN:
        is_local = is_serializable(request)
    elif rpc is rpcs.CLUSTER_MEMBER_LIST:
        is_local = not request.linearizable
    else:
        is_local = rpc in _SERVED_LOCALLY
    return Consistency.ANY_MEMBER if is_local else Consistency.QUORUM


CRASHING_VERSIONS: Final = frozenset(f"3.5.{patch}" for patch in range(5))
"""Even a timeout or a lost connection can crash these; see :func:`is_unsafe_to_cancel`."""


def is_write(rpc: Rpc[Any, Any], request: Any) -> bool:
    """Return whether a request can change the cluster."""
    if rpc is rpcs.MAINTENANCE_ALARM:
        return bool(request.action != AlarmRequest.GET)
    return not reads_only(request) if rpc is rpcs.KV_TXN else rpc not in READ_ONLY


def is_unsafe_to_cancel(rpc: Rpc[Any, Any], request: Any) -> bool:
    """Return whether a request is a read-only transaction, which must be left to finish.

    etcd 3.5.0 to 3.5.4 panic if it is canceled while they read a key (``applyTxn`` in
    etcdserver/apply.go), and later releases log an error with a stack trace.
    """
    return rpc is rpcs.KV_TXN and reads_only(request)


def reads_only(request: TxnRequest) -> bool:
    """Return whether neither branch of a transaction writes."""
    return all(
        op.HasField("request_range") or (op.HasField("request_txn") and reads_only(op.request_txn))
        for op in (*request.success, *request.failure)
    )


def is_serializable(request: TxnRequest) -> bool:
    """Return whether a transaction consists of serializable reads.

    As in etcd, a nested transaction does not count as a read. It sends the whole transaction
    through the Raft log.
    """
    return all(op.request_range.serializable for op in (*request.success, *request.failure))
