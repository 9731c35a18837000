"""The state of one watch: its position in the history and its unread revisions. No I/O.

These rules keep a watch free of gaps and duplicates across any number of streams:

* The position advances by whole revisions. In a fragmented response, the last revision may be
  incomplete, so its events are held back until a later revision or the final fragment arrives. If
  the stream breaks first, they are dropped and the next stream sends them again.
* The position comes from the delivered events. A response header carries the server's *current*
  revision, which is far ahead while a watcher catches up. Resuming from it skips events, a bug in
  several other clients. The header is used only where it is exact: in ordered progress
  notifications (progress.py), and in the created response. The latter matters with start_revision
  0, so that nothing between the creation and the first event is lost.
* The position never moves backward. An event from before the position has already been delivered,
  and is dropped (etcd issue 20221). A resumed watch requests some on purpose (replay.py).
"""

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum, auto
from math import inf
from operator import attrgetter
from typing import Final

from ...protos.etcdserverpb import ResponseHeader, WatchCreateRequest
from ...protos.mvccpb import Event
from ..auth.token import TokenRejections
from . import DEFAULT_BUFFER_BYTES
from .private_range import BATCH_REVISIONS, PrivateRange, private_range
from .replay import Replay

NO_ID: Final = -1
LARGE_EVENT_BYTES: Final = 4096
"""etcd catches up in responses of 1,000 revisions, whatever their size, so a watch with events of
this size resumes with fragments. Fragmenting smaller events takes etcd 3.5 quadratic time."""
SETTLE_SECONDS: Final = 10.0
"""The time after which the events that an emulation's progress has overtaken must have arrived."""
_revision_of: Final = attrgetter("kv.mod_revision")


class WatcherState(Enum):
    """The lifecycle state of a watcher."""

    NEW = auto()
    """Not added yet."""
    WAITING = auto()
    """Waiting to be created on the stream, or for the check of a denial."""
    LIVE = auto()
    """The server is sending its events."""
    PAUSED = auto()
    """Canceled on the server because its buffer is full. It is re-created when there is room."""
    ENDED = auto()


@dataclass(frozen=True, slots=True)
class RawBatch:
    """All events of one or more revisions that match the watch, as received from the server."""

    revision: int
    """The last of these revisions."""
    events: Sequence[Event]
    """Empty for a progress notification: everything up to the revision has been delivered."""
    header: ResponseHeader | None = field(default=None, compare=False, repr=False)
    """The response header, which identifies the sending member and its revision."""
    size_bytes: int = field(default=0, compare=False, repr=False)
    """The size of the responses that end with this batch. An event keeps its response in memory."""
    quiet_after: int | None = field(default=None, compare=False, repr=False)
    """Set only if the batch is a :class:`.Resumption`, which describes it."""

    @property
    def is_resumption(self) -> bool:
        return self.quiet_after is not None


