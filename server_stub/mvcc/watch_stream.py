"""Watchers, and the bounded queues through which they get their events."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from ...protos.errors import COMPACTED, Refused
from ...protos.mvccpb import Event
from .index import FROM_KEY
from .interval_tree import IntervalTree
from .store import Store

STREAM_CAPACITY: Final = 128
"""Batches that a stream holds before its watchers become victims."""
ALL_WATCHERS: Final = -1
"""The watch id of a progress notice that speaks for every watcher of the stream."""


class EmptyWatchRange(ValueError):
    """A watch on a range that holds no key."""

    def __init__(self) -> None:
        super().__init__("mvcc: watcher range is empty")


class DuplicateWatchId(ValueError):
    """A watch under an id that the stream uses already."""

    def __init__(self) -> None:
        super().__init__("mvcc: duplicate watch ID provided on the WatchStream")


@dataclass(frozen=True, slots=True)
class WatchBatch:
    """Events for one watcher: whole revisions, never a part of one."""

    watch_id: int
    revision: int
    """The store's revision, for the header; that of the events if they were just made."""
    events: list[Event]
    """Not to be changed: watchers share them. Empty for a progress notice."""
    compact_revision: int = 0
    """Not 0: the watch wants a revision that is compacted, and this batch ends it."""
    progress: bool = False
    """Whether this is the notice that every event up to `revision` was sent."""


@dataclass(slots=True, eq=False)
class Watcher:
    """One watch on a key or a range; its group says whether it is behind.

    Invariant: it was sent every event that it wants before ``min_revision``, or has (as a victim)
    a batch that ends there.
    """

    id: int
    key: bytes
    end: bytes
    """As on the wire: ``b""`` for the one key, ``b"\\0"`` for everything from `key` on."""
    start_revision: int
    """As requested; 0: from the next revision on."""
    min_revision: int
    """The next revision that it wants."""
    unwanted: frozenset[int]
    """Types of events that are filtered out."""
    wants_prev_kv: bool
    stream: WatchStream


class WatcherGroup:
    """Watchers by what they watch; iterates in the order they were added."""

    def __init__(self) -> None:
        self._members: dict[Watcher, None] = {}
        self._by_key: dict[bytes, dict[Watcher, None]] = {}
        self._by_range: IntervalTree[Watcher] = IntervalTree()

    def __len__(self) -> int:
        return len(self._members)

    def __contains__(self, watcher: Watcher) -> bool:
        return watcher in self._members

    def __iter__(self) -> Iterator[Watcher]:
        return iter(self._members)

    def add(self, watcher: Watcher) -> None:
        """Add a watcher that is in no group."""
        self._members[watcher] = None
        if watcher.end:
            end = None if watcher.end == FROM_KEY else watcher.end
            self._by_range.add(watcher.key, end, watcher)
        else:
            self._by_key.setdefault(watcher.key, {})[watcher] = None

    def discard(self, watcher: Watcher) -> None:
        """Remove a watcher, if it is here."""
        if watcher not in self._members:
            return
        del self._members[watcher]
        if watcher.end:
            end = None if watcher.end == FROM_KEY else watcher.end
            self._by_range.remove(watcher.key, end, watcher)
            return
        same_key = self._by_key[watcher.key]
        del same_key[watcher]
        if not same_key:
            del self._by_key[watcher.key]

    def containing(self, key: bytes) -> Iterator[Watcher]:
        """Yield the watchers of `key`."""
        yield from self._by_key.get(key, ())
        yield from self._by_range.containing(key)

    def _check(self) -> None:
        self._by_range._check()
        assert all(self._by_key.values())


class Watchers:
    """All watchers of a store, by the group that each is in; see :mod:`.watchable`.

    Invariant: a watcher is in one group; ``min_revision`` of a synced one is not behind an event
    that it wants.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self.synced = WatcherGroup()
        self.unsynced = WatcherGroup()
        self.victims: set[Watcher] = set()
        """Watchers whose stream was full. The stream holds one pending batch for each of them."""
        self.events_sent: int = 0
        self.streams: dict[WatchStream, None] = {}

    @property
    def revision(self) -> int:
        """The store's."""
        return self._store.revision

    def add(self, watcher: Watcher) -> None:
        """Put a watcher that is in no group into the one where it belongs."""
        if watcher.min_revision > self._store.revision:
            self.synced.add(watcher)
        else:
            self.unsynced.add(watcher)

    def discard(self, watcher: Watcher) -> None:
        """Remove a watcher from its group."""
        self.synced.discard(watcher)
        self.unsynced.discard(watcher)
        self.victims.discard(watcher)

    def _check(self) -> None:
        for group in (self.synced, self.unsynced):
            group._check()
        everyone = [*self.synced, *self.unsynced, *self.victims]
        assert len(everyone) == len(set(everyone))
        assert all(watcher.min_revision <= self.revision + 1 for watcher in self.victims)
        assert all(watcher.stream in self.streams for watcher in everyone)


