"""Distributed locks and election leadership, both built on claims (claim.py)."""

import math
from functools import partial
from types import TracebackType
from typing import Self

from ..arguments import Duration, Ttl, flag, seconds
from ..errors import ClaimLost, ClientClosed, InvalidArgument, WaitTimedOut
from ..keys import KeyLike, to_bytes
from ..lease.renewal import LossReason
from ..operations.compare import Compare
from ..operations.kv import range_
from ..process.clock import clock_that_counts_sleep, monotonic
from ..recipes.lock_queue import LockQueue, holder_value
from ..results import KeyValue
from ..runtime.async_waiting import Condition, postponable, running, shielded, undone_by
from .claim import UNPROVEN_LOSSES, AsyncClaim, AsyncClaimLoss, acquire_timeout_error
from .lease import AsyncLease, keeper_of
from .recipe_core import AsyncRecipeCore


class AsyncLockClaim(AsyncClaim):
    """One attempt to acquire a lock."""

    _waited_seconds = 0.0
    _others: Condition | None = None

    async def take(
        self,
        owner: object,
        wait_seconds: float,
        waited_seconds: float,
        others: Condition,
        *,
        in_block: bool,
    ) -> None:
        """Open the claim with the remaining wait time. ``others`` is notified if it is lost."""
        self._wait_seconds, self._waited_seconds = wait_seconds, waited_seconds
        self._others = others
        await self._open(owner, in_block=in_block)

    async def abandon(self) -> None:
        """Leave the queue, in the background if necessary, and raise no EtcdError."""
        await self._leave(raises=False)

    async def finish(self) -> None:
        """Leave the queue after a successful block. Raise ClaimLost if it was unprotected."""
        known = None if self._core.is_forked else self.lost.peek()
        may_be_intact = known is None or known in UNPROVEN_LOSSES
        await self._leave(raises=known is None and not self._has_own_lease, verifies=may_be_intact)
        if self._core.is_forked or (reason := self._real_loss(known)) is None:
            return
        if reason is not known:
            self._report_loss(reason)
        raise ClaimLost(self._key.name, reason.value) from self.lost.cause

    def _real_loss(self, known: LossReason | None) -> LossReason | None:
        """Combine what was known when the block ended with what the release has found."""
        was_intact = self._key.was_intact
        if known is LossReason.RESIGNED:  # the block has released the lock itself
            return None
        if known in (LossReason.UNANSWERED, LossReason.DENIED):
            return None if was_intact else known
        if known not in (None, LossReason.CLOSED):
            return known
        if was_intact is not None:
            return None if was_intact else LossReason.DELETED
        # Without a response, the lease is the only evidence. A closed client has not renewed it.
        is_overdue = clock_that_counts_sleep() >= keeper_of(self._lease).renewal.deadline
        return LossReason.UNANSWERED if known is LossReason.CLOSED and is_overdue else None

    def check_acquired(self) -> None:
        """Raise InvalidArgument if the claim was never acquired."""
        self._acquired_key()

    async def release(self, timeout: Duration | None) -> None:
        """Leave the queue, whether or not the claim is held."""
        await self._release(timeout)

    @property
    def wait_seconds(self) -> float:
        """The maximum time to wait for the lock."""
        return self._wait_seconds

    @property
    def is_used(self) -> bool:
        """Whether the claim has been opened, which is possible only once."""
        return self._begun

    def check_client(self) -> None:
        """Raise ClientClosed if closing the client ended the claim."""
        if self._lost is not None and isinstance(closed := self._lost.cause, ClientClosed):
            raise closed.with_traceback(None)

    @property
    def holder(self) -> KeyValue | None:
        """The last known holder of the lock."""
        return self._key.current if self._holds else self._holder

    def _seconds_to_wait(self) -> float:
        return self._wait_seconds - self._waited_seconds

    def _on_loss(self) -> None:
        super()._on_loss()
        self._wake_others()

    @postponable
    def _wake_others(self) -> None:
        if self._others is not None and not self._core.is_forked:
            with self._others:
                self._others.notify_all()

    @property
    def _kind(self) -> str:
        return AsyncLock.__name__


