"""The namespace interceptor, which prefixes the keys of requests and strips those of responses.

Everything that is built on calls therefore works in a namespace unchanged. A user needs permissions
only inside the namespace.
"""

from collections.abc import Callable, Iterable
from typing import Any, Final, cast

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
    RangeStreamResponse,
    TxnRequest,
    TxnResponse,
    WatchCreateRequest,
    WatchRequest,
    WatchResponse,
)
from ...protos.mvccpb import Event, KeyValue
from ...protos.rpcs import KV_RANGE
from ..config import EXACTLY_ONCE_PREFIX
from ..keys import FROM_KEY, prefix_end
from ..runtime.flow import Flow
from .api import Interceptor, Proceed
from .call import Call
from .marker_filter import MarkerFilter

Ranged = RangeRequest | DeleteRangeRequest | WatchCreateRequest | Compare


class NamespaceInterceptor(Interceptor):
    """Confines the keys of calls to a prefix."""

    def __init__(self, prefix: bytes, marker_prefix: bytes = EXACTLY_ONCE_PREFIX.encode()) -> None:
        self.prefix: Final = prefix
        is_inside = marker_prefix.startswith(prefix)
        self.markers: Final = MarkerFilter(marker_prefix if is_inside else prefix + marker_prefix)
        self._end: Final = prefix_end(prefix)

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        request = call.request = self.add_to(call.request)
        if call.rpc is not KV_RANGE:
            return self.remove_from((yield from proceed(call)))
        if self.markers.may_be_in(request.key, request.range_end):
            response = yield from self.markers.read(call, proceed)
        else:
            response = yield from proceed(call)
        self._strip_all(response.kvs)
        return response

    def add_to[M: Message](self, request: M) -> M:
        """Return a copy of a request with the prefix added to its keys."""
        change = _REQUESTS.get(type(request))
        if change is None:
            return request
        changed = type(request)()
        changed.CopyFrom(request)
        change(self, cast("Any", changed))
        return changed

    def remove_from[M: Message](self, response: M) -> M:
        """Strip the prefix from the keys of a response in place, and return the response."""
        if change := _RESPONSES.get(type(response)):
            change(self, cast("Any", response))
        return response

    def strip(self, kv: KeyValue) -> None:
        """Strip the prefix from a key that the server sent."""
        kv.key = kv.key[len(self.prefix) :]

    def strip_events(self, events: Iterable[Event]) -> None:
        """Strip the prefix from the keys of watch events."""
        for event in events:
            self.strip(event.kv)
            if event.HasField("prev_kv"):
                self.strip(event.prev_kv)

    # Requests

    def _put(self, request: PutRequest) -> None:
        if request.key:  # the server rejects an empty key, as it does outside a namespace
            request.key = self.prefix + request.key

    def _range(self, request: Ranged) -> None:
        if request.key:
            request.key = self.prefix + request.key
        if request.range_end == FROM_KEY:
            request.range_end = self._end
        elif request.range_end:
            request.range_end = self.prefix + request.range_end

    def _watch(self, request: WatchRequest) -> None:
        if request.HasField("create_request"):
            self._range(request.create_request)

    def _txn(self, request: TxnRequest) -> None:
        for compare in request.compare:
            self._range(compare)
        for op in (*request.success, *request.failure):
            if which := op.WhichOneof("request"):
                operation = getattr(op, which)
                _REQUESTS[type(operation)](self, operation)

    # Responses

    def _strip_all(self, kvs: Iterable[KeyValue]) -> None:
        for kv in kvs:
            self.strip(kv)

    def _range_response(self, response: RangeResponse) -> None:
        if dropped := self.markers.drop(response.kvs):
            response.count = max(0, response.count - dropped)
        self._strip_all(response.kvs)

    def _delete_response(self, response: DeleteRangeResponse) -> None:
        response.deleted -= self.markers.drop(response.prev_kvs)
        self._strip_all(response.prev_kvs)

    def _put_response(self, response: PutResponse) -> None:
        if response.HasField("prev_kv"):
            self.strip(response.prev_kv)

    def _txn_response(self, response: TxnResponse) -> None:
        for op in response.responses:
            if which := op.WhichOneof("response"):
                self.remove_from(getattr(op, which))

    def _lease_response(self, response: LeaseTimeToLiveResponse) -> None:
        """Drop the lease's keys that are outside the namespace."""
        own = [key[len(self.prefix) :] for key in response.keys if key.startswith(self.prefix)]
        del response.keys[:]
        response.keys.extend(own)


_REQUESTS: Final[dict[type[Message], Callable[[NamespaceInterceptor, Any], None]]] = {
    PutRequest: NamespaceInterceptor._put,
    RangeRequest: NamespaceInterceptor._range,
    DeleteRangeRequest: NamespaceInterceptor._range,
    WatchCreateRequest: NamespaceInterceptor._range,
    WatchRequest: NamespaceInterceptor._watch,
    TxnRequest: NamespaceInterceptor._txn,
}
_RESPONSES: Final[dict[type[Message], Callable[[NamespaceInterceptor, Any], None]]] = {
    PutResponse: NamespaceInterceptor._put_response,
    RangeResponse: NamespaceInterceptor._range_response,
    RangeStreamResponse: lambda prefix, chunk: prefix._range_response(chunk.range_response),
    DeleteRangeResponse: NamespaceInterceptor._delete_response,
    WatchResponse: lambda prefix, response: prefix.strip_events(response.events),
    TxnResponse: NamespaceInterceptor._txn_response,
    LeaseTimeToLiveResponse: NamespaceInterceptor._lease_response,
}
