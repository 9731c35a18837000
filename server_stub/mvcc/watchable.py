"""The store that sends its watchers the events of each revision.

The path of an event: :class:`.store.WriteTxn` ends and calls :meth:`WatchableStore._publish`, which
queues it in the :class:`.watch_stream.WatchStream` of each watcher that wants it; the Watch service
(:mod:`..api.watch`) takes it from there.

A watcher is in one of three groups:

    unsynced  --was sent everything-->  synced  --its stream is full-->  victims
        ^                                 ^                                 |
        +--- a new revision was made -----+------ its batch was taken ------+

Synced watchers get the events of a revision as it is made. Unsynced ones are behind and get the
history from the B+tree, whole revisions at a time. A victim has a batch that its stream had no room
for.

Source: etcd's server/storage/mvcc/watchable_store.go for the groups and what they may observe.
"""

from __future__ import annotations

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
"""More than a page: up to here, a watcher gets the history in the same batches as from etcd."""
_REVISIONS_PER_BATCH: Final = 1_000
_WORK_PER_SLICE: Final = 10_000
"""Changes read and events queued before other work has its turn: some 30 ms."""
_EVENTS_PER_PUBLISH: Final = 50_000
"""A revision that yields more events, summed over its watchers, is sent in slices instead."""
_ENDED: Final = object()

_PUT: Final = Event.PUT
_DELETE: Final = Event.DELETE


