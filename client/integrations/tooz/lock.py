"""tooz's lock, on the client's."""

from __future__ import annotations

import math
from collections.abc import Callable
from contextlib import ExitStack, suppress
from itertools import takewhile
from threading import Thread, current_thread
from typing import Final, NamedTuple
from urllib.parse import quote

from tooz import locking, utils

from ...errors import ClaimLost, Compacted, LeaseNotFound, WaitTimedOut
from ...operations.compare import Compare, lease, version
from ...operations.txn import get, put
from ...recipes.lock_queue import SHARED, prefix_of
from ...results import RangeResult
from ...runtime.clock import monotonic
from ...sync.client import Client
from ...sync.lock import Lock
from .errors import tooz_errors

QUEUES: Final = "tooz/locks/"
HOLDERS: Final = b"/tooz/locks"
"""What etcd3gw's driver puts before the name of a lock, without a slash between them."""


class _Hold(NamedTuple):
    """One successful ``acquire``."""

    etcd: Client
    claim: Lock
    conditions: tuple[Compare, ...]
    """True in etcd as long as it is held."""
    ending: ExitStack
    thread: Thread

    def is_held(self) -> bool:
        """Ask etcd, unless it is known to be lost."""
        return not self.claim.lost and bool(self.etcd.txn().when(*self.conditions).commit())


class PinwheelLock(locking.Lock):
    """A lock that is granted in order of arrival, and kept alive without heartbeats.

    Each ``acquire`` is a claim in the lock's queue, with a lease of its own. So threads may share
    the object, and an exclusive lock is not reentrant. When the turn of an exclusive claim has
    come, it also takes the *holder's key*, which is all that etcd3gw's driver knows of a lock.
    """

    def __init__(self, name: bytes, client: Callable[[], Client], ttl_seconds: int) -> None:
        """``client``: returns the coordinator's, which is another one after each start."""
        super().__init__(name)
        self._client = client
        self._ttl_seconds = ttl_seconds
        as_bytes = utils.to_binary(name, "utf-8")
        self._queue = QUEUES + quote(as_bytes, safe="")  # else "a/b" would be in the queue of "a"
        self._holder_key = HOLDERS + as_bytes
        self._holds: list[_Hold] = []

    @tooz_errors()
    def acquire(
        self, blocking: bool | float = True, shared: bool = False, timeout: float | None = None
    ) -> bool:
        """Take it; return False if it was not free in time.

        ``blocking``: whether to wait, or for how many seconds. ``timeout``: seconds, too, if
        ``blocking`` is True; None: no limit.
        """
        waits, seconds = utils.convert_blocking(blocking, timeout)
        deadline = monotonic() + (0 if not waits else math.inf if seconds is None else seconds)
        while True:
            try:
                self._holds.append(self._hold(bool(shared), deadline))
            except WaitTimedOut:
                return False
            except (ClaimLost, LeaseNotFound):
                continue  # an outage has cost it its place in the queue
            return True

    def _hold(self, shared: bool, deadline: float) -> _Hold:
        etcd = self._client()
        with ExitStack() as stack:
            claim = stack.enter_context(
                etcd.lock(
                    self._queue, ttl=self._ttl_seconds, shared=shared, timeout=_left(deadline)
                )
            )
            conditions: tuple[Compare, ...] = (claim.condition,)
            if not shared:
                conditions += (self._take_holder_key(etcd, claim, deadline),)
            return _Hold(etcd, claim, conditions, stack.pop_all(), current_thread())

    def _take_holder_key(self, etcd: Client, claim: Lock, deadline: float) -> Compare:
        """Wait until no process with etcd3gw has it; return the condition that this one has."""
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
                watch.next_event(_left(deadline))

    @tooz_errors()
    def release(self) -> bool:
        """Give it up; return False if it was not held, or was lost or broken meanwhile.

        If etcd is away this raises, and the lock is released in the background.
        """
        try:
            self._holds.remove(hold := self._own_holds()[0])
        except (IndexError, ValueError):
            return False
        with hold.ending:
            return hold.is_held()

    @tooz_errors()
    def break_(self) -> bool:
        """Take it from those that hold it; return whether there were any. Waiters stay."""
        etcd, prefix = self._client(), prefix_of(self._queue)
        if holder := etcd.get(self._holder_key):
            holders = [holder]
        else:
            queue = etcd.range(prefix, prefix=True, sort_by="create_revision", order="ascend")
            holders = list(takewhile(lambda kv: kv.key.startswith(prefix + SHARED), queue))
        for each in holders:
            with suppress(LeaseNotFound):  # it has just been released
                etcd.leases.revoke(each.lease)
        return bool(holders)

    @tooz_errors()
    def is_still_owner(self) -> bool:
        """Ask etcd whether it is still held."""
        return any(hold.is_held() for hold in self._own_holds())

    @property
    def acquired(self) -> bool:
        """Whether it is held, as far as this process knows."""
        return any(not hold.claim.lost for hold in self._own_holds())

    def heartbeat(self) -> bool:
        """Return :attr:`acquired`. There is nothing to do: the client renews the lease."""
        return self.acquired

    def _own_holds(self) -> list[_Hold]:
        """Return those of this thread, oldest first; if it has none, it acts for the others.

        After a loss another thread may hold the lock, through the same object.
        """
        holds = self._holds.copy()
        return [hold for hold in holds if hold.thread is current_thread()] or holds


def _left(deadline: float) -> float | None:
    return None if deadline == math.inf else max(deadline - monotonic(), 0.0)
