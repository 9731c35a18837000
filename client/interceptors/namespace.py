"""Puts a prefix before all keys of requests, and takes it off the keys of replies.

So a namespace needs no operations of its own: whatever is built on calls works in it unchanged. The
server never sees a key without the prefix, so a user of a namespace needs no other permission.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final, TypeVar, cast

from google.protobuf.message import Message

from ...protos.etcdserverpb import (
    Compare,
    DeleteRangeRequest,
    DeleteRangeResponse,
    LeaseTimeToLiveResponse,
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    RequestOp,
    TxnRequest,
    TxnResponse,
    WatchCreateRequest,
)
from ...protos.mvccpb import KeyValue
from ..keys import FROM_KEY, prefix_end

M = TypeVar("M", bound=Message)
Ranged = RangeRequest | DeleteRangeRequest | WatchCreateRequest | Compare


class KeyPrefix:
    """The prefix that all keys of a namespace have on the server."""

    def __init__(self, prefix: bytes) -> None:
        self.prefix: Final = prefix
        self._end: Final = prefix_end(prefix)

    def add_to(self, request: M) -> M:
        """Return the request as the server gets it; the one given is not changed."""
        change = _REQUESTS.get(type(request))
        if change is None:
            return request
        changed = type(request)()
        changed.CopyFrom(request)
        change(self, cast("Any", changed))
        return changed

    def remove_from(self, reply: M) -> M:
        """Change a reply to what the caller expects, and return it."""
        if change := _REPLIES.get(type(reply)):
            change(self, cast("Any", reply))
        return reply

    def strip(self, kv: KeyValue) -> None:
        """Take the prefix off a key that the server sent."""
        kv.key = kv.key[len(self.prefix) :]

    # Requests

    def _put(self, request: PutRequest) -> None:
        if request.key:  # without one, the server refuses it, as it does outside a namespace
            request.key = self.prefix + request.key

    def _range(self, request: Ranged) -> None:
        if request.key:
            request.key = self.prefix + request.key
        if request.range_end == FROM_KEY:
            request.range_end = self._end
        elif request.range_end:
            request.range_end = self.prefix + request.range_end

    def _txn(self, request: TxnRequest) -> None:
        for compare in request.compare:
            self._range(compare)
        for op in (*request.success, *request.failure):
            self._op(op)

    def _op(self, op: RequestOp) -> None:
        match op.WhichOneof("request"):
            case "request_put":
                self._put(op.request_put)
            case "request_range":
                self._range(op.request_range)
            case "request_delete_range":
                self._range(op.request_delete_range)
            case "request_txn":
                self._txn(op.request_txn)

    # Replies

    def _strip_all(self, kvs: Iterable[KeyValue]) -> None:
        for kv in kvs:
            self.strip(kv)

    def _put_reply(self, reply: PutResponse) -> None:
        if reply.HasField("prev_kv"):
            self.strip(reply.prev_kv)

    def _txn_reply(self, reply: TxnResponse) -> None:
        for response in reply.responses:
            if which := response.WhichOneof("response"):
                self.remove_from(getattr(response, which))

    def _lease_reply(self, reply: LeaseTimeToLiveResponse) -> None:
        """Keep the keys in the namespace; a lease may have others."""
        own = [key[len(self.prefix) :] for key in reply.keys if key.startswith(self.prefix)]
        del reply.keys[:]
        reply.keys.extend(own)


_REQUESTS: Final[dict[type[Message], Callable[[KeyPrefix, Any], None]]] = {
    PutRequest: KeyPrefix._put,
    RangeRequest: KeyPrefix._range,
    DeleteRangeRequest: KeyPrefix._range,
    WatchCreateRequest: KeyPrefix._range,
    TxnRequest: KeyPrefix._txn,
}
_REPLIES: Final[dict[type[Message], Callable[[KeyPrefix, Any], None]]] = {
    PutResponse: KeyPrefix._put_reply,
    RangeResponse: lambda prefix, reply: prefix._strip_all(reply.kvs),
    DeleteRangeResponse: lambda prefix, reply: prefix._strip_all(reply.prev_kvs),
    TxnResponse: KeyPrefix._txn_reply,
    LeaseTimeToLiveResponse: KeyPrefix._lease_reply,
}
