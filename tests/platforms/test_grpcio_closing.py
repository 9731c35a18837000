"""A closed ``AsyncClient`` leaves no grpcio call behind, however its calls ended.

A call keeps its channel open. If it is freed after the event loop has closed, gRPC reports the
channel's shutdown to that loop. On Windows, this kills grpc.aio's poller, and the process hangs.
"""

import asyncio
import gc

import pytest

from etcd_pinwheel import AsyncClient, EtcdError
from etcd_pinwheel.testing import LocalCluster

pytestmark = pytest.mark.timing

OVERDUE_SECONDS = 0.6
"""Longer than ``health_aware`` waits before it considers a call overdue."""


async def get(client):
    await client.get("k")


async def watch(client):
    async with client.watch("k") as events:
        await anext(events)


async def scan(client):
    async for _ in client.pages("k"):
        pass


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(size=2, processes=True) as cluster:
        yield cluster


@pytest.fixture
def live_calls():
    """Stop the garbage collector, and return a function that counts the new grpcio calls."""

    def count():
        return sum(type(each).__name__ == "_AioCall" for each in gc.get_objects())

    gc.collect()
    before = count()
    gc.disable()
    yield lambda: count() - before
    gc.enable()


@pytest.mark.parametrize("seconds", [0, OVERDUE_SECONDS])
@pytest.mark.parametrize("is_canceled", [True, False], ids=["canceled", "closed"])
@pytest.mark.parametrize("operation", [get, watch, scan])
async def test_an_unfinished_call_does_not_outlive_the_client(
    cluster, live_calls, operation, is_canceled, seconds
):
    async with AsyncClient(cluster.endpoints, transport="grpcio", timeout=60) as client:
        await client.put("k", "v")
        for member in cluster:
            member.pause()
        try:
            task = asyncio.create_task(operation(client))
            while not live_calls():  # noqa: ASYNC110
                await asyncio.sleep(0.01)
            await asyncio.sleep(seconds)
            if is_canceled:
                task.cancel()
            await client.close()
        finally:
            for member in cluster:
                member.resume()
    with pytest.raises((asyncio.CancelledError, EtcdError)) as kept_error:
        await task
    assert live_calls() == 0, kept_error