@dataclass(eq=False, slots=True)
class Watcher:
    """One watch. Invariant: exactly the events below ``next_revision`` are queued or consumed."""

    request: WatchCreateRequest
    _: KW_ONLY

    # Options; see WatchOptions
    buffer_events: int
    buffer_bytes: int = DEFAULT_BUFFER_BYTES
    may_fragment: bool = True
    max_outage_seconds: float | None = None
    notify_resumed: bool = False
    """Whether to queue a progress notification each time the watch resumes."""
    is_hidden: Callable[[bytes], bool] | None = None

    # Lifecycle
    state: WatcherState = WatcherState.NEW
    created: bool = False
    """Whether the server has created the watch at least once."""
    attempts: int = 0
    """The number of create requests that the server may have executed."""
    down_since: float = 0.0
    token_rejections: TokenRejections = field(default_factory=TokenRejections)
    """Create requests rejected for the stream's token, including denials of readable keys."""
    error: Exception | None = None
    """The error that ended the watch, or None if the application closed it."""

    # The latest creation
    watch_id: int = NO_ID
    created_revision: int = 0
    """The member's revision when it last created the watch. Without one, the position."""
    requests_before: int = 0
    """The number of progress requests sent on the stream before the last create request."""
    private: PrivateRange | None = None
    """The range of the latest create request, if it had to be private."""
    must_share: bool = False
    """Whether the watch cannot have a private range."""
    is_unblocking: bool = False
    """Whether the watch is being re-created only to let the server report progress."""
    _stream: int = 0
    """The sequence number of the stream of the last create request."""

    # The position
    start_revision: int = field(init=False)
    """The first revision that the watch covers. 0 means "now" until the creation."""
    next_revision: int = field(init=False)
    """The position: the first revision not yet received."""
    known_revision: int = 0
    """A revision that the cluster is known to have reached. Falling below it is data loss."""
    cluster_id: int = 0
    header: ResponseHeader | None = None
    """The header of the last response without events. A header keeps its response in memory."""
    replay: Replay = field(default_factory=Replay)
    _prev_kv_retry_revision: int = 0
    """The position at which events were last requested again for their ``prev_kv``."""
    _early_revision: int = 0
    _early_at: float = -inf
    _settled_revision: int = 0

    # The buffer
    has_large_events: bool = False
    buffered_bytes: int = 0
    """The size of the responses with queued events."""
    _buffered: int = 0
    _queue: deque[RawBatch] = field(default_factory=deque)
    """One entry per response. :meth:`take` splits it, so receiving does no work per event."""
    _taken: int = 0
    """The number of events that have been taken from the first entry."""
    _incomplete: list[Event] = field(default_factory=list)
    """Events at or above ``next_revision`` whose revision may still be incomplete."""
    _incomplete_bytes: int = 0

    def __post_init__(self) -> None:
        self.start_revision = self.next_revision = self.request.start_revision

    # Creation

    def needs_replay(self, stream: int) -> bool:
        """Return whether the watch has history that it has not verified on this stream."""
        return self.replay.is_pending or (self.created and stream != self._stream)

    def creation(self, stream: int, watch_id: int, nonce: bytes | None) -> WatchCreateRequest:
        """Return the request that starts or resumes this watch. A nonce is for grpc-proxy."""
        request = WatchCreateRequest()
        request.CopyFrom(self.request)
        self.private = None
        if nonce is not None and not self.must_share:
            self.private = private_range(request.key, request.range_end, nonce)
            self.must_share = self.private is None
        if self.private is not None:
            request.range_end = self.private.end
        may_replay = nonce is None or self.private is not None
        self.replay.is_pending = may_replay and self.needs_replay(stream)
        self._stream = stream
        request.watch_id = watch_id
        request.start_revision = self.replay.begin(
            self.next_revision, starts_early=self.is_unblocking
        )
        request.progress_notify = True  # they keep the position current (progress.py)
        if self.may_fragment and self.has_large_events:
            request.fragment = True
        return request

    def accept(self, watch_id: int, header: ResponseHeader) -> None:
        """Record that the server created the watch. The first creation sets its position."""
        if not self.created:
            self.start_revision = self.next_revision = self.next_revision or header.revision + 1
            self.replay.started_at(self.next_revision)
        elif self.notify_resumed and not self.is_unblocking:
            revision = self.next_revision - 1
            quiet_after = self.replay.quiet_after if self.replay.is_pending else revision
            self._queue.append(RawBatch(revision, (), header, quiet_after=quiet_after))
        self.watch_id = watch_id
        self.state = WatcherState.LIVE
        self.created = True
        self.is_unblocking = False
        self.created_revision = header.revision or self.next_revision
        self.token_rejections.clear()
        self.cluster_id = self.cluster_id or header.cluster_id
        self.header = header
        if not self.is_made_up(header):
            self.known_revision = max(self.known_revision, header.revision)

    def is_made_up(self, header: ResponseHeader) -> bool:
        """Return whether grpc-proxy has added the watch to another, and responded by itself.

        Such a header has only the start revision, which may be in the future.
        """
        return not header.cluster_id and header.revision == self.replay.start

    @property
    def is_catching_up(self) -> bool:
        """Whether the server may still owe history from before the latest creation."""
        return self.replay.awaits_last or self.next_revision <= self.created_revision

    def is_far_behind(self, header: ResponseHeader) -> bool:
        """Return whether the history up to a header's revision may take several responses."""
        return 0 < self.next_revision <= header.revision - BATCH_REVISIONS

    # Responses from the server

    def visible(self, events: Sequence[Event]) -> Sequence[Event]:
        """Return the events that are meant for the application."""
        if self.private is not None and (end := self.private.surplus_from) is not None:
            events = [event for event in events if event.kv.key < end]
        if self.is_hidden is not None:
            events = [event for event in events if not self.is_hidden(event.kv.key)]
        return events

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
        self, events: Sequence[Event], header: ResponseHeader, size_bytes: int, *, complete: bool
    ) -> bool:
        """Queue the complete revisions of a response, and return whether any were added.

        A whole message is queued even if it exceeds the buffer limit. It is already in memory, and
        dropping it would only make the server send it again. An incomplete revision does not count
        toward the limit, because a revision that exceeds the limit could then never be delivered.
        """
        if size_bytes >= LARGE_EVENT_BYTES * max(1, len(events)):
            self.has_large_events = True
        if delivered := bisect_left(events, self.next_revision, key=_revision_of):
            events = events[delivered:]
        if events or self._incomplete:
            self._incomplete_bytes += size_bytes
        if self._incomplete or not complete:
            held = self._incomplete
            held += events
            ready = len(held) if complete or not held else _start_of_last_revision(held)
            events = held[:ready]
            del held[:ready]
        if not events:
            return False
        revision = events[-1].kv.mod_revision
        self._queue.append(RawBatch(revision, events, header, self._incomplete_bytes))
        self._buffered += len(events)
        self.buffered_bytes += self._incomplete_bytes
        self._incomplete_bytes = 0
        self.progressed(revision)
        self.replay.record(events[_start_of_last_revision(events) :])
        return True

    def progressed(self, revision: int) -> None:
        """Record that everything up to ``revision`` was sent."""
        self.next_revision = max(self.next_revision, revision + 1)
        self.known_revision = max(self.known_revision, revision)

    def progressed_early(self, revision: int, now: float) -> None:
        """Record progress whose events may still be on their way.

        It never drops an event. Once it has settled, it only lets the watch resume further on, so
        that a quiet watch stays ahead of compactions.
        """
        if now - self._early_at >= SETTLE_SECONDS:
            self._settled_revision, self._early_revision = self._early_revision, revision
            self._early_at = now

    def queue_progress(self) -> None:
        """Queue a progress notification at the position. Consecutive notifications merge."""
        if self._queue and not (self._queue[-1].events or self._queue[-1].is_resumption):
            self._queue.pop()
        revision = min(self.next_revision - 1, self.known_revision)
        self._queue.append(RawBatch(revision, (), self.header))

    def interrupt(self) -> None:
        """Record that the server stopped serving the watch, and drop incomplete revisions."""
        if self._settled_revision:
            self.progressed(self._settled_revision)
        self._early_revision = self._settled_revision = 0
        self.watch_id = NO_ID
        self._incomplete.clear()
        self._incomplete_bytes = 0

    def end(self, error: Exception | None) -> None:
        """End the watch. Queued revisions can still be consumed."""
        if self.state is not WatcherState.ENDED:
            self.state = WatcherState.ENDED
            self.error = error
            self.is_unblocking = False
            self.interrupt()

    # Consumer side

    def take(self, events: int = 1) -> RawBatch | None:
        """Remove and return the oldest queued revision, if there is one.

        Later revisions of the same response are added until the batch has this many ``events``,
        unless they are large. What has been taken no longer counts toward the buffer's limits.
        """
        if not self._queue:
            return None
        first, start = self._queue[0], self._taken
        end = _end_of_revision(first.events, start if self.has_large_events else start + events - 1)
        taken = tuple(first.events[start:end])
        if end < len(first.events):
            self._taken = end
            batch = RawBatch(taken[-1].kv.mod_revision, taken, first.header)
        else:
            self._queue.popleft()
            self._taken = 0
            batch = RawBatch(
                first.revision, taken, first.header, first.size_bytes, first.quiet_after
            )
        self._buffered -= len(batch.events)
        self.buffered_bytes -= batch.size_bytes
        return batch

    def discard(self) -> None:
        """Drop the queued revisions."""
        self._queue.clear()
        self._buffered = self.buffered_bytes = self._taken = 0

    @property
    def is_established(self) -> bool:
        """Whether the watch is neither waiting for a member nor ended."""
        return self.state in (WatcherState.LIVE, WatcherState.PAUSED) or self.is_unblocking

    def is_full(self, max_bytes: int, *, ignores_count: bool = False) -> bool:
        """Return whether the server must stop sending events for now."""
        has_too_many = self._buffered >= self.buffer_events and not ignores_count
        return has_too_many or self.buffered_bytes >= max_bytes

    def has_room(self, max_bytes: int) -> bool:
        """Return whether the buffer has drained enough to resume a paused watch."""
        return self._buffered <= self.buffer_events // 2 and self.buffered_bytes <= max_bytes // 2

    def __repr__(self) -> str:
        key, end = self.request.key, self.request.range_end
        what = repr(key) if not end else f"{key!r}..{end!r}"
        return f"{what} {self.state.name.lower()} at {self.next_revision}"


def _start_of_last_revision(events: Sequence[Event]) -> int:
    return bisect_left(events, events[-1].kv.mod_revision, key=_revision_of)


def _end_of_revision(events: Sequence[Event], index: int) -> int:
    """Return the index after the revision of an event, or the length if there is no such event."""
    if index + 1 >= len(events):
        return len(events)
    revision = events[index].kv.mod_revision
    if events[index + 1].kv.mod_revision != revision:
        return index + 1
    return bisect_right(events, revision, index + 2, key=_revision_of)
