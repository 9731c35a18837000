"""Watches: responses to iterate over, or callbacks.

Each is a watch of the ``Client``, so it resumes after a disconnect. As in python-etcd3, one thread
calls all callbacks of a client, one after the other, and in the order of the revisions.
"""

from __future__ import annotations

import heapq
import itertools
import os
import queue
import threading
from collections import deque
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final, Self, TypeAlias

from ...client.arguments import patience
from ...client.errors import ClientClosed, Compacted, EtcdError, TimedOut, WaitTimedOut
from ...client.runtime.clock import monotonic
from ...client.runtime.waiting import shielded
from ...client.streams import watch as options
from ...client.streams.watcher import RawBatch
from ...client.sync import watch
from ...protos.etcdserverpb import ResponseHeader, WatchCreateRequest
from .calls import Calls, as_grpc, patiently
from .events import Event, new_event
from .exceptions import RevisionCompactedError, WatchTimedOut
from .messages import Text

Callback: TypeAlias = Callable[[Any], object]
"""Gets each WatchResponse, and at last the error if the watch ends with one."""

_FILTERS: Final = {WatchCreateRequest.NOPUT: "noput", WatchCreateRequest.NODELETE: "nodelete"}


class WatchResponse:
    """The events that the server has sent together; none: progress."""

    def __init__(self, header: ResponseHeader, events: list[Event]) -> None:
        self.header = header
        self.events = events


Outcome: TypeAlias = WatchResponse | Exception


class Watch:
    """A watch with a callback, by its id."""

    iterator: Any

    def __init__(self, watch_id: int, iterator: Any = None, etcd_client: Any = None) -> None:
        self.watch_id = watch_id
        self.iterator = iterator
        self.etcd_client = etcd_client

    def cancel(self) -> None:
        """End it."""
        self.etcd_client.cancel_watch(self.watch_id)


class Responses(watch.Watch):
    """A watch whose user gets the server's responses, and python-etcd3's errors."""

    def __init__(self, calls: Calls, chosen: options.WatchOptions) -> None:
        super().__init__(calls._core, chosen)
        self._calls = calls
        """It closes when nothing refers to it any more."""
        self._ahead: deque[RawBatch] = deque()
        """The first revision of the next response, if it was taken to see where this one ends."""
        self.on_news: Callable[[], object] | None = None

    @classmethod
    def create(
        cls,
        calls: Calls,
        timeout: float | None,
        key: Text,
        range_end: Text | None = None,
        start_revision: int | None = None,
        progress_notify: bool = False,
        filters: Iterable[Any] | None = None,
        prev_kv: bool = False,
    ) -> Self:
        """Create one on the server. Raises WatchTimedOut, RevisionCompactedError, RpcError."""
        choose = partial(
            options.watch,
            calls._caller,
            key or b"\0",  # as etcd reads it
            range_end,
            start_revision=int(start_revision or 0),
            progress_notify=bool(progress_notify),
            filters=[_FILTERS.get(each) or str(each).lower() for each in filters or ()],
            prev_kv=bool(prev_kv),
        )
        try:
            return patiently(lambda timeout: cls(calls, choose(timeout=timeout)).open(), timeout)
        except EtcdError as error:
            raise _translated(error) from error

    def next_response(self, timeout: float | None = None) -> WatchResponse | None:
        """Wait for a response; None: the watch or its client was closed. Raises as ``create``."""
        try:
            batches = self._next_batches(monotonic() + patience("timeout", timeout))
        except ClientClosed:
            if self._core.is_forked:
                raise
            return None
        except EtcdError as error:
            raise _translated(error) from error
        if not batches:
            return None
        events = [new_event(event) for batch in batches for event in batch.events]
        return WatchResponse(batches[0].header or ResponseHeader(), events)

    def close(self) -> None:
        """End the watch; what was not read yet is dropped."""
        super().close()
        self._ahead.clear()

    @shielded
    def _next_batches(self, deadline: float) -> list[RawBatch]:
        """Wait for a revision; return it with those that came in the same message."""
        self._check_usable()
        with self._changed:
            first = self._ahead.popleft() if self._ahead else self._take(deadline)
            if first is None:
                return []
            batches = [first]
            while batch := self._pump.ask(lambda now: self._machine.take(self._watcher, now)):
                if batch.header is not first.header:
                    self._ahead.append(batch)
                    break
                batches.append(batch)
            return batches

    def _notify(self) -> None:
        super()._notify()
        if (on_news := self.on_news) is not None:
            on_news()


