"""A gRPC server receives the metadata, from both clients over both transports."""

from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import SnapshotRequest
from tests.support.client.interceptors import interceptor


class Recorder(grpc.GenericRpcHandler):
    """Responds to every RPC with one empty message, and records its ``x-`` metadata."""

    def __init__(self):
        self.received = []

    def service(self, details):
        metadata = {name: value for name, value in details.invocation_metadata if name[:2] == "x-"}
        self.received.append((details.method, metadata))
        return grpc.unary_stream_rpc_method_handler(lambda request, context: iter([b""]))

    def of(self, rpc):
        return [metadata for path, metadata in self.received if path == rpc.path]


@pytest.fixture
def recorder():
    handler = Recorder()
    with ThreadPoolExecutor(2) as pool:
        server = grpc.server(pool, handlers=[handler])
        handler.url = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        yield handler
        server.stop(0).wait()


def test_all_three_sources_arrive(connect, recorder):
    def tenant(call):
        call.metadata["x-tenant"] = "acme"

    etcd = connect(
        [recorder.url],
        balancer="round_robin",
        metadata={"X-Client": "a b", "x-tenant": "replaced"},
        interceptors=[interceptor(before=tenant, on_stream=tenant)],
    )
    view = etcd.with_options(metadata={"x-view-bin": b"\0\r\n\xff"})
    view.put("k", "v")
    etcd.put("k", "v")
    list(view.stream(rpcs.MAINTENANCE_SNAPSHOT, SnapshotRequest()))
    plain = {"x-client": "a b", "x-tenant": "acme"}
    with_view = {**plain, "x-view-bin": b"\0\r\n\xff"}
    assert recorder.of(rpcs.KV_PUT) == [with_view, plain]
    assert recorder.of(rpcs.MAINTENANCE_SNAPSHOT) == [with_view]


@pytest.mark.sampled(cases=1)
def test_each_request_can_have_another_value(connect, recorder):
    etcd = connect([recorder.url], balancer="round_robin")
    ids = [f"{number:0100}" for number in range(200)]  # more than HPACK's table holds
    for each in ids:
        etcd.with_options(metadata={"x-request-id": each}).put("k", "v")
    assert [metadata["x-request-id"] for metadata in recorder.of(rpcs.KV_PUT)] == ids
