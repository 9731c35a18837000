"""python-etcd3's lock, which is held by the client that created its key.

The key is the same as in python-etcd3, so migrated and unmigrated applications exclude each other.
The native ``Client.lock`` is a separate lock with a queue of keys.
"""

import math
import os
import threading
from contextlib import ExitStack, suppress
from typing import Any, Self

from ...base import environment
from ...client.errors import ClaimLost
from ...client.lease.renewal import LossReason
from ...client.process.clock import monotonic
from ...client.process.daemon import Timer
from ...client.process.threads import wait_seconds
from ...protos.etcdserverpb import LeaseKeepAliveResponse, WatchCreateRequest
from .exceptions import RevisionCompactedError, WatchTimedOut
from .leases import Lease
from .transactions import Create, Delete, Get, Put, Value
from .utils import to_bytes


class Lock:
    """A distributed lock.

    Inside ``with``, it is renewed in the background. After ``acquire``, it expires unless it is
    refreshed or kept alive.

    Args:
        name: The lock's name. Its key is ``lock_prefix + name``.
        ttl: Seconds after which a held lock expires, unless it is renewed.
        etcd_client: The client to use.
        keep_alive: Also renew the lock in the background after ``acquire``.
    """

    lock_prefix = "/locks/"

    def __init__(
        self, name: str, ttl: int = 60, etcd_client: Any = None, *, keep_alive: bool = False
    ) -> None:
        self.name = name
        self.ttl = ttl
        if etcd_client is not None:  # otherwise a subclass provides it
            self.etcd_client = etcd_client
        self.key = self.lock_prefix + name
        self.uuid = os.urandom(16)
        """The key's value while this object holds the lock."""
        self.lease: Lease | None = None
        self.revision = 0
        """The revision at which the lock was last acquired, or seen held by another client."""
        self._keeps_alive = keep_alive
        self._is_in_block = False
        self._needs_release = False
        """Whether the lock was acquired and not released since, so that it should be held."""
        self._turns: dict[int, threading.Lock] = {}
        """A mutex per process ID that admits one thread to a block. All threads write the same
        ``uuid``, so one that has lost the lock would otherwise release that of the next."""
        self._block = ExitStack()
        """The cleanup of the running block."""

    def acquire(self, timeout: float | None = 10) -> bool:
        """Acquire the lock, waiting while another client holds it.

        Args:
            timeout: Seconds to wait, or None for no limit.

        Returns:
            Whether the lock was acquired in time.
        """
        deadline = math.inf if timeout is None else monotonic() + timeout
        while not self._try_acquire():
            if (remaining := deadline - monotonic()) <= 0:
                return False
            with suppress(RevisionCompactedError, WatchTimedOut):  # check the key again
                self._await_deletion(remaining)
        return True

    def _try_acquire(self) -> bool:
        lease = self.etcd_client.lease(self.ttl)
        is_held = False
        try:
            was_free, (result,) = self.etcd_client.transaction(
                [Create(self.key) == 0], [Put(self.key, self.uuid, lease)], [Get(self.key)]
            )
            if was_free and (self._keeps_alive or self._is_in_block):
                lease.keep_alive()
            is_held = was_free
        finally:
            if not is_held:  # also deletes the key if it was written but the response was lost
                with suppress(Exception):  # if this fails, the lease expires
                    lease.revoke()
        if is_held:
            self.lease, self.revision = lease, result.response_put.header.revision
            self._needs_release = True
        else:
            ((_, holder),) = result
            self.revision = holder.response_header.revision
        return bool(is_held)

    def _await_deletion(self, seconds: float) -> None:
        """Wait up to ``seconds`` for the current holder's key to be deleted."""
        events, cancel = self.etcd_client.watch(
            self.key, start_revision=self.revision + 1, filters=[WatchCreateRequest.NOPUT]
        )
        timer = Timer(wait_seconds(seconds), cancel)
        try:
            timer.start()
            next(events, None)
        finally:
            timer.cancel()
            cancel()

    def release(self) -> bool:
        """Release the lock.

        Returns:
            Whether this object held the lock.
        """
        self._needs_release = False
        if self.lease is not None:
            self.lease.let_expire()
        was_held: bool
        was_held, _ = self.etcd_client.transaction(
            [Value(self.key) == self.uuid], [Delete(self.key)], []
        )
        return bool(was_held)

    def refresh(self) -> list[LeaseKeepAliveResponse]:
        """Renew the lock's lease once.

        Returns:
            A list with one response. Its ``TTL`` is 0 if the lease no longer exists.

        Raises:
            ValueError: The lock was never acquired.
        """
        if self.lease is None:
            raise ValueError(f"lock {self.name!r} has no lease to refresh; acquire it first")
        return self.lease.refresh()

    def is_acquired(self) -> bool:
        """Ask etcd whether this object holds the lock."""
        value: bytes | None = self.etcd_client.get(self.key)[0]
        return value == self.uuid

    def __enter__(self) -> Self:
        """Wait for the lock without a time limit, and renew it until the block ends.

        python-etcd3 gives up after 10 seconds and enters the block without the lock.
        """
        turn = self._turns.setdefault(os.getpid(), environment.new_lock())
        with ExitStack() as block:
            block.enter_context(turn)
            block.callback(setattr, self, "_is_in_block", False)
            self._is_in_block = True
            while not self.acquire():
                pass
            self._block = block.pop_all()
        return self

    def __exit__(self, kind: type[BaseException] | None = None, *_: object) -> None:
        """Release the lock.

        Raises:
            ClaimLost: The lock was lost during the block, which raised nothing itself.
        """
        with self._block:
            should_be_held = self._needs_release
            was_lost = self.release() is False  # an override may return None
            if should_be_held and was_lost and kind is None:
                raise ClaimLost(to_bytes(self.key), self._loss_reason().value)

    def _loss_reason(self) -> LossReason:
        """Return why the lease was lost, or else that only the key was deleted."""
        kept = self.lease.kept if self.lease else None
        reason = kept.lost.reason if kept else None
        return LossReason.DELETED if reason in (None, LossReason.CLOSED) else reason
