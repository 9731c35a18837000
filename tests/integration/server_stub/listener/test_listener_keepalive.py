"""The server disconnects a grpcio client that pings too often."""

import asyncio
from typing import Any

import grpc
import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs


async def test_grpcio_that_pings_too_often_is_disconnected(serve: Any) -> None:
    served = await serve()
    options = [
        ("grpc.keepalive_time_ms", 500),
        ("grpc.keepalive_timeout_ms", 5000),
        ("grpc.http2.max_pings_without_data", 0),
    ]
    async with grpc.aio.insecure_channel(served.address, options=options) as channel:
        put = channel.unary_unary(rpcs.KV_PUT.path, rpcs.KV_PUT.request.SerializeToString)
        with pytest.raises(grpc.aio.AioRpcError) as caught:
            await asyncio.wait_for(put(pb.PutRequest(key=b"!wait")), 30)
    assert caught.value.code() is grpc.StatusCode.UNAVAILABLE
