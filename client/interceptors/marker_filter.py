"""Removal of exactly-once markers from the reads of a namespace.

Markers are inside a namespace only if their user may write nowhere else. Every client hides them,
because it may share the namespace with such a user.
"""

from collections.abc import Callable
from copy import copy
from typing import Any

from ...protos.etcdserverpb import RangeRequest, RangeResponse
from ..errors import Refused
from ..keys import FROM_KEY, prefix_end
from ..runtime.flow import Flow
from .api import Proceed
from .call import Call
from .idempotency_keys import is_slot_name


class MarkerFilter:
    """The markers under one prefix. All keys include the namespace prefix."""

    def __init__(self, prefix: bytes) -> None:
        self._prefix = prefix

    def is_marker(self, key: bytes) -> bool:
        """Return whether a key is a marker."""
        return key.startswith(self._prefix) and bool(is_slot_name(key[len(self._prefix) :]))

    def may_be_in(self, key: bytes, range_end: bytes) -> bool:
        """Return whether a range of several keys can have markers."""
        ends_later = range_end == FROM_KEY or range_end > self._prefix
        return ends_later and (key <= self._prefix or key.startswith(self._prefix))

    def drop(self, kvs: Any) -> int:
        """Remove the markers from a repeated field of key-value pairs, and return their number."""
        positions = [position for position, kv in enumerate(kvs) if self.is_marker(kv.key)]
        for position in reversed(positions):
            del kvs[position]
        return len(positions)

    def read(self, call: Call, proceed: Proceed) -> Flow[RangeResponse]:
        """Read a range that may have markers, as if it had none.

        A complete listing takes one request. A count or a partial listing takes another, which
        finds the markers that the server has counted.
        """
        template, request = copy(call), call.request

        def send(other: RangeRequest) -> Flow[RangeResponse]:
            extra = copy(template)
            extra.request = other
            return proceed(extra)

        response: RangeResponse = yield from proceed(call)
        dropped = self.drop(response.kvs)
        while dropped and response.more and len(response.kvs) < request.limit:
            larger = copy(request)
            larger.limit += 2 * dropped
            response = yield from send(larger)
            dropped = self.drop(response.kvs)
        if response.count > len(response.kvs) + dropped:
            dropped = yield from self._count(request, response.header.revision, send)
        response.count = max(0, response.count - dropped)
        if 0 < request.limit < len(response.kvs):
            del response.kvs[request.limit :]
            response.more = True
        elif dropped and response.count <= len(response.kvs):
            response.more = False
        return response

    def _count(
        self,
        request: RangeRequest,
        revision: int,
        send: Callable[[RangeRequest], Flow[RangeResponse]],
    ) -> Flow[int]:
        """Count the markers in a request's range, at the revision of its response."""
        ends = [end for end in (request.range_end, prefix_end(self._prefix)) if end != FROM_KEY]
        markers = RangeRequest(
            key=max(request.key, self._prefix),
            range_end=min(ends, default=FROM_KEY),
            revision=request.revision or revision,
            serializable=request.serializable,
            keys_only=True,
        )
        try:
            found = yield from send(markers)
        except Refused:  # such as a compaction in between, which must not fail the read
            return 0
        return self.drop(found.kvs)
