"""A client's streams on a fake store, where the test controls when messages arrive."""

import asyncio
from collections.abc import Callable
from contextvars import Context, copy_context
from dataclasses import dataclass
from functools import partial
from typing import Any

from google.protobuf.message import Message

from etcd_pinwheel import Config
from etcd_pinwheel.client.aio.drivers.core import AsyncCore
from etcd_pinwheel.client.aio.drivers.pump import AsyncPump
from etcd_pinwheel.client.aio.drivers.runtime import AsyncRuntime
from etcd_pinwheel.client.errors import EtcdError
from etcd_pinwheel.client.runtime.flow import Sleep
from etcd_pinwheel.client.streams.stream import CancelStream
from etcd_pinwheel.protos.etcdserverpb import (
    LeaseKeepAliveRequest,
    LeaseKeepAliveResponse,
    WatchCreateRequest,
    WatchResponse,
)
from etcd_pinwheel.protos.mvccpb import Event
from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop

from .fake_store import Store, StoreCall

TTL = 1000
_CONFIG = Config(transport="http2")


@dataclass(eq=False)
class Request:
    """A request that waits for the test to respond."""

    message: Message
    answer: asyncio.Future[Message]
    task: Any
    """The task that sent the request."""
    context: Context


@dataclass(eq=False)
class ServedWatch:
    """The server's state of a watch."""

    id: int
    start: bytes
    end: bytes
    next_revision: int
    deletions_only: bool

    def next_events(self, store: Store) -> list[tuple[int, Event]]:
        """Return the events of the watch's next revision."""
        news = [(at, event) for at, event in store.history if self._wants(at, event)]
        return [(at, event) for at, event in news if at == news[0][0]]

    def _wants(self, at: int, event: Event) -> bool:
        wanted = at >= self.next_revision and self.start <= event.kv.key < self.end
        return wanted and not (self.deletions_only and event.type == Event.PUT)


class StorePump(AsyncPump[Any, Any]):
    """A pump that responds like a server, and sends events when the test delivers them."""

    def __init__(self, runtime: Any, call: Any, rpc: Any, machine: Any, store: Store) -> None:
        super().__init__(runtime, call, rpc, machine, ())
        self._store = store
        self._loop = runtime.loop
        self.watches: dict[int, ServedWatch] = {}
        self.created: list[bytes] = []
        """The key of each watch that was created."""

    def report(self, event: Callable[[float], Any]) -> None:
        self._loop.call_soon(self.update, event)

    def _start(self, how: Any) -> None:
        self.report(self.machine.opened)

    def _cancel(self, how: CancelStream) -> None:
        self.watches.clear()

    def _wake_at(self, moment: float | None) -> None:
        """Ignore timers, because leases never expire by themselves here."""

    def _send(self, action: Any) -> None:
        message = action.message
        if isinstance(message, LeaseKeepAliveRequest):
            answer = LeaseKeepAliveResponse(ID=message.ID, TTL=TTL)
            self.report(partial(self.machine.received, answer))
        elif message.HasField("create_request"):
            self._create(message.create_request)
        elif message.HasField("cancel_request") and message.cancel_request.watch_id in self.watches:
            self.end(self.watches[message.cancel_request.watch_id])

    def _create(self, request: WatchCreateRequest) -> None:
        watch = ServedWatch(
            len(self.created),
            request.key,
            request.range_end or request.key + b"\0",
            request.start_revision or self._store.revision + 1,
            bool(request.filters),
        )
        self.created.append(watch.start)
        self.watches[watch.id] = watch
        self.respond(WatchResponse(watch_id=watch.id, created=True))

    def end(self, watch: ServedWatch, compacted: int = 0) -> None:
        """Cancel a watch, reporting the compaction at ``compacted`` if that is set."""
        del self.watches[watch.id]
        self.respond(WatchResponse(watch_id=watch.id, canceled=True, compact_revision=compacted))

    def deliver(self, watch: ServedWatch) -> bool:
        """Send a watch its next revision. Return False if there is none yet."""
        if not (events := watch.next_events(self._store)):
            return False
        watch.next_revision = events[0][0] + 1
        self.respond(WatchResponse(watch_id=watch.id, events=[event for _, event in events]))
        return True

    def respond(self, response: WatchResponse) -> None:
        response.header.CopyFrom(self._store.header())
        self.report(partial(self.machine.received, response))


class StoreRuntime(AsyncRuntime):
    """The client's runtime, except that requests wait for the test instead of being sent."""

    def __init__(self, store: Store, loop: VirtualLoop) -> None:
        super().__init__(_CONFIG)
        self.store = store
        self.loop = self._loop = loop
        self.requests: list[Request] = []
        self.background = self._tasks
        self.closed: Exception | None = None

    def begin(self) -> None:
        if self.closed:
            raise self.closed

    def has_outlived_loop(self) -> bool:
        return False  # tests also use the client while its loop is not running

    async def _wait(self, step: Any) -> Any:
        if isinstance(step, Sleep):  # there is no channel whose closing could end it
            return await asyncio.sleep(step.seconds)
        if not isinstance(step, Message):
            return await super()._wait(step)
        request = Request(step, self.loop.create_future(), asyncio.current_task(), copy_context())
        self.requests.append(request)
        try:
            return await request.answer
        finally:
            if request in self.requests:
                self.requests.remove(request)


class StoreStreams(AsyncCore):
    """The streams of a client whose server is a fake store."""

    runtime: StoreRuntime

    def __init__(self, store: Store, loop: VirtualLoop) -> None:
        super().__init__(StoreRuntime(store, loop), StoreCall())

    def _pump(self, caller: Any, rpc: Any, machine: Any, metadata: Any) -> StorePump:
        return StorePump(self.runtime, caller, rpc, machine, self.runtime.store)

    def _set_timer(self, wake: Any, moment: float | None) -> None:
        """Skip the periodic reads of claims, which no test here would respond to."""

    @property
    def watches(self) -> StorePump:
        """The pump of the watch stream."""
        pump = self.for_watches(require_leader=True)[1]
        assert isinstance(pump, StorePump)
        return pump

    # Actions

    def answer(self, request: Request, *, lost: EtcdError | None = None) -> None:
        """Apply a request and respond. With ``lost``, the connection breaks instead."""
        self.runtime.requests.remove(request)
        try:
            answer = self.runtime.store.answer(request.message)
        except EtcdError as refused:
            request.answer.set_exception(refused)
        else:
            if lost:
                request.answer.set_exception(lost)
            else:
                request.answer.set_result(answer)
        self.runtime.loop.run_for(0)

    def fail(self, request: Request, error: EtcdError) -> None:
        """Fail a request without applying it."""
        self.runtime.requests.remove(request)
        request.answer.set_exception(error)
        self.runtime.loop.run_for(0)
