# Generated from client/aio/lease.py by client/regenerate.py: edit that file instead.
"""A lease that is kept alive, and the calls about leases.

::

    grant --> renewed on the client's keep-alive stream --> revoke, or let it expire
                       |
                       v
                   lost: the server says so, or no renewal is answered before its deadline

A machine without I/O decides when to renew it (streams/keep_alive.py), and a pump connects that to
the network (streams/pump.py). One pair of them serves all leases of a client.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import TracebackType
from typing import Self

from ...protos.rpcs import LEASE_LEASE_KEEP_ALIVE
from ..core.service_base import ServiceBase
from ..errors import ClientClosed, EtcdError, InvalidArgument, LeaseLost, LeaseNotFound
from ..keys import LeaseLike
from ..methods import blocking, streaming
from ..operations import lease as flows
from ..operations.lease import LeaseGrant, LeaseRevocation, LeaseTimeToLive
from ..runtime.clock import clock_that_counts_sleep
from ..runtime.waiting import Event, postponable, shielded, undone_by
from ..streams.keep_alive import LossReason, Renewal
from ..streams.lease import Opening, keep_alive, renewed_ttl
from ..streams.release import RELEASE_SECONDS
from .drivers.streams import SyncCore
from .loss import LossSignal
from .release import retry_while


class Lease:
    """A lease, made with :meth:`Client.lease`; use it in ``with``.

    Entering has the server grant it; from then on it is renewed in the background. Leaving revokes
    it, which deletes its keys. Pass it as ``lease=`` to put. Code that depends on the lease checks
    :attr:`lost`: it is set when the server says that the lease is gone, or, when no renewal is
    answered, before the server lets it expire.
    """

    def __init__(
        self,
        core: SyncCore,
        opening: Opening,
        *,
        revoke_on_exit: bool = True,
    ) -> None:
        self._core = core
        self._call, self._run = core.call, core.run
        self._opening = opening
        self._revoke_on_exit = revoke_on_exit
        """False: it was granted elsewhere, and outlives this object."""
        self._begun = False
        """Whether it was opened, or is being opened."""
        self._granted: LeaseGrant | None = None
        """None: it is not open yet, and the next two are not set."""
        self._renewal: Renewal
        self._lost: LeaseLoss

    @undone_by(lambda lease, _: lease.__exit__(None, None, None))
    def open(self) -> Self:
        """Have the lease granted, and renew it from then on; entering ``with`` does this.

        May be called again when it failed.
        """
        if self._begun:
            raise InvalidArgument("a lease can be opened once; make another one")
        self._begun = True
        try:
            self._start_renewing(*self._run(self._opening()))
            if isinstance(closed := self._renewal.cause, ClientClosed):
                if self._revoke_on_exit:  # or it would outlive the client, which was closed
                    with suppress(EtcdError):  # then it expires; it has no keys
                        self.revoke(timeout=RELEASE_SECONDS)
                raise closed.with_traceback(None)
        except BaseException:
            self._begun = False
            raise
        return self

    def _start_renewing(self, granted: LeaseGrant, renewal: Renewal) -> None:
        machine, pump = self._core.for_leases()
        self._granted, self._renewal = granted, renewal
        if self._revoke_on_exit:
            self._core.leases.add(self)
        self._lost = LeaseLoss(renewal, self._refresh)
        self._lost.add_callback(self._call.observer.lease_lost)
        self._call.observer.lease_kept(renewal)
        pump.subscribe(renewal, self._on_end)
        pump.update(lambda now: machine.add(renewal, now))

    def _refresh(self) -> None:
        """Record its loss if its deadline has passed."""
        machine, pump = self._core.for_leases()
        pump.update(machine.woken)

    def _on_end(self) -> None:
        """Report that it is not renewed any more."""
        _, pump = self._core.for_leases()
        pump.unsubscribe(self._renewal)
        self._call.observer.lease_ended(self._renewal)
        if self._renewal.loss is LossReason.EXPIRED:
            self._forget()
        self._lost.notify()

    # While it is kept alive

    @property
    def id(self) -> int:
        """The lease's id."""
        return self._opened().id

    @property
    def ttl(self) -> int:
        """Seconds that it lives without being renewed, as granted by the server."""
        return self._opened().ttl

    @property
    def lost(self) -> LeaseLoss:
        """Whether it is lost, and why."""
        self._opened()
        return self._lost

    def time_to_live(self, *, keys: bool = False, timeout: float | None = None) -> LeaseTimeToLive:
        """Ask the server how long the lease will live; ``keys``: and which keys it has."""
        flow = flows.time_to_live(self._call, self.id, keys=keys, timeout=timeout)
        return self._run(flow)

    def _opened(self) -> LeaseGrant:
        if self._granted is None:
            raise InvalidArgument("open the lease first: with client.lease(...) as lease")
        return self._granted

    # Its end

    @shielded
    def revoke(self, *, timeout: float | None = None) -> LeaseRevocation:
        """End the lease now, and delete its keys. Raises LeaseNotFound."""
        self._stop(LossReason.REVOKED)
        try:
            revocation = self._run(flows.revoke(self._call, self.id, timeout=timeout))
        except LeaseNotFound:
            self._forget()
            raise
        self._forget()
        return revocation

    def close(self) -> None:
        """Stop renewing the lease, without revoking it: it expires, unless others renew it."""
        self._stop(LossReason.CLOSED)
        self._forget()

    def _end(self, timeout: float | None) -> None:
        """End it with the lock that it was granted for: revoke it, until it is known to be gone."""
        if self._granted is None:
            return
        if not self._needs_revoking:
            self.close()
            return
        self._stop(LossReason.REVOKED)
        with suppress(LeaseNotFound):  # it was revoked, or has expired
            self._run(flows.revoke_until_known(self._call, self.id, timeout))
        self._forget()

    @postponable
    def _end_later(self) -> None:
        """Stop renewing it now, and revoke it in the background if it has to be."""
        if self not in self._core.leases:
            return
        self._stop(LossReason.CLOSED)
        with suppress(ClientClosed, RuntimeError):  # its loop is closed, or no thread can start
            self._core.backlog.add(self._revoke_at_last)

    def _revoke_at_last(self) -> None:
        retry_while(lambda: self in self._core.leases, self.revoke)

    def _end_on_close(self, seconds: float) -> None:
        """Revoke it, because the client closes."""
        self.revoke(timeout=seconds)

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if not self._needs_revoking:
            self.close()
            return
        try:
            with suppress(EtcdError):
                self.revoke(timeout=self._core.backlog.patience_seconds)
        finally:
            if self in self._core.leases:
                self._end_later()  # unless the client is closed: then it expires

    @property
    def _needs_revoking(self) -> bool:
        """Whether leaving the block has to revoke it."""
        return self in self._core.leases and self._renewal.loss is not LossReason.EXPIRED

    def _stop(self, reason: LossReason) -> None:
        """Stop renewing it."""
        self._opened()
        if self._core.is_forked:
            return  # the thread that holds a lock may not exist in this process
        machine, pump = self._core.for_leases()
        pump.update(lambda now: machine.remove(self._renewal, reason, now))
        pump.unsubscribe(self._renewal)

    def _forget(self) -> None:
        """Do not revoke it when the client is closed: it is gone, or has to live on."""
        self._core.leases.discard(self)

    def __repr__(self) -> str:
        granted = self._granted
        what = f"{granted.id:x} ttl {granted.ttl}" if granted else "not granted"
        return f"<{type(self).__name__} {what}>"


