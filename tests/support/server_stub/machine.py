"""An applier on a memory backend, for tests that apply requests as data."""

from typing import Any

import pytest

from etcd_pinwheel.protos.errors import (
    Refused,
)
from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest
from etcd_pinwheel.server_stub.apply.applier import Applier
from etcd_pinwheel.server_stub.apply.leases import recover_leases
from etcd_pinwheel.server_stub.apply.membership import Membership
from etcd_pinwheel.server_stub.apply.quota import Quota
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.mvcc.compaction import Compaction
from etcd_pinwheel.server_stub.mvcc.store import Store
from tests.support.server_stub.memory_backend import MemoryBackend


class Machine:
    """An applier on a backend. A new one on the same backend is a restart."""

    def __init__(self, backend: MemoryBackend | None = None, quota_bytes: int = 0) -> None:
        self.backend = backend if backend is not None else MemoryBackend()
        self.lessor = Lessor(2)
        recover_leases(self.backend, self.lessor)
        self.store = Store(self.backend, self.lessor)
        self.compactions: list[Compaction] = []
        self.quota = Quota(self.backend, quota_bytes)
        self.applier = Applier(
            self.backend,
            self.store,
            self.lessor,
            Membership(self.backend, 1),
            self.quota,
            self.compactions.append,
        )

    def __call__(self, index: int | None = None, /, **request: Any) -> Any:
        """Apply a request as the next entry or at `index`."""
        entry = self.applier.index + 1 if index is None else index
        return self.applier.apply(entry, 2, InternalRaftRequest(**request), now=0.0)

    def refusal(self, **request: Any) -> Any:
        with pytest.raises(Refused) as caught:
            self(**request)
        return caught.value.refusal

    def dump(self) -> dict[str, list[tuple[bytes, bytes]]]:
        return {bucket: self.backend.range(bucket, b"", None) for bucket in Bucket}


def put(key: bytes, value: bytes = b"v", **fields: Any) -> dict[str, Any]:
    return {"put": {"key": key, "value": value, **fields}}
