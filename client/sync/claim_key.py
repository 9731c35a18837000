# Generated from client/aio/claim_key.py by client/regenerate.py: edit that file instead.
"""The lifecycle of a claim's key, from its reservation in the client to its deletion."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import Final

from ..errors import ClientClosed, InvalidArgument, NoSpace, NotSent, Refused
from ..operations import kv
from ..operations.txn import Txn, commit_until_known
from ..recipes.lock_queue import Joined, LockQueue, change, changed, leave
from ..results import KeyValue, TxnResult
from ..runtime.clock import monotonic
from ..runtime.waiting import sleep
from .drivers.core import SyncCore
from .lease import Lease
from .release import retry_while

POLL_SECONDS: Final = 0.05


class ClaimKey:
    """A claim's key, with guaranteed cleanup.

    On a lease that stays alive, a leaked key would acquire the lock once its predecessors leave. A
    failed deletion is therefore retried in the background.

    The key is named after its lease, so the server cannot distinguish two claims on the same lease.
    The client therefore reserves each key name for one claim at a time.
    """

    def __init__(self, core: SyncCore, queue: LockQueue, lease: Lease) -> None:
        self.current: KeyValue | None = None
        """The key as last read, or None if it is not known to exist."""
        self.is_gone = False
        """Whether the claim is known to have left the queue."""
        self._core = core
        self._queue = queue
        self._lease = lease
        self._may_exist = False
        """Whether there may be a key to delete."""
        self._is_deleting = False
        """Whether a background deletion is in progress."""
        self._reservation: list[bytes] = []
        """The reserved name, if any. Whichever thread pops it frees the name."""

    @property
    def name(self) -> bytes:
        return self._queue.key_of(self._lease.id)

    def reserve(self) -> None:
        """Reserve the key name, after finishing any pending deletion by an earlier claim.

        Raises InvalidArgument if the earlier claim is still in use.
        """
        name, claims = self._core.caller.full_key(self.name), self._core.claims
        earlier = claims.get(name)
        if isinstance(earlier, ClaimKey) and earlier._is_deleting:
            earlier._finish_deletion()
        if claims.setdefault(name, self) is not self:
            problem = f"this lease already has a claim on {self._queue.name!r}"
            raise InvalidArgument(f"{problem}; pass a different lease, or ttl")
        self._reservation.append(name)
        self._may_exist = True

    def free(self) -> None:
        """Free the key name for another claim on the same lease."""
        with suppress(IndexError):  # not reserved, or another thread is freeing it
            self._core.claims.pop(self._reservation.pop(), None)

    def create(self, value: bytes) -> Joined:
        """Join the queue by creating the key. Raises LeaseNotFound if the lease is gone.

        If the key already exists, for example from an earlier process that used this lease, the
        claim takes over its position.
        """
        try:
            while True:
                joined = Joined.of(self._commit(self._queue.join(self._lease.id, value)))
                self.current = own = joined.own
                if (own.value, own.lease) == (value, self._lease.id) or self.set_value(value):
                    return replace(joined, own=self.current)
                self.current = None  # the existing key was deleted in the meantime
        except (NotSent, Refused):
            self._may_exist = self.current is not None
            raise

    def set_value(self, value: bytes, timeout: float | None = None) -> bool:
        """Update the value exactly once. Return False if the key no longer exists."""
        known, lease_id = self.current, self._lease.id
        while known is not None:
            response = self._commit(change(known, lease_id, value), timeout)
            known = changed(response, known)
            if known and (response.succeeded or (known.value, known.lease) == (value, lease_id)):
                self.current = known
                return True
        return False

    def delete(self, timeout: float | None) -> None:
        """Leave the queue by deleting the key. On failure, raise and retry in the background."""
        if not self._may_exist:
            return
        try:
            self._delete(timeout)
        except BaseException:
            self.delete_later()
            raise

    def delete_later(self) -> None:
        """Delete the key in the background, unless that is in progress or unnecessary."""
        if self._is_deleting or not self._reservation:
            return
        self._is_deleting = True
        try:
            self._core.backlog.add(self._delete_with_retries)
        except (ClientClosed, RuntimeError):  # the event loop is closed, or no thread can start
            self._is_deleting = False
            self.free()

    def _delete_with_retries(self) -> None:
        def attempt() -> bool:
            self._delete(None)
            return True

        deleted = retry_while(lambda: not self.is_gone, attempt)
        self._is_deleting = False
        self.free()
        self.is_gone = self.is_gone or bool(deleted)

    def _end_on_close(self, seconds: float) -> None:
        """Delete the key as the client closes, unless closing revokes the key's lease."""
        if self._lease in self._core.leases or self.is_gone or not self._may_exist:
            return
        self._delete(seconds)
        self.is_gone = self.current is not None  # otherwise an in-flight request may create it

    def mark_gone(self) -> None:
        """Record that the claim left the queue, by key deletion or lease revocation."""
        self.free()
        self.is_gone = True

    def _finish_deletion(self) -> None:
        """Complete a pending background deletion now, or wait for it.

        Without a fence, the deletion is conditional on the lease alone, so a delayed request would
        delete the next claim's key. The only safe option then is to wait, up to the call timeout.
        """
        if self.current is not None:
            if not self.is_gone:
                self.delete(None)
                self.mark_gone()
            return
        deadline = monotonic() + self._core.caller.timeout_seconds
        while self._is_deleting and monotonic() < deadline:
            sleep(POLL_SECONDS)

    def _delete(self, timeout: float | None) -> None:
        fence = self.current.create_revision if self.current else None
        try:
            self._commit(leave(self.name, self._lease.id, fence), timeout)
        except NoSpace:
            # Before etcd 3.5.7, a full store rejects all transactions but accepts a plain delete.
            # That is safe: the key is named after the lease and reserved for this claim.
            deletion = kv.delete(self._core.caller, self.name, timeout=timeout, retry="safe")
            self._core.run(deletion)

    def _commit(self, txn: Txn, timeout: float | None = None) -> TxnResult:
        return self._core.run(commit_until_known(self._core.caller, txn, timeout))
