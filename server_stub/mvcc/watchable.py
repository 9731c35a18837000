"""The store that delivers the events of each revision to watchers.

When a :class:`.store.WriteTxn` ends, :meth:`WatchableStore._publish` queues its events in the
:class:`.watch_stream.WatchStream` of each matching watcher. The Watch service (:mod:`..api.watch`)
reads them from there.

Each watcher is in one of three groups:

    unsynced  ------caught up------>  synced  ------stream is full----->  victims
        ^                               ^                                    |
        +---- newer revisions exist ----+---------- batch was queued --------+

Synced watchers receive the events of a revision when it is created. Unsynced watchers are behind
and receive whole revisions from the B+tree. A victim has a batch that did not fit in its stream.

Source: etcd's server/storage/mvcc/watchable_store.go, for the groups and their observable behavior.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Final

from ...protos.mvccpb import Event, KeyValue
from .backend import Backend, Bucket
from .restoring import Restored
from .revision import REVISION_KEY_BYTES, main_of, revision_key
from .store import KeyLeases, Store
from .watch_stream import WatchBatch, Watcher, WatcherGroup, Watchers, WatchStream

_WATCHERS_PER_PASS: Final = 512
_CHANGES_PER_PASS: Final = 5_000
_BYTES_PER_PASS: Final = 16 * 2**20
"""Larger than a page, so that history up to this size arrives in the same batches as from etcd."""
_REVISIONS_PER_BATCH: Final = 1_000
_WORK_PER_SLICE: Final = 10_000
"""The changes to read and events to queue in one slice, which takes about 30 ms."""
_EVENTS_PER_PUBLISH: Final = 50_000
"""A revision that yields more events, summed over its watchers, is sent in slices instead."""
_ENDED: Final = object()

_PUT: Final = Event.PUT
_DELETE: Final = Event.DELETE


class WatchableStore(Store):
    """A store with watchers.

    It has no background task. Synced watchers receive changes when the transaction ends, and the
    owner must call :meth:`sync_watchers` periodically for the unsynced watchers.
    """

    def __init__(self, backend: Backend, leases: KeyLeases) -> None:
        super().__init__(backend, leases)
        self.watchers = Watchers(self)
        self._pass: Iterator[None] | None = None
        """The pass that :meth:`sync_watchers` has in progress."""
        self._lowest_is_next = False

    @property
    def events_sent(self) -> int:
        """The number of events that were ever queued for watchers."""
        return self.watchers.events_sent

    @property
    def watcher_count(self) -> int:
        """The number of watchers."""
        return len(self.watchers.synced) + len(self.watchers.unsynced) + len(self.watchers.victims)

    @property
    def slow_watcher_count(self) -> int:
        """The number of watchers that are behind."""
        return len(self.watchers.unsynced) + len(self.watchers.victims)

    @property
    def stream_count(self) -> int:
        """The number of open streams."""
        return len(self.watchers.streams)

    @property
    def pending_events(self) -> int:
        """The number of events in all stream queues."""
        return sum(stream.pending_events for stream in self.watchers.streams)

    def watch_stream(self, wake: Callable[[], None]) -> WatchStream:
        """Open a stream of watches; see :class:`.watch_stream.WatchStream`."""
        return WatchStream(self.watchers, wake)

    def sync_watchers(self) -> bool:
        """Send a chunk of history to unsynced watchers; return whether work remains.

        One pass over the chunk serves all watchers that need it. A long pass, caused by many
        watchers or a very large revision, continues in the next call.
        """
        if self._pass is None:
            self._pass = self._pass_over_history()
        if next(self._pass, _ENDED) is _ENDED:
            self._pass = None
        return self._pass is not None or len(self.watchers.unsynced) > 0

    def restore(self, backend: Backend, restored: Restored | None = None) -> None:
        """Switch to another backend. Watchers then receive the events that they missed."""
        self._pass = None
        seen = self.revision
        super().restore(backend, restored)
        self._fall_behind(seen + 1)

    def _publish(self, changes: list[KeyValue]) -> None:
        """Send the events of the new revision to the synced watchers."""
        synced = self.watchers.synced
        if not synced:
            return
        revision = self.revision
        events_of: dict[Watcher, list[Event]] = {}
        count = 0
        for change in changes:
            if count > _EVENTS_PER_PUBLISH:
                self._publish_large()
                return
            kind = _PUT if change.create_revision else _DELETE
            sharing = _SharedEvent(self, kind, change)
            for watcher in synced.containing(change.key):
                count += 1
                if watcher.min_revision <= revision and kind not in watcher.unwanted:
                    events_of.setdefault(watcher, []).append(sharing.for_watcher(watcher))
        for watcher, events in events_of.items():
            watcher.min_revision = revision + 1
            if not watcher.stream.send(watcher, WatchBatch(watcher.id, revision, events)):
                synced.discard(watcher)

    def _publish_large(self) -> None:
        """Leave the new revision to :meth:`sync_watchers`, which sends it in slices."""
        self._fall_behind(self.revision)

    def _fall_behind(self, revision: int) -> None:
        """Move all synced watchers to the unsynced group, to resume at `revision`."""
        synced, unsynced = self.watchers.synced, self.watchers.unsynced
        self.watchers.synced = WatcherGroup()
        for watcher in synced:
            watcher.min_revision = max(watcher.min_revision, revision)
            unsynced.add(watcher)

    def _take_waiting(self) -> list[Watcher]:
        """Return the unsynced watchers for the next pass, longest waiting first.

        Cancels any watch whose next revision is compacted.
        """
        waiting, unsynced = [], self.watchers.unsynced
        for watcher in list(islice(unsynced, _WATCHERS_PER_PASS)):
            if watcher.min_revision < self.compacted_revision:
                unsynced.discard(watcher)
                watcher.stream.end(watcher, self.compacted_revision)
            elif watcher.min_revision > self.revision:
                unsynced.discard(watcher)
                self.watchers.synced.add(watcher)
            else:
                waiting.append(watcher)
        return waiting

    def _pass_over_history(self) -> Iterator[None]:
        """Send a chunk of history to the watchers that need it, yielding after each slice."""
        waiting = self._take_waiting()
        if not waiting:
            return
        first = self._next_chunk_start(waiting)
        group = WatcherGroup()
        for watcher in waiting:
            if watcher.min_revision >= first:
                group.add(watcher)
        events_of: dict[Watcher, list[Event]] = {}
        next_revision = self.revision + 1
        work = _WorkCounter()
        for rows in self._pages_of_history(first):
            next_revision = main_of(rows[-1][0]) + 1
            for stored_key, value in rows:
                if work.is_due(1 + self._match(stored_key, value, group, events_of)):
                    yield
        sending = _WorkCounter()
        for watcher in group:
            events = events_of.get(watcher, [])
            if sending.is_due(len(events)):
                yield
            is_active = watcher in self.watchers.unsynced  # False if it was canceled
            if is_active and watcher.min_revision < next_revision:
                self._send_chunk(watcher, events, next_revision)

    def _next_chunk_start(self, waiting: list[Watcher]) -> int:
        """Choose the first revision of the next pass.

        Passes alternate between two choices. The revision of the longest-waiting watcher prevents
        starvation. The lowest revision lets watchers catch up with each other and share later
        passes.
        """
        self._lowest_is_next = not self._lowest_is_next
        if self._lowest_is_next:
            return min(watcher.min_revision for watcher in waiting)
        return waiting[0].min_revision

    def _pages_of_history(self, first: int) -> Iterator[list[tuple[bytes, bytes]]]:
        """Yield the stored changes of one chunk of history, starting at revision `first`.

        The chunk ends at a revision boundary, however many changes its last revision has.
        """
        start, end = revision_key(first), revision_key(self.revision + 1)
        while rows := self._backend.range(
            Bucket.KEY, start, end, _CHANGES_PER_PASS, _BYTES_PER_PASS
        ):
            yield rows
            newest = rows[-1][0]
            start, end = newest + b"\0", revision_key(main_of(newest) + 1)

    def _match(
        self,
        stored_key: bytes,
        value: bytes,
        group: WatcherGroup,
        events_of: dict[Watcher, list[Event]],
    ) -> int:
        """Add a stored change to the events of each matching watcher; return how many matched."""
        kv = KeyValue.FromString(value)
        kind = _PUT
        if len(stored_key) > REVISION_KEY_BYTES:
            kind = _DELETE
            kv.mod_revision = main_of(stored_key)
        sharing = _SharedEvent(self, kind, kv)
        count = 0
        for watcher in group.containing(kv.key):
            if watcher.min_revision <= kv.mod_revision and kind not in watcher.unwanted:
                events_of.setdefault(watcher, []).append(sharing.for_watcher(watcher))
                count += 1
        return count

    def _send_chunk(self, watcher: Watcher, events: list[Event], next_revision: int) -> None:
        """Send an unsynced watcher its events before `next_revision`, and move it to its group."""
        self.watchers.unsynced.discard(watcher)
        if watcher.min_revision < self.compacted_revision:  # compacted during the pass
            watcher.stream.end(watcher, self.compacted_revision)
        elif self._send_history(watcher, events, next_revision):
            self.watchers.add(watcher)

    def _send_history(self, watcher: Watcher, events: list[Event], next_revision: int) -> bool:
        """Queue the events before `next_revision`; return False if the watcher became a victim."""
        for batch_events in _split(events):
            watcher.min_revision = batch_events[-1].kv.mod_revision + 1
            if not watcher.stream.send(
                watcher, WatchBatch(watcher.id, self.revision, batch_events)
            ):
                return False
        watcher.min_revision = next_revision
        return True

    def _previous(self, kv: KeyValue) -> KeyValue | None:
        """Return the key's value in the revision before `kv`; None if it is absent or compacted."""
        before = kv.mod_revision - 1
        if before < self.compacted_revision:
            return None
        revision = self._index.get(kv.key, revision_key(before + 1))
        return None if revision is None else KeyValue.FromString(self._values([revision])[0])

    def _check(self) -> None:
        super()._check()
        self.watchers._check()


