"""A queue of jobs that workers take one by one."""

from __future__ import annotations

import time
from datetime import datetime
from types import TracebackType
from typing import Any, Self

from ...arguments import patience
from ...errors import InvalidArgument, PermissionDenied
from ...keys import KeyLike, to_bytes
from ...operations.compare import Compare, create_revision
from ...operations.txn import Txn
from ...recipes.job_keys import JobKeys, Taken, new_job_id
from ...recipes.job_rules import (
    GIVEN_BACK,
    JobValue,
    RetryDelay,
    RetryRules,
    check_movable,
    delay_seconds,
    due_time,
    error_text,
    job_value,
    json_value,
)
from ...recipes.lock_queue import prefix_of
from ...runtime.async_waiting import shielded, undone_by
from ...runtime.clock import monotonic
from ..drivers.streams import AsyncCore
from ..kv import AsyncKV
from ..lease import AsyncLease, AsyncLeaseLoss, check_lease
from .job_claim import AsyncJobClaim


class AsyncJobQueue:
    """A queue of jobs, made with :meth:`AsyncClient.queue`.

    Each job is done by one worker at a time. If a worker dies, or raises, its job comes back, until
    its attempts are used up. Then it moves to :attr:`failed`.
    """

    def __init__(
        self,
        core: AsyncCore,
        name: KeyLike,
        max_attempts: int | None = None,
        retry_delay: RetryDelay = 0,
    ) -> None:
        self._core = core
        self._kv = AsyncKV(core)
        self._keys = JobKeys(prefix_of(name, ".queue"))
        self._rules = RetryRules.of(max_attempts, retry_delay)

    @property
    def failed(self) -> AsyncJobQueue:
        """The jobs that have failed: a queue like any other, without a limit of attempts.

        They have their ``id`` and ``value``, and also ``last_error`` and ``failed_after``.
        :meth:`AsyncJob.requeue` puts one back.
        """
        return AsyncJobQueue(self._core, self._keys.failed.prefix.removesuffix(b".queue/"))

    async def put(
        self,
        value: JobValue,
        *,
        priority: int = 0,
        delay: float | None = None,
        at: datetime | None = None,
    ) -> str:
        """Add a job; return its id.

        ``value``: text or bytes; a dict or a list is stored as JSON. Jobs that are due are taken in
        the order in which they were put, those with a smaller ``priority`` first.

        It is due at once, or after ``delay`` seconds by this machine's clock, or ``at`` a datetime
        that has a time zone. A worker takes it when its own clock has reached that time. Raises
        InvalidArgument, also for a naive datetime and for what JSON cannot hold.
        """
        data, due = job_value(value), due_time(delay, at, time.time())
        if due is not None:
            check_movable(data)
        found = await self._kv.range(self._keys.jobs, limit=1)
        job_id = new_job_id(priority, found.revision)
        # A mere repetition could come when the job is done, and add it again
        await self._kv.put(self._keys.key_of(job_id, due), data, retry="exactly_once")
        return job_id.decode()

    async def put_json(
        self,
        value: object,
        *,
        priority: int = 0,
        delay: float | None = None,
        at: datetime | None = None,
    ) -> str:
        """Add a job whose ``json()`` is this value, also a text, a number or None; return its id.

        Otherwise as :meth:`put`.
        """
        return await self.put(json_value(value), priority=priority, delay=delay, at=at)

    async def count(self) -> int:
        """Count the jobs that are not done: free, taken, or not due yet; not those that failed."""
        try:
            return await self._kv.count(*self._keys.not_done)
        except PermissionDenied:  # a producer that may use jobs/ alone schedules none
            return await self._kv.count(self._keys.jobs, prefix=True)

    def take(
        self,
        *,
        ttl: int | None = None,
        lease: AsyncLease | None = None,
        worker: KeyLike = b"",
        timeout: float | None = None,
    ) -> AsyncJob:
        """Return the next job that is due; ``async with`` waits for it.

        Give either ``ttl``, the seconds after which the job comes back if this process dies, or
        ``lease``, one that is kept alive, which is faster for many jobs. ``worker``: a name that
        others see. ``timeout``: seconds to wait for a job; None: no limit.
        """
        check_lease(ttl, lease)
        return AsyncJob(self, ttl, lease, to_bytes(worker, "worker"), timeout)


