"""The space quota: request costs, and the check against the backend's size."""

from typing import Final, NamedTuple

from ...protos.etcdserverpb import PutRequest, TxnRequest
from ..mvcc.backend import Backend
from ..mvcc.slices import Pacer, Work

PUT_OVERHEAD_BYTES: Final = 256
"""etcd's estimate of a key's overhead: its index entry, revision and protobuf framing."""
LEASE_COST_BYTES: Final = 64
_UNCHECKED_DIVISOR: Final = 64


def put_cost(request: PutRequest) -> int:
    """Return the cost of a put in bytes."""
    return PUT_OVERHEAD_BYTES + len(request.key) + len(request.value)


def txn_cost(request: TxnRequest) -> Work[int]:
    """Return the cost in bytes of the more expensive branch, including nested transactions.

    It does not recurse, because etcd commits transactions of any depth.
    """
    txns = [_TxnCost(request, parent=None, parent_branch=0, branches=[0, 0])]
    pacer = Pacer()
    for txn in txns:  # grows by the nested transactions
        for branch, ops in enumerate((txn.request.success, txn.request.failure)):
            for op in ops:
                kind = op.WhichOneof("request")
                if kind == "request_put":
                    txn.branches[branch] += put_cost(op.request_put)
                elif kind == "request_txn":
                    txns.append(_TxnCost(op.request_txn, txn.branches, branch, [0, 0]))
                if pacer.is_due():
                    yield
    for txn in reversed(txns):
        if txn.parent is not None:
            txn.parent[txn.parent_branch] += max(txn.branches)
    return max(txns[0].branches)


class _TxnCost(NamedTuple):
    request: TxnRequest
    parent: list[int] | None
    """The ``branches`` of the enclosing transaction."""
    parent_branch: int
    branches: list[int]
    """The costs of the success and failure branches, so far."""


class Quota:
    """The limit on the backend's size."""

    def __init__(self, backend: Backend, limit_bytes: int) -> None:
        """A ``limit_bytes`` of 0 means no limit."""
        self._backend = backend
        self.limit_bytes = limit_bytes
        self._unchecked_bytes = 0
        """The cost that may still be admitted before the backend's size is read again."""

    def has_room_for(self, cost_bytes: int) -> bool:
        """Return whether the backend has room for a request. A cost of 0 always fits.

        Far from the limit, the backend's size is not read for every request. A backend page is at
        most 16 times a request's cost, so admitting 1/64 of the free space cannot exhaust it.
        """
        if cost_bytes == 0 or self.limit_bytes == 0:
            return True
        self._unchecked_bytes -= cost_bytes
        if self._unchecked_bytes >= 0:
            return True
        room = self.limit_bytes - self._backend.size_bytes
        self._unchecked_bytes = room // _UNCHECKED_DIVISOR
        return room > cost_bytes
