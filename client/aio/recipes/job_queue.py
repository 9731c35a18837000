"""A distributed job queue with priorities, delays, retries and a dead-letter queue."""

import sys
from datetime import datetime
from types import TracebackType
from typing import Any, Self

from ....base import environment
from ...arguments import Duration, Ttl, wait_seconds
from ...errors import InvalidArgument, PermissionDenied
from ...keys import KeyLike, text_of, to_bytes
from ...operations.compare import Compare, still_held
from ...operations.lease import to_ttl
from ...operations.txn import Txn
from ...process.clock import monotonic
from ...recipes.job_keys import JobKeys, Taken, new_job_id
from ...recipes.job_rules import (
    GIVEN_BACK,
    JobValue,
    RetryDelay,
    RetryRules,
    check_movable,
    checked_dedup_key,
    default_retry_delay,
    delay_seconds,
    due_time,
    error_text,
    is_shutdown,
    job_value,
    json_value,
)
from ...recipes.lock_queue import prefix_of
from ...runtime.async_waiting import cleanup, running, shielded, undone_by
from ..drivers.cancellation import Cancellation
from ..lease import AsyncLease, AsyncLeaseLoss, check_lease
from ..recipe_core import AsyncRecipeCore, kv_of
from .job_claim import AsyncJobClaim
from .job_dedup import look_up


