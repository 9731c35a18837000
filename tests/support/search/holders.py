"""The holders of locks and jobs whose client closes under them, in the sessions of closing.py.

A holder works until ``lost`` is set, and then takes its time to clean up.
"""

import asyncio
from contextlib import asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass
from math import inf

from .blocking import unwrap
from .features.leaders import term_of
from .features.rounds import TTL_SECONDS
from .functions import CLEANUP_SECONDS, Failure
from .ledger import RECIPE_KEYS


@dataclass
class Hold:
    """The time in which a holder relied on its claim."""

    key: bytes
    lease_id: int
    start: float
    end: float = inf
    was_stopped: bool = False
    """Whether ``lost`` was set after ``close()`` had been called."""


class Holder:
    """One operation of a session."""

    def __init__(self, world, etcd, session, random):
        self._world, self._etcd, self._session = world, etcd, session
        self._name = f"{session.name}/held-{random.getrandbits(32):08x}"
        self._shares_lease = random.random() < 0.5
        self._cleanup_seconds = random.choice(CLEANUP_SECONDS)

    async def lock_block(self):
        async with self._lease() as options, self._etcd.lock(self._name, **options) as held:
            await self._work(held.lost, held.key, _lease_id_of(held.key))

    async def acquired_lock(self):
        """Hold a lock without a block, which only the life of the thread or task protects."""
        lock = self._etcd.lock(self._name, ttl=TTL_SECONDS, value="")
        await lock.acquire()
        try:
            await self._work(lock.lost, lock.key, _lease_id_of(lock.key))
        finally:
            await lock.release()

    async def job_block(self):
        queue = self._etcd.queue(self._name)
        await queue.put("job")
        with suppress(Failure):
            async with self._lease() as options, queue.take(**options) as job:
                key = f"{self._name}.queue/claims/{job.id}".encode()
                await self._work(job.lost, key, unwrap(job)._claim.lease.id)
                raise Failure

    @asynccontextmanager
    async def _lease(self):
        async with self._etcd.lease(TTL_SECONDS) if self._shares_lease else nullcontext() as lease:
            yield {"ttl": TTL_SECONDS} if lease is None else {"lease": lease}

    async def _work(self, lost, key, lease_id):
        hold = Hold(key, lease_id, self._world.now)
        if lost.is_set():
            return
        self._session.holds.append(hold)
        try:
            await lost.wait()
            hold.was_stopped = self._world.now >= self._session.closing_at
            await asyncio.sleep(self._cleanup_seconds)
        finally:
            hold.end = self._world.now


OPERATIONS = {Holder.lock_block: 3, Holder.acquired_lock: 2, Holder.job_block: 3}


def _lease_id_of(key):
    return int(key.rpartition(b"/")[2], 16)


def early_releases(record, app, session):
    """Describe each claim that ended under its holder, other than by an expiry."""
    for hold in _certain_holds(record, session):
        term = term_of(record, app, hold)
        if 0 <= term.deleted_at < hold.end and not term.has_expired:
            seconds = hold.end - term.deleted_at
            yield f"{hold.key} was released {seconds:.2f} s before its holder left"


def used_attempts(record, session):
    """Describe each job that the shutdown has charged an attempt or delayed."""
    for hold in _certain_holds(record, session):
        prefix, is_job, job_id = hold.key.partition(b"claims/")
        if not (is_job and hold.was_stopped):
            continue
        values = record.ledger.states(hold.start, prefix, RECIPE_KEYS).last.values
        job, withdrawn = (values.get(prefix + each + job_id) for each in (b"jobs/", b"withdrawn/"))
        if job is None:
            yield f"job {job_id.decode()} was delayed or removed"
        elif job.version - 1 > (withdrawn.version if withdrawn else 0):
            yield f"job {job_id.decode()} used an attempt"


def _certain_holds(record, session):
    """Return the holds that no restore has interrupted."""
    epoch = record.ledger.epoch_at(session.start)
    return [hold for hold in session.holds if epoch.commits and hold.end <= epoch.end]
