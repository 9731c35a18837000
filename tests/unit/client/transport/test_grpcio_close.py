"""Closing the asyncio grpcio transport waits for the tasks that grpc.aio has created."""

import asyncio
from contextlib import asynccontextmanager

import grpc.aio

from etcd_pinwheel import Endpoint
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.transport.grpcio import async_driver
from etcd_pinwheel.client.transport.grpcio.async_driver import GrpcioConnection, GrpcioTransport
from etcd_pinwheel.protos.etcdserverpb import WatchCreateRequest, WatchRequest
from etcd_pinwheel.protos.rpcs import WATCH_WATCH
from etcd_pinwheel.server_stub.local import LocalCluster


@asynccontextmanager
async def open_stream():
    with LocalCluster(size=1) as cluster:
        async with grpc.aio.insecure_channel(cluster[0].endpoint) as channel:
            stream = GrpcioConnection(channel, Subchannel(Endpoint("a"))).stream(WATCH_WATCH, ())
            stream.send(WatchRequest(create_request=WatchCreateRequest(key=b"k")))
            assert (await anext(stream)).created
            yield stream


async def close_transport():
    await GrpcioTransport(None, asyncio.create_task).close_all([])


async def test_waits_for_a_canceled_stream():
    before = asyncio.all_tasks()
    async with open_stream() as stream:
        stream.cancel()
        await close_transport()
        assert asyncio.all_tasks() == before


async def test_does_not_wait_for_the_open_stream_of_another_channel(monkeypatch):
    monkeypatch.setattr(async_driver, "STATUS_SECONDS", None)
    async with open_stream() as stream, asyncio.timeout(20):
        tasks = asyncio.all_tasks()
        await close_transport()
        assert asyncio.all_tasks() == tasks
        stream.cancel()
        await close_transport()