class AsyncJobQueue:
    """A distributed job queue. Create it with :meth:`AsyncClient.queue`.

    One worker at a time holds each job. If the worker dies or raises, the job is redelivered, so
    make jobs idempotent. A job that has exhausted its attempts moves to :attr:`failed`.
    """

    def __init__(
        self,
        core: AsyncRecipeCore,
        name: KeyLike,
        max_attempts: int | None = None,
        retry_delay: RetryDelay | None = None,
    ) -> None:
        self._core = core
        self._kv = kv_of(core)
        self._keys = JobKeys(prefix_of(name, ".queue"))
        self._rules = RetryRules.of(max_attempts, retry_delay)

    @property
    def failed(self) -> AsyncJobQueue:
        """The dead-letter queue, an ordinary queue with no limit on attempts.

        It has this queue's ``retry_delay``. Exiting a job's block normally deletes the job, so call
        :meth:`AsyncJob.nack` to keep a job that you only inspect.

        Its jobs keep their ``id`` and ``value``, and also have ``last_error`` and ``failed_after``.
        :meth:`AsyncJob.requeue` moves a job back.
        """
        name = self._keys.failed.prefix.removesuffix(b".queue/")
        return AsyncJobQueue(self._core, name, retry_delay=self._rules.retry_delay)

    async def put(
        self,
        value: JobValue,
        *,
        priority: int = 0,
        delay: Duration | None = None,
        at: datetime | None = None,
        dedup_key: KeyLike | None = None,
    ) -> str:
        """Add a job to the queue.

        By default the job is due immediately. A scheduled job is taken once the worker's own clock
        reaches the due time.

        A due time in the past means now. JSON payloads cannot contain sets, datetimes, NaN or keys
        that are not strings, and may nest up to 500 levels. A tuple comes back as a list.

        Args:
            value: The payload. Text and bytes are stored unchanged, a dict or list as JSON.
            priority: From 0 to 65535. Among due jobs, lower numbers are taken first, and jobs of
                equal priority are taken in insertion order.
            delay: Seconds until the job is due, by this machine's clock.
            at: When the job is due, as a timezone-aware datetime. Excludes ``delay``.
            dedup_key: Add nothing if an unfinished job has this key, whether that job is waiting,
                scheduled or running. The key is free again once its job is done or dead-lettered.

        Returns:
            The job's ID. For a duplicate, the ID of the existing job, which is left unchanged.

        Raises:
            InvalidArgument: ``value`` is not JSON serializable, ``at`` is naive, both ``delay`` and
                ``at`` are given, a scheduled job exceeds 1,500,000 bytes, or ``dedup_key`` is empty
                or exceeds 1,024 bytes.
        """
        data, due = job_value(value), due_time(delay, at, environment.wall_time())
        if due is not None:
            check_movable(data)
        if dedup_key is not None:
            return await self._put_unique(data, priority, due, checked_dedup_key(dedup_key))
        found = await self._kv.range(self._keys.jobs, limit=1)
        job_id = new_job_id(priority, found.revision)
        # A plain retry could arrive after the job has completed and enqueue it again.
        await self._kv.put(self._keys.key_of(job_id, due), data, retry="exactly_once")
        return job_id.decode()

    async def _put_unique(
        self, data: bytes, priority: int, due: float | None, dedup_key: bytes
    ) -> str:
        while True:
            seen = await look_up(self._kv, self._keys, dedup_key)
            job_id = new_job_id(priority, seen.revision)  # validates a duplicate's priority too
            if seen.unfinished_id is not None:
                return text_of(seen.unfinished_id)
            txn = self._keys.add_unique(job_id, data, due, dedup_key, seen)
            if await self._kv.commit(txn, retry="exactly_once"):
                return job_id.decode()

    async def put_json(
        self,
        value: object,
        *,
        priority: int = 0,
        delay: Duration | None = None,
        at: datetime | None = None,
        dedup_key: KeyLike | None = None,
    ) -> str:
        """Add a job with any JSON payload, including a string, a number or None.

        Args:
            value: The payload, which :meth:`AsyncJob.json` returns to the worker.
            priority: From 0 to 65535. Lower numbers are taken first.
            delay: Seconds until the job is due, by this machine's clock.
            at: When the job is due, as a timezone-aware datetime. Excludes ``delay``.
            dedup_key: Add nothing if an unfinished job has this key, whether that job is waiting,
                scheduled or running. The key is free again once its job is done or dead-lettered.

        Returns:
            The job's ID. For a duplicate, the ID of the existing job, which is left unchanged.

        Raises:
            InvalidArgument: Under the same conditions as :meth:`put`.
        """
        data = json_value(value)
        return await self.put(data, priority=priority, delay=delay, at=at, dedup_key=dedup_key)

    async def count(self) -> int:
        """Count the unfinished jobs.

        Returns:
            The number of free, claimed and scheduled jobs, excluding the dead-letter queue.
        """
        try:
            return await self._kv.count(*self._keys.not_done)
        except PermissionDenied:  # a producer restricted to jobs/ cannot schedule jobs
            return await self._kv.count(self._keys.jobs, prefix=True)

    def take(
        self,
        *,
        ttl: Ttl | None = None,
        lease: AsyncLease | None = None,
        worker: KeyLike = b"",
        timeout: Duration | None = None,
    ) -> AsyncJob:
        """Create a handle for the next due job. Entering ``async with`` waits for the job.

        A take that is canceled or fails uses no attempt, unless its lease expires before the client
        can withdraw the claim. If a worker dies during a job's last attempt, the next take moves
        the job to :attr:`failed`.

        Args:
            ttl: TTL in seconds of a dedicated lease. If this process dies, the job is redelivered
                when the lease expires.
            lease: A lease that is already kept alive, instead of ``ttl``. Reusing a lease is faster
                when a worker processes many jobs.
            worker: A worker name that other clients can see.
            timeout: Seconds to wait for a job. None waits indefinitely.

        Returns:
            A job that has not been claimed yet.

        Raises:
            InvalidArgument: Both or neither of ``ttl`` and ``lease`` are given.
        """
        ttl_seconds = None if ttl is None else to_ttl(ttl)
        check_lease(ttl_seconds, lease)
        keys, rules, name = self._keys, self._rules, to_bytes(worker, "worker")
        claim = AsyncJobClaim(self._core, keys, rules, name, ttl_seconds, lease)
        return AsyncJob(claim, keys, rules, timeout)


