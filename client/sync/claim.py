# Generated from client/aio/claim.py by client/regenerate.py: edit that file instead.
"""A claim in a queue of keys (lock_queue.py): what locks and leaderships are made of.

This is its life::

    lease --> key --> wait for those ahead --> held --> key deleted, or its own lease revoked
                              |                 |
                              +--------+--------+
                                       v
                                     lost: the lease has ended, or the key was deleted

Whatever ends the wait (time, Ctrl-C, a cancelled task, a loss), the claim leaves the queue before
the error is raised. A lease that was granted for the claim is revoked, which also undoes what an
unanswered or late request may do. On a lease that lives on, the key is deleted. If either fails, it
is retried in the background until the client is closed.

What ``shielded``, ``postponable`` and ``undone_by`` do when a signal comes is in
sync/drivers/interrupts.py.
"""

from __future__ import annotations

import math
import sys
import warnings
from collections.abc import Callable
from random import Random
from types import TracebackType
from typing import Final, Self

from ..arguments import seconds
from ..error_handler.backoff import BackoffSequence
from ..error_handler.retry_modes import is_temporary
from ..errors import (
    ClaimLost,
    ClientClosed,
    Compacted,
    EtcdError,
    InvalidArgument,
    WaitTimedOut,
)
from ..keys import KeyLike, to_bytes
from ..operations.compare import Compare, create_revision
from ..operations.txn import commit
from ..recipes.lock_queue import LockQueue, Position
from ..results import KeyValue
from ..runtime.clock import monotonic
from ..runtime.waiting import postponable, shielded, sleep, undone_by
from ..streams.keep_alive import LossReason
from ..streams.lease import open_until_known
from ..streams.watch import WatchFilter, watch_after
from .claim_key import ClaimKey
from .drivers.streams import SyncCore
from .key_deletion import KeyDeletion
from .lease import Lease, LeaseLoss, check_lease
from .loss import LossSignal
from .watch import Watch

FIRST_BACKOFF_SECONDS: Final = 0.05
MAX_SHOWN_BYTES: Final = 100
"""How much of the holder's value an error's text has."""


