"""The bundled server's store in memory, and a call whose requests the test passes to it."""

import math
from collections.abc import Callable, Generator
from contextvars import Context
from copy import deepcopy
from itertools import count
from typing import Any

from google.protobuf.message import Message

from etcd_pinwheel.client.channel.cluster_guard import ClusterGuard
from etcd_pinwheel.client.channel.history import History
from etcd_pinwheel.client.error_handler.classification import AttemptError, classify, error_class
from etcd_pinwheel.client.error_handler.decision import Idempotency
from etcd_pinwheel.client.interceptors import CallOptions
from etcd_pinwheel.client.runtime.dispatcher import Dispatcher
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.client.telemetry.observer import Observer
from etcd_pinwheel.protos.errors import Refused
from etcd_pinwheel.protos.etcdserverpb import (
    DeleteRangeRequest,
    LeaseGrantRequest,
    LeaseRevokeRequest,
    LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
    PutRequest,
    RangeRequest,
    ResponseHeader,
    TxnRequest,
)
from etcd_pinwheel.protos.mvccpb import Event, KeyValue
from etcd_pinwheel.server_stub.api.validation import check_txn_in_slices
from etcd_pinwheel.server_stub.apply.ranges import read_range
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.mvcc.restoring import bump_revision
from etcd_pinwheel.server_stub.mvcc.revision import REVISION_KEY_BYTES, main_of, revision_key
from etcd_pinwheel.server_stub.mvcc.slices import run_to_end
from tests.support.server_stub.machine import Machine
from tests.support.server_stub.memory_backend import MemoryBackend

MAX_TXN_OPS = 128
"""etcd's default."""

_ENTRY_FIELDS = {
    PutRequest: "put",
    DeleteRangeRequest: "delete_range",
    TxnRequest: "txn",
    LeaseGrantRequest: "lease_grant",
    LeaseRevokeRequest: "lease_revoke",
}


