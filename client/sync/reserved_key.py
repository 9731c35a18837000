# Generated from client/aio/reserved_key.py by client/regenerate.py: edit that file.
"""A key that the client reserves for one claim at a time, and deletes reliably."""

from collections.abc import Callable
from contextlib import suppress
from functools import cached_property

from ..arguments import Duration
from ..error_handler.classification import AttemptError
from ..errors import ClientClosed, NoSpace
from ..operations import kv
from ..operations.txn import Txn, commit_until_known
from ..recipes.lock_queue import find, found_on, leave
from ..results import KeyValue, TxnResult
from .lease import Lease, keeper_of
from .recipe_core import RecipeCore
from .release import unless_rejected


class ReservedKey:
    """A key on a lease, with guaranteed cleanup.

    On a lease that stays alive, a leaked key would hold a lock forever. A failed deletion is
    therefore retried in the background.

    A lock's key is named after its lease, so the server cannot distinguish two claims on the same
    lease. The client therefore reserves the name from before the key is created until it is gone.
    Every deletion is conditional on the create revision, so a delayed one spares the next claim.
    """

    def __init__(self, core: RecipeCore, lease: Lease, name_of: Callable[[int], bytes]) -> None:
        """``name_of`` returns the key for a lease ID."""
        self.current: KeyValue | None = None
        """The key as last read, or None if it is not known to exist."""
        self.is_gone = False
        """Whether the claim is known to have left the queue."""
        self.was_intact: bool | None = None
        """Whether the key still existed when it was to be deleted, or None if that is unknown."""
        self.lease = lease
        self.on_missing: Callable[[], None] = lambda: None
        """Called when a snapshot restore has removed :attr:`current`."""
        self._core = core
        self._name_of = name_of
        self._may_exist = False
        """Whether there may be a key to delete."""
        self._is_deleting = False
        """Whether a background deletion is in progress."""
        self._reservation: list[bytes] = []
        """The reserved name, if any. Whichever thread pops it frees the name."""

    # These are known once the lease is open, and never change

    @cached_property
    def _lease_id(self) -> int:
        return self.lease.id

    @cached_property
    def name(self) -> bytes:
        return self._name_of(self._lease_id)

    @cached_property
    def _full_name(self) -> bytes:
        return self._core.full_key(self.name)

    # Reserving

    def try_reserve(self) -> bool:
        """Reserve the name, after finishing a pending deletion. Return False if it is in use."""
        while (earlier := self._reserve_or_find()) is not self:
            if earlier._is_deleting and not earlier.is_gone:
                earlier.delete(None)
                earlier.mark_gone()
            elif self._core.shared.claims.get(self._full_name) is earlier and not earlier.is_gone:
                return False
            else:
                earlier.free()
        return True

    def _reserve_or_find(self) -> ReservedKey:
        """Reserve the name if it is free, and return the object that has it."""
        name = self._full_name
        owner: ReservedKey = self._core.shared.claims.setdefault(name, self)
        if owner is self:
            self._reservation.append(name)
            self._may_exist = True
        return owner

    def free(self) -> None:
        """Free the name for another claim on the same lease."""
        with suppress(IndexError):  # not reserved, or another thread is freeing it
            self._core.shared.claims.pop(self._reservation.pop(), None)
            self._on_freed()

    def _on_freed(self) -> None: ...

    def mark_gone(self) -> None:
        """Record that the claim left the queue, by key deletion or lease revocation."""
        self.is_gone = True
        self.free()

    # Deleting

    def delete(self, timeout: Duration | None) -> None:
        """Delete the key. On failure, raise and retry in the background."""
        if not self._may_exist:
            return
        try:
            self._delete(timeout)
        except BaseException:
            self.delete_later()
            raise

    def delete_later(self) -> None:
        """Delete the key in the background, unless that is in progress or unnecessary."""
        if not self._is_deleting and self._reservation:
            self._start_deleting()

    def delete_leftover(self, found: KeyValue) -> bool:
        """Delete a key that nothing owns, in the background. Return False if the name is in use."""
        self.current, self._is_deleting = found, True
        if self._reserve_or_find() is not self:
            return False
        self._start_deleting()
        return True

    def _start_deleting(self) -> None:
        self._is_deleting = True
        try:
            self._core.backlog.add(self._delete_in_background)
        except ClientClosed, RuntimeError:  # the event loop is closed, or no thread can start
            self.free()
            self._is_deleting = False

    def _delete_in_background(self) -> None:
        with unless_rejected():
            if not self.is_gone:
                self._delete(None)
                self.is_gone = True
        self.free()
        self._is_deleting = False

    def end_on_close(self, seconds: float) -> None:
        """Delete the key as the client closes, unless closing revokes the key's lease."""
        keeper = keeper_of(self.lease)
        is_revoked_too = keeper in self._core.shared.leases and not keeper.is_kept
        if is_revoked_too or self.is_gone or not self._may_exist:
            return
        self._delete(seconds)
        self.is_gone = self.current is not None  # otherwise an in-flight request may create it

    def _delete(self, timeout: Duration | None) -> None:
        try:
            if known := self.current or self._find(timeout):
                self._delete_known(self._core, known, timeout)
        except NoSpace:
            # Before etcd 3.5.7, a full store rejects all transactions but accepts a plain delete.
            # That is safe while the name is reserved for this claim.
            if self._has_name:
                self._core.run_operation(kv.delete, self.name, timeout=timeout, retry="safe")

    def _delete_known(self, core: RecipeCore, known: KeyValue, timeout: Duration | None) -> None:
        txn = leave(self.name, known.create_revision)
        unanswered: list[AttemptError] = []
        response = core.run_operation(commit_until_known, txn, timeout, unanswered)
        # An earlier attempt without a response may have deleted the key
        if self.was_intact is None and (response.succeeded or not unanswered):
            self.was_intact = response.succeeded

    def _find(self, timeout: Duration | None) -> KeyValue | None:
        """Read the key after a request to create it got no response."""
        found = found_on(self._commit(find(self.name), timeout), self._lease_id)
        return found if self._has_name else None

    @property
    def _has_name(self) -> bool:
        """Whether no later claim has the name. If one does, an existing key belongs to it."""
        return not self.is_gone and self._core.shared.claims.get(self._full_name, self) is self

    def _commit(self, txn: Txn, timeout: Duration | None = None) -> TxnResult:
        return self._core.run_operation(commit_until_known, txn, timeout)


__generated__ = True  # for process/reentrancy.py
