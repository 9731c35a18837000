"""Leases with automatic keep-alive, and the Lease API.

::

    grant --> renewed on a shared keep-alive stream --> revoke, or let it expire
                       |
                       v
                   lost: the server reports it gone, or no renewal is acknowledged in time

A state machine without I/O schedules the renewals (lease/keep_alive.py), and a pump connects it
to the network (streams/pump.py). All leases of a client share one machine and one pump.

Applications get the :class:`AsyncLease`. Its state is in the :class:`AsyncLeaseKeeper`, which also
has the methods that only the client and its recipes need.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import TracebackType
from typing import Self
from weakref import WeakValueDictionary

from ...base.ordered_set import OrderedSet
from ...protos.rpcs import LEASE_LEASE_KEEP_ALIVE
from ..arguments import Duration, Ttl
from ..channel.history import Change
from ..core.service_base import ServiceBase
from ..errors import ClientClosed, EtcdError, InvalidArgument, LeaseLost, LeaseNotFound
from ..keys import LeaseLike
from ..lease.opening import Opening, keep_alive, renewed_ttl
from ..lease.release import RELEASE_SECONDS
from ..lease.renewal import LossReason, Renewal
from ..operations import lease as flows
from ..operations.lease import LeaseGrant, LeaseRevocation, LeaseTimeToLive
from ..process.clock import clock_that_counts_sleep
from ..runtime.async_waiting import Event, cleanup, postponable, shielded, undone_by
from ..telemetry import losses
from ..telemetry.observer import Observer

# Loaded with this module, so that an existing lease or lock imports nothing when it opens
from .drivers import pump as _pump  # noqa: F401
from .drivers.core import AsyncCore
from .loss import AsyncLossSignal
from .release import Hold, wait_for_holders


class AsyncLease:
    """A lease that is kept alive in the background.

    Create it with :meth:`AsyncClient.lease` and use it in ``async with``. Entering the block grants
    the lease. Leaving the block revokes the lease, which deletes its keys. To attach a key, pass
    the lease to ``put`` as ``lease=``. If a lock or job on the lease is still in use, leaving the
    block waits for its holder as :meth:`AsyncClient.close` does.

    Code that depends on the lease should check :attr:`lost`. That signal is set when the server
    reports that the lease is gone. If renewals get no response, it is set before the lease can
    expire on the server.
    """

    def __init__(
        self,
        core: AsyncCore,
        opening: Opening,
        *,
        revoke_on_exit: bool = True,
    ) -> None:
        self._core = core
        self._keeper = AsyncLeaseKeeper(core, opening, revoke_on_exit=revoke_on_exit)

    @undone_by(lambda lease, _: lease.__aexit__(None, None, None))
    async def open(self) -> Self:
        """Grant the lease and start renewing it. Entering ``async with`` calls this method.

        If it fails, it can be called again.

        Returns:
            This lease.

        Raises:
            InvalidArgument: The lease has already been opened.
            LeaseExists: The requested ID is already in use.
            LeaseNotFound: The lease passed to ``leases.keep_alive`` does not exist.
        """
        await self._keeper.open()
        return self

    # State

    @property
    def id(self) -> int:
        """The lease ID."""
        return self._keeper.granted().id

    @property
    def ttl(self) -> int:
        """The time to live that the server granted, in seconds."""
        return self._keeper.granted().ttl

    @property
    def lost(self) -> AsyncLeaseLoss:
        """The signal that is set when the lease is lost, with the reason."""
        self._keeper.granted()
        return self._keeper.lost

    async def time_to_live(
        self, *, keys: bool = False, timeout: Duration | None = None
    ) -> LeaseTimeToLive:
        """Query the server for the lease's remaining time to live.

        Args:
            keys: Also list the keys attached to the lease.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The remaining and the granted time to live and, if requested, the attached keys.

        Raises:
            LeaseNotFound: The lease has expired or was revoked.
        """
        return await self._core.run_operation(
            flows.time_to_live, self.id, keys=keys, timeout=timeout
        )

    # Revoking and closing

    async def revoke(self, *, timeout: Duration | None = None) -> LeaseRevocation:
        """Revoke the lease now, which deletes its keys.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The revision at which the keys were deleted.

        Raises:
            LeaseNotFound: The lease has already expired or been revoked.
        """
        return await self._keeper.revoke(timeout)

    async def close(self) -> None:
        """Stop renewing the lease without revoking it.

        The lease then expires, unless another client renews it.
        """
        self._keeper.close()

    async def __aenter__(self) -> Self:
        return await self.open()

    @cleanup
    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if not self._keeper.needs_revoking:
            await self.close()
            return
        try:
            if self._keeper.holds:
                await self._keeper.stop_holders()
            with suppress(EtcdError):
                if not self._keeper.is_kept:
                    await self.revoke(timeout=self._core.backlog.timeout_seconds)
        finally:
            if self._keeper in self._core.shared.leases:
                self._keeper.end_later()  # if the client is closed, the lease expires instead

    def __repr__(self) -> str:
        granted = self._keeper.grant
        state = f"{granted.id:x} ttl {granted.ttl}" if granted else "not granted"
        return f"<{type(self).__name__} {state}>"


def keeper_of(lease: AsyncLease) -> AsyncLeaseKeeper:
    """Return the internal object behind a lease."""
    return lease._keeper


class AsyncLeaseKeeper:
    """The state of a lease, from its grant until it ends. Applications never get this object."""

    renewal: Renewal
    """The schedule of the renewals. It is unset until the lease is open, and so is ``lost``."""
    lost: AsyncLeaseLoss

    def __init__(self, core: AsyncCore, opening: Opening, *, revoke_on_exit: bool) -> None:
        self._core = core
        self._caller, self._run = core.caller, core.run
        self.context, self.metadata = core.caller.hook_context(), core.caller.options.metadata
        """The context variables and the metadata for background reads of the lease's keys."""
        self.grant: LeaseGrant | None = None
        """None until the lease is open."""
        self._opening = opening
        self._revoke_on_exit = revoke_on_exit
        """False for a lease that was granted elsewhere and outlives this object."""
        self._started = False
        """Whether the lease is open or being opened."""
        self._history_callbacks: list[Callable[[Change], None]] = []
        self._followers: WeakValueDictionary[int, AsyncLossSignal] = WeakValueDictionary()
        """The signals to wake along with ``lost``. Its references can be listed without a lock."""
        self.holds: OrderedSet[Hold] = OrderedSet()
        """The uses of the claims that the application has put on this lease."""
        self.is_kept = False
        """Whether the revocation is left to the holder of a claim, who is still at work."""

    async def open(self) -> None:
        """Implement :meth:`AsyncLease.open`, which shields this from signals."""
        if self._started:
            raise InvalidArgument("a lease can only be opened once; create a new one")
        self._started = True
        try:
            self._start_renewing(*await self._run(self._opening()))
            if isinstance(closed := self.renewal.cause, ClientClosed):
                if self._revoke_on_exit:  # otherwise the lease would outlive the closed client
                    with suppress(EtcdError):  # the lease has no keys and will expire
                        await self.revoke(RELEASE_SECONDS)
                raise closed.with_traceback(None)
        except BaseException:
            self._started = False
            raise

    def _start_renewing(self, grant: LeaseGrant, renewal: Renewal) -> None:
        machine, pump = self._core.for_leases()
        self.grant, self.renewal = grant, renewal
        if self._revoke_on_exit:
            self._core.shared.leases.add(self)
        self.lost = AsyncLeaseLoss(renewal, self.check_deadline)
        self.lost.follow(partial(_report_loss, self._caller.observer, renewal, grant.ttl))
        self._caller.observer.lease_kept(renewal)
        pump.subscribe(renewal, self._on_end)
        pump.update(partial(machine.add, renewal))

    def granted(self) -> LeaseGrant:
        """Return the grant, or raise InvalidArgument if the lease is not open yet."""
        if self.grant is None:
            raise InvalidArgument("open the lease first: with client.lease(...) as lease")
        return self.grant

    @property
    def id(self) -> int:
        """The lease ID."""
        return self.granted().id

    # While the lease is renewed

    def check_deadline(self) -> None:
        """Mark the lease as lost if its deadline has passed."""
        machine, pump = self._core.for_leases()
        pump.update(machine.on_timer)

    def add_follower(self, signal: AsyncLossSignal) -> None:
        """Wake another signal when the lease ends, without keeping that signal alive."""
        self._followers[id(signal)] = signal
        if self.lost.peek():
            signal.notify()

    def follow_history(self, callback: Callable[[Change], None]) -> None:
        """Subscribe to the cluster's history until the lease ends."""
        self._history_callbacks.append(callback)
        self._caller.channel.history.subscribe(callback)
        if self.renewal.loss is not None:
            self._unfollow_history()

    def _unfollow_history(self) -> None:
        callbacks, self._history_callbacks = self._history_callbacks, []
        for callback in callbacks:
            self._caller.channel.history.unsubscribe(callback)

    def _on_end(self) -> None:
        """Notify the observer and any waiters that renewal has stopped."""
        _, pump = self._core.for_leases()
        pump.unsubscribe(self.renewal)
        self._unfollow_history()
        self._caller.observer.lease_ended(self.renewal)
        if self.renewal.loss is LossReason.EXPIRED:
            self._forget()
        self.lost.notify()
        for reference in self._followers.valuerefs():
            if (follower := reference()) is not None:
                follower.notify()

    # Ending the lease

    @property
    def needs_revoking(self) -> bool:
        """Whether this client granted the lease, and has not seen it revoked or expired."""
        return self in self._core.shared.leases and self.renewal.loss is not LossReason.EXPIRED

    @postponable
    async def stop_holders(self) -> None:
        """Tell the holders of the lease's claims to stop, and wait for them as closing does."""
        if self._core.is_forked:
            return
        for hold in list(self.holds):
            if not hold.is_in_use:
                await hold.end()
        if self.is_kept:  # the client has waited for them already
            return
        holds, now = list(self.holds), self._caller.now
        try:
            for hold in holds:
                hold.stop(None)
            await wait_for_holders(holds, now() + RELEASE_SECONDS, now)
        finally:
            for hold in holds:
                hold.keep()

    @shielded
    async def revoke(self, timeout: Duration | None) -> LeaseRevocation:
        """Implement :meth:`AsyncLease.revoke`."""
        lease_id = self.granted().id
        self._stop(LossReason.REVOKED)
        try:
            with self._core.revoking(lease_id):
                revocation = await self._run(flows.revoke(self._caller, lease_id, timeout=timeout))
        except LeaseNotFound:
            self._forget()
            raise
        except BaseException as error:
            if not isinstance(error, Exception):  # canceled, so the caller will not try again
                self.end_later()
            raise
        self._forget()
        return revocation

    def close(self) -> None:
        """Implement :meth:`AsyncLease.close`."""
        self.granted()
        self._stop(LossReason.CLOSED)
        self._forget()

    async def end(self, timeout: Duration | None) -> None:
        """Revoke the lease if necessary, retrying until the outcome is known."""
        if self.grant is None:
            return
        if not self.needs_revoking:
            self.close()
            return
        self._stop(LossReason.REVOKED)
        lease_id = self.grant.id
        with suppress(LeaseNotFound), self._core.revoking(lease_id):  # already revoked or expired
            await self._run(flows.revoke_until_known(self._caller, lease_id, timeout))
        self._forget()

    @postponable
    def end_later(self) -> None:
        """Stop renewing now, and revoke the lease in the background if necessary."""
        if self not in self._core.shared.leases:
            return
        self._stop(LossReason.CLOSED)
        if self.is_kept:
            return
        with suppress(ClientClosed, RuntimeError):  # the loop is closed, or no thread can start
            self._core.backlog.add(self._revoke_if_held)

    async def _revoke_if_held(self) -> None:
        if self in self._core.shared.leases:
            await self.revoke(None)

    async def end_on_close(self, seconds: float) -> None:
        """Revoke the lease because the client is closing."""
        await self.revoke(seconds)

    def _stop(self, reason: LossReason) -> None:
        """Stop renewing the lease, which must be open."""
        if self._core.is_forked:
            return  # the thread that holds a lock may not exist in this process
        machine, pump = self._core.for_leases()
        pump.update(partial(machine.remove, self.renewal, reason))
        pump.unsubscribe(self.renewal)
        self._unfollow_history()

    def _forget(self) -> None:
        """Exclude the lease from revocation on client close: it is gone, or must stay alive."""
        self._core.shared.leases.discard(self)


