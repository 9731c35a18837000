"""The create requests of one watch stream, and the matching of their responses. No I/O.

A created response does not name its keys, so requests can be pipelined only if the server uses the
watch IDs that the client assigns. etcd does, and responds in request order. A rejection may carry
the ID -1, and belongs to the oldest request.

Each stream starts with one request at a time, until two of them have revealed the kind of server
(quirks.py). A stream with a single watch does not get that far by itself, so it sends *probes*:
watches without events that are canceled at once.

A *ping* (heartbeat.py) is a create request too. It is always alone in flight.
"""

from collections import OrderedDict
from math import inf
from typing import Final

from ...protos.etcdserverpb import WatchCreateRequest, WatchResponse
from .quirks import Quirks
from .watcher import Watcher

CREATE_TIMEOUT_SECONDS: Final = 5.0
"""The stream fails over if a member responds to none of its create requests for this long."""
MAX_IN_FLIGHT: Final = 128
"""The capacity of etcd's queue of created responses. A new watch waits behind at most this many."""
MAX_PROBES: Final = 2
"""One for each step that precedes pipelining. The server may reject them."""


class Creations:
    """The watches that are waiting to be created, and those whose request is in flight."""

    def __init__(self, quirks: Quirks) -> None:
        self._quirks = quirks
        self._new: OrderedDict[Watcher, None] = OrderedDict()
        """The watches that an application is waiting to open. They go first."""
        self._resuming: OrderedDict[Watcher, None] = OrderedDict()
        self._in_flight: dict[int, Watcher] = {}
        """In request order. The application may have closed these watches since."""
        self.deadline = inf
        """The time at which to abandon the stream. Infinite if no request is in flight."""
        self._may_pipeline = True
        self._probes = 0
        self._is_pinging = False

    def __bool__(self) -> bool:
        return bool(self._new or self._resuming or self._in_flight)

    @property
    def watchers(self) -> list[Watcher]:
        """All watches, including closed ones whose request is in flight."""
        return [*self._in_flight.values(), *self._new, *self._resuming]

    @property
    def awaiting_revision(self) -> list[Watcher]:
        """The watches that cannot be created until the client has read the current revision."""
        return [each for each in self._new if self._quirks.lacks_start(each)]

    def add(self, watcher: Watcher, *, goes_last: bool = False) -> None:
        """Queue a watch. One whose rejection ends the stream goes last, or it starves the rest."""
        (self._resuming if watcher.created or goes_last else self._new)[watcher] = None

    def discard(self, watcher: Watcher) -> None:
        """Remove a watch, unless its request is in flight."""
        self._new.pop(watcher, None)
        self._resuming.pop(watcher, None)

    def stream_opened(self, *, may_pipeline: bool) -> None:
        """Reset the per-stream state."""
        self._may_pipeline, self._probes, self._is_pinging = may_pipeline, 0, False

    def postpone_deadline(self, now: float) -> None:
        """Restart the timeout of the requests in flight, because the stream may only be busy."""
        self.deadline = max(self.deadline, now + CREATE_TIMEOUT_SECONDS)

    def try_start_ping(self) -> bool:
        """Return whether to send a ping. A request in flight makes it unnecessary."""
        if self._in_flight or self._is_pinging:
            return False
        self._is_pinging = True
        return True

    def try_start_probe(self) -> bool:
        """Return whether to send a create request just to find out the kind of server."""
        if self or self._probes or not self._quirks.is_undecided:
            return False
        self._probes += 1
        return True

    def try_start_probe_before_replay(self, stream: int) -> Watcher | None:
        """Return the next watch to resume, if a probe must precede it.

        A replay is unsafe through grpc-proxy (replay.py), and the first stream may have ended
        before it revealed the kind of server.
        """
        if self._quirks.expected or self._in_flight or self._new or not self._resuming:
            return None
        if self._probes >= MAX_PROBES:
            return None
        watcher = next(iter(self._resuming))
        if not watcher.needs_replay(stream):
            return None
        self._probes += 1
        return watcher

    def stream_lost(self) -> list[Watcher]:
        """Remove and return the watches whose request was in flight."""
        unanswered, self._in_flight, self.deadline = self._in_flight, {}, inf
        return list(unanswered.values())

    def start_next(self, now: float) -> tuple[Watcher, int] | None:
        """Return the next watch to create and the ID to request, or None if it has to wait."""
        queue = self._new or self._resuming
        limit = MAX_IN_FLIGHT if self._may_pipeline and self._quirks.may_pipeline else 1
        is_full = len(self._in_flight) >= limit
        if not queue or is_full or self._quirks.lacks_start(next(iter(queue))):
            return None
        self.deadline = min(self.deadline, now + CREATE_TIMEOUT_SECONDS)
        if self._is_pinging:
            return None
        watcher, _ = queue.popitem(last=False)
        watch_id = self._quirks.next_id()
        self._in_flight[watch_id] = watcher
        return watcher, watch_id

    def finish(self, response: WatchResponse, now: float) -> Watcher | None:
        """Remove and return the watch that a created response is for, or None for a ping."""
        if response.canceled:
            self._quirks.rejected(response.header)
        if not self._in_flight:
            self._is_pinging, self.deadline = False, inf
            return None
        has_requested_id = response.watch_id in self._in_flight
        watch_id = response.watch_id if has_requested_id else next(iter(self._in_flight))
        watcher = self._in_flight.pop(watch_id)
        self.deadline = now + CREATE_TIMEOUT_SECONDS if self._in_flight else inf
        if not response.canceled:
            self._quirks.created(response.header, has_requested_id=has_requested_id)
        return watcher


def probe_for(watcher: Watcher) -> Watcher:
    """Return a watch without events on the same keys, which the user may therefore read."""
    keys = watcher.request
    no_events = WatchCreateRequest.NOPUT, WatchCreateRequest.NODELETE
    request = WatchCreateRequest(key=keys.key, range_end=keys.range_end, filters=no_events)
    return Watcher(request, buffer_events=1)
