"""Iterator and callback watches.

Both wrap a native watch, so they resume after a disconnect. As in python-etcd3, one thread runs all
of a client's callbacks, one at a time and in revision order.
"""

import heapq
import itertools
import os
import queue
from collections import deque
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final, Self, TypeAlias
lazy import logging

from ...base import environment
from ...client.arguments import plain_function, wait_seconds
from ...client.errors import ClientClosed, Compacted, EtcdError, TimedOut, WaitTimedOut
from ...client.process.clock import monotonic
from ...client.process.daemon import Daemon
from ...client.runtime.waiting import shielded
from ...client.sync import watch
from ...client.watch import watch as options
from ...client.watch.watcher import RawBatch
from ...protos.etcdserverpb import ResponseHeader, WatchCreateRequest
from .calls import StubClient, call_with_timeouts, to_grpc_error
from .events import Event, new_event
from .exceptions import RevisionCompactedError, WatchTimedOut
from .messages import Text

Callback: TypeAlias = Callable[[Any], object]
"""A function that receives each ``WatchResponse``, and then the exception if the watch fails."""

_FILTERS: Final = {WatchCreateRequest.NOPUT: "noput", WatchCreateRequest.NODELETE: "nodelete"}


class WatchResponse:
    """The events of one server response. A progress notification has none."""

    def __init__(self, header: ResponseHeader, events: list[Event]) -> None:
        self.header = header
        self.events = events


Outcome: TypeAlias = WatchResponse | Exception


class Watch:
    """A handle to a callback watch."""

    iterator: Any

    def __init__(self, watch_id: int, iterator: Any = None, etcd_client: Any = None) -> None:
        self.watch_id = watch_id
        self.iterator = iterator
        self.etcd_client = etcd_client

    def cancel(self) -> None:
        """Cancel the watch."""
        self.etcd_client.cancel_watch(self.watch_id)


class ResponseWatch(watch.Watch):
    """A native watch that returns whole server responses and raises python-etcd3's exceptions."""

    def __init__(self, client: StubClient, watch_options: options.WatchOptions) -> None:
        super().__init__(client._core, watch_options)
        self._client = client
        """A reference that keeps the client open, because it closes when garbage collected."""
        self._lookahead: deque[RawBatch] = deque()
        """The first revision of the next response, if it was read to find the end of this one."""
        self.on_ready: Callable[[], object] | None = None

    @classmethod
    def create(
        cls,
        client: StubClient,
        timeout: float | None,
        key: Text,
        range_end: Text | None = None,
        start_revision: int | None = None,
        progress_notify: bool = False,
        filters: Iterable[Any] | None = None,
        prev_kv: bool = False,
    ) -> Self:
        """Create a watch, and wait until the server confirms it.

        Raises:
            WatchTimedOut: The watch was not created within ``timeout`` seconds.
            RevisionCompactedError: ``start_revision`` has been compacted.
            RpcError: The request failed for another reason.
        """
        build_options = partial(
            options.watch,
            client._caller,
            key or b"\0",  # etcd treats an empty key as the smallest key
            range_end,
            start_revision=int(start_revision or 0),
            progress_notify=bool(progress_notify),
            filters=[_FILTERS.get(each) or str(each).lower() for each in filters or ()],
            prev_kv=bool(prev_kv),
        )
        try:
            return call_with_timeouts(
                lambda timeout: cls(client, build_options(timeout=timeout)).open(), timeout
            )
        except EtcdError as error:
            raise _translate_error(error) from error

    def next_response(self, timeout: float | None = None) -> WatchResponse | None:
        """Wait for the next response, or return None if the watch or its client was closed.

        Raises the same exceptions as :meth:`create`.
        """
        try:
            batches = self._next_batches(monotonic() + wait_seconds("timeout", timeout))
        except ClientClosed:
            if self._core.is_forked:
                raise
            return None
        except EtcdError as error:
            raise _translate_error(error) from error
        if not batches:
            return None
        events = [event for batch in batches for event in batch.events]
        if (key_prefix := self._options.key_prefix) is not None:
            key_prefix.strip_events(events)
        return WatchResponse(batches[0].header or ResponseHeader(), list(map(new_event, events)))

    def close(self) -> None:
        """Cancel the watch, and discard unread responses."""
        super().close()
        self._lookahead.clear()

    @shielded
    def _next_batches(self, deadline: float) -> list[RawBatch]:
        """Wait for the next revision, and return it with the others from the same response."""
        self._check_usable()
        with self._changed:
            first = self._lookahead.popleft() if self._lookahead else self._take(deadline)
            if first is None:
                return []
            batches = [first]
            while batch := self._try_take():
                if batch.header is not first.header:
                    self._lookahead.append(batch)
                    break
                batches.append(batch)
            return batches

    def _notify(self) -> None:
        super()._notify()
        if (on_ready := self.on_ready) is not None:
            on_ready()


