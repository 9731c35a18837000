"""Distributed barriers and double barriers."""

from contextlib import suppress
from types import TracebackType
from typing import Self

from ...arguments import Duration, Ttl, in_seconds, wait_seconds, whole_number
from ...errors import (
    ClaimLost,
    ClientClosed,
    EtcdError,
    InvalidArgument,
    LeaseNotFound,
    WaitTimedOut,
)
from ...keys import KeyLike, LeaseLike, text_of, to_bytes
from ...lease.renewal import LossReason
from ...operations.compare import version
from ...operations.lease import to_ttl
from ...operations.txn import Txn, commit_until_known, put
from ...process.clock import monotonic
from ...recipes.barrier_rounds import BarrierKeys
from ...recipes.lock_queue import leave, prefix_of
from ...runtime.async_waiting import cleanup, run_to_completion, running, shielded, undone_by
from ..hold import AsyncHold
from ..lease import AsyncLease
from ..recipe_core import AsyncRecipeCore, kv_of
from ..sweeper import AsyncSweeper
from .barrier_waiter import AsyncOpeningWaiter, AsyncRoundWaiter


class AsyncBarrierHolds(dict[bytes, AsyncHold]):
    """A client's barriers on leases, by full key. Closing must wait for their holders."""


class AsyncBarrier:
    """A distributed barrier that blocks waiters while any client holds it.

    Create it with :meth:`AsyncClient.barrier`. The barrier is a single key, compatible with
    clientv3's ``recipes.Barrier``.
    """

    def __init__(self, core: AsyncRecipeCore, name: KeyLike) -> None:
        self._core = core
        self._kv = kv_of(core)
        self.name = to_bytes(name, "name")
        self._full_name = core.full_key(self.name)
        self._holds = core.shared.singleton(AsyncBarrierHolds, AsyncBarrierHolds)

    async def hold(self, *, lease: LeaseLike | None = None) -> bool:
        """Close the barrier. If this call is interrupted after closing it, it reopens the barrier.

        An interrupted call can still leave the barrier closed if etcd does not respond within 0.5
        seconds, or if the call is canceled a second time.

        Args:
            lease: A lease or lease ID. The barrier also opens when this lease ends. With None, it
                stays closed until :meth:`release` is called.

        Returns:
            True if this call closed the barrier, False if it was already closed.
        """
        return bool(await self._hold(lease))

    @undone_by(lambda barrier, revision: barrier._undo_hold(revision))
    async def _hold(self, lease: LeaseLike | None) -> int:
        """Return the revision at which this call closed the barrier, or 0 if it was closed."""
        closing = Txn().when(version(self.name) == 0).then(put(self.name, lease=lease))
        sweeper, revision = AsyncSweeper.of(self._core), 0

        async def close() -> None:
            nonlocal revision
            with sweeper.sparing(self._full_name):
                result = await self._kv.commit(closing, retry="exactly_once")
                if result.succeeded:
                    revision = result.revision
                    if isinstance(lease, AsyncLease):
                        sweeper.note_hold(lease, self._full_name, revision)

        self._core.begin()
        try:
            await run_to_completion(close, also_on_signal=True)
            if revision and isinstance(lease, AsyncLease):
                await self._end_hold()  # another client may have released the barrier
                hold = self._holds[self._full_name] = AsyncHold(self._core)
                hold.assign(running(), in_block=False)
                hold.begin(None, lease, is_shared=True)
        except BaseException:
            await self._undo_hold(revision)
            raise
        return revision

    @cleanup
    async def _undo_hold(self, revision: int) -> None:
        """Open the barrier if it was closed at this revision. Retry in the background."""
        if not revision:
            return
        core = self._core
        await self._end_hold()

        async def undo(seconds: float | None = None) -> None:
            await core.run_operation(commit_until_known, leave(self.name, revision), seconds)
            AsyncSweeper.of(core).note_release(self._full_name, revision)

        try:
            await undo(core.backlog.timeout_seconds)
        except BaseException as error:
            with suppress(ClientClosed, RuntimeError):  # the loop is closed, or no thread can start
                core.backlog.add(undo)
            if not isinstance(error, EtcdError):
                raise

    async def release(self) -> None:
        """Open the barrier and unblock all waiters."""
        sweeper = AsyncSweeper.of(self._core)
        revision = sweeper.hold_revision(self._full_name)

        async def open_barrier() -> None:
            await self._kv.delete(self.name, retry="exactly_once")
            sweeper.note_release(self._full_name, revision)

        # Taken first, because another thread or task may hold the barrier again at once
        hold = self._holds.pop(self._full_name, None)
        try:
            await run_to_completion(open_barrier)
        finally:
            if hold is not None:
                await hold.end()

    async def _end_hold(self) -> None:
        if (hold := self._holds.pop(self._full_name, None)) is not None:
            await hold.end()

    @shielded
    async def wait(self, *, timeout: Duration | None = None) -> None:
        """Wait until the barrier is open. A barrier that no client has closed is open.

        Args:
            timeout: Seconds to wait. None waits indefinitely.

        Raises:
            WaitTimedOut: The barrier is still closed after ``timeout``.
        """
        seconds = wait_seconds("timeout", timeout)
        waiter = AsyncOpeningWaiter(self._core, self.name)

        def timed_out() -> WaitTimedOut:
            name = text_of(self.name)
            return WaitTimedOut(f"barrier {name!r} is still closed after {in_seconds(timeout)} s")

        try:
            await waiter.wait(seconds, timed_out)
        finally:
            waiter.close()


