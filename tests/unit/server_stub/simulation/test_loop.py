"""The event loop in virtual time."""

import asyncio
import math
import sys
import threading
from contextlib import closing
from contextvars import Context

import pytest

from etcd_pinwheel.base import environment
from etcd_pinwheel.client.process.clock import clock_that_counts_sleep, monotonic
from etcd_pinwheel.server_stub.simulation.loop import EPOCH_SECONDS, Process, VirtualLoop
from etcd_pinwheel.testing import SimulationError


@pytest.fixture
def loop():
    with closing(VirtualLoop()) as loop:
        yield loop


def test_sleeps_and_timeouts_advance_every_clock_exactly(loop):
    async def wait():
        await asyncio.sleep(86_400)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(asyncio.sleep(math.inf), 5)
        wall = environment.wall_time() - EPOCH_SECONDS
        return {loop.time(), monotonic(), clock_that_counts_sleep(), environment.monotonic(), wall}

    assert loop.run_until_complete(wait()) == {86_405}


def test_timers_run_by_time_and_then_by_creation(loop):
    order = []
    for seconds, name in [(2, "c"), (1, "a"), (1, "b"), (3, "late")]:
        loop.call_later(seconds, order.append, name)
    loop.call_later(1, order.append, "canceled").cancel()
    loop.run_for(2)
    assert (order, [each.when() for each in loop.timers()]) == (["a", "b", "c"], [3])


def test_a_busy_task_does_not_stop_the_clock(loop):
    async def spin():
        async with asyncio.timeout(10):
            while True:  # noqa: ASYNC110
                await asyncio.sleep(0)

    with pytest.raises(TimeoutError):
        loop.run_until_complete(spin())
    assert loop.time() == pytest.approx(10, abs=0.05)


def test_a_deadlock_raises(loop):
    with pytest.raises(SimulationError, match="every task is waiting"):
        loop.run_until_complete(loop.create_future())


def test_an_error_in_a_callback_stops_the_run_and_restores_the_thread(loop):
    hooks = sys.get_asyncgen_hooks()
    loop.call_later(1, int, "x")
    with pytest.raises(ValueError):
        loop.run_for(5)
    assert loop.time() == 1
    assert (environment.current(), sys.get_asyncgen_hooks()) == (environment.REAL, hooks)


def test_sets_of_tasks_have_the_same_order_in_every_run():
    async def order():
        tasks = [asyncio.create_task(asyncio.sleep(0, number)) for number in range(50)]
        return list((await asyncio.wait(tasks))[0])

    first, second = (VirtualLoop().run_until_complete(order()) for _ in range(2))
    assert [each.result() for each in first] == [each.result() for each in second]


def test_a_pause_holds_back_only_that_process_even_with_an_empty_context(loop):
    process, ran = Process(loop, "paused"), []
    process.new_context().run(loop.call_later, 1, ran.append, "timer", context=Context())
    loop.call_later(2, ran.append, "other")
    process.is_paused = True
    loop.run_for(5)
    loop.call_soon(ran.append, "input", context=process.new_context())
    loop.run_for(5)
    assert ran == ["other"]
    process.resume()
    loop.run_for(0)
    assert ran == ["other", "input", "timer"]


def test_to_thread_runs_on_the_loop(loop):
    assert loop.run_until_complete(asyncio.to_thread(threading.get_ident)) == threading.get_ident()
