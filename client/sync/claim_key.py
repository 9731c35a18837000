# Generated from client/aio/claim_key.py by client/regenerate.py: edit that file.
"""The creation of a claim's key, changes of its value, and its part in a shutdown."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from ..arguments import Duration
from ..error_handler.classification import AttemptError
from ..errors import ClientClosed, InvalidArgument, NotSent, Refused
from ..operations.kv import range_
from ..operations.txn import commit_until_known
from ..recipes.lock_queue import Joined, LockQueue, change, changed, leave
from ..results import KeyValue, TxnResult
from ..runtime.waiting import run_to_completion
from .hold import Hold
from .lease import Lease
from .recipe_core import RecipeCore
from .reserved_key import ReservedKey
from .sweeper import Sweeper


class ClaimKey(ReservedKey):
    """A claim's key in the queue of a lock or an election.

    Revoking a dedicated lease removes the key for good. On a shared lease, a delayed request or a
    snapshot restore can bring a deleted key back, so such keys are reported to the sweeper.
    """

    def __init__(
        self,
        core: RecipeCore,
        queue: LockQueue,
        lease: Lease,
        hold: Hold,
        *,
        is_shared: bool,
    ) -> None:
        """``is_shared`` is true if the lease outlives the claim."""
        super().__init__(core, lease, queue.key_of)
        self._queue = queue
        self._sweeper = Sweeper.of(core) if is_shared else None
        self._unconfirmed: bytes | None = None
        """The value in a request to create the key that may still be applied."""
        self._use = hold
        self.on_stop: Callable[[ClientClosed | None], None] = lambda _: None
        """Called when the holder must stop."""

    def reserve(self) -> None:
        """Reserve the key name. Raise InvalidArgument if an earlier claim still uses it."""
        if not self.try_reserve():
            problem = f"this lease already has a claim on {self._queue.name!r}"
            raise InvalidArgument(f"{problem}; pass a different lease, or ttl")

    def create(self, value: bytes) -> Joined:
        """Join the queue by creating the key. Raises LeaseNotFound if the lease is gone.

        If the key already exists, for example from an earlier process that used this lease, the
        claim takes over its position.
        """
        try:
            while True:
                joined = self._join(value)
                own = joined.own
                if (own.value, own.lease) == (value, self._lease_id) or self.set_value(value):
                    return replace(joined, own=self.current or own)
                self.current = None  # the existing key was deleted in the meantime
        except NotSent, Refused:
            self._may_exist = self.current is not None
            raise

    def _join(self, value: bytes) -> Joined:
        """Create the key, or read the existing one."""
        request = partial(self._send_join, value)
        while True:
            # On a shared lease, the deletion after a cancellation must not overtake this request.
            response = run_to_completion(request) if self._sweeper else request()
            joined = Joined.of(response)
            if response.succeeded:
                return joined
            if not self._is_revived(joined.own):
                self._record(joined.own.value, joined.own.create_revision)
                return joined
            # Its old position would put this claim ahead of the lock's present holder.
            self._commit(leave(self.name, joined.own.create_revision))
            self.current = None

    def _send_join(self, value: bytes) -> TxnResult:
        unanswered: list[AttemptError] = []
        before, self._unconfirmed = self._unconfirmed, value
        txn = self._queue.join(self._lease_id, value)
        try:
            response = self._core.run_operation(commit_until_known, txn, None, unanswered)
        except NotSent, Refused:
            self._unconfirmed = before
            raise
        if not unanswered:
            self._unconfirmed = before
        self.current = Joined.of(response).own
        if response.succeeded:
            self._record(value, self.current.create_revision)
        return response

    def set_value(self, value: bytes, timeout: Duration | None = None) -> bool:
        """Update the value exactly once. Return False if the key no longer exists."""
        known, lease_id = self.current, self._lease_id
        while known is not None:
            self._record(value, known.create_revision)  # first, because the response may be lost
            response = self._commit(change(known, lease_id, value), timeout)
            known = changed(response, known)
            if known and (response.succeeded or (known.value, known.lease) == (value, lease_id)):
                self.current = known
                return True
        return False

    # Releasing

    def verify(self, timeout: Duration | None) -> None:
        """Set :attr:`was_intact` before a revocation, which does not say what it has deleted."""
        assert self.current is not None
        found = self._core.run_internal(range_, self.name, keys_only=True, timeout=timeout)
        self.was_intact = [kv.create_revision for kv in found] == [self.current.create_revision]

    def end_on_close(self, seconds: float) -> None:
        """Delete the key as the client closes, unless its holder is still at work."""
        if not self._use.is_kept:
            super().end_on_close(seconds)

    # The methods of HeldClaim

    def tell_to_stop(self, closing: ClientClosed | None) -> None:
        self.on_stop(closing)

    def record_shutdown(self, seconds: float) -> None:
        """Do nothing, because only jobs count attempts."""

    def release_through(self, core: RecipeCore, seconds: float) -> None:
        """Delete the key with another core, after the client has closed."""
        if self.current is not None and not self.is_gone:
            self._delete_known(core, self.current, seconds)
            self.mark_gone()

    # Cooperation with the sweeper

    def _record(self, value: bytes, create_revision: int) -> None:
        if self._sweeper is not None:
            self._sweeper.log_of(self.lease).add(self._full_name, value, create_revision)

    def _is_revived(self, found: KeyValue) -> bool:
        """Return whether a key is an earlier claim of this client."""
        if self._sweeper is None:
            return False
        return replace(found, key=self._full_name) in self._sweeper.log_of(self.lease)

    def _on_freed(self) -> None:
        if self._sweeper is not None and self._unconfirmed is not None:
            self._sweeper.expect_late_write(self.lease, self._full_name, self._unconfirmed)


__generated__ = True  # for process/reentrancy.py