class AsyncDoubleBarrier:
    """A barrier that a fixed number of clients enter together and leave together.

    Create it with :meth:`AsyncClient.double_barrier`. Entering ``async with`` waits until all
    participants have arrived, and exiting waits until all are done. A participant that crashes
    counts as done.

    Each participant writes a key attached to its lease. The first one to see enough keys records
    the participants of the round, and only those may enter. Later arrivals wait for the next round,
    which starts when all current participants have left.
    """

    def __init__(
        self, core: AsyncRecipeCore, prefix: bytes, count: int, ttl: int, timeout: Duration | None
    ) -> None:
        self._wait_seconds = wait_seconds("timeout", timeout)
        self._lease = kv_of(core).lease(ttl)
        self._hold = AsyncHold(core)
        self._waiter = AsyncRoundWaiter(core, BarrierKeys(prefix, count), ttl)

    async def enter(self) -> Self:
        """Wait until all participants have arrived. Entering ``async with`` calls this.

        Returns:
            This barrier.

        Raises:
            WaitTimedOut: Too few participants arrived in time. This client's arrival is withdrawn.
            ClaimLost: This client's lease was lost.
            InvalidArgument: This object has already been entered.
        """
        return await self._enter(in_block=False)

    @undone_by(lambda barrier, _: barrier._release())
    async def _enter(self, *, in_block: bool) -> Self:
        if self._waiter.own_key:
            raise InvalidArgument("a double barrier can only be entered once; create a new one")
        deadline = monotonic() + self._wait_seconds
        await self._lease.open()
        try:
            await self._waiter.arrive(self._lease.id, deadline)
            while not self._is_listed():
                await self._waiter.await_listing()
            self._waiter.enter()
            self._hold.assign(running(), in_block=in_block)
            self._hold.begin(None, self._lease, is_shared=False)
        except BaseException:
            await self._release()
            raise
        return self

    @shielded
    async def leave(self) -> None:
        """Wait until all participants are done.

        Exiting ``async with`` without an exception calls this.

        Raises:
            WaitTimedOut: The other participants did not finish within the barrier's ``timeout``.
            ClaimLost: This participant's lease had ended, so the others may not have waited for it.
        """
        try:
            await self._waiter.prepare_to_leave()
            await self._revoke()
            await self._waiter.await_end(monotonic() + self._wait_seconds)
        finally:
            await self._release()

    async def _revoke(self) -> None:
        known = self._lease.lost.peek()
        self._hold.start_leaving()
        try:
            await self._lease.revoke()
        except LeaseNotFound as error:
            # An earlier call or attempt may have revoked the lease
            was_revoked_here = known is LossReason.REVOKED or (not known and error.attempts > 1)
            if not was_revoked_here:
                raise ClaimLost(self._waiter.own_key, LossReason.EXPIRED.value) from error

    @cleanup
    async def _release(self) -> None:
        self._waiter.close()
        self._hold.start_leaving()
        try:
            await self._lease.__aexit__(None, None, None)
        finally:
            await self._hold.end()

    async def __aenter__(self) -> Self:
        return await self._enter(in_block=True)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            await self.leave()
        else:
            await self._release()

    def _is_listed(self) -> bool:
        return self._waiter.is_listed


def new_double_barrier(
    core: AsyncRecipeCore, name: KeyLike, count: int, ttl: Ttl, timeout: Duration | None
) -> AsyncDoubleBarrier:
    """Implement :meth:`AsyncClient.double_barrier`."""
    count, prefix = whole_number("count", count, 1), prefix_of(name, ".barrier")
    return AsyncDoubleBarrier(core, prefix, count, to_ttl(ttl), timeout)
