"""The tooz lock, built on the client's lock."""

import math
from collections.abc import Callable
from contextlib import ExitStack, suppress
from contextvars import ContextVar
from itertools import takewhile
from threading import Thread, current_thread
from typing import Any, Final, NamedTuple, Self
from urllib.parse import quote

from tooz import locking, utils

from ...errors import ClaimLost, Compacted, LeaseNotFound, WaitTimedOut
from ...operations.compare import Compare, lease, version
from ...operations.txn import get, put
from ...process.clock import monotonic
from ...recipes.lock_queue import SHARED, prefix_of
from ...results import RangeResult
from ...sync.client import Client
from ...sync.lock import Lock
from .errors import tooz_errors

QUEUES: Final = "tooz/locks/"
HOLDERS: Final = b"/tooz/locks"
"""Key prefix of etcd3gw's locks. The lock name follows it without a slash."""

_enters_block: Final = ContextVar("enters_block", default=False)
"""Whether ``acquire`` was called for a ``with`` block. tooz's signature has no room for that."""


class _Hold(NamedTuple):
    """One successful ``acquire``."""

    etcd: Client
    claim: Lock
    conditions: tuple[Compare, ...]
    """Conditions that hold in etcd as long as the lock is held."""
    exit_stack: ExitStack
    thread: Thread

    def is_held(self) -> bool:
        """Check with etcd that the lock is held, unless it is already known to be lost."""
        return not self.claim.lost and bool(self.etcd.txn().when(*self.conditions).commit())


