"""Simulated threads that wait for real, and real threads that a simulation waits for."""

import asyncio
import io
import pdb  # noqa: T100
import queue
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial

import aiosqlite
import anyio
import pytest
from fastapi import FastAPI

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.server_stub.simulation import real_threads
from etcd_pinwheel.testing import SimulationError, simulate
from tests.support.waiting import eventually

pytestmark = pytest.mark.usefixtures("default_transport")
run = partial(simulate, seed=0, size=1)
current_cluster = ContextVar("current_cluster")


def share_a_real_lock(cluster):
    lock = threading.Lock()

    def culprit():
        with lock:
            cluster.sleep(1)

    cluster.submit(culprit)
    culprit()


def spin(cluster):
    def culprit():
        while not worker.done():
            pass

    worker = cluster.submit(cluster.sleep, 1)
    culprit()


def poll_in_real_time(cluster):
    def culprit():
        while True:
            cluster.sleep(0.001)
            time.sleep(0.03)

    culprit()


async def block_the_loop(cluster):
    lock = threading.Lock()

    def hold():
        with lock:
            cluster.sleep(2)

    def culprit():
        with lock:
            pass

    cluster.submit(hold)
    await asyncio.sleep(1)
    culprit()


@pytest.mark.timing
@pytest.mark.parametrize("scenario", [share_a_real_lock, spin, poll_in_real_time, block_the_loop])
def test_a_real_wait_fails_with_its_stack_and_the_alternative(scenario):
    before = set(threading.enumerate())
    with pytest.raises(SimulationError, match=r"stuck for 0.5 real s") as raised:
        run(scenario, stuck_seconds=0.5)
    raised.match(r"(?s)in culprit\n.*cluster.sleep\(\).*cluster.new_lock\(\)")
    eventually(lambda: set(threading.enumerate()) <= before)


@pytest.mark.timing
def test_a_breakpoint_is_not_a_stuck_thread():
    class Keyboard:
        def readline(self):
            time.sleep(1.5)
            return "continue"

    def scenario(cluster):
        pdb.Pdb(stdin=Keyboard(), stdout=io.StringIO(), nosigint=True, readrc=False).set_trace()
        return "finished"

    assert run(scenario, stuck_seconds=1) == "finished"


def test_a_short_real_wait_takes_no_virtual_time():
    def scenario(cluster):
        with Client() as etcd:
            etcd.get("key")
            start = cluster.timeline.seconds
            time.sleep(0.2)
            return cluster.timeline.seconds - start

    assert run(scenario) == 0


async def in_anyio(pool, work):
    await anyio.to_thread.run_sync(work, limiter=anyio.CapacityLimiter(1))


async def in_older_pool(pool, work):
    await asyncio.wrap_future(pool.submit(work))


async def in_new_thread(pool, work):
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    threading.Thread(target=lambda: (work(), loop.call_soon_threadsafe(ended.set))).start()
    await ended.wait()


async def in_new_thread_behind_a_task(pool, work):
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    threading.Thread(target=lambda: (work(), loop.call_soon_threadsafe(ended.set))).start()
    await asyncio.gather(ended.wait(), asyncio.sleep(0))


async def in_polled_thread(pool, work):
    loop = asyncio.get_running_loop()
    (thread := threading.Thread(target=lambda: (work(), loop.call_soon_threadsafe(int)))).start()
    while thread.is_alive():  # noqa: ASYNC110
        await asyncio.sleep(0.01)


async def in_abandoned_anyio_worker(pool, work):
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    started = asyncio.Event()

    def serve():
        loop.call_soon_threadsafe(started.set)
        work()
        loop.call_soon_threadsafe(ended.set)

    call = asyncio.create_task(anyio.to_thread.run_sync(serve, abandon_on_cancel=True))
    await started.wait()
    call.cancel()
    await ended.wait()


async def in_anyio_behind_a_wait(pool, work):
    await anyio.to_thread.run_sync(lambda: pool.submit(work).result())


async def in_fastapi(pool, work):
    app, sent = FastAPI(), asyncio.Queue()
    app.get("/")(lambda: work())
    request = {"type": "http", "method": "GET", "path": "/", "query_string": b"", "headers": []}
    await app(request, asyncio.Queue().get, sent.put)
    assert sent.get_nowait()["status"] == 200


async def in_aiosqlite(pool, work):
    async with aiosqlite.connect(":memory:") as database:
        await database.create_function("work", 0, work)
        async with database.execute("select work()"):
            pass


async def in_queue_worker(pool, work):
    loop, ended, jobs = asyncio.get_running_loop(), asyncio.Future(), queue.SimpleQueue()

    def serve():
        jobs.get()()
        loop.call_soon_threadsafe(ended.set_result, None)

    threading.Thread(target=serve).start()
    jobs.put(work)
    await asyncio.wait_for(ended, 60)