class Claim:
    """What only one client can hold at a time; use it in ``with``."""

    # Here, because __del__ reads them also after __init__ has refused its arguments
    _begun = False
    """Whether it was opened, or is being opened."""
    _was_tested = False
    """Whether its truth value was asked for."""

    def __init__(
        self,
        core: SyncCore,
        queue: LockQueue,
        value: KeyLike,
        ttl: int | None,
        lease: Lease | None,
        timeout: float | None,
    ) -> None:
        check_lease(ttl, lease)
        self._core = core
        self._queue = queue
        self._value = to_bytes(value, "value")
        allowed_seconds = seconds("timeout", timeout, or_zero=True)
        self._wait_seconds = math.inf if allowed_seconds is None else allowed_seconds
        self._has_own_lease = lease is None
        """Whether the lease is granted for this claim, and revoked with it."""
        self._lease = lease or Lease(core, open_until_known(core.call, ttl or 0))
        self._key = ClaimKey(core, queue, self._lease)
        self._holds = False
        """Whether its turn has come; it may be lost or released since."""
        self._lost: ClaimLoss | None = None
        self._deletion: KeyDeletion | None = None
        """Notices when the key is deleted, also while the lease lives on."""
        self._deadline = math.inf
        """Until when it waits for its turn."""
        self._holder: KeyValue | None = None
        """Who held the lock when the queue was last read."""
        self._watch: Watch | None = None
        """The watch of those ahead, while it waits for them."""

    # Joining the queue, and waiting in it

    @undone_by(lambda claim, _: claim.__exit__(None, None, None))
    def open(self) -> Self:
        """Join the queue, and wait until it is held; entering ``with`` does this.

        Raises WaitTimedOut when it was not held in time, ClaimLost when the lease or the claim's
        key was lost while it waited, InvalidArgument when this client already uses the same lease
        for the same name. After any error the claim leaves the queue; if that fails, and ``lease``
        lives on, it is tried again in the background.
        """
        if self._begun:
            raise InvalidArgument(f"a {type(self).__name__} can be opened once; make another one")
        self._begun = True
        try:
            if self._has_own_lease:
                self._lease.open()
            self._key.reserve()
            self._join()
        except GeneratorExit:  # its event loop was closed: nothing can be awaited any more
            self._leave_later()
            raise
        except BaseException:
            self._leave(raises=False)
            raise
        self._holds = True
        self.lost.add_callback(self._core.call.observer.lock_lost)
        return self

    def _join(self) -> None:
        """Create the key, and wait until it is this claim's turn."""
        self._lost = ClaimLoss(self._key.name, self._lease.lost, self._on_loss)
        self._raise_if_lost()
        joined = self._key.create(self._value)
        self._deletion = KeyDeletion(self._core, joined.own, self._on_deleted)
        self._deletion.start(joined.revision)
        if not joined.holds:
            self._deadline, self._holder = monotonic() + self._seconds_to_wait(), joined.holder
            self._wait_for_turn(joined.own)
        self._raise_if_lost()

    def _seconds_to_wait(self) -> float:
        return self._wait_seconds

    def _wait_for_turn(self, own: KeyValue) -> None:
        """Wait for those just ahead to go, and look again: they may have been waiting, too."""
        call, pauses = self._core.call, BackoffSequence(Random(), FIRST_BACKOFF_SECONDS)
        while True:
            try:
                answer = self._core.run(commit(call, self._queue.look(own)))
                position = Position.of(answer, own)
                self._holder = position.holder
                if position.own is None:
                    self._on_deleted()
                self._raise_if_lost()
                if len(position.ahead) < self._queue.limit:
                    return
                self._wait_for_room(position)
            except Compacted:
                pass  # the history was compacted while the watch was interrupted: read again
            except EtcdError as error:
                if not is_temporary(error):
                    raise
                self._raise_if_lost()
                sleep(min(pauses.next_seconds(), self._seconds_left()))
            else:
                pauses.reset()

    def _wait_for_room(self, position: Position) -> None:
        """Wait until enough of those ahead are gone, or the own claim is lost.

        For a single one its key is watched, so that its end wakes one client only.
        """
        self._seconds_left()  # raises if there are none, as with a timeout of 0
        queue, ahead = self._queue, {kv.key for kv in position.ahead}
        keys = queue.rivals if len(ahead) > 1 else tuple(ahead)
        deletions = [WatchFilter.NOPUT]
        options = watch_after(self._core.call, position.revision, *keys, filters=deletions)
        watch = Watch(self._core, options)
        try:
            watch.open()
            self._watch = watch  # from here on a loss ends the wait
            self._raise_if_lost()
            while len(ahead) >= queue.limit:
                batch = watch.next_batch(self._seconds_left())
                self._raise_if_lost()
                if batch is None:
                    return
                ahead -= {event.key for event in batch.events}
        except WaitTimedOut:
            self._seconds_left()  # raises the error that says who holds it
        finally:
            self._watch = None
            watch._end()

    def _seconds_left(self) -> float:
        """Return the time left to wait. Raises WaitTimedOut, which says who holds the lock."""
        if (left := self._deadline - monotonic()) > 0:
            return left
        raise not_held(self._queue, self._wait_seconds, self._holder)

    # While it is held

    @property
    def key(self) -> bytes:
        """The claim's key: ``<name>/<lease id in hex>``."""
        return self._held().key

    @property
    def fence(self) -> int:
        """The key's create revision, which is larger for each holder than for all before it.

        Other systems can reject late writes of earlier holders by it. In etcd's own transactions
        use ``condition``.
        """
        return self._held().create_revision

    @property
    def condition(self) -> Compare:
        """True in a transaction as long as the claim is held: ``txn().when(lock.condition)``."""
        return create_revision(self.key) == self.fence

    @property
    def lost(self) -> ClaimLoss:
        """Whether it is lost, and why."""
        self._held()
        assert self._lost is not None
        return self._lost

    def _held(self) -> KeyValue:
        """Return the claim's key. Raises InvalidArgument if it was not held yet."""
        if self._key.current is None or not self._holds:
            raise InvalidArgument(f"open it first, e.g. by `with`: {self!r}")
        return self._key.current

    def _raise_if_lost(self) -> None:
        """Raise ClaimLost if it is lost, or ClientClosed if that is the reason."""
        lost = self._lost
        assert lost is not None
        if lost.reason is LossReason.CLOSED and isinstance(lost.cause, ClientClosed):
            raise lost.cause.with_traceback(None)
        lost.check()

    def _on_deleted(self, cause: BaseException | None = None) -> None:
        """Record that its key is gone, or cannot be watched any more because of an error."""
        assert self._lost is not None
        closed = isinstance(cause, ClientClosed)
        self._lost.end(LossReason.CLOSED if closed else LossReason.DELETED, cause)

    def _on_loss(self) -> None:
        """End the wait. If the key is gone, let another claim on the same lease have its name."""
        if self._lost is not None and self._lost.reason is not LossReason.RESIGNED:
            self._key.free()
        if (watch := self._watch) is not None:
            watch._end()

    # Leaving the queue

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._leave(raises=kind is None and not self._has_own_lease)

    def _leave(self, *, raises: bool) -> None:
        """Leave the queue on leaving the block; ``raises``: say if that has failed.

        Then the key stays until the background has deleted it, or its lease ends.
        """
        try:
            self._release(None if raises else self._core.backlog.patience_seconds)
        except EtcdError:
            if raises:
                raise
        finally:
            if not self._key.is_gone:
                self._leave_later()

    @shielded
    def _release(self, timeout: float | None) -> None:
        """Leave the queue, held or not."""
        if self._key.is_gone:
            return
        self._stop()
        if self._has_own_lease:
            self._lease._end(timeout)
        else:
            self._key.delete(timeout)
        self._key.mark_gone()

    @postponable
    def _leave_later(self) -> None:
        """Stop renewing and watching at once; release in the background what is still held."""
        self._stop()
        if self._has_own_lease:
            self._key.free()
            self._lease._end_later()
        else:
            self._key.delete_later()

    def _stop(self) -> None:
        """Stop watching the key, and report the claim as lost."""
        if self._core.is_forked:
            return  # the thread that holds a lock may not exist in this process
        if self._deletion is not None:
            self._deletion.stop()
        if self._lost is not None:
            self._lost.end(LossReason.RESIGNED)

    # For people

    def __bool__(self) -> bool:
        """Return True, for ``with lock or nullcontext():``; warn later if it is never opened."""
        self._was_tested = True
        return True

    def __del__(self) -> None:
        if self._was_tested and not self._begun and not sys.is_finalizing():
            text = f"{self!r} was taken for held, but never opened, e.g. by `with`"
            warnings.warn(text, RuntimeWarning, stacklevel=2)

    def __repr__(self) -> str:
        own = self._key.current
        what = (own.key if own else self._queue.prefix).decode(errors="replace")
        state = "given up" if self._key.is_gone else "held" if self._holds else "not held"
        return f"<{self._kind} {what} {state}>"

    @property
    def _kind(self) -> str:
        return type(self).__name__


