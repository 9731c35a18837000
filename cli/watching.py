"""A watch that yields protobuf responses, which etcdctl's output formats require."""

from collections.abc import Iterator
from typing import Any, Self

from ..client.runtime.waiting import shielded
from ..client.sync.client import Client
from ..client.sync.watch import Watch
from ..protos.etcdserverpb import ResponseHeader, WatchRequest, WatchResponse


class ResponseWatch(Watch):
    """A watch that yields one ``WatchResponse`` per revision."""

    @classmethod
    def of(cls, etcd: Client, key: bytes, range_end: bytes | None, **options: Any) -> Self:
        """Return an unopened watch. The arguments are those of ``Client.watch``."""
        plain = etcd.watch(key, range_end, **options)
        return cls(plain._core, plain._options)

    @property
    def request(self) -> WatchRequest:
        """The request that creates the watch on the server."""
        return WatchRequest(create_request=self._options.request)

    def responses(self) -> Iterator[WatchResponse]:
        """Yield one response per revision. A progress notification has no events."""
        while (response := self._next_response()) is not None:
            yield response

    @shielded
    def _next_response(self) -> WatchResponse | None:
        self._check_usable()
        with self._changed:
            batch = self._take(float("inf"))
        if batch is None:
            return None
        if (key_prefix := self._options.key_prefix) is not None:
            key_prefix.strip_events(batch.events)
        header = ResponseHeader()
        if batch.header is not None:
            header.CopyFrom(batch.header)
        if not batch.events:
            header.revision = batch.revision
        return WatchResponse(header=header, events=batch.events)
