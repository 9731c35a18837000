"""Cancellation at every await point of every recipe leaves no key, task or unusable client."""

import asyncio
import contextlib
import itertools
import types

import anyio
import pytest

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.client.runtime import async_waiting
from tests.support.waiting import eventually_async

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

TTL = 600
"""Long enough that no leftover key disappears by expiring."""
HOWS = ("once", "on response", "repeatedly", "anyio")


@pytest.fixture(autouse=True)
def _long_grace_period(monkeypatch):
    """Wait for a canceled write even if the server stalls."""
    monkeypatch.setattr(async_waiting, "GRACE_SECONDS", 30)


async def enter(context):
    async with context:
        pass


async def acquire_and_release(lock):
    await lock.acquire()
    await lock.release()


async def wait_for_lock(etcd, **options):
    async with etcd.lock("l", ttl=TTL):
        assert not await etcd.lock("l", **options).acquire(timeout=0.02)


async def proclaim(etcd, lease):
    async with etcd.election("e").campaign("a", lease=lease) as leadership:
        await leadership.proclaim("b")


async def observe(etcd, _):
    async with etcd.election("e").observe() as leaders:
        await leaders.next_leader()


async def work(_):
    await asyncio.sleep(0)


async def hold_barrier(etcd, lease):
    barrier = etcd.barrier("b")
    await barrier.hold(lease=lease)
    await barrier.release()


async def run_job(etcd, **options):
    await etcd.queue("q").put("job")
    await enter(etcd.queue("q").take(**options))


async def fail_job(etcd, lease):
    await etcd.queue("q").put("job")
    async with etcd.queue("q", retry_delay=TTL).take(lease=lease) as job:
        await job.nack()


async def use_lease(etcd, _):
    async with etcd.lease(TTL) as lease:
        await etcd.put("k", "v", lease=lease)


async def revoke_lease(etcd, _):
    lease = await etcd.lease(TTL).open()
    try:
        await etcd.put("k", "v", lease=lease)
    finally:
        await lease.revoke()


async def use_grpc_channel(etcd, _):
    async with etcd.services("s") as services:
        await enter(services.grpc_channel())


async def make_mirror(etcd, _):
    await enter(etcd.make_mirror(etcd, prefix="a/", dest_prefix="b/", overwrite=True))


RECIPES = {
    "lock": lambda etcd, _: enter(etcd.lock("l", ttl=TTL)),
    "lock on a lease": lambda etcd, lease: enter(etcd.lock("l", lease=lease)),
    "acquire": lambda etcd, _: acquire_and_release(etcd.lock("l", ttl=TTL)),
    "acquire on a lease": lambda etcd, lease: acquire_and_release(etcd.lock("l", lease=lease)),
    "waiter": lambda etcd, _: wait_for_lock(etcd, ttl=TTL),
    "waiter on a lease": lambda etcd, lease: wait_for_lock(etcd, lease=lease),
    "shared lock": lambda etcd, lease: enter(etcd.lock("l", lease=lease, shared=True)),
    "semaphore": lambda etcd, lease: enter(etcd.namespace("n/").semaphore("l", 2, lease=lease)),
    "campaign": proclaim,
    "observe": observe,
    "lead": lambda etcd, _: etcd.election("e").lead(work, ttl=TTL),
    "leader task": lambda etcd, _: enter(etcd.election("e").run(work, ttl=TTL)),
    "once": lambda etcd, _: etcd.once("o", work, ttl=TTL),
    "barrier": hold_barrier,
    "barrier wait": lambda etcd, _: etcd.barrier("b").wait(),
    "double barrier": lambda etcd, _: enter(etcd.double_barrier("d", 1, ttl=TTL)),
    "job": lambda etcd, _: run_job(etcd, ttl=TTL),
    "job on a lease": lambda etcd, lease: run_job(etcd, lease=lease),
    "failed job": fail_job,
    "party": lambda etcd, _: enter(etcd.party("p", ttl=TTL)),
    "registration": lambda etcd, _: enter(etcd.register("s", "h:1", ttl=TTL, drain=0)),
    "checked registration": lambda etcd, _: enter(
        etcd.register("s", "h:1", ttl=TTL, drain=0, check=lambda: True)
    ),
    "grpc channel": use_grpc_channel,
    "watch cache": lambda etcd, _: enter(etcd.mirror("m/")),
    "settings": lambda etcd, _: enter(etcd.settings("app", defaults={"a": 1})),
    "cluster mirror": make_mirror,
    "lease": use_lease,
    "revoke": revoke_lease,
}