class ClaimLoss(LossSignal):
    """Whether a lock or leadership is lost: like a threading.Event, with a reason."""

    def __init__(self, key: bytes, lease_loss: LeaseLoss, on_end: Callable[[], None]) -> None:
        super().__init__()
        self._key = key
        self._lease_loss = lease_loss
        self._on_end = on_end
        self._own_reason: LossReason | None = None
        self.cause: BaseException | None = None
        """The error that it was lost for, if there is one."""
        lease_loss.add_callback(self.end)

    @property
    def reason(self) -> LossReason | None:
        """Why it is lost; None: it is not."""
        if self._own_reason is None and (reason := self._lease_loss.reason):
            self.end(reason)
        return self._own_reason

    def check(self) -> None:
        """Raise ClaimLost if it is lost."""
        if reason := self.reason:
            raise ClaimLost(self._key, reason.value) from self.cause

    def end(self, reason: LossReason, cause: BaseException | None = None) -> None:
        """Record that it has ended. The first reason counts; one of the lease is more precise."""
        if self._own_reason is None:
            self._own_reason = self._lease_loss.reason or reason
            self.cause = cause or self._lease_loss.cause
            self._lease_loss.remove_callback(self.end)
        self._on_end()
        self.notify()


def not_held(queue: LockQueue, waited_seconds: float, holder: KeyValue | None) -> WaitTimedOut:
    """Return the error of a wait that has ended, which says who holds the lock."""
    text = f"{queue.name!r} was not held within {waited_seconds:g} s, and given up"
    if holder:
        text += f": {holder.key.decode(errors='replace')!r} has it, on lease {holder.lease:x}"
        if holder.value:
            text += f", with {holder.value[:MAX_SHOWN_BYTES]!r}"
    error = WaitTimedOut(text)
    error.holder = holder
    return error
