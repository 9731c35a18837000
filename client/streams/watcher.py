"""The state of one watch: its position in the history, and the revisions not read yet. No I/O.

These rules keep a watch complete over any number of streams:

* The position moves by whole revisions. Events of a revision that may be incomplete (a fragment of
  a larger response) are held back until an event of a later revision or the last fragment arrives.
  If the stream breaks first, they are dropped, and the next stream sends them again.
* The position comes from the delivered events themselves. A response's header has the server's
  *current* revision, which is far ahead while a watcher catches up: resuming from it skips events
  (a mistake of several clients). The header counts only where it is exact: in the created response
  (start_revision 0: nothing between the creation and the first event may be lost) and in progress
  notifications that come in order with the events (progress.py).
* The position never moves back, and an event from before it is dropped: it was delivered already
  (etcd issue 20221).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final

from ...protos.etcdserverpb import ResponseHeader, WatchCreateRequest
from ...protos.mvccpb import Event
from ..channel.credentials import TokenRejections

NO_ID: Final = -1


class WatcherState(Enum):
    """What the server does for a watcher."""

    NEW = auto()
    """Not added yet."""
    QUEUED = auto()
    """To be created on the stream, after those before it."""
    CREATING = auto()
    """The creation was sent and not answered yet."""
    LIVE = auto()
    """The server sends its events."""
    PAUSED = auto()
    """Its buffer is full: cancelled on the server, to be created again when there is room."""
    ENDED = auto()


@dataclass(frozen=True, slots=True)
class RawBatch:
    """One revision as it was received: all of its events that the watch asked for."""

    revision: int
    events: tuple[Event, ...]
    """Empty: progress; everything up to the revision has been delivered."""
    header: ResponseHeader | None = field(default=None, compare=False, repr=False)
    """Which member has sent it, and that member's revision."""


