"""The effect of lease requests on the lessor, the stored lease records and the keys."""

from ...protos import leasepb
from ...protos.etcdserverpb import (
    LeaseCheckpointRequest,
    LeaseCheckpointResponse,
    LeaseGrantRequest,
    LeaseGrantResponse,
    LeaseRevokeRequest,
    LeaseRevokeResponse,
)
from ..lease.lessor import Lease, Lessor
from ..mvcc.backend import Backend, Bucket
from ..mvcc.slices import KEYS_PER_SLICE, Work
from ..mvcc.store import Store
from .sorting import sort_in_slices


def recover_leases(backend: Backend, lessor: Lessor) -> None:
    """Load the backend's leases into the lessor, before the store attaches keys to them."""
    records = backend.range(Bucket.LEASE, b"", None)
    lessor.recover(leasepb.Lease.FromString(record) for _, record in records)


class LeaseWrites:
    """The handlers for lease grants, revocations and checkpoints."""

    def __init__(self, backend: Backend, store: Store, lessor: Lessor) -> None:
        self._backend = backend
        self._store = store
        self._lessor = lessor

    def grant(self, request: LeaseGrantRequest, now: float) -> LeaseGrantResponse:
        """Create a lease. Raises ``Refused`` (LEASE_EXISTS, LEASE_TTL_TOO_LARGE)."""
        lease = self._lessor.grant(request.ID, request.TTL, now)
        self._save(lease)
        return LeaseGrantResponse(ID=lease.id, TTL=lease.ttl_seconds)

    def revoke(self, request: LeaseRevokeRequest, now: float) -> Work[LeaseRevokeResponse]:
        """Delete a lease, and all its keys in one revision. Raises ``Refused``."""
        lease = self._lessor.lease(request.ID)
        with self._store.write() as txn:
            keys = yield from sort_in_slices([(key, key) for key in lease.keys], descending=False)
            for number, key in enumerate(keys, start=1):
                txn.delete_range(key, b"")
                if number % KEYS_PER_SLICE == 0:
                    yield
        self._lessor.remove(lease.id)
        self._backend.delete(Bucket.LEASE, _record_key(lease.id))
        return LeaseRevokeResponse()

    def checkpoint(self, request: LeaseCheckpointRequest, now: float) -> LeaseCheckpointResponse:
        """Record the remaining TTL of each listed lease that still exists."""
        for checkpoint in request.checkpoints:
            lease = self._lessor.checkpoint(checkpoint.ID, checkpoint.remaining_TTL, now)
            if lease is not None:
                self._save(lease)
        return LeaseCheckpointResponse()

    def _save(self, lease: Lease) -> None:
        record = lease.to_record().SerializeToString()
        self._backend.put(Bucket.LEASE, _record_key(lease.id), record)


def _record_key(lease_id: int) -> bytes:
    return lease_id.to_bytes(8, "big", signed=True)
