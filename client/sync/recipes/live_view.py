# Generated from client/aio/recipes/live_view.py by client/regenerate.py: edit that file.
"""The watch cache behind mirrors, service discovery and parties."""

import math
from collections import deque
from collections.abc import Callable, ItemsView, Iterator, Mapping, Sequence, ValuesView
from contextlib import suppress
from functools import partial
from operator import attrgetter
from types import MappingProxyType, TracebackType
from typing import Any, Final, Self
from weakref import WeakKeyDictionary

from ...arguments import Duration, in_seconds, wait_seconds
from ...errors import (
    CallError,
    Compacted,
    FutureRevision,
    InvalidArgument,
    PermissionDenied,
    WaitTimedOut,
)
from ...keys import bytes_of, text_of, to_range
from ...process.clock import monotonic
from ...recipes.mirroring.changes import Change, PendingChanges
from ...recipes.mirroring.contents import Contents
from ...recipes.mirroring.key_dict import TextKey
from ...recipes.mirroring.slices import needs_slices, slices
from ...results import KeyValue, RangeResult
from ...runtime import events
from ...runtime.background import Background
from ...runtime.waiting import call, call_back, check_callback, shielded, undone_by
from ...watch.watch import Resumption
from ..recipe_core import RecipeCore, kv_of
from ..recipe_core.watches import watch_after
from ..watch import RecipeWatch
from .watch_loop import WatchLoop, follow_resets

FIRST_BACKOFF_SECONDS: Final = 0.5
"""Jittered, because thousands of caches lose their watch at once when a cluster is restored."""
CHECK_INTERVAL_SECONDS: Final = 600.0
"""etcd's default interval between progress notifications, each of which makes a cache check."""


