"""The space quota: what a request costs, and whether the backend has room for it."""

from __future__ import annotations

from typing import Final

from ...protos.etcdserverpb import PutRequest, TxnRequest
from ..mvcc.backend import Backend

PUT_OVERHEAD_BYTES: Final = 256
"""etcd's cost of a key in addition to its own bytes: index, revision and protobuf framing."""
LEASE_COST_BYTES: Final = 64
_UNCHECKED_SHARE: Final = 64


def put_cost(request: PutRequest) -> int:
    """Return the cost of a put in bytes."""
    return PUT_OVERHEAD_BYTES + len(request.key) + len(request.value)


def txn_cost(request: TxnRequest) -> int:
    """Return the cost in bytes of the more expensive branch, including nested transactions."""
    # Each row has a transaction, its parent's branch costs, and its branch in that parent
    total = [0]
    rows = [(request, total, 0)]
    costs: list[list[int]] = []
    for txn, _, _ in rows:  # grows while it is read, because recursion would limit the depth
        costs.append([0, 0])
        for branch, ops in enumerate((txn.success, txn.failure)):
            for op in ops:
                kind = op.WhichOneof("request")
                if kind == "request_put":
                    costs[-1][branch] += put_cost(op.request_put)
                elif kind == "request_txn":
                    rows.append((op.request_txn, costs[-1], branch))
    for (_, parent, branch), own in zip(reversed(rows), reversed(costs), strict=True):
        parent[branch] += max(own)
    return total[0]


class Quota:
    """Checks whether the backend has room for a request."""

    def __init__(self, backend: Backend, limit_bytes: int) -> None:
        """A ``limit_bytes`` of 0 means no limit."""
        self._backend = backend
        self.limit_bytes = limit_bytes
        self._unchecked_bytes = 0
        """How many bytes may still be granted before the next check of the backend's size."""

    def has_room_for(self, cost_bytes: int) -> bool:
        """Return whether there is room; a request without cost always passes.

        Far from the limit the backend's size is not checked for every request. A page of the
        backend is at most 16 times the cost of a request, so a 64th of the free space cannot fill
        it.
        """
        if cost_bytes == 0 or self.limit_bytes == 0:
            return True
        self._unchecked_bytes -= cost_bytes
        if self._unchecked_bytes >= 0:
            return True
        room = self.limit_bytes - self._backend.size_bytes
        self._unchecked_bytes = room // _UNCHECKED_SHARE
        return room > cost_bytes