class AsyncLeaseLoss(AsyncLossSignal):
    """The signal that a lease is lost. It works like an asyncio.Event and also has a reason."""

    def __init__(
        self,
        renewal: Renewal,
        refresh: Callable[[], None],
        clock: Callable[[], float] = clock_that_counts_sleep,
    ) -> None:
        super().__init__()
        self._renewal = renewal
        self._refresh = refresh
        """Marks the lease as lost if its deadline has passed."""
        self._clock = clock

    def peek(self) -> LossReason | None:
        """Return the reason for the loss, or None while the lease is alive.

        :meta private:
        """
        renewal = self._renewal
        if renewal.loss is None and self._clock() >= renewal.deadline:
            self._refresh()  # the deadline timer may fire late
        return renewal.loss

    @property
    def cause(self) -> Exception | None:
        """The error that caused the loss, if any."""
        return self._renewal.cause

    def check(self) -> None:
        """Raise an error if the lease is lost.

        Raises:
            LeaseLost: The lease is gone, or must be assumed to be gone.
        """
        if reason := self.reason:
            raise LeaseLost(self._renewal.lease_id, reason.value) from self._renewal.cause


def _report_loss(observer: Observer, renewal: Renewal, ttl: int, reason: LossReason) -> None:
    if not renewal.is_revoked_here:
        losses.lease_lost(observer, renewal.lease_id, ttl, reason, renewal.cause)


