"""The load of ``pinwheel failover`` and of the failover benchmark."""

import asyncio
import time

import pytest

from etcd_pinwheel.benchmarks.loadgen.open_loop import OpenLoop

LONG_AGO = 10.0
"""A load that began so many seconds ago is late with every call, and so never sleeps."""


async def run(loop, seconds=1.0, stopped=None):
    await loop.run(time.monotonic() - LONG_AGO, seconds, stopped or asyncio.Event())


async def test_a_call_starts_whether_or_not_earlier_ones_have_completed():
    last_began = asyncio.Event()

    async def call(number):
        if number == 3:
            last_began.set()
        await last_began.wait()
        return "m1"

    loop = OpenLoop(call, every_seconds=0.25, first_seconds=0.1, kind="put")
    began = time.monotonic()
    await run(loop)
    elapsed = time.monotonic() - began
    assert [(each.number, each.due) for each in loop.calls] == [
        (3, 0.85),
        (0, 0.1),
        (1, 0.35),
        (2, 0.6),
    ]
    assert {(each.kind, each.member, each.error) for each in loop.calls} == {("put", "m1", "")}
    assert LONG_AGO - 1.0 <= loop.late_seconds <= LONG_AGO + elapsed


async def test_the_loop_continues_after_failed_calls():
    async def call(number):
        raise TimeoutError if number else ConnectionError

    loop = OpenLoop(call, every_seconds=0.5, failures=OSError)
    await run(loop)
    assert [each.error for each in loop.calls] == ["ConnectionError", "TimeoutError"]


async def test_an_unexpected_error_ends_the_loop():
    async def call(number):
        raise ValueError

    with pytest.raises(ExceptionGroup):
        await run(OpenLoop(call, every_seconds=0.5, failures=OSError))


async def test_no_call_begins_once_it_is_stopped():
    stopped = asyncio.Event()

    async def call(number):
        stopped.set()
        return ""

    loop = OpenLoop(call, every_seconds=0.1)
    await run(loop, stopped=stopped)
    assert len(loop.calls) == 1


async def test_pending_calls_count_when_the_loop_is_canceled():
    begun = asyncio.Event()

    async def call(number):
        begun.set()
        await asyncio.Event().wait()

    loop = OpenLoop(call, every_seconds=1.0, kind="get")
    running = asyncio.create_task(run(loop))
    await begun.wait()
    running.cancel()
    await asyncio.wait({running})
    assert [(each.error, each.kind) for each in loop.calls] == [("Unanswered", "get")]