class Watcher:
    """One watch. Invariant: all events below ``next_revision`` are queued or taken, no others."""

    __slots__ = (
        "_buffered",
        "_incomplete",
        "_prev_kv_retry_revision",
        "_queue",
        "attempts",
        "buffer_events",
        "cluster_id",
        "created",
        "created_revision",
        "down_since",
        "error",
        "header",
        "known_revision",
        "max_outage_seconds",
        "next_revision",
        "refusals",
        "request",
        "requests_before",
        "state",
        "tells_resumption",
        "watch_id",
    )

    def __init__(
        self,
        request: WatchCreateRequest,
        *,
        buffer_events: int,
        max_outage_seconds: float | None = None,
        known_revision: int = 0,
        tells_resumption: bool = False,
    ) -> None:
        self.request = request
        self.buffer_events = buffer_events
        self.max_outage_seconds = max_outage_seconds
        self.state = WatcherState.NEW
        self.watch_id = NO_ID
        self.next_revision = request.start_revision
        """Where the next creation starts. 0: from now on, until the first creation sets it."""
        self.known_revision = known_revision
        """A revision that the cluster has certainly reached; a lower one later means lost data."""
        self.tells_resumption = tells_resumption
        """Whether its user is told, by progress, when another stream serves it."""
        self.cluster_id = 0
        self.header: ResponseHeader | None = None
        """That of the last message without events; a message lives as long as its header."""
        self.attempts = 0
        """The number of create requests that the server may have executed."""
        self.created = False
        """Whether the server ever created it."""
        self.created_revision = 0
        """The member's revision when it last created the watch."""
        self.requests_before = 0
        """How many requests for progress had been sent on that stream by then."""
        self.down_since = 0.0
        self.refusals = TokenRejections()
        """Of its creation, for the stream's token. So may be a denial, if the keys may be read."""
        self.error: Exception | None = None
        """Why it ended; None: its user ended it."""
        self._queue: deque[RawBatch] = deque()
        self._incomplete: list[Event] = []
        """Events at or above ``next_revision`` whose revision may have more to come."""
        self._buffered = 0
        self._prev_kv_retry_revision = 0
        """The position at which events were last requested again for their ``prev_kv``."""

    # Creation

    def creation(self) -> WatchCreateRequest:
        """Return the request that starts or resumes this watch at its position."""
        request = WatchCreateRequest()
        request.CopyFrom(self.request)
        request.start_revision = self.next_revision
        return request

    def accept(self, watch_id: int, header: ResponseHeader) -> None:
        """Record that the server created it; the first time sets its position."""
        if self.created and self.tells_resumption:
            self._queue.append(RawBatch(self.next_revision - 1, (), header))
        self.watch_id = watch_id
        self.state = WatcherState.LIVE
        self.created = True
        self.created_revision = header.revision
        self.refusals.clear()
        self.cluster_id = self.cluster_id or header.cluster_id
        self.header = header
        if self.next_revision == 0:
            self.next_revision = header.revision + 1
        self.known_revision = max(self.known_revision, header.revision)

    # What the server sends

    def retries_for_prev_kv(self, events: Sequence[Event]) -> bool:
        """Return whether to drop these events and request them again, to get their ``prev_kv``.

        etcd starts a watcher before it records the ``prev_kv`` option, so a busy server can ignore
        the option for the first response. Only events up to the revision of the creation can be
        affected. A compacted previous value looks the same, so each position is retried only once.
        """
        if not self.request.prev_kv or self._prev_kv_retry_revision == self.next_revision:
            return False
        if any(event.HasField("prev_kv") for event in events):
            return False
        if not any(
            self.next_revision <= event.kv.mod_revision <= self.created_revision
            and event.kv.create_revision != event.kv.mod_revision
            for event in events
        ):
            return False
        self._prev_kv_retry_revision = self.next_revision
        return True

    def append(
        self, events: Iterable[Event], header: ResponseHeader | None = None, *, complete: bool
    ) -> bool:
        """Queue whole revisions; return whether there is something new to take.

        A message is queued whole, even beyond the limit of the buffer: it is in memory already, and
        would only have to be sent again.
        """
        floor = self.next_revision
        self._incomplete.extend(event for event in events if event.kv.mod_revision >= floor)
        ready = len(self._incomplete) if complete else self._complete_until()
        start = 0
        while start < ready:
            start = self._queue_revision(start, header)
        del self._incomplete[:start]
        return start > 0

    def progressed(self, revision: int) -> None:
        """Record that everything up to ``revision`` was sent; only the latest progress is kept."""
        self.next_revision = max(self.next_revision, revision + 1)
        self.known_revision = max(self.known_revision, revision)
        if self._queue and not self._queue[-1].events:
            self._queue.pop()
        self._queue.append(RawBatch(revision, (), self.header))

    def interrupt(self) -> None:
        """Record that the server no longer serves it; incomplete revisions are dropped."""
        self.watch_id = NO_ID
        self._incomplete.clear()

    def end(self, error: Exception | None) -> None:
        """End it; what is queued can still be taken."""
        if self.state is not WatcherState.ENDED:
            self.state = WatcherState.ENDED
            self.error = error
            self.interrupt()

    # Its user

    def take(self) -> RawBatch | None:
        """Remove and return the oldest queued revision, if there is one."""
        if not self._queue:
            return None
        batch = self._queue.popleft()
        self._buffered -= len(batch.events)
        return batch

    def discard(self) -> None:
        """Drop what is queued: it will not be taken any more."""
        self._queue.clear()
        self._buffered = 0

    @property
    def is_full(self) -> bool:
        """Whether the server must stop sending events for now."""
        return self._buffered >= self.buffer_events

    @property
    def has_room(self) -> bool:
        """Whether enough was taken to resume it after it was full."""
        return self._buffered <= self.buffer_events // 2

    def __repr__(self) -> str:
        key, end = self.request.key, self.request.range_end
        what = repr(key) if not end else f"{key!r}..{end!r}"
        return f"{what} {self.state.name.lower()} at {self.next_revision}"

    # Internals

    def _complete_until(self) -> int:
        """Count the events of all revisions but the last, which may have more to come."""
        until = len(self._incomplete)
        last_revision = self._incomplete[-1].kv.mod_revision if self._incomplete else 0
        while until and self._incomplete[until - 1].kv.mod_revision == last_revision:
            until -= 1
        return until

    def _queue_revision(self, start: int, header: ResponseHeader | None) -> int:
        """Queue the revision that begins at index ``start``; return the index of the next one."""
        events, end = self._incomplete, start + 1
        revision = events[start].kv.mod_revision
        while end < len(events) and events[end].kv.mod_revision == revision:
            end += 1
        self._queue.append(RawBatch(revision, tuple(events[start:end]), header))
        self._buffered += end - start
        self.next_revision = revision + 1
        self.known_revision = max(self.known_revision, revision)
        return end