class AsyncJob:
    """A job of a queue, made with :meth:`AsyncJobQueue.take`; use it in ``async with``.

    Leaving the block without an error means that it is done. After an error, it is given back.
    Leaving does neither after :meth:`done`, :meth:`give_back`, :meth:`fail` or :meth:`requeue`.
    """

    def __init__(
        self,
        queue: AsyncJobQueue,
        ttl: int | None,
        lease: AsyncLease | None,
        worker: bytes,
        timeout: float | None,
    ) -> None:
        self._keys, self._rules = queue._keys, queue._rules
        self._claim = AsyncJobClaim(queue._core, self._keys, self._rules, worker, ttl, lease)
        self._wait_seconds = patience("timeout", timeout)
        self._begun = False
        self._is_settled = False
        """Whether the program has said what becomes of it."""

    @property
    def id(self) -> str:
        """The job's id, as ``put`` has returned it."""
        return self._keys.id_of(self._taken.job).decode()

    @property
    def value(self) -> bytes:
        return self._taken.job.value

    @property
    def text(self) -> str:
        """The value as text."""
        return self._taken.job.text

    def json(self) -> Any:
        """Return what the value means as JSON. Raises ValueError if it is none."""
        return self._taken.job.json()

    @property
    def attempts(self) -> int:
        """How often it was taken from this queue, this time included."""
        return self._taken.attempts

    @property
    def failed_after(self) -> int:
        """For a job of ``queue.failed``, how many attempts it had before; otherwise 0."""
        return self._taken.note.failed_after

    @property
    def last_error(self) -> str | None:
        """For a job of ``queue.failed``, why its last attempt failed; otherwise None."""
        return self._taken.note.error

    @property
    def fence(self) -> int:
        """A number that grows each time a job is taken."""
        return self._taken.claim.create_revision

    @property
    def condition(self) -> Compare:
        """True in a transaction as long as this worker has the job."""
        return create_revision(self._taken.claim.key) == self.fence

    @property
    def lost(self) -> AsyncLeaseLoss:
        """Whether the lease is lost, and with it the job: then another worker may do it, too."""
        assert self._claim.lease is not None
        return self._claim.lease.lost

    @undone_by(lambda job, _: job._claim.withdraw())
    async def open(self) -> Self:
        """Wait for a job, and take it; entering ``async with`` does this.

        Raises WaitTimedOut when there is none in time, and what granting its lease raises.
        """
        if self._begun:
            raise InvalidArgument("a job can be taken once; call take() again")
        self._begun = True
        deadline = monotonic() + self._wait_seconds
        try:
            await self._claim.take(deadline)
        except BaseException:
            await self._claim.withdraw()
            raise
        return self

    @shielded
    async def done(self) -> None:
        """Remove the job from the queue; leaving ``async with`` without an error does this.

        Raises ClaimLost if it was lost before: another worker may be doing it. After any error the
        job comes back, unless it was removed.
        """
        await self._remove(self._keys.finish(self._taken))

    @shielded
    async def give_back(self, *, delay: float | None = None) -> None:
        """Let a worker try the job again; leaving ``async with`` with an error does this.

        ``delay``: seconds until then; None: the queue's ``retry_delay``. If this was its last
        attempt, it moves to ``queue.failed`` instead. If etcd cannot be reached, that happens in
        the background. Raises InvalidArgument, and what a function for ``retry_delay`` raises.
        """
        await self._give_back(None if delay is None else delay_seconds("delay", delay), GIVEN_BACK)

    @shielded
    async def fail(self, error: BaseException | str) -> None:
        """Move the job to ``queue.failed`` now, whatever attempts it has left.

        ``error``: why; it becomes its ``last_error``. Raises InvalidArgument if it was done or
        given back before, and ClaimLost if it was lost and another worker may be doing it.
        """
        self._check_unsettled()
        await self._remove(self._keys.fail(self._taken, self.attempts, error_text(error)))

    @shielded
    async def requeue(self) -> None:
        """Move a job of ``queue.failed`` back to that queue, with its id and all attempts ahead.

        Raises InvalidArgument for a job of another queue; otherwise as :meth:`fail` does.
        """
        self._check_unsettled()
        origin = self._keys.origin
        if origin is None:
            raise InvalidArgument("requeue() is for the jobs of queue.failed; call give_back()")
        await self._remove(self._keys.move(self._taken, origin))

    async def __aenter__(self) -> Self:
        return await self.open()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is not None:
            await self._give_back(None, GIVEN_BACK if error is None else error)
        elif not self._is_settled:
            await self.done()

    def __repr__(self) -> str:
        name = self.id if self._claim.taken else "not taken"
        return f"<{type(self).__name__} {name}>"

    @property
    def _taken(self) -> Taken:
        if self._claim.taken is None:
            raise InvalidArgument("open it first, e.g. by `with`")
        return self._claim.taken

    def _check_unsettled(self) -> None:
        if self._is_settled:
            raise InvalidArgument(f"this worker does not have the job any more: {self!r}")

    async def _remove(self, txn: Txn) -> None:
        self._is_settled = True
        await self._claim.remove(txn)

    @shielded
    async def _give_back(self, seconds: float | None, error: BaseException | str) -> None:
        if self._is_settled or self._claim.taken is None:
            return
        self._is_settled = True
        move = None
        try:
            move = self._next_move(seconds, error)
        finally:  # the program's function for the delay may raise
            await self._claim.release(move)

    def _next_move(self, seconds: float | None, error: BaseException | str) -> Txn | None:
        """Return what moves the job after an attempt that has failed; None: it stays."""
        taken = self._taken
        if not self._rules.allows(taken.attempts + 1):
            return self._keys.fail(taken, taken.attempts, error_text(error))
        if seconds is None:
            seconds = self._rules.seconds_after(taken.attempts)
        return self._keys.postpone(taken, time.time() + seconds) if seconds else None