class Store(Machine):
    """A store that responds immediately. Its leases never expire by themselves."""

    def __init__(self) -> None:
        super().__init__()
        self.loop: Any = None
        """The event loop of the store's clients."""
        self._granted: set[int] = set()
        self._lease_ids = count(1)
        self._keys: dict[bytes, KeyValue] = {}
        self._history: list[tuple[int, Event]] = []
        self._recorded_revision = self.revision

    # Requests

    def execute(self, request: Message) -> Any:
        """Apply a request and return the response, or raise the transport's ``AttemptFailed``."""
        try:
            match request:
                case RangeRequest():
                    return read_range(self.store, request)
                case LeaseTimeToLiveRequest():
                    return self._time_to_live(request.ID)
                case TxnRequest():
                    run_to_end(check_txn_in_slices(request, MAX_TXN_OPS))
                case LeaseGrantRequest():
                    request.ID = request.ID or next(self._lease_ids)
                    self._granted.add(request.ID)
            return self(**{_ENTRY_FIELDS[type(request)]: request})
        except Refused as refused:
            raise AttemptFailed(refused.refusal.wire_code, refused.refusal.text) from None

    def answer(self, request: Message) -> Any:
        """Apply a request and return the response, or raise the client's error."""
        try:
            return self.execute(request)
        except AttemptFailed as failed:
            failure = classify(failed, time_left=True)
            raise error_class(failure)(failure.text, code=failure.code) from None

    def _time_to_live(self, lease: int) -> LeaseTimeToLiveResponse:
        if not self.lessor.exists(lease):
            return LeaseTimeToLiveResponse(ID=lease, TTL=-1)
        ttl, keys = self.lessor.lease(lease).ttl_seconds, sorted(self.lessor.keys_of(lease))
        return LeaseTimeToLiveResponse(ID=lease, TTL=ttl, grantedTTL=ttl, keys=keys)

    # Changes by other clients and operators

    def put(self, key: bytes, value: bytes, lease: int = 0) -> None:
        self.answer(PutRequest(key=key, value=value, lease=lease))

    def delete(self, key: bytes) -> None:
        self.answer(DeleteRangeRequest(key=key))

    def grant(self, lease: int) -> None:
        """Grant a lease, unless it exists."""
        if not self.lessor.exists(lease):
            self.answer(LeaseGrantRequest(ID=lease, TTL=60))

    def revoke(self, lease: int) -> None:
        """Revoke a lease, if it exists."""
        if self.lessor.exists(lease):
            self.answer(LeaseRevokeRequest(ID=lease))

    def snapshot(self) -> MemoryBackend:
        return deepcopy(self.backend)

    def restore(self, snapshot: MemoryBackend) -> None:
        """Restore a snapshot, and bump its revision to the current one. Watches get no events."""
        self._record_changes()
        revision = self.revision
        super().__init__(snapshot)
        bump_revision(snapshot, revision - self.revision)
        self.applier.reload()
        self._keys = {kv.key: kv for kv in self.store.range(b"\0", b"\0").kvs}

    # Observed state

    @property
    def revision(self) -> int:
        return self.store.revision

    def header(self) -> ResponseHeader:
        return ResponseHeader(revision=self.revision)

    @property
    def keys(self) -> dict[bytes, KeyValue]:
        """The current keys, in key order."""
        self._record_changes()
        return self._keys

    @property
    def history(self) -> list[tuple[int, Event]]:
        """Every event, with its revision."""
        self._record_changes()
        return self._history

    @property
    def gone(self) -> set[int]:
        """The leases that were granted and then revoked."""
        return {lease for lease in self._granted if not self.lessor.exists(lease)}

    def _record_changes(self) -> None:
        """Read only the new revisions, because some tests check the keys after every step."""
        if self._recorded_revision == self.revision:
            return
        for row, value in self.backend.range(Bucket.KEY, revision_key(self._recorded_revision + 1)):
            kv = KeyValue.FromString(value)
            if len(row) > REVISION_KEY_BYTES:  # a tombstone
                kv.mod_revision = main_of(row)
                self._history.append((kv.mod_revision, Event(type=Event.DELETE, kv=kv)))
                del self._keys[kv.key]
            else:
                self._history.append((kv.mod_revision, Event(type=Event.PUT, kv=kv)))
                self._keys[kv.key] = kv
        self._keys = dict(sorted(self._keys.items()))
        self._recorded_revision = self.revision


class StoreCall:
    """A client's Call whose flows yield their requests to the test."""

    receive_limited = False
    timeout_seconds = 5.0
    key_prefix = None
    credentials = None
    is_forked = False
    options = CallOptions(5.0)
    observer = Observer()

    def __init__(self) -> None:
        self.channel = self
        self.closed = None
        self.history = History(Dispatcher(None, float, lambda _: math.inf, None))
        self.guard = ClusterGuard(False, self.history, print)
        self.kinds: list[Idempotency | None] = []
        self.ambiguous_failures: list[AttemptError] | None = None
        """The list in which the latest call collects attempts that may have been applied."""

    def retry_of(self, retry: Any) -> str:
        return "safe"

    def with_options(self, options: CallOptions) -> StoreCall:
        return self

    has_interceptors = False

    def internal(self):
        return self

    def hook_context(self):
        return Context()

    def full_key(self, key: bytes) -> bytes:
        return key

    def resolve_timeout(self, timeout: float | None) -> float:
        return self.timeout_seconds if timeout is None else timeout

    def invoke(
        self,
        rpc: Any,
        request: Message,
        timeout: float | None = None,
        then: Callable[[Any], Any] | None = None,
        *,
        need: Any = None,
        kind: Idempotency | None = None,
        retry: str = "safe",
        ambiguous_failures: list[AttemptError] | None = None,
    ) -> Generator[Message, Any, Any]:
        self.kinds.append(kind)
        self.ambiguous_failures = ambiguous_failures
        reply = yield request
        return reply if then is None else then(reply)