class LiveView[V](Mapping[TextKey, V]):
    """A read-only mapping of the keys under a prefix, kept up to date by a watch.

    Any number of readers may share it. A lookup is as fast as in a dict and never blocks. While no
    member is reachable, the cache serves the last known state.
    """

    def __init__(
        self,
        core: RecipeCore,
        prefix: bytes,
        contents: Contents[V],
    ) -> None:
        self._core = core
        self._kv = kv_of(core)
        self._prefix = prefix
        self._contents = contents
        self._watch_loop = WatchLoop(core, self._follow, FIRST_BACKOFF_SECONDS, self._on_error)
        self._condition = self._watch_loop.condition
        self._version = 0
        """Incremented on every update, so that waiters can detect one."""
        self._open_called = self._is_read = False
        self._loads = 0
        """The number of times that all keys were loaded."""
        self._lost_load = -1
        """The latest load that is known to predate a restore."""
        self._newest_loaded: KeyValue | None = None
        """The most recently modified key of the latest load, which a restore would lose first."""
        self._requests_progress = False
        """Whether :meth:`sync` has requested progress, so that not all of it is periodic."""
        self._checked_at = monotonic()
        self._callback_worker: Background | None = None
        """Runs the callbacks separately, so that a slow callback cannot stall the watch."""
        self._watch: RecipeWatch | None = None
        self._callbacks: deque[Callable[[Change[V]], object]] = deque()
        self._readers: WeakKeyDictionary[Changes[V], None] = WeakKeyDictionary()
        self._snapshot: Mapping[str, V] | None = None

    # Mapping interface

    def __getitem__(self, key: str) -> V:
        return self._opened().values[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self.snapshot())

    def __len__(self) -> int:
        return len(self._opened().values)

    def items(self) -> ItemsView[TextKey, V]:
        """Return all keys and values.

        Returns:
            The items of a :meth:`snapshot`.
        """
        return self.snapshot().items()

    def values(self) -> ValuesView[V]:
        """Return all values.

        Returns:
            The values of a :meth:`snapshot`.
        """
        return self.snapshot().values()

    @shielded
    def snapshot(self) -> Mapping[TextKey, V]:
        """Take a consistent snapshot of the cache.

        A key whose stored value cannot be decoded has its last valid value, or is missing. Do not
        guard a write with a snapshot and :attr:`revision`. Use :meth:`Mirror.entry`.

        Returns:
            An immutable copy of the cache, taken between two revisions' changes.

        Raises:
            InvalidArgument: The cache has not been opened.
        """
        contents = self._opened()
        with self._condition:
            if self._snapshot is None:
                values = contents.values  # its class may accept bytes keys, unlike its copy()
                self._snapshot = MappingProxyType(type(values)(values))
            return self._snapshot

    def _opened(self) -> Contents[V]:
        """Return the contents. Raise InvalidArgument if not loaded, ClientForked after a fork."""
        if not self._has_contents:
            raise InvalidArgument(f"{self!r} is not open; use `with` or call open() first")
        self._core.check_process()
        return self._contents

    @property
    def _has_contents(self) -> bool:
        return bool(self._contents.revision)

    @property
    def revision(self) -> int:
        """The last store revision that the cache has processed, or 0 before the first read.

        A cached value is outdated at this revision if a later value could not be decoded. To guard
        a write, use :meth:`Mirror.entry` instead.
        """
        return self._contents.revision

    @property
    def synced(self) -> bool:
        """Whether the watch is currently established, so that changes arrive immediately."""
        watch = self._watch
        return watch is not None and watch.established and not self._core.is_forked

    # Waiting for changes

    @shielded
    def sync(self, *, timeout: Duration | None = None) -> None:
        """Wait until the cache reflects every write that completed before this call.

        Args:
            timeout: Seconds to wait. None uses the client's ``timeout``.

        Raises:
            WaitTimedOut: The cache did not catch up in time.
            InvalidArgument: The cache was closed before it caught up.
        """
        seconds = self._core.resolve_timeout(timeout)
        deadline = monotonic() + seconds
        while True:
            with suppress(Compacted, FutureRevision):  # the first read is outdated
                return self._catch_up(seconds, deadline)
            seconds = self._seconds_until(deadline)

    def _catch_up(self, seconds: float, deadline: float) -> None:
        """Wait until the cache is as recent as the store is now.

        The cache may not reach that revision if the last writes were deletions or outside the
        prefix. But if it has every put and the same key count, it also has every deletion.
        """
        load, known_revision, watch = self._loads, self.revision, self._watch
        # Slices take a round trip each, so they pay off only if progress can end the scan early
        is_sliced = needs_slices(self._contents.count) and watch and watch.has_reliable_progress
        latest = self._kv.range(
            self._prefix,
            prefix=True,
            limit=1,
            sort_by=None if is_sliced else "mod_revision",
            order=None if is_sliced else "descend",
            keys_only=True,
            timeout=seconds,
        )
        if latest.revision < known_revision:  # the read is linearizable, so this is a restore
            self._discard_load(load)
        scanned_load, last_put = -1, latest[0].mod_revision if latest.kvs else 0
        unread: list[tuple[bytes, bytes]] = []
        while True:
            version = self._version
            if not self._is_load_lost and self._covers(latest):
                if self.revision >= latest.revision:
                    return
                if is_sliced and scanned_load != self._loads:
                    scanned_load, last_put, unread = self._loads, self.revision, self._slices()
                    self._request_progress()  # usually ends the scan after one slice
                if unread:
                    left = self._seconds_until(deadline)
                    try:
                        found = self._scan(*unread.pop(), last_put, latest.revision, left)
                    except CallError as error:
                        if monotonic() < deadline:
                            raise
                        raise WaitTimedOut(f"timed out waiting for {self!r}") from error
                    last_put = found[0].mod_revision if found.kvs else last_put
                    continue
                if self.revision >= last_put:
                    return
            self._next_version(version, deadline)

    def _request_progress(self) -> None:
        """Ask the watch to advance the cache's revision. Not every server responds."""
        if (watch := self._watch) is not None:
            self._requests_progress = True
            watch.request_progress()

    def _resync(self, seconds: float) -> None:
        self.sync(timeout=seconds)
        self._update(lambda _: self._contents.on_timer(math.inf, synced=True))  # ends grace periods

    def _discard_load(self, load: int) -> None:
        """Make the background worker load the keys again, unless it already has."""
        self._lost_load = max(self._lost_load, load)
        watch = self._watch
        if watch is not None and self._is_load_lost:
            watch.close()

    @property
    def _is_load_lost(self) -> bool:
        return self._lost_load >= self._loads

    def _covers(self, latest: RangeResult) -> bool:
        """Return whether the cache is as recent as a read of the prefix, if it has all puts."""
        return self.revision >= latest.revision or self._contents.count == latest.count

    def _slices(self) -> list[tuple[bytes, bytes]]:
        """Split the prefix for :meth:`_scan`, to bound the memory that etcd needs at a time."""
        with self._condition:
            keys = list(self._contents.revisions)
        return slices(*to_range(self._prefix, None, True, False), keys)

    def _scan(
        self, start: bytes, end: bytes, after: int, revision: int, seconds: float | None = None
    ) -> RangeResult:
        """Read a slice's key count at ``revision``, and its last put if that is after ``after``.

        This is expensive: etcd 3.7 reads every key from its index, and older releases load every
        value.
        """
        return self._kv.range(
            start,
            end or None,
            revision=revision,
            min_mod_revision=after + 1,  # etcd sorts only the keys that pass, usually none
            sort_by="mod_revision",
            order="descend",
            limit=1,
            keys_only=True,
            timeout=seconds,
        )

    def _seconds_until(self, deadline: float) -> float:
        """Return the time left for a request of :meth:`sync`. Raises WaitTimedOut."""
        if (seconds := deadline - monotonic()) <= 0:
            raise WaitTimedOut(f"timed out waiting for {self!r}")
        return seconds

    @shielded
    def wait_for[T](
        self, condition: Callable[[Mapping[TextKey, V]], T], *, timeout: Duration | None = None
    ) -> T:
        """Wait until a condition on the cache is true.

        Args:
            condition: Called with the mapping, immediately and after every change.
            timeout: Seconds to wait. None waits indefinitely.

        Returns:
            The first truthy result of ``condition``.

        Raises:
            WaitTimedOut: The condition is still false after ``timeout``.
            InvalidArgument: The cache has not been opened, or was closed during the wait.
        """
        deadline = monotonic() + wait_seconds("timeout", timeout)
        self._opened()
        while True:
            version = self._version
            result: T = call(condition, self)
            if result:
                return result
            self._next_version(version, deadline)

    @shielded
    def changes(self) -> Changes[V]:
        """Subscribe to future changes.

        A consumer that falls behind receives only the latest change of each key. To process the
        existing keys too, call this first and then iterate over the mapping.

        Returns:
            An iterator of :class:`.Change` objects that ends when the cache is closed.

        Raises:
            InvalidArgument: The cache has not been opened.
        """
        self._opened()
        reader = Changes(self)
        with self._condition:
            self._readers[reader] = None
        return reader

    @shielded
    def add_callback(self, callback: Callable[[Change[V]], object]) -> None:
        """Register a callback for future changes.

        A callback that falls behind receives only the latest change of each key. Its exceptions go
        to ``threading.excepthook`` or to the event loop's exception handler.

        Args:
            callback: Called with each :class:`.Change`. The blocking client calls it on a dedicated
                thread. The asyncio client also accepts a coroutine function.
        """
        self._callbacks.append(check_callback("callback", callback))
        self._start_callbacks()

    def remove_callback(self, callback: Callable[[Change[V]], object]) -> None:
        """Unregister a callback.

        Args:
            callback: A function passed to :meth:`add_callback`. Unknown functions are ignored.
        """
        if callback in self._callbacks:
            self._callbacks.remove(callback)

    # Lifecycle

    @undone_by(lambda view, _: view.close())
    def open(self) -> Self:
        """Load the keys and start watching them. Entering ``with`` calls this.

        Returns:
            This cache.

        Raises:
            InvalidArgument: The cache has already been opened or closed.
        """
        if self._open_called:
            name = type(self).__name__
            raise InvalidArgument(f"{name} can only be opened once; create a new one")
        self._open_called = True
        self._begin()
        if self._watch_loop.is_over:
            raise InvalidArgument(f"{self!r} was closed while opening")
        self._start()
        return self

    def _begin(self) -> None:
        """Load the initial contents."""
        self._read()

    def _start(self) -> None:
        """Start the background workers."""
        self._start_callbacks()
        self._watch_loop.start(self._watch_loop.run)
        follow_resets(self)

    @shielded
    def close(self) -> None:
        """Stop watching. Change iterators end, and the last known state remains readable."""
        self._watch_loop.close()

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        state = "closed" if self._watch_loop.is_over else "synced" if self.synced else "not synced"
        name = self._prefix.decode(errors="replace")
        count = len(self._contents.values)
        return f"<{type(self).__name__} {name} {count} keys at {self.revision}, {state}>"

    # Background work

    def _follow(self) -> None:
        """Watch the keys, reloading them first if the previous watch could not resume.

        A watch cannot resume after a compaction or a restore, for example.
        """
        if not self._is_read:
            self._read()
        self._is_read = False
        self._apply_watch()

    def _on_error(self, error: Exception) -> None:
        """Handle an error that will be retried. Applications see it through ``synced``."""
        if isinstance(error, PermissionDenied):  # unlike an outage, it needs an operator
            events.recipe_error(f"watch cache of {text_of(self._prefix)}", error)

    def _read(self, seconds: float | None = None) -> None:
        """Load all keys. ``seconds`` is the timeout per page, by default the client's."""
        found: list[KeyValue] = []
        revision = 0
        for page in self._kv.pages(self._prefix, prefix=True, timeout=seconds):
            found += page.kvs
            revision = revision or page.revision
        self._newest_loaded = max(found, key=attrgetter("mod_revision"), default=None)
        self._update(partial(self._replace, found, revision))
        self._is_read = True

    def _replace(self, found: list[KeyValue], revision: int, now: float) -> Sequence[Change[V]]:
        changes = self._contents.replace(found, revision, now)
        self._loads += 1
        return changes

    def _apply_watch(self) -> None:
        with watch_after(self._core, self.revision, self._prefix, prefix=True) as watch:
            self._watch = watch
            self._watch_loop.backoff.reset()
            try:
                while not self._is_load_lost and self._apply_next(watch):
                    if self._watch_loop.is_over:
                        break
            finally:
                self._watch = None

    def _apply_next(self, watch: RecipeWatch) -> bool:
        """Apply the next batch of events, and return whether the watch is still valid."""
        contents = self._contents
        try:
            batch = watch.next_batch(contents.wake_at - monotonic())
        except WaitTimedOut:
            self._update(lambda now: contents.on_timer(now, synced=watch.established))
            return True
        if batch is None:
            return False
        self._update(lambda now: contents.apply(batch, now))
        if not batch.is_progress:
            return True
        if isinstance(batch, Resumption):
            return self._is_still_valid(batch.quiet_after)
        if self._requests_progress and monotonic() < self._checked_at + CHECK_INTERVAL_SECONDS:
            return True
        return self._is_still_valid(self.revision)

    def _is_still_valid(self, quiet_after: int) -> bool:
        """Check the cache against the store at the same revision. A mismatch means a restore.

        The store must have the same number of keys, the cache's most recent put, and no later put.
        The watch itself looks for puts after ``quiet_after``.
        """
        self._checked_at = monotonic()
        revision, known = self.revision, self._contents.revisions
        if not known:
            return self._count(revision) == 0
        key = max(known, key=known.__getitem__)
        newest, loaded = known[key], self._newest_loaded
        if loaded is not None and known.get(text_of(loaded.key)) == loaded.mod_revision == newest:
            # A restored store may reuse the revision for the same key
            key, value = text_of(loaded.key), loaded.value
        else:
            value = None  # the watch checks its own events
        kv = self._kv.get(bytes_of(key), revision=revision)
        if kv is None or kv.mod_revision != newest or value not in (None, kv.value):
            return False
        if quiet_after <= newest:
            return self._count(revision) == len(known)
        count = 0
        for start, end in self._slices():
            found = self._scan(start, end, newest, revision)
            if found.kvs:
                return False
            count += found.count
        return count == len(known)

    def _count(self, revision: int) -> int:
        return self._kv.count(self._prefix, prefix=True, revision=revision)

    def _update(self, change: Callable[[float], Any]) -> None:
        """Update the contents and notify waiters."""
        with self._condition:
            changes = change(monotonic())
            self._version += 1
            if changes:
                self._snapshot = None
                for reader in self._readers:
                    reader._pending.add(changes)
            invalid, self._contents.unlogged = self._contents.unlogged, []
            self._condition.notify_all()
        for kv, error in invalid:  # outside the lock, because a log handler may read the cache
            prefix, key = text_of(self._prefix), text_of(kv.key)
            events.invalid_value(prefix, key, kv.mod_revision, type(error).__name__)

    def _start_callbacks(self) -> None:
        """Start the callback worker, if there are callbacks and the cache is open."""
        changes = Changes(self)
        with self._condition:
            if self._callbacks and self._has_contents and self._callback_worker is None:
                self._readers[changes] = None
                self._callback_worker = self._watch_loop.start(
                    partial(self._run_callbacks, changes)
                )

    def _run_callbacks(self, changes: Changes[V]) -> None:
        for change in changes:
            for callback in () if self._watch_loop.is_over else tuple(self._callbacks):
                call_back(callback, change)

    def _next_version(self, seen: int, deadline: float) -> None:
        """Wait for a version newer than ``seen``."""
        if not self._watch_loop.until(lambda: self._version != seen, deadline):
            if self._watch_loop.is_over:
                raise InvalidArgument(f"{self!r} is closed")
            raise WaitTimedOut(f"timed out waiting for {self!r}")