@types.coroutine
def stepping(coroutine, on_suspend):
    """Run a coroutine, and call back each time it suspends.

    If the callback returns True, the coroutine is canceled once what it awaits is done.
    """
    resume, argument = coroutine.send, None
    while True:
        try:
            awaited = resume(argument)
        except StopIteration:
            return
        cancels = on_suspend()
        try:
            resume, argument = coroutine.send, (yield awaited)
            if cancels:
                asyncio.current_task().cancel()
                yield
        except BaseException as error:
            resume, argument = coroutine.throw, error


async def cancel_at(point, how, make_coroutine):
    """Cancel a coroutine at an await point. Return False if it ended before reaching it."""
    points, scope = itertools.count(), anyio.CancelScope()
    loop = asyncio.get_running_loop()

    def on_suspend():
        current = next(points)
        if current == point and how == "anyio":
            scope.cancel()
        elif current == point and how == "on response":
            return True
        elif current == point or (current > point and how == "repeatedly"):
            loop.call_soon(task.cancel)
        return False

    async def run():
        with scope:
            await stepping(make_coroutine(), on_suspend)

    task = asyncio.create_task(run())
    await asyncio.wait([task])
    if not task.cancelled():
        task.result()
    return next(points) > point


async def leftovers(etcd):
    """Return the keys on leases, except the markers of finished tasks and exactly-once writes."""
    leased = [kv.key for kv in await etcd.get_prefix("") if kv.lease]
    return [key for key in leased if b"/done/" not in key and not key.startswith(b"__")]


async def becomes_empty(read):
    async def is_empty():
        found[:] = await read()
        return not found

    found = []
    await eventually_async(is_empty, message=lambda: f"left over: {found}", interval_seconds=0.005)


@pytest.mark.parametrize("recipe", RECIPES)
async def test_nothing_is_left_after_a_cancellation_at_any_await(server, transport, recipe):
    async with AsyncClient(server.endpoint, timeout=30) as etcd:

        async def workers():
            """Return the recipe's background workers. The sweeper outlives it on purpose."""
            return [each for each in etcd._core._running if "Sweeper" not in repr(each._work)]

        for how in HOWS:
            if (recipe, how) == ("barrier", "repeatedly"):
                continue  # its key names no owner, so an abandoned write cannot be undone
            for point in itertools.count():
                print(how, point)
                async with etcd.lease(TTL) as lease:
                    is_canceled = await cancel_at(point, how, lambda: RECIPES[recipe](etcd, lease))
                    await becomes_empty(lambda: leftovers(etcd))
                    await becomes_empty(workers)
                await etcd.delete("", prefix=True)
                if not is_canceled:
                    assert point > 0
                    break


@pytest.mark.parametrize("how", HOWS)
async def test_a_canceled_client_block_stops_renewing(server, transport, how):
    async def use_client():
        async with clients[-1] as etcd, etcd.mirror("m/"):
            await etcd.party("p", ttl=TTL).open()
            locks.append(await etcd.lock("l", ttl=TTL).open())

    clients, locks = [], []
    async with AsyncClient(server.endpoint, timeout=30) as outside:
        before = asyncio.all_tasks()
        for point in itertools.count():
            print(point)
            clients.append(AsyncClient(server.endpoint, timeout=30))
            is_canceled = await cancel_at(point, how, use_client)
            assert clients[-1]._caller.channel.closed
            assert all(lock.lost for lock in locks)
            if how == "anyio":
                assert await outside.count("l/", prefix=True) == 0
            await clients[-1].close()
            await outside.delete("", prefix=True)
            if not is_canceled:
                break
    assert asyncio.all_tasks() <= before


@pytest.mark.parametrize("how", ["twice", "anyio"])
@pytest.mark.parametrize("recipe", ["lead", "once"])
async def test_a_canceled_leader_resigns_only_after_its_work_has_ended(server, recipe, how):
    working, flushing, flushed = asyncio.Event(), asyncio.Event(), asyncio.Event()
    scope = anyio.CancelScope()

    async def slow_to_stop(_):
        working.set()
        try:
            await asyncio.Event().wait()
        finally:
            flushing.set()
            while not flushed.is_set():
                with contextlib.suppress(asyncio.CancelledError):
                    await flushed.wait()

    async def lead():
        with scope:
            if recipe == "lead":
                await etcd.election("e").lead(slow_to_stop, ttl=TTL)
            else:
                await etcd.once("o", slow_to_stop, ttl=TTL)

    async with AsyncClient(server.endpoint, timeout=30) as etcd:
        task = asyncio.create_task(lead())
        await working.wait()
        cancel = scope.cancel if how == "anyio" else task.cancel
        cancel()
        await flushing.wait()
        cancel()
        try:
            for _ in range(10):
                assert len(await leftovers(etcd)) == 1
            assert not task.done()
        finally:
            flushed.set()
        await asyncio.wait([task])
        assert await leftovers(etcd) == []
