"""A proxy for a real etcd that requires authentication for Status, as newer releases do.

The rule applies from 3.4.43, 3.5.29, 3.6.10 and 3.7.0, and some releases allow only root. The proxy
rejects requests with the error messages of the etcd behind it.
"""

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any, Final

import grpc

from etcd_pinwheel.protos.etcdserverpb import RangeRequest
from etcd_pinwheel.protos.rpcs import KV_RANGE, MAINTENANCE_STATUS

STREAMS: Final = 32
"""The maximum number of concurrent calls and streams."""
OWN_SECONDS: Final = 10.0


class GuardedStatus(grpc.GenericRpcHandler):
    """A handler that forwards every call, except for an unauthorized Status."""

    def __init__(self, channel: grpc.Channel, *, for_root_alone: bool) -> None:
        self._channel = channel
        self._for_root_alone = for_root_alone
        self._lock = threading.Lock()
        self.told: Counter[str] = Counter()
        """The number of Status calls by error message, which is empty for a success."""

    def service(self, details: grpc.HandlerCallDetails) -> Any:
        path = details.method

        def forward(requests: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes]:
            own = tuple(each for each in context.invocation_metadata() if each[0] in PASSED_ON)
            if path == MAINTENANCE_STATUS.path:
                self._check(own, context)
            call = self._channel.stream_stream(path)(requests, metadata=own)
            context.add_callback(call.cancel)
            try:
                yield from call
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())

        return grpc.stream_stream_rpc_method_handler(forward)

    def _check(self, metadata: Any, context: grpc.ServicerContext) -> None:
        """Reject the call if etcd would reject a read from this caller."""
        read = self._channel.unary_unary(KV_RANGE.path)
        request = RangeRequest(key=b"\0", serializable=True).SerializeToString()
        refusal: Any = None
        try:
            read(request, timeout=OWN_SECONDS, metadata=metadata)
        except grpc.RpcError as error:
            known = error.code() is grpc.StatusCode.PERMISSION_DENIED  # type: ignore[attr-defined]
            refusal = error if self._for_root_alone or not known else None
        with self._lock:
            self.told["" if refusal is None else refusal.details()] += 1
        if refusal is not None:
            context.abort(refusal.code(), refusal.details())


PASSED_ON: Final = ("token", "hasleader")


@contextmanager
def guarded_status(
    etcd: str, *, for_root_alone: bool = False
) -> Iterator[tuple[str, GuardedStatus]]:
    """Run the proxy, and yield its endpoint and its handler."""
    with grpc.insecure_channel(etcd) as channel, ThreadPoolExecutor(STREAMS) as pool:
        server = grpc.server(pool)
        front = GuardedStatus(channel, for_root_alone=for_root_alone)
        server.add_generic_rpc_handlers((front,))
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        try:
            yield f"127.0.0.1:{port}", front
        finally:
            server.stop(None).wait()


def counted(fronts: list[GuardedStatus]) -> Callable[[str], int]:
    """Return a function that counts the Status calls with an outcome across proxies."""
    return lambda outcome: sum(front.told[outcome] for front in fronts)
