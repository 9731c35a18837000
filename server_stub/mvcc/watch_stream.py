"""Watchers and the bounded queues that deliver their events."""

from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from ...protos.errors import COMPACTED, Refused
from ...protos.mvccpb import Event
from .index import FROM_KEY
from .interval_tree import IntervalTree
from .slices import KEYS_PER_SLICE, Work, run_to_end
from .store import Store

STREAM_CAPACITY: Final = 128
"""The number of batches that a stream queues before its watchers become victims."""
ALL_WATCHERS: Final = -1
"""The watch ID of a progress notification that covers every watcher of the stream."""


class EmptyWatchRange(ValueError):
    """A watch request for a range that cannot contain a key."""

    def __init__(self) -> None:
        super().__init__("mvcc: watcher range is empty")


class DuplicateWatchId(ValueError):
    """A watch request with an ID that the stream already uses."""

    def __init__(self) -> None:
        super().__init__("mvcc: duplicate watch ID provided on the WatchStream")


@dataclass(frozen=True, slots=True)
class WatchBatch:
    """Events for one watcher. A batch never splits a revision."""

    watch_id: int
    revision: int
    """The revision for the response header. For live events, it is the revision of the events."""
    events: list[Event]
    """Shared between watchers, so do not modify them. Empty in a progress notification."""
    compact_revision: int = 0
    """If nonzero, the watch needs a compacted revision, and this batch cancels it."""
    progress: bool = False
    """Whether this is a progress notification: all events up to `revision` were sent."""


@dataclass(slots=True, eq=False)
class Watcher:
    """A watch on one key or range.

    Invariant: every matching event before ``min_revision`` was queued, or is in the watcher's
    pending batch if it is a victim.
    """

    id: int
    key: bytes
    end: bytes
    """The range end from the request: empty for a single key, ``FROM_KEY`` for no upper bound."""
    start_revision: int
    """The requested start revision; 0 means the next revision."""
    min_revision: int
    """The next revision to deliver."""
    unwanted: frozenset[int]
    """The event types to filter out."""
    wants_prev_kv: bool
    stream: WatchStream


class WatcherGroup:
    """A set of watchers, indexed by key and range, that iterates in insertion order."""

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
        """Remove a watcher if it is in the group."""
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
    """All watchers of a store, in the groups that :mod:`.watchable` describes.

    Invariants: each watcher is in exactly one group, and a synced watcher has no undelivered
    events.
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
        """The store's current revision."""
        return self._store.revision

    def add(self, watcher: Watcher) -> None:
        """Add a watcher that is in no group to the synced or the unsynced group."""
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
    """The watchers of one client stream, and their event queue.

    The queue holds :data:`STREAM_CAPACITY` batches. A watcher whose batch does not fit becomes a
    victim until :meth:`take` makes room.
    """

    def __init__(self, watchers: Watchers, wake: Callable[[], None]) -> None:
        """Open a stream that calls `wake` whenever its queue becomes non-empty.

        The callback keeps the store independent of an event loop. The Watch service sets an event,
        and the simulator polls.
        """
        self._all = watchers
        self._all.streams[self] = None
        self._wake = wake
        self._watchers: dict[int, Watcher] = {}
        self._ended: set[int] = set()
        """The IDs of compacted watches. As in etcd, they stay in use until the client cancels."""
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
        """Watch [key, end) from `start_revision` (0: the next revision); return the watch ID.

        A `watch_id` of 0 selects the next free ID, starting at 0. `filters` are the event types to
        omit, whose numbers match the filters in the request. If the start revision is compacted, a
        batch with ``compact_revision`` cancels the watch. If it is in the future, earlier events
        are skipped.

        Raises :class:`EmptyWatchRange`, :class:`DuplicateWatchId`, and ``Refused`` (COMPACTED) for
        a negative start revision.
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
        """Cancel a watch and drop its queued events; return whether the watch existed."""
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
        """Queue a progress notification for one watch or all; return whether it was queued.

        The notification promises that every event up to its revision precedes it. It is not queued
        if one of the watches is behind or starts in the future, if there is no watch, or if the
        queue is full.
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
        """The number of queued events."""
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
        """Cancel all watches and close the stream."""
        run_to_end(self.close_in_slices())

    def close_in_slices(self) -> Work[None]:
        """Close as :meth:`close` does, in slices."""
        for count, watch_id in enumerate(list(self._watchers), 1):
            self._queue.clear()
            self.cancel(watch_id)
            if count % KEYS_PER_SLICE == 0:
                yield
        self._queue.clear()
        self._all.streams.pop(self, None)

    def _free_id(self, wanted: int) -> int:
        """Return the ID for a new watch."""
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
        """Queue a batch; return False if the queue is full."""
        if len(self._queue) >= STREAM_CAPACITY:
            return False
        self._queue.append(batch)
        self._all.events_sent += len(batch.events)
        if len(self._queue) == 1:
            self._wake()
        return True

    def end(self, watcher: Watcher, compact_revision: int) -> None:
        """Cancel a watch whose next revision is compacted.

        The cancellation is queued even if the queue is full, because each watch has at most one.
        """
        self._watchers.pop(watcher.id)
        self._ended.add(watcher.id)
        notice = WatchBatch(watcher.id, 0, [], compact_revision=compact_revision)
        self._queue.append(notice)
        if len(self._queue) == 1:
            self._wake()
