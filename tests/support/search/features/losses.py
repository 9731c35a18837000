"""Work that loses its claim halfway, and must not end like a success.

Faults take few claims away, so these workloads also delete their own keys, as an operator could.
"""

import asyncio
from contextlib import nullcontext, suppress
from typing import NamedTuple

from etcd_pinwheel import ClaimLost
from etcd_pinwheel.base import environment

from ..blocking import unwrap
from ..recipes import EXPECTED
from .rounds import POLL_SECONDS, TTL_SECONDS, checks, feature, states

_WORK_SECONDS = (0.1, 3)


class Left(NamedTuple):
    """The end of a lock's block, whose last statement ran at ``seconds``."""

    key: bytes
    seconds: float
    was_told: bool
    """Whether ``lost`` was set by then."""
    has_raised: bool


@feature(pause_seconds=1)
async def careless_lock(etcd, this):
    """Work under a lock without looking at ``lost``."""
    random, end = this.random, None
    async with etcd.lease(TTL_SECONDS) if random.random() < 0.4 else nullcontext() as lease:
        options = {"ttl": TTL_SECONDS} if lease is None else {"lease": lease}
        try:
            async with etcd.lock(f"careless/{this.id}", value=this.id, **options) as held:
                await asyncio.sleep(random.uniform(*_WORK_SECONDS))
                if random.random() < 0.5:
                    await etcd.delete(held.key)
                    if random.random() < 0.4:  # otherwise the block ends before its watch tells it
                        await asyncio.sleep(POLL_SECONDS)
                end = held.key, this.world.now, held.lost.is_set()
        except ClaimLost:
            if end is not None:
                this.note(Left(*end, has_raised=True))
        else:
            this.note(Left(*end, has_raised=False))


@checks("safety.lost_block", careless_lock)
def _block_raises_if_its_lock_was_lost(record, note):
    key, seconds, was_told, has_raised = note.subject
    is_intact = key in states(record, note, key).at_time(seconds).values
    # During a fault, the client may be unable to find out what became of the key
    is_calm = record.was_calm(note.app, seconds, note.end)
    if not (is_intact or has_raised) and (was_told or is_calm):
        return f"the block of {key} ended normally after the key was gone"
    return is_intact and has_raised and is_calm and f"raised ClaimLost, but {key} was intact"


class Attempts(NamedTuple):
    """The runs of one call of ``once``."""

    name: bytes
    finished: tuple[bool, ...]
    """For each run, whether it did all of its work."""
    has_returned: bool


_WHILE_STOPPING = "while stopping"
"""The end of a coroutine between its loss and its cancellation, which may count either way."""


class _Work:
    """A function that returns normally when it is told to stop. Its first run may lose its key."""

    def __init__(self, etcd, this):
        self._etcd, self._random, self.finished = unwrap(etcd), this.random, []
        self.run = self._block if this.app.is_blocking else self._await

    def _begin(self):
        is_evicted = not self.finished and self._random.random() < 0.6
        self.finished.append(False)
        return is_evicted, self._random.uniform(*_WORK_SECONDS)

    async def _await(self, leadership):
        is_evicted, seconds = self._begin()
        with suppress(asyncio.CancelledError):
            if is_evicted:
                await self._etcd.delete(leadership.key)
            await asyncio.sleep(seconds)
            self.finished[-1] = _WHILE_STOPPING if leadership.lost.peek() else True

    def _block(self, leadership):
        is_evicted, seconds = self._begin()
        if is_evicted:
            self._etcd.delete(leadership.key)
        if self._random.random() < 0.3:  # it never looks
            environment.current().sleep(seconds)
        elif leadership.lost.wait(seconds):
            return
        self.finished[-1] = True


@feature(pause_seconds=1)
async def stopped_job(etcd, this):
    name, work, has_returned = f"stopped/{this.id}", _Work(etcd, this), False
    with suppress(*EXPECTED):
        await etcd.once(name, work.run, period="only", ttl=TTL_SECONDS)
        has_returned = True
    this.note(Attempts(name.encode(), tuple(work.finished), has_returned))


@checks("safety.stopped_job", stopped_job)
def _only_finished_work_is_recorded(record, note):
    name, finished, has_returned = note.subject
    is_recorded = states(record, note, name + b".once/done/").at_time(note.end).values
    is_done = has_returned or is_recorded
    return is_done and not any(finished) and f"{name} counts as done, but no run has finished"


@checks("safety.finished_job", stopped_job)
def _finished_work_is_not_repeated(_, note):
    name, finished, _ = note.subject
    return True in finished[:-1] and f"{name} ran again after it had finished"
