"""The key of a claim, from its reservation in the client until it is deleted."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import Final

from ..errors import ClientClosed, InvalidArgument, NoSpace, NotSent, Refused
from ..operations import kv
from ..operations.txn import Txn, commit_until_known
from ..recipes.lock_queue import Joined, LockQueue, change, changed, leave
from ..results import KeyValue, TxnResult
from ..runtime.async_waiting import sleep
from ..runtime.clock import monotonic
from .drivers.streams import AsyncCore
from .lease import AsyncLease
from .release import retry_while

PAUSE_SECONDS: Final = 0.05


class ClaimKey:
    """Creates the key, and sees to it that it is deleted.

    On a lease that lives on, a forgotten key would come to hold the lock once the claims ahead of
    it are gone. So a deletion that fails is retried in the background.

    The key is named for its lease, so the server takes a second claim on the same lease for the
    first one. That is why only one claim of a client can have a key at a time.
    """

    def __init__(self, core: AsyncCore, queue: LockQueue, lease: AsyncLease) -> None:
        self.current: KeyValue | None = None
        """The key as it was last read; None: it is not known to exist."""
        self.is_gone = False
        """Whether the claim has certainly left the queue."""
        self._core = core
        self._queue = queue
        self._lease = lease
        self._may_exist = False
        """Whether there may be a key to delete."""
        self._is_deleting = False
        """Whether it is being deleted in the background."""
        self._reservation: list[bytes] = []
        """The reserved name; what removes it here frees the name."""

    @property
    def name(self) -> bytes:
        return self._queue.key_of(self._lease.id)

    async def reserve(self) -> None:
        """Reserve the name, once an earlier claim of the same name is deleted.

        Raises InvalidArgument if the earlier claim is still in use.
        """
        name, claims = self._core.call.full_key(self.name), self._core.claims
        earlier = claims.get(name)
        if isinstance(earlier, ClaimKey) and earlier._is_deleting:
            await earlier._finish_deletion()
        if claims.setdefault(name, self) is not self:
            text = (
                f"this lease is already used for {self._queue.name!r}; give another lease, or ttl"
            )
            raise InvalidArgument(text)
        self._reservation.append(name)
        self._may_exist = True

    def free(self) -> None:
        """Let another claim on the same lease have the name."""
        with suppress(IndexError):  # it is not reserved, or is being freed by another thread
            self._core.claims.pop(self._reservation.pop(), None)

    async def create(self, value: bytes) -> Joined:
        """Create the key with this value, and so join the queue. Raises LeaseNotFound.

        If the key exists, e.g. since an earlier program had this lease, the claim takes its place.
        """
        try:
            while True:
                joined = Joined.of(await self._commit(self._queue.join(self._lease.id, value)))
                self.current = own = joined.own
                if (own.value, own.lease) == (value, self._lease.id) or await self.set_value(value):
                    return replace(joined, own=self.current)
                self.current = None  # the key that was there has been deleted meanwhile
        except (NotSent, Refused):
            self._may_exist = self.current is not None
            raise

    async def set_value(self, value: bytes, timeout: float | None = None) -> bool:
        """Give it another value, exactly once; return False if it is gone."""
        known, lease_id = self.current, self._lease.id
        while known is not None:
            answer = await self._commit(change(known, lease_id, value), timeout)
            known = changed(answer, known)
            if known and (answer.succeeded or (known.value, known.lease) == (value, lease_id)):
                self.current = known
                return True
        return False

    async def delete(self, timeout: float | None) -> None:
        """Delete the key, and so leave the queue; if that fails, go on in the background."""
        if not self._may_exist:
            return
        try:
            await self._delete(timeout)
        except BaseException:
            self.delete_later()
            raise

    def delete_later(self) -> None:
        """Delete the key in the background, unless that is in progress or not needed."""
        if self._is_deleting or not self._reservation:
            return
        self._is_deleting = True
        try:
            self._core.backlog.add(self._delete_at_last)
        except (ClientClosed, RuntimeError):  # its loop is closed, or no thread can start
            self._is_deleting = False
            self.free()

    async def _delete_at_last(self) -> None:
        async def attempt() -> bool:
            await self._delete(None)
            return True

        deleted = await retry_while(lambda: not self.is_gone, attempt)
        self._is_deleting = False
        self.free()
        self.is_gone = self.is_gone or bool(deleted)

    async def _end_on_close(self, seconds: float) -> None:
        """Delete the key because the client closes, unless that revokes its lease."""
        if self._lease in self._core.leases or self.is_gone or not self._may_exist:
            return
        await self._delete(seconds)
        self.is_gone = self.current is not None  # else it may still be created

    def mark_gone(self) -> None:
        """Record that the claim has left the queue: its key is deleted, or its lease revoked."""
        self.free()
        self.is_gone = True

    async def _finish_deletion(self) -> None:
        """Delete now what is being deleted in the background, or wait for it.

        Without a fence the background has to go by the lease alone, and a late request would delete
        the next claim's key. Then there is nothing to do but wait, for as long as a call may take.
        """
        if self.current is not None:
            if not self.is_gone:
                await self.delete(None)
                self.mark_gone()
            return
        deadline = monotonic() + self._core.call.timeout_seconds
        while self._is_deleting and monotonic() < deadline:
            await sleep(PAUSE_SECONDS)

    async def _delete(self, timeout: float | None) -> None:
        fence = self.current.create_revision if self.current else None
        try:
            await self._commit(leave(self.name, self._lease.id, fence), timeout)
        except NoSpace:
            # Before 3.5.7 a full store refuses every transaction, but no plain deletion. The key is
            # named for the lease, and only one claim of this client can have it.
            deletion = kv.delete(self._core.call, self.name, timeout=timeout, retry="safe")
            await self._core.run(deletion)

    async def _commit(self, txn: Txn, timeout: float | None = None) -> TxnResult:
        return await self._core.run(commit_until_known(self._core.call, txn, timeout))
