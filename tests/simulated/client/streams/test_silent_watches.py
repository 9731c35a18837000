"""The reads that check a quiet watch behind a model of grpc-proxy."""

import asyncio

import pytest

from etcd_pinwheel import WaitTimedOut
from etcd_pinwheel.client.runtime.flow import Sleep
from etcd_pinwheel.client.watch.silence import SILENCE_SECONDS
from etcd_pinwheel.protos.rpcs import KV_RANGE
from tests.support.client.interceptors import interceptor
from tests.support.faults.simulated import simulated, until
from tests.support.search.proxies import grpc_proxy

pytestmark = simulated(size=1)


@pytest.fixture(autouse=True)
def proxied():
    with grpc_proxy():
        yield


async def test_an_outage_does_not_delay_the_next_check(connect):
    scans, is_down = [], True

    def time_out(call, proceed):
        if call.rpc is KV_RANGE and is_down:
            yield Sleep(call.time_left)
            raise TimeoutError
        if call.rpc is KV_RANGE and call.request.range_end:
            scans.append(call)
        return (yield from proceed(call))

    async with connect(interceptors=[interceptor(intercept=time_out)]).watch_prefix("a/"):
        await asyncio.sleep(5 * SILENCE_SECONDS)
        is_down = False
        await until(lambda: scans, 2 * SILENCE_SECONDS)


async def test_a_key_outside_the_private_range_is_no_missed_event(connect):
    etcd = connect()
    async with etcd.watch("first"), etcd.watch_prefix("a/") as watch:
        await etcd.put(b"a/" + b"\xff" * 100, "")
        with pytest.raises(WaitTimedOut):
            await watch.next_event(5 * SILENCE_SECONDS)
