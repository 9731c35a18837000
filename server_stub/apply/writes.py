"""Puts, deletions and transactions on the store."""

from ...protos.errors import KEY_NOT_FOUND, LEASE_NOT_FOUND, Refused
from ...protos.etcdserverpb import (
    DeleteRangeRequest,
    DeleteRangeResponse,
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    TxnRequest,
    TxnResponse,
)
from ...protos.mvccpb import KeyValue
from ..lease.lessor import Lessor
from ..mvcc.slices import KEYS_PER_SLICE, Pacer, Work, run_to_end
from ..mvcc.store import RangeResult, ReadTxn, Store, WriteTxn
from . import txn as txn_rules
from .ranges import RangeAnswer, RangeView, read_range_in_slices


class StateBefore:
    """The :class:`.txn.State` of a store and a lessor."""

    def __init__(self, store: ReadTxn, leases: Lessor) -> None:
        self._store = store
        self._leases = leases

    @property
    def revision(self) -> int:
        return self._store.revision

    @property
    def compacted_revision(self) -> int:
        return self._store.compacted_revision

    def range_in_slices(self, key: bytes, end: bytes) -> Work[RangeResult]:
        """Return the key-values of a range."""
        return self._store.range_in_slices(key, end)

    def has_key(self, key: bytes) -> bool:
        return run_to_end(self._store.range_in_slices(key, b"", count_only=True)).count > 0

    def has_lease(self, lease_id: int) -> bool:
        return self._leases.exists(lease_id)


class Writes:
    """The handlers for requests that change keys. They set only the revision in response headers.

    Requests that may affect many keys run in slices.
    """

    def __init__(self, store: Store, leases: Lessor) -> None:
        self._store = store
        self._leases = leases

    def put(self, request: PutRequest, has_caller: bool = True) -> PutResponse | None:
        """Set one key, and return a response if a caller waits for it.

        Raises ``Refused`` (LEASE_NOT_FOUND, KEY_NOT_FOUND).
        """
        if request.lease and not self._leases.exists(request.lease):
            raise Refused(LEASE_NOT_FOUND)
        response = PutResponse() if has_caller else None
        with self._store.write() as txn:
            self._put(txn, request, response)
        return response

    def delete_range(self, request: DeleteRangeRequest) -> Work[DeleteRangeResponse]:
        """Delete a range of keys in one revision. An empty range creates no revision."""
        with self._store.write() as txn:
            return (yield from self._delete_range(txn, request))

    def txn(self, request: TxnRequest, *, skip_ranges: bool = False) -> Work[TxnResponse]:
        """Run a transaction, which creates at most one revision.

        With ``skip_ranges``, ranges are checked but not read, and their responses are empty.
        Raises ``Refused`` before anything is changed.
        """
        state = StateBefore(self._store.read(), self._leases)
        path = yield from txn_rules.choose(state, request)
        yield from txn_rules.check(state, path)
        with self._store.write() as txn:
            response = yield from self._run(txn, path, skip_ranges)
            response.header.revision = txn.revision
        return response

    def read_txn(self, request: TxnRequest) -> Work[tuple[TxnResponse, list[RangeAnswer]]]:
        """Run a read-only transaction, which needs no log entry.

        Returns the response without its ``responses``, and the result of each range. Raises
        ``Refused``, including COMPACTED if the revision is compacted during the read.
        """
        store = self._store.read()
        state = StateBefore(store, self._leases)
        path = yield from txn_rules.choose(state, request)
        yield from txn_rules.check(state, path)
        head = TxnResponse(succeeded=path.succeeded)
        head.header.revision = store.revision
        results: list[RangeAnswer] = []
        pacer = Pacer()
        for step in path.steps:
            results += [(yield from read_range_in_slices(store, step.op.request_range))]
            if pacer.is_due(1 + results[-1].head.count):
                yield
        return head, results

    def _put(self, txn: WriteTxn, request: PutRequest, response: PutResponse | None) -> None:
        """Set one key, and fill in ``response`` if there is one."""
        value, lease = request.value, request.lease
        if request.prev_kv or request.ignore_value or request.ignore_lease:
            previous = txn.range(request.key, b"").kvs
            if previous:
                if request.ignore_value:
                    value = previous[0].value
                if request.ignore_lease:
                    lease = previous[0].lease
                if request.prev_kv and response is not None:
                    response.prev_kv.CopyFrom(previous[0])
            elif request.ignore_value or request.ignore_lease:
                raise Refused(KEY_NOT_FOUND)
        txn.put(request.key, value, lease)
        if response is not None:
            response.header.revision = txn.revision

    def _delete_range(
        self, txn: WriteTxn, request: DeleteRangeRequest
    ) -> Work[DeleteRangeResponse]:
        response = DeleteRangeResponse()
        if request.prev_kv:
            previous = (yield from txn.range_in_slices(request.key, request.range_end)).values
            for start in range(0, len(previous), KEYS_PER_SLICE):
                if start:
                    yield
                page = previous[start : start + KEYS_PER_SLICE]
                response.prev_kvs.extend(map(KeyValue.FromString, page))
        response.deleted = yield from txn.delete_range_in_slices(request.key, request.range_end)
        response.header.revision = txn.revision
        return response

    def _run(self, txn: WriteTxn, path: txn_rules.Path, skip_ranges: bool) -> Work[TxnResponse]:
        """Run the operations on a path. Nested responses have empty headers, as in etcd."""
        parents = [TxnResponse(succeeded=path.succeeded)]
        pacer = Pacer()
        for op, kind, depth, succeeded in path.steps:
            del parents[depth + 1 :]
            added, keys = parents[depth].responses.add(), 0
            if kind == "request_put":
                self._put(txn, op.request_put, added.response_put)
            elif kind == "request_delete_range":
                deletion = yield from self._delete_range(txn, op.request_delete_range)
                added.response_delete_range.CopyFrom(deletion)
                keys = deletion.deleted
            elif kind == "request_txn":
                added.response_txn.header.SetInParent()
                added.response_txn.succeeded = succeeded
                parents.append(added.response_txn)
            elif kind == "request_range" and not skip_ranges:
                yield from _read_into(added.response_range, txn, op.request_range)
                keys = added.response_range.count
            if pacer.is_due(1 + keys):
                yield
        return parents[0]


def _read_into(response: RangeResponse, view: RangeView, request: RangeRequest) -> Work[None]:
    found = yield from read_range_in_slices(view, request)
    response.MergeFrom(found.head)
    for piece in found.pieces:
        response.MergeFromString(piece)
        if len(found.pieces) > 1:
            yield