class PinwheelLock(locking.Lock):
    """A fair (FIFO) lock that stays alive without heartbeats.

    Each ``acquire`` adds a claim with a separate lease to the lock's wait queue. Threads can
    therefore share the object, and an exclusive lock is not reentrant. An exclusive claim that
    reaches the front of the queue also takes the holder key, the only key that etcd3gw checks.

    Args:
        name: The name of the lock.
        client: A function that returns the coordinator's client, which changes with each start.
        ttl_seconds: The TTL of each claim's lease.
    """

    def __init__(self, name: bytes, client: Callable[[], Client], ttl_seconds: int) -> None:
        super().__init__(name)
        self._client = client
        self._ttl_seconds = ttl_seconds
        as_bytes = utils.to_binary(name, "utf-8")
        self._queue = QUEUES + quote(as_bytes, safe="")  # Keeps "a/b" out of the queue of "a".
        self._holder_key = HOLDERS + as_bytes
        self._holds: list[_Hold] = []

    @tooz_errors()
    def acquire(
        self, blocking: bool | float = True, shared: bool = False, timeout: float | None = None
    ) -> bool:
        """Acquire the lock.

        Args:
            blocking: Whether to wait for the lock, or the number of seconds to wait.
            shared: Whether to acquire the lock in shared mode.
            timeout: Seconds to wait if ``blocking`` is True. None waits forever.

        Returns:
            True if the lock was acquired, or False if it did not become free in time.

        Raises:
            ToozError: The coordinator is not started, or a request to etcd failed.
        """
        waits, seconds = utils.convert_blocking(blocking, timeout)
        deadline = monotonic() + (0 if not waits else math.inf if seconds is None else seconds)
        while True:
            try:
                self._holds.append(self._hold(bool(shared), deadline))
            except WaitTimedOut:
                return False
            except ClaimLost, LeaseNotFound:
                continue  # The claim was lost in an outage, so queue again.
            return True

    def _hold(self, shared: bool, deadline: float) -> _Hold:
        etcd, seconds = self._client(), _remaining_seconds(deadline)
        claim = etcd.lock(self._queue, ttl=self._ttl_seconds, shared=shared, timeout=seconds)
        with ExitStack() as stack:
            if _enters_block.get():
                stack.enter_context(claim)
            else:
                stack.push(claim.open())
            conditions: tuple[Compare, ...] = (claim.condition,)
            if not shared:
                conditions += (self._take_holder_key(etcd, claim, deadline),)
            return _Hold(etcd, claim, conditions, stack.pop_all(), current_thread())

    def _take_holder_key(self, etcd: Client, claim: Lock, deadline: float) -> Compare:
        """Take the holder key once etcd3gw processes release it. Return the ownership condition."""
        key, lease_id = self._holder_key, int(claim.key.rpartition(b"/")[2], 16)
        taking = etcd.txn().when(claim.condition, version(key) == 0)
        taking = taking.then(put(key, claim.key, lease=lease_id), get(key)).otherwise(get(key))
        while True:
            found = taking.commit(retry="at_least_once").responses[-1]
            assert isinstance(found, RangeResult)
            if not found:
                raise ClaimLost(claim.key, "deleted")
            if found[0].lease == lease_id:
                return lease(key) == lease_id
            with suppress(Compacted), etcd.watch(key, start_revision=found.revision + 1) as watch:
                watch.next_event(_remaining_seconds(deadline))

    @tooz_errors()
    def release(self) -> bool:
        """Release the lock.

        Returns:
            True if the lock was held, or False if it was never acquired, was lost or was broken.

        Raises:
            ToozError: etcd is unreachable. The lock is then released in the background.
        """
        if (hold := self._take_own_hold()) is None:
            return False
        with suppress(ClaimLost), hold.exit_stack:
            return hold.is_held()
        return False

    def __enter__(self, *args: Any, **kwargs: Any) -> Self:
        """Acquire the lock for a block, which keeps it even if the coordinator stops."""
        with _enters_block.set(True):
            super().__enter__(*args, **kwargs)
        return self

    @tooz_errors()
    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Release the lock.

        Raises:
            ToozError: The lock was lost or broken during the block, which raised nothing itself.
        """
        if kind is not None:
            self.release()
        elif hold := self._take_own_hold():
            with hold.exit_stack:  # It checks the claim, but etcd3gw breaks only the holder key.
                if not hold.claim.lost and not hold.is_held():
                    raise ClaimLost(hold.claim.key, "deleted")

    def _take_own_hold(self) -> _Hold | None:
        """Remove and return the hold to release, if there is one."""
        try:
            self._holds.remove(hold := self._own_holds()[0])
        except IndexError, ValueError:
            return None
        return hold

    @tooz_errors()
    def break_(self) -> bool:
        """Revoke the leases of the current holders. Waiters keep their place in the queue.

        Returns:
            Whether the lock had any holders.

        Raises:
            ToozError: The coordinator is not started, or a request to etcd failed.
        """
        etcd, prefix = self._client(), prefix_of(self._queue)
        if holder := etcd.get(self._holder_key):
            holders = [holder]
        else:
            queue = etcd.range(prefix, prefix=True, sort_by="create_revision", order="ascend")
            holders = list(takewhile(lambda kv: kv.key.startswith(prefix + SHARED), queue))
        for each in holders:
            with suppress(LeaseNotFound):  # The holder has just released the lock.
                etcd.leases.revoke(each.lease)
        return bool(holders)

    @tooz_errors()
    def is_still_owner(self) -> bool:
        """Check with etcd that the lock is still held.

        Returns:
            True if the lock is held through this object.

        Raises:
            ToozError: The request to etcd failed.
        """
        return any(hold.is_held() for hold in self._own_holds())

    @property
    def acquired(self) -> bool:
        """Whether the lock is held, according to local state."""
        return any(not hold.claim.lost for hold in self._own_holds())

    def heartbeat(self) -> bool:
        """Do nothing, because the client renews the lease in the background.

        Returns:
            The value of :attr:`acquired`.
        """
        return self.acquired

    def _own_holds(self) -> list[_Hold]:
        """Return this thread's holds, oldest first, or all holds if this thread has none.

        Holds are tracked per thread because, after one thread loses the lock, another thread may
        acquire it through the same object.
        """
        holds = self._holds.copy()
        return [hold for hold in holds if hold.thread is current_thread()] or holds


def _remaining_seconds(deadline: float) -> float | None:
    return None if deadline == math.inf else max(deadline - monotonic(), 0.0)