class LeaseLoss(LossSignal):
    """Whether a lease is lost: like a threading.Event, with a reason."""

    def __init__(
        self,
        renewal: Renewal,
        refresh: Callable[[], None],
        clock: Callable[[], float] = clock_that_counts_sleep,
    ) -> None:
        """``refresh``: records the loss if the deadline has passed."""
        super().__init__()
        self._renewal = renewal
        self._refresh = refresh
        self._clock = clock

    @property
    def reason(self) -> LossReason | None:
        """Why it is lost; None: it is not."""
        renewal = self._renewal
        if renewal.loss is None and self._clock() >= renewal.deadline:
            self._refresh()  # the timer for the deadline may be late
        return renewal.loss

    @property
    def cause(self) -> Exception | None:
        """The error that it was lost for, if there is one."""
        return self._renewal.cause

    def check(self) -> None:
        """Raise LeaseLost if it is lost."""
        if reason := self.reason:
            raise LeaseLost(self._renewal.lease_id, reason.value) from self._renewal.cause


def check_lease(ttl: int | None, lease: object | None) -> None:
    """Check that a recipe got one of the two. Raises InvalidArgument."""
    if (ttl is None) == (lease is None):
        raise InvalidArgument("give either ttl, for a lease of its own, or lease")
    if ttl is not None:
        flows.to_ttl(ttl)
    if lease is not None and not isinstance(lease, Lease):
        raise InvalidArgument(
            "lease: one that is kept alive is needed, as client.lease(ttl) makes it, not"
            f" {type(lease).__name__}: {lease!r}"
        )


class Leases(ServiceBase[SyncCore]):
    """The calls about leases: ``client.leases``."""

    grant = blocking(flows.grant)
    revoke = blocking(flows.revoke)
    time_to_live = blocking(flows.time_to_live)
    list = blocking(flows.list_)
    keep_alive = streaming(keep_alive, partial(Lease, revoke_on_exit=False))

    @shielded
    def keep_alive_once(self, lease: LeaseLike, *, timeout: float | None = None) -> int:
        """Renew a lease once; return how many seconds it lives from now on.

        The request goes through the stream that all leases of the client share. Raises
        LeaseNotFound, and Unauthenticated when name or password are wrong.
        """
        renewal = Renewal(flows.to_id(lease), None, once=True)
        allowed_seconds = self._call.resolve_timeout(timeout)
        self._core.begin()
        machine, pump = self._core.for_leases()
        answered = Event()
        pump.subscribe(renewal, answered.set)
        try:
            pump.update(lambda now: machine.add(renewal, now))
            in_time = renewal.loss is not None or answered.wait(allowed_seconds)
        finally:
            pump.unsubscribe(renewal)
            pump.update(lambda now: machine.remove(renewal, LossReason.CLOSED, now))
        if not in_time:  # checked after the removal: from there on it is not sent any more
            raise self._core.unanswered_error(
                machine, LEASE_LEASE_KEEP_ALIVE, allowed_seconds, renewal.attempts
            )
        return renewed_ttl(renewal)