class AsyncJob:
    """A job from :meth:`AsyncJobQueue.take`, for use in ``async with``.

    Exiting the block normally calls :meth:`done`, and exiting with an exception calls :meth:`nack`.
    Exiting does nothing if the block has already called :meth:`done`, :meth:`nack`, :meth:`fail` or
    :meth:`requeue`. A block that has seen :attr:`lost` set may have stopped early, so exiting it
    returns the job, and raises ClaimLost or ClientClosed.

    A shutdown returns the job at once and does not use up an attempt. That covers task
    cancellation, KeyboardInterrupt, SystemExit and closing the client. To limit a job's run time,
    put the timeout inside the block, where it raises an ordinary exception. After ten uncounted
    attempts of one job, a shutdown counts like a failure.

    A retry with a delay resets that allowance. A shutdown also counts if etcd is unreachable or has
    an alarm for the whole of the client's ``close()``, or with ``close(timeout=0)``. If you call
    :meth:`open` instead of using a block, only closing the client is recognized as a shutdown.

    Some timeouts around the block look like a shutdown: anyio's ``fail_after``, and a timeout
    entered through an exit stack or in another task.

    The worker reads its claim every third of the TTL, so :attr:`lost` is also set if the lease is
    alive but the claim is gone or unreadable.
    """

    def __init__(
        self, claim: AsyncJobClaim, keys: JobKeys, rules: RetryRules, timeout: Duration | None
    ) -> None:
        self._claim, self._keys, self._rules = claim, keys, rules
        self._wait_seconds = wait_seconds("timeout", timeout)
        self._open_called = False
        self._is_settled = False
        """Whether the application has decided the job's outcome."""
        self._cancellation: Cancellation | None = None

    @property
    def id(self) -> str:
        """The job's ID, as returned by :meth:`AsyncJobQueue.put`."""
        return text_of(self._keys.id_of(self._taken.job))

    @property
    def value(self) -> bytes:
        """The payload."""
        return self._taken.job.value

    @property
    def text(self) -> str:
        """The payload, decoded as text."""
        return self._taken.job.text

    def json(self) -> Any:
        """Parse the payload as JSON.

        Returns:
            The parsed value.

        Raises:
            ValueError: The payload is not valid JSON.
        """
        return self._taken.job.json()

    @property
    def attempts(self) -> int:
        """The job's attempts in this queue, including this one and excluding shutdowns."""
        return self._taken.attempts

    @property
    def failed_after(self) -> int:
        """The number of attempts made before the job moved to ``queue.failed``, or 0."""
        return self._taken.note.failed_after

    @property
    def last_error(self) -> str | None:
        """The error of the last attempt for a job in ``queue.failed``, or None."""
        return self._taken.note.error

    @property
    def fence(self) -> int:
        """A fencing token that increases every time a job is taken."""
        return self._taken.claim.create_revision

    @property
    def condition(self) -> Compare:
        """A transaction comparison that succeeds only while this worker holds the job."""
        return still_held(self._claim.namespace, self._taken.claim.key, self.fence)

    @property
    def lost(self) -> AsyncLeaseLoss:
        """True once the lease or the claim is lost. Another worker may then run the same job."""
        assert self._claim.lease is not None
        return self._claim.lease.lost if self._claim.lost is None else self._claim.lost

    async def open(self) -> Self:
        """Wait for a job and claim it. Entering ``async with`` calls this.

        Errors from granting the job's lease propagate.

        Returns:
            This job.

        Raises:
            WaitTimedOut: No job became available within the ``timeout`` given to ``take()``.
            InvalidArgument: This object has already been opened.
        """
        return await self._open(in_block=False)

    @undone_by(lambda job, _: job._claim.withdraw())
    async def _open(self, *, in_block: bool) -> Self:
        if self._open_called:
            raise InvalidArgument("a job can only be taken once; call take() again")
        self._open_called = True
        self._claim.hold.assign(running(), in_block=in_block)
        deadline = monotonic() + self._wait_seconds
        try:
            await self._claim.take(deadline)
        except BaseException:
            await self._claim.withdraw()
            raise
        return self

    @shielded
    async def done(self) -> None:
        """Acknowledge the job and remove it from the queue.

        Exiting ``async with`` without an exception calls this. If the call fails before the job is
        removed, the job is redelivered.

        Raises:
            ClaimLost: This worker had lost the job. Another worker may be running it.
        """
        await self._remove(self._keys.finish(self._taken))

    @shielded
    async def nack(self, *, delay: Duration | None = None) -> None:
        """Return the job to the queue for another attempt.

        Exiting ``async with`` with an exception calls this. After its last attempt, the job moves
        to ``queue.failed`` instead. If etcd is unreachable, the job is returned in the background.
        If a ``retry_delay`` function raises, the job gets the default delay and the exception
        propagates. Called in an ``except`` block, this uses that exception as ``last_error``.

        Args:
            delay: Seconds until the job is due again. None uses the queue's ``retry_delay``.

        Raises:
            InvalidArgument: The delay is not a finite, non-negative number.
        """
        seconds = None if delay is None else delay_seconds("delay", delay)
        handled = sys.exception()
        await self._nack(seconds, GIVEN_BACK if handled is None else handled)

    @shielded
    async def fail(self, error: BaseException | str) -> None:
        """Move the job to ``queue.failed`` now, regardless of its remaining attempts.

        Args:
            error: The reason, which becomes the job's ``last_error``.

        Raises:
            InvalidArgument: The job has already been completed, returned or moved.
            ClaimLost: This worker had lost the job. Another worker may be running it.
        """
        self._check_unsettled()
        await self._remove(self._keys.fail(self._taken, self.attempts, error_text(error)))

    @shielded
    async def requeue(self) -> None:
        """Move a job from ``queue.failed`` back to its original queue.

        The job keeps its ID, and its attempt count is reset. It also keeps its ``dedup_key``. If an
        unfinished job has taken that key in the meantime, this job is deleted as a duplicate.

        Raises:
            InvalidArgument: The job is not from a dead-letter queue, or has already been completed,
                returned or moved.
            ClaimLost: This worker had lost the job. Another worker may be running it.
        """
        self._check_unsettled()
        origin = self._keys.origin
        if origin is None:
            raise InvalidArgument("requeue() only applies to jobs from queue.failed; use nack()")
        self._is_settled = True
        await self._claim.move(origin)

    async def __aenter__(self) -> Self:
        self._cancellation = self._cancellation or Cancellation()
        return await self._open(in_block=True)

    @cleanup
    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if error is not None and self._claim.may_refund and is_shutdown(error, self._is_canceled):
            await self._refund()
        elif kind is not None:
            await self._nack(None, GIVEN_BACK if error is None else error)
        elif not self._is_settled:
            if interruption := self._claim.interruption():
                await self._nack(0, interruption)
                raise interruption
            await self.done()

    def __repr__(self) -> str:
        name = self.id if self._claim.taken else "not taken"
        return f"<{type(self).__name__} {name}>"

    @property
    def _taken(self) -> Taken:
        if self._claim.taken is None:
            raise InvalidArgument("the job is not open; use `with` or call open() first")
        return self._claim.taken

    def _check_unsettled(self) -> None:
        if self._is_settled:
            raise InvalidArgument(f"this worker no longer holds the job: {self!r}")

    def _is_canceled(self, error: BaseException) -> bool:
        return self._cancellation is not None and self._cancellation.is_shutdown(error)

    @shielded
    async def _refund(self) -> None:
        if not self._is_settled and self._claim.taken is not None:
            self._is_settled = True
            await self._claim.refund()

    async def _remove(self, txn: Txn) -> None:
        self._is_settled = True
        await self._claim.remove(txn)

    @shielded
    async def _nack(self, seconds: float | None, error: BaseException | str) -> None:
        if self._is_settled or self._claim.taken is None:
            return
        self._is_settled = True
        if self._claim.is_closing:  # the job probably failed because its client was closed
            await self._claim.refund()
            return
        keys, rules, taken = self._keys, self._rules, self._taken
        default_seconds = default_retry_delay(taken.attempts)
        if not rules.allows(taken.attempts + 1):
            move = keys.fail(taken, taken.attempts, error_text(error))
            await self._claim.release(move, default_seconds)
            return
        if seconds is None:
            try:
                seconds = rules.seconds_after(taken.attempts)
            except BaseException:  # from the application's function
                await self._retry_after(default_seconds)
                raise
        await self._retry_after(seconds)

    async def _retry_after(self, seconds: float) -> None:
        keys, taken = self._keys, self._taken
        if seconds:
            due = environment.wall_time() + seconds
            await self._claim.release(keys.postpone(taken, taken.attempts, due), seconds)
        elif self._rules.retry_delay == 0:  # a crash gets no delay either, so no note is needed
            await self._claim.release()
        else:
            await self._claim.release(keys.retry_now(taken))