class _WorkCounter:
    """A counter of the work done since the last pause."""

    __slots__ = ("_done",)

    def __init__(self) -> None:
        self._done = 0

    def is_due(self, more: int) -> bool:
        """Count `more` units of work; return whether the caller should pause."""
        self._done += more
        if self._done <= _WORK_PER_SLICE:
            return False
        self._done = 0
        return True


class _SharedEvent:
    """The event for one change, built on first use and shared by all watchers."""

    __slots__ = ("_change", "_kind", "_plain", "_store", "_with_previous")

    def __init__(self, store: WatchableStore, kind: Event.EventType, change: KeyValue) -> None:
        self._store = store
        self._kind = kind
        self._change = change
        self._plain: Event | None = None
        self._with_previous: Event | None = None

    def for_watcher(self, watcher: Watcher) -> Event:
        """Return the event, with ``prev_kv`` if `watcher` requested it."""
        if watcher.wants_prev_kv and not self._is_creation:
            if self._with_previous is None:
                previous = self._store._previous(self._change)
                self._with_previous = Event(type=self._kind, kv=self._change, prev_kv=previous)
            return self._with_previous
        if self._plain is None:
            self._plain = Event(type=self._kind, kv=self._change)
        return self._plain

    @property
    def _is_creation(self) -> bool:
        change = self._change
        return self._kind == _PUT and change.create_revision == change.mod_revision


def _split(events: list[Event]) -> Iterable[list[Event]]:
    """Yield the events in batches of at most ``_REVISIONS_PER_BATCH`` whole revisions."""
    batch: list[Event] = []
    revisions = last = 0
    for event in events:
        if event.kv.mod_revision != last:
            last = event.kv.mod_revision
            if revisions == _REVISIONS_PER_BATCH:
                yield batch
                batch, revisions = [], 0
            revisions += 1
        batch.append(event)
    if batch:
        yield batch
