"""A gRPC lease server without a clock, which imitates other etcd releases."""

from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from typing import Any

import grpc

from etcd_pinwheel.protos.etcdserverpb import (
    LeaseGrantResponse,
    LeaseKeepAliveResponse,
    LeaseRevokeResponse,
    LeaseTimeToLiveResponse,
)
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.protos.rpcs import (
    LEASE_LEASE_GRANT,
    LEASE_LEASE_KEEP_ALIVE,
    LEASE_LEASE_REVOKE,
    LEASE_LEASE_TIME_TO_LIVE,
)

TTL = 5
FOR_EVER = 9_223_372_036


class LeaseServer:
    """A server that grants 5-second leases and renews them on request."""

    def __init__(self) -> None:
        self.denied: set[int] = set()
        """Leases with keys that the user may not write. Their renewal ends the stream, as in etcd
        since 3.4.42, 3.5.28, 3.6.9 and 3.7.0."""
        self.renewals: Counter[int] = Counter()
        self._ids = count(1)
        self._server = grpc.server(ThreadPoolExecutor(8))
        answers: dict[Rpc[Any, Any], Callable[[Any, Any], Any]] = {
            LEASE_LEASE_GRANT: self._grant,
            LEASE_LEASE_REVOKE: lambda _request, _context: LeaseRevokeResponse(),
            LEASE_LEASE_TIME_TO_LIVE: self._time_to_live,
        }
        handlers = {
            rpc.name: grpc.unary_unary_rpc_method_handler(
                answer, rpc.request.FromString, rpc.reply.SerializeToString
            )
            for rpc, answer in answers.items()
        }
        handlers[LEASE_LEASE_KEEP_ALIVE.name] = grpc.stream_stream_rpc_method_handler(
            self._keep_alive,
            LEASE_LEASE_KEEP_ALIVE.request.FromString,
            LEASE_LEASE_KEEP_ALIVE.reply.SerializeToString,
        )
        service = LEASE_LEASE_GRANT.path.split("/")[1]
        self._server.add_generic_rpc_handlers(
            (grpc.method_handlers_generic_handler(service, handlers),)
        )
        port = self._server.add_insecure_port("127.0.0.1:0")
        self.endpoint = f"127.0.0.1:{port}"

    def _grant(self, _request: Any, _context: Any) -> LeaseGrantResponse:
        return LeaseGrantResponse(ID=next(self._ids), TTL=TTL)

    def _time_to_live(self, request: Any, _context: Any) -> LeaseTimeToLiveResponse:
        """Respond like a newly elected leader before 3.4.32 and 3.5.14."""
        return LeaseTimeToLiveResponse(ID=request.ID, TTL=FOR_EVER, grantedTTL=TTL)

    def _keep_alive(self, requests: Any, context: Any) -> Iterator[LeaseKeepAliveResponse]:
        for request in requests:
            if request.ID in self.denied:
                context.abort(grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied")
            self.renewals[request.ID] += 1
            yield LeaseKeepAliveResponse(ID=request.ID, TTL=TTL)


@contextmanager
def lease_server() -> Iterator[LeaseServer]:
    """Run a lease server for the duration of the block."""
    server = LeaseServer()
    server._server.start()
    try:
        yield server
    finally:
        server._server.stop(None).wait()
