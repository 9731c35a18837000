"""Candidates of one election on a fake store, advanced one request at a time in any order."""

import asyncio
import math
from collections.abc import Coroutine
from contextvars import Context, ContextVar
from typing import Any

from etcd_pinwheel.client.aio.lease import AsyncLease
from etcd_pinwheel.client.aio.lock import AsyncLeadership
from etcd_pinwheel.client.aio.recipe_core import AsyncRecipeCore
from etcd_pinwheel.client.errors import ConnectionLost, EtcdError
from etcd_pinwheel.client.lease import opening as flows
from etcd_pinwheel.client.recipes.lock_queue import LockQueue
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import LeaseGrantRequest, LeaseKeepAliveResponse
from tests.support.virtual_time import fresh_loop, run_next_timer

from .fake_store import Store
from .store_streams import TTL, Request, StoreStreams

JOB = b"job/"
QUEUE = LockQueue(JOB)
LONGEST_PAUSE_SECONDS = 1.0
"""Longer timers are the application's timeouts, which fire only if the test advances the clock."""
_WORK = ContextVar("work")
"""A candidate's task, which the tasks that it starts inherit."""


class Candidate:
    """One client's claim, which the test advances step by step."""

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
        """Create a candidate. With ``beside``, it shares that candidate's client and lease."""
        self.store = store
        self.loop = store.loop = store.loop or fresh_loop()
        self.core = beside.core if beside else StoreStreams(store, self.loop)
        self.lease_id = lease_id
        self.queue = queue
        self.key_name = queue.key_of(lease_id)
        self.unanswered: EtcdError = ConnectionLost("...", code=Code.UNAVAILABLE)
        """The error for a request that was applied but whose response was lost."""
        self.waits = False
        """Whether background work waits until the test calls ``work``."""
        self._work: asyncio.Task[Any] | None = None
        self.given = beside.given if beside else None
        """The caller's lease, which outlives the claim."""
        if not own_lease and self.given is None:
            grant = flows.lease(self.core.caller, TTL, id=lease_id)
            self.given = AsyncLease(self.core, grant)
            self._begin(self.given.open())
            self.advance()
        ttl = TTL if own_lease else None
        timeout = None if wait == math.inf else wait
        self.claim = AsyncLeadership(
            AsyncRecipeCore(self.core), queue, b"v", ttl, self.given, timeout
        )

    # Actions

    def start(self) -> None:
        if not self.claim._begun and not self.busy:
            self._begin(self.claim.open())

    def release(self) -> None:
        if self.claim._holds and not self.busy and not self.claim._key.is_gone:
            self._begin(self.claim.__aexit__(None, None, None))

    def run(self, work: Coroutine[Any, Any, Any]) -> None:
        """Start a coroutine for this candidate, which ``advance`` continues."""
        self._begin(work)

    def advance(self, *, answered: bool = True) -> bool:
        """Respond to the pending request or continue a wait. Return False if there is neither.

        With ``answered=False``, the connection breaks after the request is applied.
        """
        if not self.busy:
            return False
        if request := self.request:
            if is_grant := isinstance(request.message, LeaseGrantRequest):
                request.message.ID = self.lease_id
            self.core.answer(request, lost=None if answered else self.unanswered)
            if is_grant and not answered:
                self.store.revoke(self.lease_id)  # the retry needs the same ID
        elif not self._deliver_ahead() and not run_next_timer(self.loop, LONGEST_PAUSE_SECONDS):
            return False
        self._go_on()
        return True

    def fail(self, error: EtcdError) -> None:
        """Fail the pending request without applying it."""
        if request := self.request:
            self.core.fail(request, error)
            self._go_on()

    def cancel(self) -> None:
        """Cancel the candidate's task."""
        if self._work is not None and self.busy:
            self._work.cancel()
            self._go_on()

    def deliver(self) -> None:
        """Deliver the delete event for the candidate's key, if the store has one."""
        for watch in self.own_watches:
            self.core.watches.deliver(watch)
        self._go_on()

    def compact(self) -> None:
        """Cancel the watch on the candidate's key because of a compaction."""
        for watch in self.own_watches:
            self.core.watches.end(watch, compacted=self.store.revision)
        self._go_on()

    def expire(self) -> None:
        """Report the candidate's lease as expired."""
        self.store.revoke(self.lease_id)
        machine, pump = self.core.for_leases()
        answer = LeaseKeepAliveResponse(ID=self.lease_id, TTL=0)
        self.loop.call_soon(pump.update, lambda now: machine.received(answer, now))
        self._go_on()

    def work(self, *failures: EtcdError) -> int:
        """Run the pending background work, and return the number of requests that it sent.

        The first requests fail with ``failures``.
        """
        count, left = 0, list(failures)
        while self.core.runtime.background:
            if requests := self.background:
                count += 1
                if left:
                    self.core.fail(requests[0], left.pop(0))
                else:
                    self.core.answer(requests[0])
            elif not run_next_timer(self.loop, LONGEST_PAUSE_SECONDS):
                break
        return count

    # Observed state

    @property
    def busy(self) -> bool:
        return self._work is not None and not self._work.done()

    @property
    def ended_by(self) -> BaseException | None:
        """The error that ended the claim, if it was not released."""
        if self._work is None or not self._work.done():
            return None
        return asyncio.CancelledError() if self._work.cancelled() else self._work.exception()

    @property
    def over(self) -> bool:
        return self.ended_by is not None or self.claim._key.is_gone

    @property
    def is_leading(self) -> bool:
        """Whether the candidate considers itself the leader, and its condition holds."""
        if not self.claim._holds or self.claim._key.is_gone:
            return False
        kv = self.store.keys.get(self.claim.key)
        return kv is not None and kv.create_revision == self.claim.fence

    @property
    def is_leaving(self) -> bool:
        """Whether the candidate has started to leave the queue."""
        return bool(self.claim._lost)

    @property
    def request(self) -> Request | None:
        """The candidate's pending request."""
        requests = self.core.runtime.requests
        return next((each for each in requests if self._is_own(each)), None)

    def _is_own(self, request: Request) -> bool:
        if request.task in self.core.runtime.background or request.task in self._sweeping:
            return False
        return self._work is not None and request.context.get(_WORK) is self._work

    @property
    def _sweeping(self) -> list[Any]:
        return [each._task for each in self.core._running]

    def sweep(self, seconds: float) -> None:
        """Run the client's sweeper for ``seconds``."""
        end = self.loop.now + seconds
        while True:
            self.work()
            if reads := [
                each for each in self.core.runtime.requests if each.task in self._sweeping
            ]:
                self.core.answer(reads[0])
            elif not run_next_timer(self.loop, end - self.loop.now):
                return

    @property
    def background(self) -> list[Request]:
        """The client's pending background requests."""
        runtime = self.core.runtime
        return [each for each in runtime.requests if each.task in runtime.background]

    @property
    def own_watches(self) -> list[Any]:
        """The watches on the candidate's key."""
        watches = self.core.watches.watches.values()
        return [each for each in watches if each.start == self.key_name]

    @property
    def watches_ahead(self) -> list[Any]:
        """The watches on the keys ahead of the candidate."""
        watches = self.core.watches.watches.values()
        return [each for each in watches if each.start != self.key_name]

    # Internals

    def _begin(self, work: Coroutine[Any, Any, Any]) -> None:
        context = Context()
        self._work = self.loop.create_task(work, context=context)
        context.run(_WORK.set, self._work)
        self._work.add_done_callback(lambda task: task.cancelled() or task.exception())
        self._go_on()

    def _go_on(self) -> None:
        self.loop.run_for(0)
        if not self.waits:
            self.work()

    def _deliver_ahead(self) -> bool:
        delivered = [self.core.watches.deliver(each) for each in self.watches_ahead]
        return any(delivered)


def on_one_lease(store: Store, count: int, *, wait: float = math.inf) -> list[Candidate]:
    """Return candidates that share one client and one lease."""
    one = Candidate(store, 1, own_lease=False, wait=wait)
    others = (Candidate(store, 1, own_lease=False, wait=wait, beside=one) for _ in range(count - 1))
    return [one, *others]


def settle(candidates: list[Candidate]) -> None:
    """Advance all candidates until each is waiting or done."""
    active = True
    while active:
        steps = [candidate.advance() for candidate in candidates]
        active = any(steps)
        for candidate in candidates:
            candidate.deliver()
