# Generated from client/aio/claim.py by client/regenerate.py: edit that file.
"""A claim in a queue of keys (recipes/lock_queue.py), the basis of locks and leader election.

The lifecycle of a claim::

    lease --> key --> wait for predecessors --> held --> key deleted, or owned lease revoked
                              |                  |
                              +--------+---------+
                                       v
                                     lost: the lease ended, or the key is deleted or unverifiable

If the wait ends early (timeout, Ctrl-C, task cancellation or loss), the claim leaves the queue
before the error is raised. A claim that owns its lease revokes it, which also undoes the effect of
any lost or delayed request. A claim on the caller's lease deletes its key instead. If either step
fails, it is retried in the background until the client is closed. sweeper.py deletes a key that
reappears afterward. hold.py keeps a closing client from releasing a claim that is still in use.

process/interrupts.py explains how ``shielded``, ``postponable`` and ``undone_by`` handle signals.
"""

import math
from collections.abc import Callable
from functools import partial
from types import TracebackType
from typing import Final, Self

from ...base import environment
from ..arguments import Duration, Ttl, seconds
from ..error_handler.backoff import BackoffSequence
from ..error_handler.retry_modes import waits_out
from ..errors import (
    ClaimLost,
    ClientClosed,
    Compacted,
    EtcdError,
    HistoryLost,
    InvalidArgument,
    WaitTimedOut,
)
from ..keys import KeyLike, to_bytes
from ..lease.renewal import LossReason
from ..operations.compare import Compare, still_held
from ..operations.lease import to_ttl
from ..operations.txn import commit
from ..process.clock import monotonic
from ..recipes.lock_queue import LockQueue, Position, Recheck
from ..results import KeyValue
from ..runtime.waiting import cleanup, postponable, running, shielded, sleep, undone_by
from ..telemetry import losses

# Loaded with this module, so that an existing lock imports nothing when it opens
from ..watch import machine as _watch_machine  # noqa: F401
from ..watch.watch import WatchFilter
from .claim_key import ClaimKey
from .hold import Hold
from .key_deletion import KeyDeletion
from .lease import Lease, LeaseLoss, check_lease, keeper_of
from .loss import LossSignal
from .recipe_core import RecipeCore
from .recipe_core.leases import ClaimCheck, dedicated_lease
from .recipe_core.watches import WatchGroup

DEFAULT_TTL_SECONDS: Final = 60
"""The TTL of clientv3's sessions."""
FIRST_BACKOFF_SECONDS: Final = 0.05
MAX_SHOWN_BYTES: Final = 100
"""The maximum number of bytes of the holder's value in an error message."""
UNPROVEN_LOSSES: Final = (LossReason.UNANSWERED, LossReason.DENIED, LossReason.CLOSED)
"""The reasons that leave it open whether the claim's key still exists."""


