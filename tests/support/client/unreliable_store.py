"""The bundled server's store behind a network that drops, delays and duplicates requests."""

from contextlib import suppress
from copy import deepcopy
from enum import Enum, auto
from typing import Any

from google.protobuf.message import Message

from etcd_pinwheel.client.runtime.flow import AttemptFailed, Send
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import DeleteRangeRequest, InternalRaftRequest, RangeRequest
from etcd_pinwheel.protos.mvccpb import KeyValue
from tests.support.client.fake_store import Store

NOT_SENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
GAVE_UP = AttemptFailed(Code.UNAVAILABLE, table.TIMEOUT.text)
NO_LEADER = AttemptFailed(Code.UNAVAILABLE, table.NO_LEADER.text)
FULL = AttemptFailed(table.NO_SPACE.wire_code, table.NO_SPACE.text)
FOREIGN = AttemptFailed(Code.INTERNAL, "a proxy's panic")
LATE = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")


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


class UnreliableStore(Store):
    """A store where the test decides the outcome of each attempt."""

    def __init__(self) -> None:
        super().__init__()
        self.on_their_way: list[Message] = []

    def serve(self, send: Send, fate: Fate) -> Any:
        """Process an attempt, and return what the client receives."""
        request = send.request
        if fate in {Fate.FULL, Fate.DONE_AND_FULL} and not _takes_room(request):
            fate = Fate.ANSWERED
        if fate in _ON_ITS_WAY and not isinstance(request, RangeRequest):
            self.on_their_way.append(deepcopy(request))
        try:
            answer = self.execute(request) if fate in _DONE else None
        except AttemptFailed as failed:
            answer = failed
        if isinstance(answer, Message):
            answer.header.cluster_id = 7  # or the client would distrust it, like kine
        return _HEARD.get(fate, answer)

    def arrive(self, position: int, *, stays: bool = False) -> None:
        """Deliver a request that is in flight. With ``stays``, a duplicate remains in flight."""
        place = position % len(self.on_their_way)
        request = self.on_their_way[place] if stays else self.on_their_way.pop(place)
        with suppress(AttemptFailed):
            self.execute(request)

    def apply(self, request: InternalRaftRequest) -> Any:
        """Apply a log entry, without faults or validation."""
        return self.applier.apply(self.applier.index + 1, 2, request, now=0.0)

    def get(self, key: bytes) -> KeyValue | None:
        kvs = self.store.range(key, b"").kvs
        return kvs[0] if kvs else None

    def end_leases(self) -> None:
        """Expire all leases and delete their keys."""
        for lease in self.lessor.leases():
            self.revoke(lease.id)


def _takes_room(request: Message) -> bool:
    """Return whether a full store rejects the request. Before 3.5.7, it rejects every Txn."""
    return not isinstance(request, RangeRequest | DeleteRangeRequest)
