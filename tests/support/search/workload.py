"""The applications' key-value calls. Their schedule does not depend on the responses."""

import asyncio
from contextlib import nullcontext
from itertools import count
from math import inf
from random import Random

from etcd_pinwheel import CallError, mod_revision
from tests.support.consistency.conversion import to_op, to_outcome, to_state
from tests.support.consistency.model import Delete, Get, Put, Read, Txn

from .closing import run_sessions
from .ledger import KEYS, LARGE, SMALL, abridge
from .recipes import RECIPES
from .record import BreakerOpen, Call

LARGE_KEY = LARGE + b"0"
LARGE_INTERVAL_SECONDS = 4
_LULL_DIVISOR = 5
_READS = ("get", "get", "range", "serializable")
_WRITES = ("put", "put", "put", "txn", "delete")
MIXES = {"reads": _READS, "writes": _WRITES, "mixed": _READS + _WRITES}


async def run_app(world, app):
    """Run an application's calls and recipes, and close its client when the run ends."""
    idle_at = world.now + (app.idle_after_seconds or inf)
    await asyncio.sleep(app.start_seconds)
    if app.closes_early:
        await run_sessions(world, app)
        return
    connection = nullcontext() if app.is_new else world.connect(app)
    async with connection as etcd, asyncio.TaskGroup() as group:
        tasks = [group.create_task(RECIPES[name](world, app, etcd)) for name in app.recipes]
        tasks.append(group.create_task(_start_calls(world, app, etcd, group, idle_at)))
        await world.closing.wait()
        for task in tasks:
            task.cancel()


async def _start_calls(world, app, etcd, group, idle_at):
    random = Random(f"{world.plan.seed} {app.name}")
    due_at = large_at = world.now
    for number in count():
        value = f"{app.name} {number} ".encode()
        prefix, key = SMALL, random.choice(KEYS)
        if app.large_bytes and due_at > large_at:
            large_at = due_at + LARGE_INTERVAL_SECONDS
            prefix, key, value = LARGE, LARGE_KEY, value.ljust(app.large_bytes, b".")
        request = _choose(world, random.choice(MIXES[app.mix]), key, value)
        if not world.is_lull or number % _LULL_DIVISOR == 0:
            is_batch = app.batch_reads and isinstance(request, Get) and prefix == SMALL
            for each in map(Get, KEYS) if is_batch and not app.is_new else [request]:
                call = Call(app, number, prefix, each, world.now)
                group.create_task(make_call(world, etcd, call))
        due_at += random.uniform(0.5, 1.5) * app.interval_seconds
        await asyncio.sleep(due_at - world.now)
        if due_at > min(idle_at, world.record.finished_at):
            return


def _choose(world, operation, key, value):
    match operation:
        case "get":
            return Get(key)
        case "range" | "serializable":
            return Read(serializable=operation == "serializable")
        case "delete" if key != LARGE_KEY:
            return Delete(key)
        case "txn":
            return Txn(key, world.modified.get(key, 0), (Put(key, value),), (Get(key),))
    return Put(key, value)


async def make_call(world, etcd, call):
    """Make a call, on a new client if ``etcd`` is None, and record it."""
    request, call.request = call.request, abridge(call.request)
    world.record.apps[call.app].calls.append(call)
    async with world.connect(call.app) if etcd is None else nullcontext(etcd) as client:
        try:
            result, outcome = await _send(world.scope(call.app, client), call.prefix, request)
        except BreakerOpen:  # nothing was sent
            world.record.apps[call.app].calls.remove(call)
        except CallError as error:
            call.error = error
        else:
            call.header, call.outcome = result.header, abridge(outcome)
            if isinstance(request, Put):
                world.modified[request.key] = result.revision
        call.end = world.now


async def _send(etcd, prefix, request):
    match request:
        case Get(key):
            result = await etcd.range(key)
        case Put(key, value):
            result = await etcd.put(key, value, prev_kv=True)
        case Delete(key):
            result = await etcd.delete(key, prev_kv=True)
        case Read(_, serializable):
            result = await etcd.get_prefix(prefix, serializable=serializable)
            return result, to_state(result)
        case Txn(key, modified, then, otherwise):
            txn = etcd.txn().when(mod_revision(key) == modified)
            result = await txn.then(*map(to_op, then)).otherwise(*map(to_op, otherwise)).commit()
            return result, (result.succeeded, tuple(map(to_outcome, result.responses)))
    return result, to_outcome(result)
