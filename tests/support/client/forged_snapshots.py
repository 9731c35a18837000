"""A server that sends the snapshot bytes that a test specifies."""

import hashlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest

from etcd_pinwheel.protos.etcdserverpb import RangeResponse, SnapshotRequest, SnapshotResponse
from etcd_pinwheel.protos.rpcs import KV_RANGE, MAINTENANCE_SNAPSHOT

Connect = Callable[..., Any]


def signed(data: bytes) -> bytes:
    return data + hashlib.sha256(data).digest()


class Forger(grpc.GenericRpcHandler):
    """A server that sends the snapshot that the test sets."""

    def __init__(self, blobs: list[bytes], refusals: int = 0) -> None:
        self._blobs = blobs
        self.refusals = refusals

    def service(self, details: Any) -> Any:
        if details.method == KV_RANGE.path:
            return grpc.unary_unary_rpc_method_handler(
                lambda *_: RangeResponse(), response_serializer=RangeResponse.SerializeToString
            )
        if details.method != MAINTENANCE_SNAPSHOT.path:
            return None
        return grpc.unary_stream_rpc_method_handler(
            self._snapshot,
            request_deserializer=SnapshotRequest.FromString,
            response_serializer=SnapshotResponse.SerializeToString,
        )

    def _snapshot(self, _request: Any, context: Any) -> Iterator[SnapshotResponse]:
        if self.refusals:
            self.refusals -= 1
            context.abort(grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")
        for blob in self._blobs:
            yield SnapshotResponse(blob=blob)


@pytest.fixture
def forge(connect: Connect) -> Iterator[Callable[..., Any]]:
    servers = []

    def start(*blobs: bytes, refusals: int = 0, timeout: float = 20.0) -> Any:
        server = grpc.server(ThreadPoolExecutor(2), handlers=[Forger(list(blobs), refusals)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        servers.append(server)
        return connect([f"127.0.0.1:{port}"], timeout=timeout)

    yield start
    for server in servers:
        server.stop(None).wait()
