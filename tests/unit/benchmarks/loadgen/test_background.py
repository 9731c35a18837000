"""Open loops that run during a block."""

import asyncio

from etcd_pinwheel.benchmarks.loadgen.background import in_background
from etcd_pinwheel.benchmarks.loadgen.open_loop import OpenLoop


async def test_leaving_the_block_stops_the_load_and_waits_for_requests_in_flight():
    started, responding = asyncio.Queue(), asyncio.Event()

    async def call(number):
        started.put_nowait(number)
        await responding.wait()
        return ""

    loop = OpenLoop(call, every_seconds=0.001)
    async with in_background(loop):
        assert [await started.get() for _ in range(3)] == [0, 1, 2]
        asyncio.get_running_loop().call_later(0.02, responding.set)
    assert [each.error for each in loop.calls] == [""] * (3 + started.qsize())