async def in_new_thread_for_a_simulated_thread(pool, work):
    def wait():
        threading.Thread(target=lambda: (work(), ended.set())).start()
        ended.wait()

    cluster = current_cluster.get()
    ended = cluster.new_event()
    await cluster.submit(wait)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    "in_thread",
    [
        in_anyio,
        in_anyio_behind_a_wait,
        in_abandoned_anyio_worker,
        in_polled_thread,
        in_aiosqlite,
        in_fastapi,
        in_older_pool,
        in_new_thread,
        in_new_thread_behind_a_task,
        in_new_thread_for_a_simulated_thread,
        in_queue_worker,
    ],
)
def test_the_clock_does_not_outrun_a_real_thread(in_thread):
    async def scenario(cluster):
        current_cluster.set(cluster)
        for _ in range(2):  # the second time, the worker exists and is idle
            virtual, real = cluster.timeline.seconds, time.perf_counter()
            await in_thread(pool, partial(time.sleep, 0.15))
            assert cluster.timeline.seconds - virtual < time.perf_counter() - real + 0.05
        await asyncio.sleep(600)  # an idle worker does not hold the clock

    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        with pytest.warns(RuntimeWarning, match="cannot replay"):
            run(scenario, stuck_seconds=1000)


@pytest.mark.filterwarnings("ignore:a real thread called")
def test_a_worker_that_is_left_from_an_earlier_simulation_holds_the_clock():
    async def scenario(cluster):
        virtual, real = cluster.timeline.seconds, time.perf_counter()
        await anyio.to_thread.run_sync(time.sleep, 0.15)
        assert cluster.timeline.seconds - virtual < time.perf_counter() - real + 0.05

    for _ in range(2):
        run(scenario, stuck_seconds=1000)


async def sleep_in_tasks():
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(asyncio.sleep(5))
    await asyncio.create_task(asyncio.sleep(5))
    await asyncio.gather(asyncio.sleep(5), asyncio.sleep(6))
    await asyncio.wait([asyncio.create_task(asyncio.sleep(5))])
    await asyncio.wait_for(asyncio.sleep(5), 6)


async def wait_for_etcd():
    async with AsyncClient() as etcd:
        await etcd.put("key", ttl=10)
        async with etcd.watch("key") as watch:
            await anext(watch)


async def wait_for_an_event():
    with suppress(TimeoutError):
        await asyncio.wait_for(asyncio.Event().wait(), 30)


@contextmanager
def real_thread(wait):
    """Run a thread that waits on a queue until the block ends."""
    jobs = queue.SimpleQueue()
    thread = threading.Thread(target=wait, args=[jobs])
    thread.start()
    try:
        yield
    finally:
        jobs.put(None)
        thread.join()


def stay_busy(jobs):
    while jobs.empty():
        time.sleep(0.01)


@pytest.fixture
def short_grace(monkeypatch):
    monkeypatch.setattr(real_threads, "_UNAWAITED_SECONDS", 0.1)


# A thread that held the clock in the next tests would cause a warning after stuck_seconds.


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("wait", [partial(asyncio.sleep, 30), sleep_in_tasks, wait_for_etcd])
def test_a_busy_thread_that_nothing_waits_for_soon_releases_the_clock(wait, short_grace):
    async def scenario(cluster):
        with real_thread(stay_busy):
            await wait()

    run(scenario, size=3, stuck_seconds=1)


def test_a_busy_thread_soon_releases_the_clock_of_a_blocking_scenario(short_grace):
    def scenario(cluster):
        with real_thread(stay_busy), Client() as etcd:
            etcd.put("key", ttl=30)
            with etcd.watch("key") as watch:
                next(watch)

    run(scenario)


@pytest.mark.parametrize("idle", [lambda jobs: jobs.get(), lambda jobs: jobs.get(timeout=int(1e3))])
def test_an_idle_thread_does_not_hold_the_clock(idle):
    async def scenario(cluster):
        with real_thread(idle):
            await wait_for_an_event()

    run(scenario, stuck_seconds=5)


def test_an_idle_thread_does_not_cost_time_for_every_wait(monkeypatch):
    charge, held = real_threads.RealThreads._charge, []

    def record(threads, seconds):
        held.append(seconds if (is_held := charge(threads, seconds)) else 0)
        return is_held

    async def scenario(cluster):
        with real_thread(lambda jobs: jobs.get()):
            for _ in range(200):
                with suppress(TimeoutError):
                    await asyncio.wait_for(asyncio.Event().wait(), 0.05)

    monkeypatch.setattr(real_threads.RealThreads, "_charge", record)
    run(scenario)
    assert sum(held) < real_threads._MAX_WAKE_SECONDS + real_threads._UNAWAITED_SECONDS


@pytest.mark.filterwarnings("ignore:a real thread called")
def test_an_idle_aiosqlite_connection_does_not_hold_the_clock():
    async def scenario(cluster):
        async with aiosqlite.connect(":memory:"):
            await wait_for_an_event()

    run(scenario)


def test_a_real_thread_can_wait_for_the_simulation():
    async def scenario(cluster):
        async with AsyncClient() as etcd:
            await anyio.to_thread.run_sync(anyio.from_thread.run, etcd.put, "key", "v")
            return (await etcd.get("key")).text

    with pytest.warns(RuntimeWarning, match="cannot replay"):
        assert run(scenario) == "v"


def test_endless_real_work_holds_the_clock_only_until_the_limit():
    async def scenario(cluster):
        (endless := Future()).set_running_or_notify_cancel()
        await asyncio.wait([asyncio.wrap_future(endless)], timeout=600)

    with pytest.warns(RuntimeWarning, match="raise stuck_seconds"):
        run(scenario, stuck_seconds=0.1)