class AsyncLock:
    """A distributed lock. Create it with :meth:`AsyncClient.lock` and use it in ``async with``.

    Entering the block acquires the lock and leaving releases it, as do :meth:`acquire` and
    :meth:`release`. Once the lock is acquired, :attr:`lost` reports whether it has been lost. The
    lock can be lost between checking ``lost`` and writing, so guard writes with
    ``when(lock.condition)`` in a transaction. If the lock was lost, leaving the block raises
    ClaimLost, unless another exception is propagating or etcd turns out to still have the claim.

    One thread or task holds this object at a time. It can be acquired again after a release, and a
    lost lock must also be released first. Each acquisition is a separate claim with its own
    ``key``, ``fence`` and ``lost``.
    """

    def __init__(
        self,
        core: AsyncRecipeCore,
        queue: LockQueue,
        value: KeyLike,
        ttl: Ttl | None,
        lease: AsyncLease | None,
        timeout: Duration | None,
    ) -> None:
        self._core = core
        self._queue = queue
        self._make_claim = partial(AsyncLockClaim, core, queue, value, ttl, lease, timeout)
        self._claim = self._make_claim()
        """The most recent claim."""
        self._wait_seconds = self._claim.wait_seconds
        self._owner: object | None = None
        """The thread or task that owns the claim. Others wait even if the claim is lost: if their
        claim replaced it, the owner's writes would pass the new fence."""
        self._is_in_block = False
        """Whether the owner keeps this object until a ``with`` block ends, even after a release."""
        self._freed = Condition()

    # Acquiring

    async def acquire(self, blocking: bool = True, timeout: Duration | None = None) -> bool:
        """Acquire the lock, like ``threading.Lock.acquire``.

        Args:
            blocking: Whether to wait for the lock. If false, acquire it only if it is free.
            timeout: The maximum time to wait, in seconds. -1 waits indefinitely, and None uses the
                timeout passed to :meth:`AsyncClient.lock`.

        Returns:
            True if the lock was acquired, or False if it did not become free in time.

        Raises:
            ClaimLost: The lease or the claim's key was lost during the wait.
            InvalidArgument: An argument is invalid, this client already uses the same lease for the
                same name, or the caller would wait forever inside its own block for this lock.
            CallError: A request failed, for example because etcd was unreachable at the start.
        """
        if not flag("blocking", blocking):
            if timeout not in (None, -1):
                raise InvalidArgument(
                    f"timeout must not be set when blocking is False; got {timeout!r}"
                )
            timeout = 0
        requested = math.inf if timeout == -1 else seconds("timeout", timeout, or_zero=True)
        wait_seconds = self._wait_seconds if requested is None else requested
        # Outside a block, the owning thread may be running a different job by now, as in a pool.
        is_endless = self._is_in_block and wait_seconds == math.inf
        try:
            await self._take(self._new_owner() if is_endless else running(), wait_seconds)
        except WaitTimedOut:
            return False
        return True

    async def open(self) -> Self:
        """Join the queue and wait until the lock is held, as entering ``async with`` does.

        After any error, the claim leaves the queue. If that cleanup fails, it is retried in the
        background.

        Returns:
            This lock.

        Raises:
            WaitTimedOut: The lock was not acquired within its timeout.
            ClaimLost: The lease or the claim's key was lost during the wait.
            InvalidArgument: The caller already holds this lock, or this client already uses the
                same lease for the same name.
            CallError: A request failed, for example because etcd was unreachable at the start.
        """
        return await self._take(self._new_owner(), self._wait_seconds)

    async def __aenter__(self) -> Self:
        return await self._take(self._new_owner(), self._wait_seconds, in_block=True)

    def _new_owner(self) -> object:
        """Return the calling thread or task, or raise InvalidArgument if it would self-deadlock."""
        owner = running()
        if self._owner is owner:
            fix = "leave its block" if self._is_in_block else "release it"
            raise InvalidArgument(f"{self!r} is not reentrant; {fix} first")
        return owner

    @undone_by(lambda lock, _: lock._end_block(has_succeeded=False))
    async def _take(self, owner: object, wait_seconds: float, *, in_block: bool = False) -> Self:
        self._core.begin()  # before taking a mutex, whose holder does not exist in a forked child
        acquire = partial(self._acquire, owner, wait_seconds, in_block=in_block)
        undo = partial(self._end_block, has_succeeded=False)
        await self._core.wait_in_queue(acquire, wait_seconds, undo)
        return self

    async def _acquire(self, owner: object, wait_seconds: float, *, in_block: bool) -> None:
        started = monotonic()
        claim = await self._become_owner(owner, wait_seconds)
        try:
            await claim.take(
                owner, wait_seconds, monotonic() - started, self._freed, in_block=in_block
            )
        except BaseException:
            self._free(claim)
            raise
        self._is_in_block = in_block

    async def _become_owner(self, owner: object, wait_seconds: float) -> AsyncLockClaim:
        """Wait until no other thread or task owns this object, and return an unopened claim."""
        deadline = monotonic() + wait_seconds
        with self._freed:
            while self._owner is not None:
                self._claim.check_client()
                if (left := deadline - monotonic()) <= 0:
                    raise acquire_timeout_error(self._queue, wait_seconds, self._claim.holder)
                await self._freed.wait(left)
            if self._claim.is_used:
                self._claim = self._make_claim()
            self._owner = owner
            return self._claim

    # While held

    @property
    def key(self) -> bytes:
        """The claim's key: ``<name>/<lease id in hex>``."""
        return self._claim.key

    @property
    def fence(self) -> int:
        """The fencing token: the key's create revision, which increases with each new holder.

        External systems can use it to reject delayed writes from earlier holders. In etcd
        transactions, use ``condition`` instead.
        """
        return self._claim.fence

    @property
    def condition(self) -> Compare:
        """A comparison that is true while the lock is held: ``txn().when(lock.condition)``."""
        return self._claim.condition

    @property
    def lost(self) -> AsyncClaimLoss:
        """The signal that reports whether the lock was lost, and why."""
        return self._claim.lost

    async def holder(self, *, timeout: Duration | None = None) -> KeyValue | None:
        """Read the lock's current holder.

        Args:
            timeout: The call timeout in seconds. None uses the client's timeout.

        Returns:
            The holder's key with its value and lease, or None if the lock is free.

        Raises:
            CallError: The read failed.
        """
        return await read_holder(self._core, self._queue.prefix, timeout)

    async def locked(self, *, timeout: Duration | None = None) -> bool:
        """Check whether any client currently holds the lock.

        Args:
            timeout: The call timeout in seconds. None uses the client's timeout.

        Returns:
            True if the lock is held.

        Raises:
            CallError: The read failed.
        """
        return await self.holder(timeout=timeout) is not None

    # Releasing

    @shielded
    async def release(self, *, timeout: Duration | None = None) -> None:
        """Release the lock to the next waiter, as leaving ``async with`` does.

        Calling this twice is safe, unless another thread or task may acquire this object in
        between.

        Args:
            timeout: The call timeout in seconds. None uses the client's timeout.

        Raises:
            InvalidArgument: The lock was never acquired.
            CallError: The release failed. If the lock uses the caller's ``lease``, the release is
                retried in the background.
        """
        claim = self._claim
        claim.check_acquired()
        try:
            await claim.release(timeout)
        finally:
            self._free(claim)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self._end_block(has_succeeded=kind is None)

    async def _end_block(self, *, has_succeeded: bool) -> None:
        claim = self._claim
        try:
            await (claim.finish() if has_succeeded else claim.abandon())
        finally:
            self._is_in_block = False
            self._free(claim)

    @postponable
    def _free(self, claim: AsyncClaim) -> None:
        """Hand this object to other threads or tasks once the most recent claim has ended."""
        if self._core.is_forked:
            return  # the thread that holds a mutex may not exist in this process
        with self._freed:
            if claim is self._claim and not self._is_in_block:
                self._owner = None
                self._freed.notify_all()

    def __bool__(self) -> bool:
        """Return True even before it is opened, so that ``with lock or nullcontext():`` works."""
        return True

    def __repr__(self) -> str:
        return repr(self._claim)