class Claim:
    """A place in the queue of a lock or an election. Use it in ``with``."""

    def __init__(
        self,
        core: RecipeCore,
        queue: LockQueue,
        value: KeyLike,
        ttl: Ttl | None,
        lease: Lease | None,
        timeout: Duration | None,
        on_queued: Callable[[], None] | None = None,
    ) -> None:
        if ttl is None and lease is None:
            ttl = DEFAULT_TTL_SECONDS
        check_lease(ttl, lease)
        self._core = core
        self._queue = queue
        self._value = to_bytes(value, "value")
        allowed_seconds = seconds("timeout", timeout, or_zero=True)
        self._wait_seconds = math.inf if allowed_seconds is None else allowed_seconds
        self._has_own_lease = lease is None
        """Whether the lease is granted for this claim and revoked with it."""
        self._lease = lease or dedicated_lease(core, to_ttl(ttl or 0))
        self._hold = Hold(core)
        self._key = ClaimKey(core, queue, self._lease, self._hold, is_shared=lease is not None)
        self._on_queued = on_queued
        """Called when the key exists and the claim starts to wait for its turn."""
        self._begun = False
        """Whether ``open`` has been called."""
        self._holds = False
        """Whether the claim was ever acquired. It may have been lost or released since."""
        self._is_fenced = False
        """Whether the application has read the fence, through which it can learn of a loss."""
        self._lost: ClaimLoss | None = None
        self._deletion: KeyDeletion | None = None
        """Detects deletion of the key, even if the lease stays alive."""
        self._stop_checks: Callable[[], None] = lambda: None
        self._deadline = math.inf
        """The monotonic time at which waiting times out."""
        self._holder: KeyValue | None = None
        """The lock's holder when the queue was last read."""
        self._watches: WatchGroup | None = None
        """The watches on the predecessors' keys, while the claim is waiting."""

    # Acquiring

    def open(self) -> Self:
        """Join the queue and wait until the claim is held. Entering ``with`` calls this.

        After any error, the claim leaves the queue. If that cleanup fails, it is retried in the
        background.

        Returns:
            This object.

        Raises:
            WaitTimedOut: The claim was not acquired within its timeout.
            ClaimLost: The lease or the claim's key was lost during the wait.
            InvalidArgument: This object was already opened, or this client already uses the same
                lease for the same name.
            CallError: A request failed, for example because no member was reachable.
        """
        return self._open(running(), in_block=False)

    @undone_by(lambda claim, _: claim._leave(raises=False))
    def _open(self, runner: object, *, in_block: bool) -> Self:
        if self._begun:
            raise InvalidArgument(
                f"{type(self).__name__} can only be opened once; create a new one"
            )
        self._begun = True
        self._hold.assign(runner, in_block=in_block)
        undo = partial(self._leave, raises=False)
        self._core.wait_in_queue(self._acquire, self._wait_seconds, undo)
        return self

    def _acquire(self) -> None:
        try:
            if self._has_own_lease:
                self._lease.open()
            self._key.reserve()
            self._join()
            self._hold.begin(self._key, self._lease, is_shared=not self._has_own_lease)
        except GeneratorExit:  # the event loop was closed, so nothing can be awaited
            self._leave_later()
            raise
        except BaseException:
            self._leave(raises=False)
            raise
        self._holds = True
        self.lost.follow(self._report_loss)

    def _report_loss(self, reason: LossReason) -> None:
        key = self._core.full_key(self._key.name)
        if not keeper_of(self._lease).renewal.is_revoked_here:
            losses.lock_lost(self._core.observer, key, reason, self.lost.cause)

    def _join(self) -> None:
        """Create the key and wait for this claim's turn."""
        self._lost = ClaimLoss(self._key.name, self._lease.lost, self._on_loss)
        self._raise_if_lost()
        joined = self._key.create(self._value)
        self._key.on_missing = partial(self._lost.end, LossReason.DELETED)
        self._key.on_stop = self._on_stop
        self._deletion = KeyDeletion(self._core, joined.own, self._on_deleted, self._on_unverified)
        self._deletion.start(joined.revision)
        if not joined.holds:
            self._deadline, self._holder = monotonic() + self._seconds_to_wait(), joined.holder
            if self._on_queued is not None:
                self._on_queued()
            self._wait_for_turn(joined.own, joined.position)
        self._start_checks(joined.own)
        self._raise_if_lost()

    def _start_checks(self, own: KeyValue) -> None:
        check = ClaimCheck(self._core, own, self._lease.ttl, self._on_deleted, self._on_unverified)
        self._stop_checks = check.stop
        check.start()

    def _seconds_to_wait(self) -> float:
        return self._wait_seconds

    def _wait_for_turn(self, own: KeyValue, joined_at: Position | None) -> None:
        """Wait for the predecessors to leave, then reread the queue: they may have been waiters."""
        backoff = BackoffSequence(environment.new_random(), FIRST_BACKOFF_SECONDS)
        while True:
            known, joined_at = joined_at, None
            try:
                position = known or self._look(own)
                self._raise_if_lost()
                assert position is not None
                if len(position.ahead) < self._queue.limit:
                    return
                self._wait_for_room(own, position, is_first=known is not None)
            except Compacted, HistoryLost:
                pass  # the watch cannot resume after a compaction or a restore, so reread
            except EtcdError as error:
                if not waits_out(error, f"claim on {self._queue.name}"):
                    raise
                self._raise_if_lost()
                sleep(min(backoff.next_seconds(), self._seconds_left()))
            else:
                backoff.reset()

    def _look(self, own: KeyValue) -> Position | None:
        """Read this claim's position. If its key is gone, report the loss and return None."""
        position = Position.of(self._core.run_operation(commit, self._queue.look(own)), own)
        if position is None:
            self._on_deleted()
        return position

    def _wait_for_room(self, own: KeyValue, position: Position, *, is_first: bool) -> None:
        """Wait until enough of the nearest predecessors have left, or this claim is lost."""
        self._seconds_left()  # raises if no time is left, as with a timeout of 0
        queue, watches = self._queue, WatchGroup(self._core)
        ahead, spans = queue.to_watch(position, is_first=is_first)
        try:
            opened = [watches.add(*span, filters=[WatchFilter.NOPUT]) for span in spans]
            self._watches = watches  # from here on, losing the claim ends the wait
            self._raise_if_lost()
            # The watches start now, so they miss any deletion since the position was read.
            if not is_first or any(watch.revision != position.revision for watch in opened):
                recheck = queue.recheck(own, spans, with_holder=not is_first)
                response = self._core.run_operation(commit, recheck)
                found = Recheck.of(response, own, with_holder=not is_first)
                self._holder = found.holder or self._holder
                ahead &= found.remaining
            while len(ahead) >= queue.limit:
                batch = watches.next_batch(self._seconds_left())
                self._raise_if_lost()
                if batch is None:
                    self._seconds_left()  # raises an error that names the holder
                if batch is None or batch.is_progress:  # a restore may have changed the queue
                    return
                ahead -= {event.key for event in batch.events}
        finally:
            self._watches = None
            watches.close()

    def _seconds_left(self) -> float:
        """Return the remaining wait time, or raise a WaitTimedOut that names the holder."""
        if (left := self._deadline - monotonic()) > 0:
            return left
        raise acquire_timeout_error(self._queue, self._wait_seconds, self._holder)

    # While held

    @property
    def key(self) -> bytes:
        """The claim's key: ``<name>/<lease id in hex>``."""
        return self._acquired_key().key

    @property
    def fence(self) -> int:
        """The fencing token: the key's create revision, which increases with each new holder.

        External systems can use it to reject delayed writes from earlier holders. In etcd
        transactions, use ``condition`` instead.
        """
        self._is_fenced = True
        return fence_of(self)

    @property
    def condition(self) -> Compare:
        """A comparison that is true while the claim is held: ``txn().when(claim.condition)``."""
        return still_held(self._core.full_key(b""), self.key, self.fence)

    @property
    def lost(self) -> ClaimLoss:
        """The signal that reports whether the claim was lost, and why."""
        self._acquired_key()
        assert self._lost is not None
        return self._lost

    def _acquired_key(self) -> KeyValue:
        """Return the claim's key, or raise InvalidArgument if the claim was never acquired."""
        if self._key.current is None or not self._holds:
            raise InvalidArgument(f"{self!r} is not open; open it first, e.g. in a `with` block")
        return self._key.current

    def _raise_if_lost(self) -> None:
        """Raise ClaimLost if the claim is lost, or ClientClosed if closing the client caused it."""
        lost = self._lost
        assert lost is not None
        if (reason := lost.peek()) is None:
            return
        if reason is LossReason.CLOSED and isinstance(lost.cause, ClientClosed):
            raise lost.cause.with_traceback(None)
        lost.check()

    def _on_deleted(self, cause: BaseException | None = None) -> None:
        """Record that the key was deleted, or that the client was closed."""
        assert self._lost is not None
        closed = isinstance(cause, ClientClosed)
        self._lost.end(LossReason.CLOSED if closed else LossReason.DELETED, cause)

    def _on_unverified(self, cause: Exception | None) -> None:
        """Record that no read has found the key for one TTL, or that it cannot be read."""
        assert self._lost is not None
        self._lost.end(LossReason.after(cause), cause)

    def _on_stop(self, closing: ClientClosed | None) -> None:
        """Tell the holder that the client or the lease is being closed."""
        assert self._lost is not None
        self._lost.end(LossReason.CLOSED, closing)
        self._lost.alert()

    def _on_loss(self) -> None:
        """End the wait. If the key is gone, free its name for another claim on the same lease."""
        self._stop_checks()
        reason = None if self._lost is None else self._lost.peek()
        may_exist = reason in UNPROVEN_LOSSES and not self._lease.lost.peek()
        if reason not in (None, LossReason.RESIGNED) and not may_exist:
            self._key.free()
        if (watches := self._watches) is not None:
            watches.close()

    # Releasing

    def __enter__(self) -> Self:
        return self._open(running(), in_block=True)

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._leave(raises=kind is None and not self._has_own_lease)

    @cleanup
    def _leave(self, *, raises: bool, verifies: bool = False) -> None:
        """Leave the queue, and propagate a failure only if ``raises`` is true.

        After a failure, the key remains until a background retry deletes it or its lease ends.
        """
        try:
            timeout = None if raises else self._core.backlog.timeout_seconds
            self._release(timeout, verifies=verifies)
        except EtcdError:
            if raises:
                raise
        finally:
            if not self._key.is_gone:
                self._leave_later()

    @shielded
    def _release(self, timeout: Duration | None, *, verifies: bool = False) -> None:
        """Leave the queue, whether or not the claim is held.

        With ``verifies``, also find out whether the key still existed.
        """
        if self._key.is_gone:
            return
        self._hold.start_leaving()
        self._stop()
        try:
            try:
                self._remove(timeout, verifies=verifies)
            except ClientClosed:
                if not self._hold.is_kept:
                    raise
            finally:
                self._hold.end()
        except EtcdError:
            raise
        except BaseException:  # canceled or interrupted, so the caller will not try again
            self._leave_later()
            raise

    def _remove(self, timeout: Duration | None, *, verifies: bool) -> None:
        if self._has_own_lease:
            if verifies:
                self._key.verify(timeout)
            keeper_of(self._lease).end(timeout)
        else:
            self._key.delete(timeout)
        self._key.mark_gone()

    @postponable
    def _leave_later(self) -> None:
        """Stop renewing and watching now, and release the key or lease in the background."""
        self._stop()
        self._hold.drop()
        if self._has_own_lease:
            self._key.free()
            keeper_of(self._lease).end_later()
        else:
            self._key.delete_later()

    def _stop(self) -> None:
        """Stop watching the key, and report the claim as lost."""
        if self._core.is_forked:
            return  # the thread that holds a mutex may not exist in this process
        if self._deletion is not None:
            self._deletion.stop()
        if self._lost is not None:
            self._lost.end(LossReason.RESIGNED)

    # Diagnostics

    def __bool__(self) -> bool:
        """Return True even before it is opened, so that ``with claim or nullcontext():`` works."""
        return True

    def __repr__(self) -> str:
        own = self._key.current
        what = (own.key if own else self._queue.prefix).decode(errors="replace")
        state = "released" if self._key.is_gone else "held" if self._holds else "not held"
        return f"<{self._kind} {what} {state}>"

    @property
    def _kind(self) -> str:
        return type(self).__name__