class WatchableStore(Store):
    """A store with watchers.

    It does nothing by itself: a writer's changes reach synced watchers within the transaction, and
    the owner calls :meth:`sync_watchers` and :meth:`retry_victims` every so often for the others.
    """

    def __init__(self, backend: Backend, leases: KeyLeases) -> None:
        super().__init__(backend, leases)
        self.watchers = Watchers(self)
        self._pass: Iterator[None] | None = None
        """The pass that :meth:`sync_watchers` has begun."""
        self._lowest_is_next = False

    @property
    def events_sent(self) -> int:
        """The number of events that were ever queued for watchers."""
        return self.watchers.events_sent

    @property
    def watcher_count(self) -> int:
        """How many watchers there are."""
        return len(self.watchers.synced) + len(self.watchers.unsynced) + len(self.watchers.victims)

    @property
    def slow_watcher_count(self) -> int:
        """How many of them are behind."""
        return len(self.watchers.unsynced) + len(self.watchers.victims)

    @property
    def stream_count(self) -> int:
        """How many streams are open."""
        return len(self.watchers.streams)

    @property
    def pending_events(self) -> int:
        """How many events are queued for watchers."""
        return sum(stream.pending_events for stream in self.watchers.streams)

    def watch_stream(self, wake: Callable[[], None]) -> WatchStream:
        """Open a stream of watches; see :class:`.watch_stream.WatchStream`."""
        return WatchStream(self.watchers, wake)

    def sync_watchers(self) -> bool:
        """Send unsynced watchers a piece of the history; return whether there is more to send.

        One pass over the piece serves all watchers that want it. A pass that takes long, because of
        many watchers or of a revision with very many changes, goes on with the next call.
        """
        if self._pass is None:
            self._pass = self._pass_over_history()
        if next(self._pass, _ENDED) is _ENDED:
            self._pass = None
        return self._pass is not None or len(self.watchers.unsynced) > 0

    def restore(self, backend: Backend, restored: Restored | None = None) -> None:
        """Go on with another backend; watchers get what they missed."""
        self._pass = None
        seen = self.revision
        super().restore(backend, restored)
        self._fall_behind(seen + 1)

    def _publish(self, changes: list[KeyValue]) -> None:
        """Send synced watchers the events of the revision just made."""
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
        """Send the events of the revision just made as those of the history: in pieces."""
        self._fall_behind(self.revision)

    def _fall_behind(self, revision: int) -> None:
        """Make all synced watchers unsynced: they were not sent `revision` and later ones."""
        synced, unsynced = self.watchers.synced, self.watchers.unsynced
        self.watchers.synced = WatcherGroup()
        for watcher in synced:
            watcher.min_revision = max(watcher.min_revision, revision)
            unsynced.add(watcher)

    def _take_waiting(self) -> list[Watcher]:
        """Return some unsynced watchers that lack history, longest waiting first.

        A watch whose next revision is compacted ends.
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
        """Send a piece of the history to all that want it; pause after each slice of the work."""
        waiting = self._take_waiting()
        if not waiting:
            return
        first = self._next_piece(waiting)
        group = WatcherGroup()
        for watcher in waiting:
            if watcher.min_revision >= first:
                group.add(watcher)
        events_of: dict[Watcher, list[Event]] = {}
        behind = self.revision + 1
        work = _Work()
        for rows in self._pages_of_history(first):
            behind = main_of(rows[-1][0]) + 1
            for stored_key, value in rows:
                if work.is_enough(1 + self._match(stored_key, value, group, events_of)):
                    yield
        sending = _Work()
        for watcher in group:
            events = events_of.get(watcher, [])
            if sending.is_enough(len(events)):
                yield
            is_there = watcher in self.watchers.unsynced  # else it was cancelled
            if is_there and watcher.min_revision < behind:
                self._send_piece(watcher, events, behind)

    def _next_piece(self, waiting: list[Watcher]) -> int:
        """Choose the revision that the next pass begins with.

        Alternate between the one that the longest waiting watcher wants, so that none waits for the
        others, and the lowest, so that later watchers catch up and share the following passes.
        """
        self._lowest_is_next = not self._lowest_is_next
        if self._lowest_is_next:
            return min(watcher.min_revision for watcher in waiting)
        return waiting[0].min_revision

    def _pages_of_history(self, first: int) -> Iterator[list[tuple[bytes, bytes]]]:
        """Yield the stored changes of a piece of history, from revision `first` on.

        It ends with a whole revision, however many changes that has.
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
        """Add the event of a stored change for each watcher that wants it; return how many do."""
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

    def _send_piece(self, watcher: Watcher, events: list[Event], behind: int) -> None:
        """Send an unsynced watcher a piece that ends before revision `behind`, and regroup it."""
        self.watchers.unsynced.discard(watcher)
        if watcher.min_revision < self.compacted_revision:  # while the piece was read
            watcher.stream.end(watcher, self.compacted_revision)
        elif self._send_history(watcher, events, behind):
            self.watchers.add(watcher)

    def _send_history(self, watcher: Watcher, events: list[Event], behind: int) -> bool:
        """Queue `events`, which end before `behind`; return False if that made it a victim."""
        for batch_events in _split(events):
            watcher.min_revision = batch_events[-1].kv.mod_revision + 1
            if not watcher.stream.send(
                watcher, WatchBatch(watcher.id, self.revision, batch_events)
            ):
                return False
        watcher.min_revision = behind
        return True

    def _previous(self, kv: KeyValue) -> KeyValue | None:
        """Return what the key was before the change that made `kv`, unless that is compacted."""
        before = kv.mod_revision - 1
        if before < self.compacted_revision:
            return None
        revision = self._index.get(kv.key, revision_key(before + 1))
        return None if revision is None else KeyValue.FromString(self._values([revision])[0])

    def _check(self) -> None:
        super()._check()
        self.watchers._check()


class _Work:
    """Counts what was done since the last pause."""

    __slots__ = ("_done",)

    def __init__(self) -> None:
        self._done = 0

    def is_enough(self, more: int) -> bool:
        """Add `more`; return whether it is time for a pause."""
        self._done += more
        if self._done <= _WORK_PER_SLICE:
            return False
        self._done = 0
        return True


class _SharedEvent:
    """The event of one change, made when the first watcher wants it and shared by all."""

    __slots__ = ("_change", "_kind", "_plain", "_store", "_with_previous")

    def __init__(self, store: WatchableStore, kind: Event.EventType, change: KeyValue) -> None:
        self._store = store
        self._kind = kind
        self._change = change
        self._plain: Event | None = None
        self._with_previous: Event | None = None

    def for_watcher(self, watcher: Watcher) -> Event:
        """Return the event as `watcher` wants it."""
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
    """Yield the events in batches of a limited number of whole revisions."""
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
