"""The applications' watches, caches, leases, locks and jobs. Each runs until it is canceled."""

import asyncio
from contextlib import suppress
from itertools import count

from etcd_pinwheel import CallError, StreamError
from tests.support.consistency.conversion import to_watched

from .ledger import SMALL
from .record import Span, Watched

TTL_SECONDS = 10
RETRY_SECONDS = 0.2
HOLD_SECONDS = 3
JOB_INTERVAL_SECONDS = 8
_POLL_SECONDS = 0.25
_EXPECTED = (CallError, StreamError)

RECIPES = {}


def recipe(function):
    """Register a coroutine, which is called again whenever it returns or etcd fails it."""

    async def repeat(world, app, etcd):
        while not world.closing.is_set():
            with suppress(*_EXPECTED):
                await function(world, app, etcd, world.record.apps[app])
            await asyncio.sleep(RETRY_SECONDS)

    RECIPES[function.__name__] = repeat
    return function


@recipe
async def watch(world, app, etcd, seen):
    start = world.now
    revision = (await etcd.get_prefix(SMALL)).revision
    async with etcd.watch_prefix(SMALL, start_revision=revision + 1, prev_kv=True) as events:
        seen.watches.append(watched := Watched(start, revision, world.now))
        try:
            async for batch in events.batches():
                watched.batches.append((world.now, to_watched(batch)))
        except _EXPECTED as error:
            watched.end, watched.error = world.now, error


@recipe
async def cache(world, app, etcd, seen):
    async with etcd.mirror(SMALL) as mirror:
        try:
            await world.closing.wait()
        finally:
            seen.cache = {key.encode(): value for key, value in mirror.items()}


@recipe
async def lease(world, app, etcd, seen):
    start = world.now
    async with etcd.lease(TTL_SECONDS) as held:
        await held.lost.wait()
        seen.lost_leases.append(Span(start, world.now, held.lost.reason.value))


@recipe
async def lock(world, app, etcd, seen):
    async with etcd.lock("recipes/lock", ttl=TTL_SECONDS, value=app.name) as held:
        start, index = world.now, len(seen.locks)
        while not held.lost.is_set():
            seen.locks[index:] = [Span(start, world.now, held.fence)]
            # A partitioned holder keeps working, so only `lost` prevents a second holder
            is_served = world.record.oracle.periods(app)[-1].is_served
            if world.now >= start + HOLD_SECONDS and is_served:
                break
            await asyncio.sleep(_POLL_SECONDS)


@recipe
async def jobs(world, app, etcd, seen):
    queue = etcd.queue("recipes/jobs")
    async with asyncio.TaskGroup() as group:
        group.create_task(_produce(world, app, queue, seen))
        while not world.closing.is_set():
            with suppress(*_EXPECTED):
                start = world.now
                async with queue.take(ttl=TTL_SECONDS, worker=app.name) as job:
                    if not job.lost.is_set():
                        seen.jobs_taken.append(Span(start, world.now, job.text))
                    await asyncio.sleep(1)
                    await job.done()
                    seen.jobs_done.append(Span(start, world.now, job.text))
            await asyncio.sleep(RETRY_SECONDS)


async def _produce(world, app, queue, seen):
    for number in count():
        start, payload, failure = world.now, f"{app.name} {number}", None
        try:
            await queue.put(payload)
        except CallError as error:
            failure = error
        seen.jobs_put[payload] = Span(start, world.now, failure)
        await asyncio.sleep(JOB_INTERVAL_SECONDS)
        if world.now > world.record.repaired_at:
            return