class WatchStream:
    """The watchers of one client stream, and the queue of their events.

    The queue holds :data:`STREAM_CAPACITY` batches; a watcher whose batch does not fit becomes a
    victim.
    """

    def __init__(self, watchers: Watchers, wake: Callable[[], None]) -> None:
        """``wake`` is called when the queue is no longer empty.

        It is a function because the store knows no event loop: the Watch service sets an event, the
        simulator polls.
        """
        self._all = watchers
        self._all.streams[self] = None
        self._wake = wake
        self._watchers: dict[int, Watcher] = {}
        self._ended: set[int] = set()
        """Ids of watches that ended because their start is compacted. They stay taken until the
        client cancels them, as in etcd."""
        self._next_id = 0
        self._queue: list[WatchBatch] = []
        self._pending: OrderedDict[Watcher, WatchBatch] = OrderedDict()
        """The batches of this stream's victims, longest waiting first."""

    def __len__(self) -> int:
        """Count the watchers."""
        return len(self._watchers)

    def watch(
        self,
        key: bytes,
        end: bytes = b"",
        *,
        watch_id: int = 0,
        start_revision: int = 0,
        filters: frozenset[int] = frozenset(),
        prev_kv: bool = False,
    ) -> int:
        """Watch [key, end) from `start_revision` on (0: from the next); return the watch's id.

        A `watch_id` of 0 takes the next free one, counting from 0. `filters` are the event types to
        leave out (their numbers are those of the wire's filters). If the start is compacted, the
        watch ends with a batch that says so; if it is in the future, no event comes before.
        Raises :class:`EmptyWatchRange`, :class:`DuplicateWatchId`, and ``Refused`` (COMPACTED) for
        a negative start.
        """
        if end not in (b"", FROM_KEY) and end <= key:
            raise EmptyWatchRange
        if start_revision < 0:
            raise Refused(COMPACTED)
        watcher = Watcher(
            id=self._free_id(watch_id),
            key=key,
            end=end,
            start_revision=start_revision,
            min_revision=start_revision or self._all.revision + 1,
            unwanted=filters,
            wants_prev_kv=prev_kv,
            stream=self,
        )
        self._watchers[watcher.id] = watcher
        self._all.add(watcher)
        return watcher.id

    def cancel(self, watch_id: int) -> bool:
        """End a watch and drop its queued events; return whether there was such a watch."""
        if watch_id in self._ended:
            self._ended.remove(watch_id)
            return True
        watcher = self._watchers.pop(watch_id, None)
        if watcher is None:
            return False
        self._all.discard(watcher)
        self._pending.pop(watcher, None)
        self._queue = [batch for batch in self._queue if batch.watch_id != watch_id]
        return True

    def request_progress(self, watch_id: int = ALL_WATCHERS) -> bool:
        """Queue a progress notice for one watch, or all; return whether that was possible.

        The notice says that every event up to its revision was queued before it. There is none
        while one of the watches is behind or starts in the future, or while there is no watch.
        """
        if watch_id == ALL_WATCHERS:
            watchers = list(self._watchers.values())
        else:
            watchers = [self._watchers[watch_id]] if watch_id in self._watchers else []
        revision = self._all.revision
        for watcher in watchers:
            if watcher not in self._all.synced or revision < watcher.start_revision:
                return False
        return bool(watchers) and self.push(WatchBatch(watch_id, revision, [], progress=True))

    @property
    def pending_events(self) -> int:
        """How many events are queued."""
        return sum(len(batch.events) for batch in self._queue)

    def take(self) -> list[WatchBatch]:
        """Return the queued batches, oldest first, and refill the queue from the victims."""
        taken, self._queue = self._queue, []
        for _ in range(min(len(self._pending), STREAM_CAPACITY)):
            watcher, batch = self._pending.popitem(last=False)
            self.push(batch)
            self._all.victims.remove(watcher)
            self._all.add(watcher)
        return taken

    def close(self) -> None:
        """End all watches, and the stream."""
        self._queue.clear()
        for watch_id in list(self._watchers):
            self.cancel(watch_id)
        self._all.streams.pop(self, None)

    def _free_id(self, wanted: int) -> int:
        """Return the id for a new watch."""
        if wanted:
            if self._is_taken(wanted):
                raise DuplicateWatchId
            return wanted
        while self._is_taken(self._next_id):
            self._next_id += 1
        self._next_id += 1
        return self._next_id - 1

    def _is_taken(self, watch_id: int) -> bool:
        return watch_id in self._watchers or watch_id in self._ended

    def send(self, watcher: Watcher, batch: WatchBatch) -> bool:
        """Queue a batch, or return False and make `watcher` a victim if the queue is full.

        The caller must remove a victim from its previous group.
        """
        if self.push(batch):
            return True
        self._pending[watcher] = batch
        self._all.victims.add(watcher)
        return False

    def push(self, batch: WatchBatch) -> bool:
        """Queue a batch; return False if there is no room."""
        if len(self._queue) >= STREAM_CAPACITY:
            return False
        self._queue.append(batch)
        self._all.events_sent += len(batch.events)
        if len(self._queue) == 1:
            self._wake()
        return True

    def end(self, watcher: Watcher, compact_revision: int) -> None:
        """End a watch whose next revision is compacted.

        The batch that says so is queued even if the queue is full: there is one for each watch.
        """
        self._watchers.pop(watcher.id)
        self._ended.add(watcher.id)
        notice = WatchBatch(watcher.id, 0, [], compact_revision=compact_revision)
        self._queue.append(notice)
        if len(self._queue) == 1:
            self._wake()