def lease_of(claim: Claim) -> Lease:
    """Return a claim's lease, which the application must not get if the claim owns it."""
    return claim._lease


def is_fenced(claim: Claim) -> bool:
    """Return whether the application has read the claim's ``fence`` or ``condition``."""
    return claim._is_fenced


def fence_of(claim: Claim) -> int:
    """Return a claim's fencing token, without recording that the application has read it."""
    return claim._acquired_key().create_revision


def hold_of(claim: Claim) -> Hold:
    """Return the application's use of a claim."""
    return claim._hold


class ClaimLoss(LossSignal):
    """The loss signal of a lock or leadership. It works like a threading.Event with a reason."""

    def __init__(self, key: bytes, lease_loss: LeaseLoss, on_end: Callable[[], None]) -> None:
        super().__init__()
        self._key = key
        self._lease_loss = lease_loss
        self._on_end = on_end
        self._own_reason: LossReason | None = None
        self.cause: BaseException | None = None
        """The exception that caused the loss, if any."""
        lease_loss.follow(self.end)

    def peek(self) -> LossReason | None:
        """Return the reason for the loss, or None if the claim is still held.

        :meta private:
        """
        if self._own_reason is None and (reason := self._lease_loss.peek()):
            self.end(reason)
        return self._own_reason

    def check(self) -> None:
        """Raise an exception if the claim is lost.

        Raises:
            ClaimLost: The claim was lost or released.
        """
        if reason := self.reason:
            raise ClaimLost(self._key, reason.value) from self.cause

    def end(self, reason: LossReason, cause: BaseException | None = None) -> None:
        """Record the loss. The first reason wins, and the lease's more precise reason is preferred.

        :meta private:
        """
        if self._own_reason is None:
            self._own_reason = self._lease_loss.peek() or reason
            self.cause = cause or self._lease_loss.cause
            self._lease_loss.unfollow(self.end)
        self._on_end()
        self.notify()


def acquire_timeout_error(
    queue: LockQueue, waited_seconds: float, holder: KeyValue | None
) -> WaitTimedOut:
    """Build the timeout error for a claim, naming the current holder."""
    text = f"could not acquire {queue.name!r} within {waited_seconds:g} s"
    if holder:
        text += f": held by {holder.key.decode(errors='replace')!r} on lease {holder.lease:x}"
        if holder.value and queue.is_claim(holder):  # another key's value may be a secret
            text += f" with value {holder.value[:MAX_SHOWN_BYTES]!r}"
    error = WaitTimedOut(text)
    error.holder = holder
    return error


__generated__ = True  # for process/reentrancy.py
