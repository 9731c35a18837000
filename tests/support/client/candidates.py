"""Candidates of one election on a fake store, advanced one request at a time in any order."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Coroutine
from typing import Any

from etcd_pinwheel.client.aio.lease import AsyncLease
from etcd_pinwheel.client.aio.lock import AsyncLeadership
from etcd_pinwheel.client.errors import ConnectionLost, EtcdError
from etcd_pinwheel.client.recipes.lock_queue import LockQueue
from etcd_pinwheel.client.streams import lease as flows
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import LeaseGrantRequest, LeaseKeepAliveResponse

from .fake_store import Store
from .store_streams import TTL, Request, StoreStreams
from .virtual_loop import fresh_loop

JOB = b"job/"
QUEUE = LockQueue(JOB)
LONGEST_PAUSE_SECONDS = 1.0
"""Longer timers are limits of the program's, and do not pass by themselves."""


class Candidate:
    """A claim of a client of its own, whose steps the test lets happen."""

    def __init__(
        self,
        store: Store,
        lease_id: int,
        *,
        own_lease: bool,
        wait: float = math.inf,
        queue: LockQueue = QUEUE,
        beside: Candidate | None = None,
    ) -> None:
        """``beside``: the claim of the same client whose lease it is on, too."""
        self.store = store
        self.loop = store.loop = store.loop or fresh_loop()
        self.core = beside.core if beside else StoreStreams(store, self.loop)
        self.lease_id = lease_id
        self.queue = queue
        self.key_name = queue.key_of(lease_id)
        self.unanswered: EtcdError = ConnectionLost("...", code=Code.UNAVAILABLE)
        """The error of a request that was carried out and not answered."""
        self.waits = False
        """Whether what is done in the background waits until the test calls ``work``."""
        self._work: asyncio.Task[Any] | None = None
        self.given = beside.given if beside else None
        """The lease that lives on."""
        if not own_lease and self.given is None:
            grant = flows.lease(self.core.caller, TTL, id=lease_id)
            self.given = AsyncLease(self.core, grant)
            self._begin(self.given.open())
            self.advance()
        ttl = TTL if own_lease else None
        timeout = None if wait == math.inf else wait
        self.claim = AsyncLeadership(self.core, queue, b"v", ttl, self.given, timeout)

    # What the test does with it

    def start(self) -> None:
        if not self.claim._begun and not self.busy:
            self._begin(self.claim.open())

    def release(self) -> None:
        if self.claim._holds and not self.busy and not self.claim._key.is_gone:
            self._begin(self.claim.__aexit__(None, None, None))

    def run(self, work: Coroutine[Any, Any, Any]) -> None:
        """Begin some work of its own, which ``advance`` continues."""
        self._begin(work)

    def advance(self, *, answered: bool = True) -> bool:
        """Answer its request, or let its wait go on; return False if there is nothing to do.

        ``answered`` False: the connection breaks after the request was carried out.
        """
        if not self.busy:
            return False
        if request := self.request:
            if isinstance(request.message, LeaseGrantRequest):
                request.message.ID = self.lease_id
            self.core.answer(request, lost=None if answered else self.unanswered)
        elif not self._deliver_ahead() and not self.loop.skip_pause(LONGEST_PAUSE_SECONDS):
            return False
        self._go_on()
        return True

    def fail(self, error: EtcdError) -> None:
        """Let its request fail before it was carried out."""
        if request := self.request:
            self.core.fail(request, error)
            self._go_on()

    def cancel(self) -> None:
        """Interrupt it where it waits."""
        if self._work is not None and self.busy:
            self._work.cancel()
            self._go_on()

    def deliver(self) -> None:
        """Deliver the deletion of its key, if the store has one."""
        for watch in self.own_watches:
            self.core.watches.deliver(watch)
        self._go_on()

    def compact(self) -> None:
        """End the watch of its key because of a compaction."""
        for watch in self.own_watches:
            self.core.watches.end(watch, compacted=self.store.revision)
        self._go_on()

    def expire(self) -> None:
        """Let the server say that its lease is gone."""
        self.store.revoke(self.lease_id)
        machine, pump = self.core.for_leases()
        answer = LeaseKeepAliveResponse(ID=self.lease_id, TTL=0)
        self.loop.call_soon(pump.update, lambda now: machine.received(answer, now))
        self._go_on()

    def work(self, *failures: EtcdError) -> int:
        """Do what is waiting in the background; return how many requests that took.

        The first ones fail with these errors.
        """
        count, left = 0, list(failures)
        while self.core.runtime.is_at_work:
            if requests := self.background:
                count += 1
                if left:
                    self.core.fail(requests[0], left.pop(0))
                else:
                    self.core.answer(requests[0])
            elif not self.loop.skip_pause(LONGEST_PAUSE_SECONDS):
                break
        return count

    # What the test sees

    @property
    def busy(self) -> bool:
        return self._work is not None and not self._work.done()

    @property
    def ended_by(self) -> BaseException | None:
        """Why it has ended, if it was not released."""
        if self._work is None or not self._work.done():
            return None
        return asyncio.CancelledError() if self._work.cancelled() else self._work.exception()

    @property
    def over(self) -> bool:
        return self.ended_by is not None or self.claim._key.is_gone

    @property
    def is_leading(self) -> bool:
        """Whether it believes that it leads, and its condition is true in the store."""
        if not self.claim._holds or self.claim._key.is_gone:
            return False
        kv = self.store.keys.get(self.claim.key)
        return kv is not None and kv.create_revision == self.claim.fence

    @property
    def is_leaving(self) -> bool:
        """Whether it has begun to leave the queue."""
        return bool(self.claim._lost)

    @property
    def request(self) -> Request | None:
        """Its own request that waits for an answer."""
        requests = self.core.runtime.requests
        return next((each for each in requests if self._is_own(each.task)), None)

    def _is_own(self, task: Any) -> bool:
        if task in self.core.runtime.background or task in self._sweeping:
            return False
        return self._work is not None and self._work in (task, self.loop.parents[task])

    @property
    def _sweeping(self) -> list[Any]:
        return [each._task for each in self.core._running]

    def sweep(self, seconds: float) -> None:
        """Let the client's sweeper work for some time."""
        end = self.loop.now + seconds
        while True:
            self.work()
            if reads := [
                each for each in self.core.runtime.requests if each.task in self._sweeping
            ]:
                self.core.answer(reads[0])
            elif not self.loop.skip_pause(end - self.loop.now):
                return

    @property
    def background(self) -> list[Request]:
        """The requests that its client makes in the background."""
        runtime = self.core.runtime
        return [each for each in runtime.requests if each.task in runtime.background]

    @property
    def own_watches(self) -> list[Any]:
        """What tells it that its key was deleted."""
        watches = self.core.watches.watches.values()
        return [each for each in watches if each.start == self.key_name]

    @property
    def watches_ahead(self) -> list[Any]:
        """What tells it that those ahead of it are gone."""
        watches = self.core.watches.watches.values()
        return [each for each in watches if each.start != self.key_name]

    # Internals

    def _begin(self, work: Coroutine[Any, Any, Any]) -> None:
        self._work = self.loop.create_task(work)
        self._work.add_done_callback(lambda task: task.cancelled() or task.exception())
        self._go_on()

    def _go_on(self) -> None:
        self.loop.settle()
        if not self.waits:
            self.work()

    def _deliver_ahead(self) -> bool:
        delivered = [self.core.watches.deliver(each) for each in self.watches_ahead]
        return any(delivered)


def on_one_lease(store: Store, count: int, *, wait: float = math.inf) -> list[Candidate]:
    """Make candidates of one client, on one lease that is kept alive for all of them."""
    one = Candidate(store, 1, own_lease=False, wait=wait)
    others = (Candidate(store, 1, own_lease=False, wait=wait, beside=one) for _ in range(count - 1))
    return [one, *others]


def settle(candidates: list[Candidate]) -> None:
    """Advance all candidates until each waits or is done."""
    active = True
    while active:
        steps = [candidate.advance() for candidate in candidates]
        active = any(steps)
        for candidate in candidates:
            candidate.deliver()