class Changes[V]:
    """One consumer's iterator over the changes of a watch cache, returned by ``changes()``."""

    def __init__(self, view: LiveView[V]) -> None:
        self._view = view
        self._pending: PendingChanges[V] = PendingChanges()

    @undone_by(lambda changes, change: changes._take_back(change))
    def next_change(self, timeout: Duration | None = None) -> Change[V] | None:
        """Wait for the next change.

        Args:
            timeout: Seconds to wait. None waits indefinitely.

        Returns:
            The change, or None if the cache was closed.

        Raises:
            WaitTimedOut: No change arrived within ``timeout``.
        """
        deadline = monotonic() + wait_seconds("timeout", timeout)
        loop = self._view._watch_loop
        change = loop.until(self._pending.take, deadline)
        if change is None and not loop.is_over:
            raise WaitTimedOut(f"no change within {in_seconds(timeout)} s in {self._view!r}")
        return change

    def wait_and_clear(self, seconds: float) -> bool:
        """Wait for a change or a timeout, then discard all pending changes.

        Use this in consumers that reread the whole cache each time.

        Args:
            seconds: The maximum time to wait, in seconds.

        Returns:
            False if the cache was closed, otherwise True.
        """
        loop = self._view._watch_loop
        loop.until(self._pending.clear, monotonic() + seconds)
        return not loop.is_over

    def _take_back(self, change: Change[V] | None) -> None:
        if change is not None:
            with self._view._condition:
                self._pending.take_back(change)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Change[V]:
        change = self.next_change()
        if change is None:
            raise StopIteration
        return change


__generated__ = True  # for process/reentrancy.py
