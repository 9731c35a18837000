"""The time during which application code relies on a lock, leadership, job or barrier.

Closing the client must not hand a claim to the next process while its holder is still at work::

    acquired --> the holder works --> the holder has left --> released
                        |
                        +-- the client closes --> stop(), wait() --> timeout: keep(), renewal ends

A holder outlives ``close`` if it is slow, or if its own thread or task makes that call. Its lease
is then left to expire. If the holder leaves before the process ends, it still releases the claim,
on a new connection. The block of a lease that several claims share ends in the same way.
"""

import math
from functools import partial
from typing import Protocol

from ..errors import ClientClosed
from ..lease.release import RELEASE_SECONDS
from ..lease.renewal import LossReason
from ..operations.lease import revoke_until_known
from ..process.clock import monotonic
from ..runtime.async_waiting import Event, may_be_working, running
from .lease import AsyncLease, AsyncLeaseKeeper, keeper_of
from .recipe_core import AsyncRecipeCore
from .recipe_core.leases import release_late


class HeldClaim(Protocol):
    """The claim that a hold protects."""

    def tell_to_stop(self, closing: ClientClosed | None) -> None:
        """Set the ``lost`` signal. ``closing`` is None if only the lease is being closed."""

    async def record_shutdown(self, seconds: float) -> None:
        """Write what must be known even if the holder never leaves."""

    async def release_through(self, core: AsyncRecipeCore, seconds: float) -> None:
        """Release the claim with another core, without revoking its lease."""


class AsyncHold:
    """The application's use of one claim. It stays with the process that began it."""

    _claim: HeldClaim | None
    _keeper: AsyncLeaseKeeper

    def __init__(self, core: AsyncRecipeCore) -> None:
        self._core = core
        self.runners: list[object] = []
        """The threads or tasks that the hold depends on, which therefore must not wait for it."""
        self._is_in_block = self._is_active = False
        self.is_kept = False
        """Whether closing has left the release to the holder."""
        self.outlasts_release = False
        """Whether the holder is a leader's function, which is waited for even if it resigns."""
        self._left_at = math.inf
        self._waiters: list[Event] = []

    def assign(self, runner: object, *, in_block: bool) -> None:
        """Record which thread or task asks for the claim, and whether it is entering a block."""
        self.runners.append(runner)
        self._is_in_block = in_block

    def begin(self, claim: HeldClaim | None, lease: AsyncLease, *, is_shared: bool) -> None:
        """Register the hold, before the application gets the claim.

        Args:
            claim: The claim, or None if it has no signal and ends with its lease.
            lease: The claim's lease.
            is_shared: Whether that lease is the application's.

        Raises:
            ClientClosed: The client is closing. The caller must release the claim.
        """
        self._claim, self._keeper, self._is_active = claim, keeper_of(lease), True
        self._core.shared.holds.add(self)
        if is_shared:
            self._keeper.holds.add(self)
        self._core.shared.check_not_closing()  # last, because close() may have listed the holds

    # The side that closes

    @property
    def is_in_use(self) -> bool:
        """Whether the holder may still be at work, from the caller's point of view.

        A block counts even if its thread has ended, because an exit stack can move it to another.
        """
        if not self._is_active or self._is_in_block:
            return self._is_active
        # An application may give up a claim by ending its lease, as with a session of clientv3
        has_lease = self._keeper.renewal.loss not in (LossReason.EXPIRED, LossReason.REVOKED)
        return has_lease and may_be_working(self.runners[0])

    @property
    def is_caller(self) -> bool:
        """Whether the current thread or task is the holder."""
        return running() in self.runners

    def stop(self, closing: ClientClosed | None) -> None:
        """Tell the holder to stop."""
        if self._claim is not None:
            self._claim.tell_to_stop(closing)

    async def record_shutdown(self, seconds: float) -> None:
        """See :meth:`HeldClaim.record_shutdown`."""
        if self._claim is not None:
            await self._claim.record_shutdown(seconds)

    async def wait(self, seconds: float = math.inf) -> None:
        """Wait until the holder has left, unless that depends on the caller."""
        left = Event()
        self._waiters.append(left)  # first, because the holder may leave at any moment
        if self.is_in_use and not self.is_caller:
            await left.wait(seconds)

    def keep(self) -> None:
        """Leave the release of the claim and its lease to the holder, if it is still at work."""
        if self.is_in_use:
            self.is_kept = self._keeper.is_kept = True

    # The side that holds

    def start_leaving(self) -> None:
        """Start the time that the holder may spend on its release, on whichever connection."""
        if not self.outlasts_release:
            self._left_at = min(self._left_at, monotonic())

    async def end(self, seconds: float = RELEASE_SECONDS) -> None:
        """Record that the holder has left, and make up for a release that closing left to it."""
        try:
            if self._is_active and self.is_kept and not self._core.is_forked:
                seconds = min(seconds, self._left_at + RELEASE_SECONDS - monotonic())
                if call := self._core.shared.close_call:
                    seconds = min(seconds, call.seconds)
                if seconds > 0:
                    await release_late(self._core, partial(self._release, seconds))
        finally:
            self.drop()

    async def _release(self, seconds: float, core: AsyncRecipeCore) -> None:
        deadline, keeper = monotonic() + seconds, self._keeper
        if self._claim is not None:
            await self._claim.release_through(core, seconds)
        keeper.holds.discard(self)
        is_unused = keeper.needs_revoking and not any(hold.is_kept for hold in list(keeper.holds))
        if is_unused and (left := deadline - monotonic()) > 0:
            await core.run_operation(revoke_until_known, keeper.id, left)
            keeper.close()

    def drop(self) -> None:
        """Record that the holder has left, without sending anything."""
        if not self._is_active or self.outlasts_release or self._core.is_forked:
            return
        self._is_active = False
        self._core.shared.holds.discard(self)
        self._keeper.holds.discard(self)
        for waiter in self._waiters:
            waiter.set()