def _translated(error: EtcdError) -> Exception:
    if isinstance(error, Compacted):
        return RevisionCompactedError(error.compact_revision or 0)
    if isinstance(error, TimedOut | WaitTimedOut):
        return WatchTimedOut(str(error))
    return as_grpc(error)


class Watcher:
    """The watches of a client that have callbacks, and the thread that calls them.

    The thread runs while there are such watches. It does not keep the process alive.
    """

    def __init__(self, calls: Calls, timeout: float | None = None) -> None:
        self.timeout = timeout
        """Seconds for creating a watch."""
        self._calls = calls
        self._ids = itertools.count()
        self._begin()

    def _begin(self) -> None:
        """Have no watches; in a forked child again, for those of the parent stay there."""
        self._process = os.getpid()
        self._lock = threading.Lock()
        self._watches: dict[int, tuple[Responses, Callback]] = {}
        self._news: queue.SimpleQueue[int] = queue.SimpleQueue()
        """The ids of watches that may have a response, or have ended."""
        self._is_running = False

    def add_callback(
        self,
        key: Text,
        callback: Callback,
        range_end: Text | None = None,
        start_revision: int | None = None,
        progress_notify: bool = False,
        filters: Iterable[Any] | None = None,
        prev_kv: bool = False,
    ) -> int:
        """Create a watch, and return its id."""
        how = range_end, start_revision, progress_notify, filters, prev_kv
        responses = Responses.create(self._calls, self.timeout, key, *how)
        watch_id = next(self._ids)
        if self._process != os.getpid():
            self._begin()
        try:
            with self._lock:
                self._watches[watch_id] = responses, callback
                if not self._is_running:
                    name = "etcd-pinwheel callbacks"
                    threading.Thread(target=self._run, name=name, daemon=True).start()
                    self._is_running = True
        except BaseException:
            self.cancel(watch_id)
            raise
        responses.on_news = lambda: self._news.put(watch_id)
        self._news.put(watch_id)
        return watch_id

    def cancel(self, watch_id: int) -> None:
        """End a watch, if there is one with this id. A callback that has begun goes on."""
        if found := self._watches.pop(watch_id, None):
            found[0].on_news = None
            found[0].close()
            self._news.put(watch_id)

    def close(self) -> None:
        """End all watches."""
        for watch_id in list(self._watches):
            self.cancel(watch_id)

    def _run(self) -> None:
        heads: list[tuple[int, int, Outcome]] = []
        """A heap with the next outcome of each watch that has one: revision, id, outcome."""
        in_heap: set[int] = set()
        while True:
            if heads and self._news.empty():
                _, watch_id, outcome = heapq.heappop(heads)
                in_heap.remove(watch_id)
                self._deliver(watch_id, outcome)
            elif (watch_id := self._news.get()) not in in_heap and (found := self._take(watch_id)):
                heapq.heappush(heads, (_revision_of(found), watch_id, found))
                in_heap.add(watch_id)
            with self._lock:
                if not self._watches:
                    self._is_running = False
                    return

    def _take(self, watch_id: int) -> Outcome | None:
        """Return a watch's next outcome, if it has one now."""
        if (found := self._watches.get(watch_id)) is None:
            return None
        try:
            response = found[0].next_response(0)
        except WatchTimedOut:
            return None
        except Exception as error:
            return error
        if response is None:
            self.cancel(watch_id)
        return response

    def _deliver(self, watch_id: int, outcome: Outcome) -> None:
        if (found := self._watches.get(watch_id)) is None:
            return
        if isinstance(outcome, Exception):
            self.cancel(watch_id)
        self._news.put(watch_id)
        _call_back(found[1], outcome)


def _revision_of(outcome: Outcome) -> int:
    if isinstance(outcome, Exception):
        return 0
    return int(outcome.events[0].mod_revision) if outcome.events else outcome.header.revision


def _call_back(callback: Callback, outcome: Outcome) -> None:
    try:
        callback(outcome)
    except (Exception, SystemExit):  # the other watches need this thread
        import logging

        logging.getLogger("etcd3.watch").exception("a watch's callback has raised")
