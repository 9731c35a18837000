"""The recipes that wait out a full store, other than those of leaders.py.

A workload takes its note only once it has got through, so ``recovery.recipe`` covers the recovery.
"""

import asyncio
from contextlib import AsyncExitStack, suppress

from etcd_pinwheel import NoSpace

from ..limits import HEALTHY_CALL_SECONDS
from ..recipes import EXPECTED
from ..record import Violation
from .rounds import CHECKS, TTL_SECONDS, checks, feature

_DELAY_SECONDS = 4
_TAKE_SECONDS, _SHORT_TAKE_SECONDS = 100, 12


@feature(apps=1, pause_seconds=0.5)
async def waiting_take(etcd, this):
    """Wait for a job that may become due during an alarm."""
    queue, plan = etcd.queue(f"awaited/{this.id}"), this.world.plan
    await queue.put("job", delay=_DELAY_SECONDS)
    may_lose_job = plan.has_fault("restore") or plan.has_fault("wipe")
    timeout, start = _SHORT_TAKE_SECONDS if may_lose_job else _TAKE_SECONDS, this.world.now
    async with AsyncExitStack() as stack:
        try:
            await stack.enter_async_context(
                queue.take(ttl=TTL_SECONDS, worker=this.id, timeout=timeout)
            )
        except NoSpace:
            if this.world.now < start + timeout:
                this.note(start)
            raise
        this.note()


@checks("safety.alarm", waiting_take)
def _waiting_take_outlasts_the_alarm(record, note):
    # Until take() has its lease, it fails like a plain call
    start = note.subject
    was_waiting = start and record.was_calm(note.app, start, start + HEALTHY_CALL_SECONDS)
    return was_waiting and f"take() raised NoSpace after {note.end - start:.1f} s"


@feature(apps=1)
async def waiting_instance(etcd, this):
    """Register an instance, and wait until the store has it."""
    with this.waiting_out_alarms("register()"):
        async with etcd.register(this.id, "10.0.0.9:80", ttl=TTL_SECONDS, drain=0):
            while True:
                with suppress(*EXPECTED):
                    if await etcd.count(f"services/{this.id}/", prefix=True):
                        break
                await asyncio.sleep(1)
    this.note()


def _check_patience(record):
    for app in record.plan.apps:
        for seconds, name in record.apps[app].alarm_errors:
            yield Violation("safety.alarm", app, seconds, f"{name} raised NoSpace")


CHECKS.append(_check_patience)
