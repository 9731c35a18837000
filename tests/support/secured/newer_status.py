"""A front on a real etcd with one rule of newer releases: Status is for users that etcd knows.

The rule came with 3.4.43, 3.5.29, 3.6.10 and 3.7.0; some releases tell it to root alone. What the
front refuses, it refuses in the words of the etcd behind it.
"""

from __future__ import annotations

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
"""How many calls and streams may be under way at once."""
OWN_SECONDS: Final = 10.0


class GuardedStatus(grpc.GenericRpcHandler):
    """Passes on what comes, but for Status without the right to it."""

    def __init__(self, channel: grpc.Channel, *, for_root_alone: bool) -> None:
        self._channel = channel
        self._for_root_alone = for_root_alone
        self._lock = threading.Lock()
        self.told: Counter[str] = Counter()
        """How often Status was answered (""), or refused, by the refusal's text."""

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
        """Refuse as etcd would refuse a read to an unknown user."""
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
    """The front's endpoint and the front, within a ``with``."""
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
    """Count over several fronts how often Status had this outcome."""
    return lambda outcome: sum(front.told[outcome] for front in fronts)