class AsyncLeadership(AsyncClaim):
    """Leadership of an election. Create it with :meth:`AsyncElection.campaign`.

    Entering ``async with`` waits until this candidate is elected, and leaving resigns. Once it is
    elected, :attr:`lost` reports whether leadership has been lost. Leadership can be lost between
    checking ``lost`` and writing, so guard writes with ``when(leadership.condition)`` in a
    transaction.
    """

    @shielded
    async def proclaim(self, value: KeyLike, *, timeout: Duration | None = None) -> None:
        """Change the value that observers see.

        Args:
            value: The new value.
            timeout: The call timeout in seconds. None uses the client's timeout.

        Raises:
            ClaimLost: Leadership was lost.
            InvalidArgument: This candidate was never elected, or ``value`` is invalid.
            CallError: The write failed. Retrying after ``OutcomeUnknown`` is safe, because the
                value is written at most once.
        """
        self._acquired_key()
        new_value = to_bytes(value, "value")
        self.lost.check()
        if not await self._key.set_value(new_value, timeout):
            self.lost.end(LossReason.DELETED)
            self.lost.check()

    async def resign(self, *, timeout: Duration | None = None) -> None:
        """Hand leadership to the next candidate, as leaving ``async with`` does.

        This method is idempotent.

        Args:
            timeout: The call timeout in seconds. None uses the client's timeout.

        Raises:
            InvalidArgument: This candidate was never elected.
            CallError: Resigning failed. If the candidacy uses the caller's ``lease``, resigning is
                retried in the background.
        """
        self._acquired_key()
        await self._release(timeout)


async def read_holder(
    core: AsyncRecipeCore, prefix: bytes, timeout: Duration | None
) -> KeyValue | None:
    """Read the key of a lock's holder or an election's leader, or None if there is none."""
    found = await core.run_operation(
        range_,
        prefix,
        prefix=True,
        sort_by="create_revision",
        order="ascend",
        limit=1,
        timeout=timeout,
    )
    return found.kvs[0] if found.kvs else None


def new_lock(
    core: AsyncRecipeCore,
    name: KeyLike,
    value: KeyLike | None,
    ttl: Ttl | None,
    lease: AsyncLease | None,
    timeout: Duration | None,
    *,
    shared: bool = False,
    limit: int = 1,
) -> AsyncLock:
    """Implement :meth:`AsyncClient.lock` and :meth:`AsyncClient.semaphore`."""
    queue = LockQueue.of(name, shared=shared, limit=limit)
    return AsyncLock(core, queue, holder_value(value), ttl, lease, timeout)
