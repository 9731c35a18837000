"""The applications' watches, caches, leases, locks and jobs. Each runs until it is canceled."""

import asyncio
from contextlib import suppress
from itertools import count

from etcd_pinwheel import BulkWriteError, CallError, StreamError
from tests.support.consistency.conversion import to_watched

from .ledger import SMALL
from .proxies import BATCH_REVISIONS
from .record import BreakerOpen, Span, Watched

TTL_SECONDS = 10
RETRY_SECONDS = 0.2
HOLD_SECONDS = 3
LAG_SECONDS = 3
SMALL_BUFFER = BATCH_REVISIONS + 2
"""A smaller one would overflow after each response, and the new watch would hide a gap."""
JOB_INTERVAL_SECONDS = 8
_POLL_SECONDS = 0.25
EXPECTED = (CallError, StreamError, BreakerOpen)

RECIPES = {}
BASIC_RECIPES = ("watch", "cache", "lease", "lock", "jobs")
COMBINED_RECIPES = ("slow_watch", "fenced_lock", "registration", "bulk")
"""The recipes that only plan.py's ``_combine`` draws."""


def recipe(function):
    """Register a coroutine, which is called again whenever it returns or etcd fails it."""

    async def repeat(world, app, etcd):
        while not world.closing.is_set():
            with suppress(*EXPECTED):
                await function(world, app, world.scope(app, etcd), world.record.apps[app])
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
        except EXPECTED as error:
            watched.end, watched.error = world.now, error


@recipe
async def slow_watch(world, app, etcd, seen):
    """Let a small buffer overflow, and replace the watch now and then as the manual describes."""
    watched, start, position = None, world.now, {}
    try:
        while True:
            async with etcd.watch_prefix(
                SMALL, prev_kv=True, buffer_events=SMALL_BUFFER, **position
            ) as events:
                if watched is None:
                    seen.slow_watches.append(watched := Watched(start, events.revision, world.now))
                await asyncio.sleep(0 if world.now > world.record.finished_at else LAG_SECONDS)
                with suppress(TimeoutError):
                    async with asyncio.timeout(LAG_SECONDS):
                        async for batch in events.batches():
                            watched.batches.append((world.now, to_watched(batch)))
                position = {"start_revision": events.revision + 1}
    except EXPECTED as error:
        if watched is not None:
            watched.end = world.now
            watched.error = error if isinstance(error, StreamError) else None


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
        start = now = world.now  # read before `lost`, because a thread may be preempted after it
        index = len(seen.locks)
        while not held.lost.is_set():
            seen.locks[index:] = [Span(start, now, held.fence)]
            # A partitioned holder keeps working, so only `lost` prevents a second holder
            is_served = world.record.oracle.periods(app)[-1].is_served
            if world.now >= start + HOLD_SECONDS and is_served:
                break
            await asyncio.sleep(_POLL_SECONDS)
            now = world.now


@recipe
async def fenced_lock(world, app, etcd, seen):
    """Test a lock's condition in the namespace above the lock's."""
    name = f"lock-of-{app.name}".encode()
    async with etcd.namespace("recipes/").lock(name, ttl=TTL_SECONDS) as held:
        while not held.lost.is_set():
            start = world.now
            if not (await etcd.txn().when(held.condition).commit()).succeeded:
                found = await etcd.get(b"recipes/" + held.key)
                if found and found.create_revision == held.fence:
                    seen.false_conditions.append(Span(start, world.now, held.fence))
            await asyncio.sleep(JOB_INTERVAL_SECONDS)


@recipe
async def registration(world, app, etcd, seen):
    services = etcd.namespace("recipes/")
    async with services.register(app.name, "10.0.0.9:80", ttl=TTL_SECONDS, drain=0):
        while world.now < world.record.finished_at:  # noqa: ASYNC110
            await asyncio.sleep(1)
        seen.is_registered = await services.count(f"services/{app.name}/", prefix=True) > 0
        await world.closing.wait()


@recipe
async def bulk(world, app, etcd, seen):
    keys = [f"recipes/bulk/{app.name}/{world.now:.3f}/{n}".encode() for n in range(3)]
    try:
        await etcd.put_many(dict.fromkeys(keys, b"v"), ttl=TTL_SECONDS, batch_size=2)
        seen.bulk_keys += keys
    except BulkWriteError as error:
        seen.bulk_keys += error.written
        seen.unwritten_keys += error.not_written
    except EXPECTED:
        pass
    await asyncio.sleep(JOB_INTERVAL_SECONDS)


@recipe
async def jobs(world, app, etcd, seen):
    queue = etcd.queue("recipes/jobs")
    async with asyncio.TaskGroup() as group:
        group.create_task(_produce(world, app, queue, seen))
        while not world.closing.is_set():
            with suppress(*EXPECTED):
                start = world.now
                async with queue.take(ttl=TTL_SECONDS, worker=app.name) as job:
                    taken_at = world.now
                    if not job.lost.is_set():
                        seen.jobs_taken.append(Span(start, taken_at, job.text))
                    await asyncio.sleep(1)
                    await job.done()
                    seen.jobs_done.append(Span(start, world.now, job.text))
            await asyncio.sleep(RETRY_SECONDS)


async def _produce(world, app, queue, seen):
    for number in count():
        start, payload, failure = world.now, f"{app.name} {number}", None
        try:
            await queue.put(payload)
        except (CallError, BreakerOpen) as error:
            failure = error
        seen.jobs_put[payload] = Span(start, world.now, failure)
        await asyncio.sleep(JOB_INTERVAL_SECONDS)
        if world.now > world.record.repaired_at:
            return
