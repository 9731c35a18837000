"""A job queue on the bundled server's store, in virtual time, with a scriptable network."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from google.protobuf.message import Message

from etcd_pinwheel import AsyncJob, AsyncJobQueue, ConnectionLost
from etcd_pinwheel.client.aio.lease import AsyncLease
from etcd_pinwheel.client.aio.recipe_core import AsyncRecipeCore
from etcd_pinwheel.client.lease.opening import open_until_known
from etcd_pinwheel.client.recipes.job_keys import JobKeys
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    LeaseRevokeRequest,
    TxnRequest,
)
from tests.support.client.fake_store import Store
from tests.support.client.store_streams import TTL, Request, StoreStreams
from tests.support.virtual_time import fresh_loop, run_next_timer

HOUR = 3600.0
KEYS = JobKeys(b"q.queue/")
BROKEN = ConnectionLost("Socket closed", code=Code.UNAVAILABLE, elapsed_seconds=1.0)


class QueueHarness:
    """A queue, its workers, and the network between them and the store."""

    def __init__(self) -> None:
        self.loop = fresh_loop()
        self.store = Store()
        self.core = StoreStreams(self.store, self.loop)
        self.sent: list[Message] = []
        self.fate: Callable[[Request], None] = self.core.answer
        self._ids = 0

    def queue(self, max_attempts: int | None = None, retry_delay: Any = None) -> AsyncJobQueue:
        return AsyncJobQueue(AsyncRecipeCore(self.core), "q", max_attempts, retry_delay)

    def put(self, value: str, delay: float | None = None, priority: int = 0) -> str:
        self._ids += 1
        job_id = b"%04x-%016x-0" % (priority, self._ids)
        key = KEYS.key_of(job_id, None if delay is None else self.loop.kernel.wall_time() + delay)
        self.store.put(key, value.encode())
        return job_id.decode()

    def flow(self) -> None:
        """Let requests and events arrive until there are none."""
        self.loop.run_for(0)
        pump, requests = self.core.watches, self.core.runtime.requests
        while requests or any(pump.deliver(each) for each in list(pump.watches.values())):
            if requests:
                self.sent.append(requests[0].message)
                self.fate(requests[0])
            self.loop.run_for(0)

    def begin(self, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        task = self.loop.create_task(work)
        self.flow()
        return task

    def do(self, work: Coroutine[Any, Any, Any]) -> Any:
        task = self.begin(work)
        while not task.done():
            assert run_next_timer(self.loop), "it waits for something that never comes"
            self.flow()
        return task.result()

    def wait(self, seconds: float) -> None:
        self.loop.run_for(seconds)
        self.flow()

    def lease(self) -> AsyncLease:
        lease = AsyncLease(self.core, open_until_known(self.core.caller, TTL))
        self.do(lease.open())
        return lease

    def take(self, queue: AsyncJobQueue, **how: Any) -> AsyncJob:
        job: AsyncJob = self.do(queue.take(**how or {"ttl": TTL}, timeout=HOUR).open())
        return job

    def leave(self, job: AsyncJob, error: BaseException | None = None) -> None:
        self.do(job.__aexit__(type(error) if error else None, error, None))

    def kill(self, job: AsyncJob) -> None:
        assert job._claim.lease is not None
        self.store.answer(LeaseRevokeRequest(ID=job._claim.lease.id))

    def on_next_txn(self, fate: Callable[[Request], None]) -> None:
        def once(request: Request) -> None:
            if not isinstance(request.message, TxnRequest):
                return self.core.answer(request)
            self.fate = self.core.answer
            return fate(request)

        self.fate = once

    @property
    def folders(self) -> list[str]:
        """Return the location of each key in the queue."""
        keys = (key.removeprefix(KEYS.prefix) for key in self.store.keys)
        return [key.rpartition(b"/")[0].decode() for key in keys]
