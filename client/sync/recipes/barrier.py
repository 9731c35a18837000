# Generated from client/aio/recipes/barrier.py by client/regenerate.py: edit that file.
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
from ...runtime.waiting import cleanup, run_to_completion, running, shielded, undone_by
from ..hold import Hold
from ..lease import Lease
from ..recipe_core import RecipeCore, kv_of
from ..sweeper import Sweeper
from .barrier_waiter import OpeningWaiter, RoundWaiter


class BarrierHolds(dict[bytes, Hold]):
    """A client's barriers on leases, by full key. Closing must wait for their holders."""


class Barrier:
    """A distributed barrier that blocks waiters while any client holds it.

    Create it with :meth:`Client.barrier`. The barrier is a single key, compatible with
    clientv3's ``recipes.Barrier``.
    """

    def __init__(self, core: RecipeCore, name: KeyLike) -> None:
        self._core = core
        self._kv = kv_of(core)
        self.name = to_bytes(name, "name")
        self._full_name = core.full_key(self.name)
        self._holds = core.shared.singleton(BarrierHolds, BarrierHolds)

    def hold(self, *, lease: LeaseLike | None = None) -> bool:
        """Close the barrier. If this call is interrupted after closing it, it reopens the barrier.

        An interrupted call can still leave the barrier closed if etcd does not respond within 0.5
        seconds, or if the call is canceled a second time.

        Args:
            lease: A lease or lease ID. The barrier also opens when this lease ends. With None, it
                stays closed until :meth:`release` is called.

        Returns:
            True if this call closed the barrier, False if it was already closed.
        """
        return bool(self._hold(lease))

    @undone_by(lambda barrier, revision: barrier._undo_hold(revision))
    def _hold(self, lease: LeaseLike | None) -> int:
        """Return the revision at which this call closed the barrier, or 0 if it was closed."""
        closing = Txn().when(version(self.name) == 0).then(put(self.name, lease=lease))
        sweeper, revision = Sweeper.of(self._core), 0

        def close() -> None:
            nonlocal revision
            with sweeper.sparing(self._full_name):
                result = self._kv.commit(closing, retry="exactly_once")
                if result.succeeded:
                    revision = result.revision
                    if isinstance(lease, Lease):
                        sweeper.note_hold(lease, self._full_name, revision)

        self._core.begin()
        try:
            run_to_completion(close, also_on_signal=True)
            if revision and isinstance(lease, Lease):
                self._end_hold()  # another client may have released the barrier
                hold = self._holds[self._full_name] = Hold(self._core)
                hold.assign(running(), in_block=False)
                hold.begin(None, lease, is_shared=True)
        except BaseException:
            self._undo_hold(revision)
            raise
        return revision

    @cleanup
    def _undo_hold(self, revision: int) -> None:
        """Open the barrier if it was closed at this revision. Retry in the background."""
        if not revision:
            return
        core = self._core
        self._end_hold()

        def undo(seconds: float | None = None) -> None:
            core.run_operation(commit_until_known, leave(self.name, revision), seconds)
            Sweeper.of(core).note_release(self._full_name, revision)

        try:
            undo(core.backlog.timeout_seconds)
        except BaseException as error:
            with suppress(ClientClosed, RuntimeError):  # the loop is closed, or no thread can start
                core.backlog.add(undo)
            if not isinstance(error, EtcdError):
                raise

    def release(self) -> None:
        """Open the barrier and unblock all waiters."""
        sweeper = Sweeper.of(self._core)
        revision = sweeper.hold_revision(self._full_name)

        def open_barrier() -> None:
            self._kv.delete(self.name, retry="exactly_once")
            sweeper.note_release(self._full_name, revision)

        # Taken first, because another thread or task may hold the barrier again at once
        hold = self._holds.pop(self._full_name, None)
        try:
            run_to_completion(open_barrier)
        finally:
            if hold is not None:
                hold.end()

    def _end_hold(self) -> None:
        if (hold := self._holds.pop(self._full_name, None)) is not None:
            hold.end()

    @shielded
    def wait(self, *, timeout: Duration | None = None) -> None:
        """Wait until the barrier is open. A barrier that no client has closed is open.

        Args:
            timeout: Seconds to wait. None waits indefinitely.

        Raises:
            WaitTimedOut: The barrier is still closed after ``timeout``.
        """
        seconds = wait_seconds("timeout", timeout)
        waiter = OpeningWaiter(self._core, self.name)

        def timed_out() -> WaitTimedOut:
            name = text_of(self.name)
            return WaitTimedOut(f"barrier {name!r} is still closed after {in_seconds(timeout)} s")

        try:
            waiter.wait(seconds, timed_out)
        finally:
            waiter.close()