def check_lease(ttl: Ttl | None, lease: object | None) -> None:
    """Raise InvalidArgument unless a recipe was given exactly one of ``ttl`` and ``lease``."""
    if (ttl is None) == (lease is None):
        raise InvalidArgument("give either ttl (to create a lease) or lease (to use your own)")
    if ttl is not None:
        flows.to_ttl(ttl)
    if lease is not None and not isinstance(lease, AsyncLease):
        raise InvalidArgument(
            "lease must be a kept-alive lease from client.lease(ttl);"
            f" got {type(lease).__name__}: {lease!r}"
        )


class AsyncLeases(ServiceBase[AsyncCore]):
    """Low-level lease operations, available as ``client.leases``.

    For a lease that is granted, renewed and revoked automatically, use :meth:`AsyncClient.lease`.
    """

    async def grant(
        self,
        ttl: Ttl,
        *,
        id: int = 0,  # noqa: A002 (etcd's own term)
        timeout: Duration | None = None,
    ) -> LeaseGrant:
        """Grant a lease without keeping it alive.

        Args:
            ttl: Time to live in seconds. The server may grant more.
            id: Lease ID to request. 0 lets the server choose.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The lease ID and the granted time to live.

        Raises:
            LeaseExists: The requested ID is already in use.
            OutcomeUnknown: The lease may or may not have been granted.
        """
        return await self._core.execute(flows.grant, ttl, id=id, timeout=timeout)

    async def revoke(self, lease: LeaseLike, *, timeout: Duration | None = None) -> LeaseRevocation:
        """Revoke a lease, which deletes its keys.

        If this client keeps the lease alive, ``lease.lost`` is set before the call returns. The
        reason is ``expired``, as if another client had revoked the lease.

        Args:
            lease: The lease or its ID.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The revision at which the keys were deleted.

        Raises:
            LeaseNotFound: The lease has expired, was revoked or never existed.
        """
        lease_id = flows.to_id(lease)
        with self._core.revoking(lease_id):
            return await self._core.execute(flows.revoke, lease_id, timeout=timeout)

    async def time_to_live(
        self, lease: LeaseLike, *, keys: bool = False, timeout: Duration | None = None
    ) -> LeaseTimeToLive:
        """Query the server for a lease's remaining time to live.

        Args:
            lease: The lease or its ID.
            keys: Also list the keys attached to the lease.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The remaining and the granted time to live and, if requested, the attached keys.

        Raises:
            LeaseNotFound: The lease has expired, was revoked or never existed.
        """
        return await self._core.execute(flows.time_to_live, lease, keys=keys, timeout=timeout)

    async def list(self, *, timeout: Duration | None = None) -> tuple[int, ...]:
        """List all leases.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The lease IDs, in no particular order.
        """
        return await self._core.execute(flows.list_, timeout=timeout)

    def keep_alive(self, lease: LeaseLike, *, timeout: Duration | None = None) -> AsyncLease:
        """Keep an existing lease alive, such as one that another process granted.

        Use the result in ``async with``. Entering the block raises LeaseNotFound if the lease does
        not exist. Leaving the block stops the renewals but does not revoke the lease.

        Args:
            lease: The lease or its ID.
            timeout: Timeout in seconds for reading the lease's time to live on entry. None uses the
                client's ``timeout``.

        Returns:
            An :class:`AsyncLease` that is not open yet.
        """
        core = self._core
        return AsyncLease(
            core, keep_alive(core.caller, lease, timeout=timeout), revoke_on_exit=False
        )

    @shielded
    async def keep_alive_once(self, lease: LeaseLike, *, timeout: Duration | None = None) -> int:
        """Renew a lease once, on the keep-alive streams that all of the client's leases share.

        Args:
            lease: The lease or its ID.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The lease's new time to live in seconds.

        Raises:
            LeaseNotFound: The lease has expired, was revoked or never existed.
            Unauthenticated: The user name or password is wrong.
            PermissionDenied: The user may not write a key that is attached to the lease.
        """
        renewal = Renewal(flows.to_id(lease), None, once=True)
        allowed_seconds = self._caller.resolve_timeout(timeout)
        self._core.begin()
        machine, pump = self._core.for_leases()
        responded = Event()
        pump.subscribe(renewal, responded.set)
        try:
            pump.update(partial(machine.add, renewal))
            in_time = renewal.loss is not None or await responded.wait(allowed_seconds)
        finally:
            pump.unsubscribe(renewal)
            pump.update(partial(machine.remove, renewal, LossReason.CLOSED))
        if not in_time:  # checked after the removal, when the renewal can no longer be sent
            raise self._core.unanswered_error(
                machine, LEASE_LEASE_KEEP_ALIVE, allowed_seconds, renewal.attempts
            )
        return renewed_ttl(renewal)
