"""python-etcd3's lock: one key, which the holder has created.

The keys are the same, so a program that still has python-etcd3 and one that has this exclude each
other. ``Client.lock`` is another lock: it has a queue of keys.
"""

from __future__ import annotations

import math
import os
import threading
from contextlib import suppress
from typing import Any, Self

from ...client.runtime.clock import monotonic
from ...client.runtime.threads import wait_seconds
from ...protos.etcdserverpb import LeaseKeepAliveResponse, WatchCreateRequest
from .exceptions import RevisionCompactedError, WatchTimedOut
from .leases import Lease
from .transactions import Create, Delete, Get, Put, Value


class Lock:
    """A lock that ends after ``ttl`` seconds, unless it is refreshed or has ``keep_alive``."""

    lock_prefix = "/locks/"

    def __init__(
        self, name: str, ttl: int = 60, etcd_client: Any = None, *, keep_alive: bool = False
    ) -> None:
        self.name = name
        self.ttl = ttl
        if etcd_client is not None:  # else a subclass has it
            self.etcd_client = etcd_client
        self.key = self.lock_prefix + name
        self.uuid = os.urandom(16)
        """The key's value while this object holds the lock."""
        self.lease: Lease | None = None
        self.revision = 0
        """The revision at which it was last taken, or seen to be another's."""
        self._lease_options = {"keep_alive": True} if keep_alive else {}
        """Empty as a rule: a subclass of the client may have a ``lease`` without options."""

    def acquire(self, timeout: float | None = 10) -> bool:
        """Take it; return False if another has it after ``timeout`` seconds. None: no limit."""
        deadline = math.inf if timeout is None else monotonic() + timeout
        while not self._try_acquire():
            if (left := deadline - monotonic()) <= 0:
                return False
            with suppress(RevisionCompactedError, WatchTimedOut):  # look again
                self._await_deletion(left)
        return True

    def _try_acquire(self) -> bool:
        lease = self.etcd_client.lease(self.ttl, **self._lease_options)
        is_held: bool = False
        try:
            is_held, (result,) = self.etcd_client.transaction(
                [Create(self.key) == 0], [Put(self.key, self.uuid, lease)], [Get(self.key)]
            )
        finally:
            if not is_held:  # this also deletes the key if only the answer was lost
                with suppress(Exception):  # then it expires
                    lease.revoke()
        if is_held:
            self.lease, self.revision = lease, result.response_put.header.revision
        else:
            ((_, holder),) = result
            self.revision = holder.response_header.revision
        return is_held

    def _await_deletion(self, seconds: float) -> None:
        """Wait until the key that was just seen is deleted, or time is up."""
        events, cancel = self.etcd_client.watch(
            self.key, start_revision=self.revision + 1, filters=[WatchCreateRequest.NOPUT]
        )
        timer = threading.Timer(wait_seconds(seconds), cancel)
        timer.daemon = True
        try:
            timer.start()
            next(events, None)
        finally:
            timer.cancel()
            cancel()

    def release(self) -> bool:
        """Give it up; return False if this object did not hold it."""
        if self.lease is not None:
            self.lease.let_expire()
        was_held: bool
        was_held, _ = self.etcd_client.transaction(
            [Value(self.key) == self.uuid], [Delete(self.key)], []
        )
        return was_held

    def refresh(self) -> list[LeaseKeepAliveResponse]:
        """Renew its lease once. Raises ValueError if it was never acquired."""
        if self.lease is None:
            raise ValueError(f"the lock {self.name!r} has no lease: acquire it first")
        return self.lease.refresh()

    def is_acquired(self) -> bool:
        """Read whether this object holds it."""
        value: bytes | None = self.etcd_client.get(self.key)[0]
        return value == self.uuid

    def __enter__(self) -> Self:
        """Wait until it is held; python-etcd3 entered the block without it after 10 seconds."""
        while not self.acquire():
            pass
        return self

    def __exit__(self, *_: object) -> None:
        self.release()