def _translate_error(error: EtcdError) -> Exception:
    if isinstance(error, Compacted):
        return RevisionCompactedError(error.compact_revision or 0)
    if isinstance(error, TimedOut | WaitTimedOut):
        return WatchTimedOut(str(error))
    return to_grpc_error(error)


class Watcher:
    """A client's callback watches, and the daemon thread that runs their callbacks.

    The thread runs only while there are callback watches.
    """

    def __init__(self, client: StubClient, timeout: float | None = None) -> None:
        self.timeout = timeout
        """Timeout for creating a watch, in seconds."""
        self._client = client
        self._ids = itertools.count()
        self._reset()

    def _reset(self) -> None:
        """Start with no watches. A forked child calls this too, leaving watches to its parent."""
        self._pid = os.getpid()
        self._lock = environment.new_lock()
        self._watches: dict[int, tuple[ResponseWatch, Callback]] = {}
        self._ready: queue.SimpleQueue[int] = environment.current().new_queue()
        """IDs of the watches that may have a response or have ended."""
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
        """Create a watch that passes its responses to a callback.

        Args:
            key: The key, or the first key of the range.
            callback: Receives each ``WatchResponse``, and then the exception if the watch fails.
            range_end: The exclusive end of the range.
            start_revision: The first revision to report. By default, only future changes.
            progress_notify: Also deliver periodic responses without events.
            filters: The event types to omit, such as ``WatchCreateRequest.NOPUT``.
            prev_kv: Include the previous key-value pair in each event.

        Returns:
            The watch ID, for :meth:`cancel`.

        Raises:
            WatchTimedOut: The watch was not created within ``timeout`` seconds.
            RevisionCompactedError: ``start_revision`` has been compacted.
            grpc.RpcError: The request failed for another reason.
        """
        plain_function("callback", callback)
        arguments = range_end, start_revision, progress_notify, filters, prev_kv
        responses = ResponseWatch.create(self._client, self.timeout, key, *arguments)
        watch_id = next(self._ids)
        if self._pid != os.getpid():
            self._reset()
        try:
            with self._lock:
                self._watches[watch_id] = responses, callback
                if not self._is_running:
                    Daemon(self._run, "callbacks").start()
                    self._is_running = True
        except BaseException:
            self.cancel(watch_id)
            raise
        responses.on_ready = lambda: self._ready.put(watch_id)
        self._ready.put(watch_id)
        return watch_id

    def cancel(self, watch_id: int) -> None:
        """Cancel a watch without interrupting a running callback. An unknown ID is ignored."""
        if found := self._watches.pop(watch_id, None):
            found[0].on_ready = None
            found[0].close()
            self._ready.put(watch_id)

    def close(self) -> None:
        """Cancel all watches."""
        for watch_id in list(self._watches):
            self.cancel(watch_id)

    def _run(self) -> None:
        heads: list[tuple[int, int, Outcome]] = []
        """A heap of (revision, watch ID, outcome), with at most one entry per watch."""
        in_heap: set[int] = set()
        while True:
            if heads and self._ready.empty():
                _, watch_id, outcome = heapq.heappop(heads)
                in_heap.remove(watch_id)
                self._deliver(watch_id, outcome)
            elif (watch_id := self._ready.get()) not in in_heap and (found := self._take(watch_id)):
                heapq.heappush(heads, (_revision_of(found), watch_id, found))
                in_heap.add(watch_id)
            with self._lock:
                if not self._watches:
                    self._is_running = False
                    return

    def _take(self, watch_id: int) -> Outcome | None:
        """Return a watch's next response or error without blocking, or None if there is none."""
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
        self._ready.put(watch_id)
        _run_callback(found[1], outcome)


def _revision_of(outcome: Outcome) -> int:
    if isinstance(outcome, Exception):
        return 0
    return int(outcome.events[0].mod_revision) if outcome.events else outcome.header.revision


def _run_callback(callback: Callback, outcome: Outcome) -> None:
    try:
        callback(outcome)
    except Exception, SystemExit:  # the other watches still need this thread
        logging.getLogger("etcd3.watch").exception("watch callback raised an exception")