class DoubleBarrier:
    """A barrier that a fixed number of clients enter together and leave together.

    Create it with :meth:`Client.double_barrier`. Entering ``with`` waits until all
    participants have arrived, and exiting waits until all are done. A participant that crashes
    counts as done.

    Each participant writes a key attached to its lease. The first one to see enough keys records
    the participants of the round, and only those may enter. Later arrivals wait for the next round,
    which starts when all current participants have left.
    """

    def __init__(
        self, core: RecipeCore, prefix: bytes, count: int, ttl: int, timeout: Duration | None
    ) -> None:
        self._wait_seconds = wait_seconds("timeout", timeout)
        self._lease = kv_of(core).lease(ttl)
        self._hold = Hold(core)
        self._waiter = RoundWaiter(core, BarrierKeys(prefix, count), ttl)

    def enter(self) -> Self:
        """Wait until all participants have arrived. Entering ``with`` calls this.

        Returns:
            This barrier.

        Raises:
            WaitTimedOut: Too few participants arrived in time. This client's arrival is withdrawn.
            ClaimLost: This client's lease was lost.
            InvalidArgument: This object has already been entered.
        """
        return self._enter(in_block=False)

    @undone_by(lambda barrier, _: barrier._release())
    def _enter(self, *, in_block: bool) -> Self:
        if self._waiter.own_key:
            raise InvalidArgument("a double barrier can only be entered once; create a new one")
        deadline = monotonic() + self._wait_seconds
        self._lease.open()
        try:
            self._waiter.arrive(self._lease.id, deadline)
            while not self._is_listed():
                self._waiter.await_listing()
            self._waiter.enter()
            self._hold.assign(running(), in_block=in_block)
            self._hold.begin(None, self._lease, is_shared=False)
        except BaseException:
            self._release()
            raise
        return self

    @shielded
    def leave(self) -> None:
        """Wait until all participants are done.

        Exiting ``with`` without an exception calls this.

        Raises:
            WaitTimedOut: The other participants did not finish within the barrier's ``timeout``.
            ClaimLost: This participant's lease had ended, so the others may not have waited for it.
        """
        try:
            self._waiter.prepare_to_leave()
            self._revoke()
            self._waiter.await_end(monotonic() + self._wait_seconds)
        finally:
            self._release()

    def _revoke(self) -> None:
        known = self._lease.lost.peek()
        self._hold.start_leaving()
        try:
            self._lease.revoke()
        except LeaseNotFound as error:
            # An earlier call or attempt may have revoked the lease
            was_revoked_here = known is LossReason.REVOKED or (not known and error.attempts > 1)
            if not was_revoked_here:
                raise ClaimLost(self._waiter.own_key, LossReason.EXPIRED.value) from error

    @cleanup
    def _release(self) -> None:
        self._waiter.close()
        self._hold.start_leaving()
        try:
            self._lease.__exit__(None, None, None)
        finally:
            self._hold.end()

    def __enter__(self) -> Self:
        return self._enter(in_block=True)

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            self.leave()
        else:
            self._release()

    def _is_listed(self) -> bool:
        return self._waiter.is_listed


def new_double_barrier(
    core: RecipeCore, name: KeyLike, count: int, ttl: Ttl, timeout: Duration | None
) -> DoubleBarrier:
    """Implement :meth:`Client.double_barrier`."""
    count, prefix = whole_number("count", count, 1), prefix_of(name, ".barrier")
    return DoubleBarrier(core, prefix, count, to_ttl(ttl), timeout)


__generated__ = True  # for process/reentrancy.py
