"""The bundled server's store behind a network that drops, delays and duplicates requests."""

from __future__ import annotations

from enum import Enum, auto
from typing import Any

from google.protobuf.message import Message

from etcd_pinwheel.client.runtime.flow import AttemptFailed, Send
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code, Refused
from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest, RangeRequest
from etcd_pinwheel.protos.mvccpb import KeyValue
from etcd_pinwheel.server_stub.api.validation import check_txn_in_slices
from etcd_pinwheel.server_stub.apply.applier import Applier
from etcd_pinwheel.server_stub.apply.membership import Membership
from etcd_pinwheel.server_stub.apply.quota import Quota
from etcd_pinwheel.server_stub.apply.ranges import read_range
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc.slices import run_to_end
from etcd_pinwheel.server_stub.mvcc.store import Store
from tests.support.server_stub.memory_backend import MemoryBackend

NOT_SENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
GAVE_UP = AttemptFailed(Code.UNAVAILABLE, table.TIMEOUT.text)
NO_LEADER = AttemptFailed(Code.UNAVAILABLE, table.NO_LEADER.text)
FULL = AttemptFailed(table.NO_SPACE.wire_code, table.NO_SPACE.text)
FOREIGN = AttemptFailed(Code.INTERNAL, "a proxy's panic")
LATE = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")

MAX_TXN_OPS = 128
"""etcd's default."""

_FIELDS = {
    rpcs.KV_PUT: "put",
    rpcs.KV_DELETE_RANGE: "delete_range",
    rpcs.KV_TXN: "txn",
    rpcs.LEASE_LEASE_GRANT: "lease_grant",
}


class Fate(Enum):
    """The outcome of an attempt: whether it is applied, and what the client receives."""

    ANSWERED = auto()
    NOT_SENT = auto()
    NO_LEADER = auto()
    DONE_AND_BROKEN = auto()
    DONE_AND_GAVE_UP = auto()
    DONE_AND_LATE = auto()
    DONE_AND_FOREIGN = auto()
    LOST = auto()
    LOST_AND_LATE = auto()
    DELAYED = auto()
    """The client sees a broken connection, and the request is applied later."""
    DELAYED_AND_FOREIGN = auto()
    """Like ``DELAYED``, but the client gets an error that is not one of etcd's."""
    DONE_AND_DELAYED = auto()
    """The request is applied, the client sees a broken connection, and a duplicate is in flight."""
    DOUBLED = auto()
    """The client gets the response, and a duplicate is in flight. No gRPC transport does this."""
    FULL = auto()
    """The store is full. This and ``DONE_AND_FULL`` apply only to requests that can put."""
    DONE_AND_FULL = auto()
    """The request is applied, but the client gets the error for a full store."""


_HEARD = {
    Fate.NOT_SENT: NOT_SENT,
    Fate.NO_LEADER: NO_LEADER,
    Fate.DONE_AND_BROKEN: BROKEN,
    Fate.DONE_AND_GAVE_UP: GAVE_UP,
    Fate.DONE_AND_LATE: LATE,
    Fate.DONE_AND_FOREIGN: FOREIGN,
    Fate.DELAYED_AND_FOREIGN: FOREIGN,
    Fate.LOST: BROKEN,
    Fate.LOST_AND_LATE: LATE,
    Fate.DELAYED: BROKEN,
    Fate.DONE_AND_DELAYED: BROKEN,
    Fate.FULL: FULL,
    Fate.DONE_AND_FULL: FULL,
}
_DONE = {
    Fate.ANSWERED,
    Fate.DOUBLED,
    Fate.DONE_AND_BROKEN,
    Fate.DONE_AND_GAVE_UP,
    Fate.DONE_AND_LATE,
    Fate.DONE_AND_FOREIGN,
    Fate.DONE_AND_DELAYED,
    Fate.DONE_AND_FULL,
}
_ON_ITS_WAY = {
    Fate.DELAYED,
    Fate.DELAYED_AND_FOREIGN,
    Fate.DONE_AND_DELAYED,
    Fate.DOUBLED,
}


class UnreliableStore:
    """A store where the test decides the outcome of each attempt."""

    def __init__(self) -> None:
        backend = MemoryBackend()
        self._lessor = Lessor(2)
        self.store = Store(backend, self._lessor)
        self._applier = Applier(
            backend,
            self.store,
            self._lessor,
            Membership(backend, 1),
            Quota(backend, 0),
            lambda _: None,
        )
        self.on_their_way: list[InternalRaftRequest] = []

    def serve(self, send: Send, fate: Fate) -> Any:
        """Process an attempt, and return what the client receives."""
        request = _entry(send.rpc, send.request)
        if fate in {Fate.FULL, Fate.DONE_AND_FULL} and not _takes_room(request):
            fate = Fate.ANSWERED
        answer = self._carry_out(send, request) if fate in _DONE else None
        if fate in _ON_ITS_WAY and request is not None:
            self.on_their_way.append(request)
        return _HEARD.get(fate, answer)

    def arrive(self, position: int, *, stays: bool = False) -> None:
        """Deliver a request that is in flight. With ``stays``, a duplicate remains in flight."""
        place = position % len(self.on_their_way)
        request = self.on_their_way[place] if stays else self.on_their_way.pop(place)
        try:
            self.apply(request)
        except Refused:
            return

    def apply(self, request: InternalRaftRequest) -> Any:
        return self._applier.apply(self._applier.index + 1, 2, request, now=0.0)

    def get(self, key: bytes) -> KeyValue | None:
        kvs = self.store.range(key, b"").kvs
        return kvs[0] if kvs else None

    def end_leases(self) -> None:
        """Expire all leases and delete their keys."""
        for lease in self._lessor.leases():
            self.apply(InternalRaftRequest(lease_revoke={"ID": lease.id}))

    def _carry_out(self, send: Send, request: InternalRaftRequest | None) -> Any:
        try:
            if request is None:
                assert isinstance(send.request, RangeRequest)
                return read_range(self.store, send.request)
            if request.HasField("txn"):
                run_to_end(check_txn_in_slices(request.txn, MAX_TXN_OPS))
            return self.apply(request)
        except Refused as refused:
            return AttemptFailed(refused.refusal.wire_code, refused.refusal.text)


def _takes_room(request: InternalRaftRequest | None) -> bool:
    """Return whether a full store rejects the request. Before 3.5.7, it rejects every Txn."""
    return request is not None and not request.HasField("delete_range")


def _entry(rpc: Any, request: Message) -> InternalRaftRequest | None:
    field = _FIELDS.get(rpc)
    if field is None:
        return None
    entry = InternalRaftRequest()
    getattr(entry, field).CopyFrom(request)
    return entry
