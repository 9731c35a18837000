"""Mappings that stay current: what mirrors, services and parties share."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, ItemsView, Iterator, Mapping, ValuesView
from functools import partial
from types import MappingProxyType, TracebackType
from typing import Any, Final, Generic, Self, TypeVar
from weakref import WeakSet

from ...arguments import patience
from ...errors import EtcdError, InvalidArgument, WaitTimedOut
from ...keys import text_of
from ...recipes.mirroring.changes import Change, PendingChanges
from ...recipes.mirroring.contents import Contents
from ...results import KeyValue, RangeResult
from ...runtime.async_background import Background
from ...runtime.async_waiting import call_back, shielded, undone_by
from ...runtime.clock import monotonic
from ...runtime.reentrancy import reentrancy_safe
from ...streams.watch import watch_after
from ..drivers.streams import AsyncCore
from ..kv import AsyncKV
from ..watch import AsyncWatch
from .watch_loop import AsyncWatchLoop

V = TypeVar("V")
T = TypeVar("T")

FIRST_BACKOFF_SECONDS: Final = 0.5
"""Jittered: thousands of mirrors lose their watch at once when a store is restored."""


class AsyncLiveView(Mapping[str, V]):
    """A mapping that follows a prefix; any number of readers may share one.

    Looking something up costs what it costs in a dict, and never waits. While no member can be
    reached, the last known state stays.
    """

    def __init__(
        self,
        core: AsyncCore,
        prefix: bytes,
        contents: Contents[V],
        *,
        only_key: bool = False,
    ) -> None:
        """``only_key``: follow the key that is called like the prefix, and no others."""
        self._core = core
        self._kv = AsyncKV(core)
        self._prefix = prefix
        self._is_prefix = not only_key
        self._contents = contents
        self._watch_loop = AsyncWatchLoop(
            core, self._follow, FIRST_BACKOFF_SECONDS, self._on_trouble
        )
        self._news = self._watch_loop.news
        self._version = 0
        """How often something has changed, for those who wait."""
        self._begun = self._is_read = False
        self._caller: Background | None = None
        """What calls the callbacks: a slow one must not keep the mapping from following."""
        self._watch: AsyncWatch | None = None
        self._callbacks: deque[Callable[[Change[V]], object]] = deque()
        self._readers: WeakSet[AsyncChanges[V]] = WeakSet()
        self._snapshot: Mapping[str, V] | None = None

    # The mapping

    def __getitem__(self, key: str) -> V:
        return self._opened().values[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self.snapshot())

    def __len__(self) -> int:
        return len(self._opened().values)

    def items(self) -> ItemsView[str, V]:
        """Return all keys and values, as of one revision."""
        return self.snapshot().items()

    def values(self) -> ValuesView[V]:
        """Return all values, as of one revision."""
        return self.snapshot().values()

    @shielded
    def snapshot(self) -> Mapping[str, V]:
        """Return all of it as of one revision; the result does not change any more."""
        contents = self._opened()
        with self._news:
            if self._snapshot is None:
                self._snapshot = MappingProxyType(dict(contents.values))
            return self._snapshot

    def _opened(self) -> Contents[V]:
        """Return the contents. Raises InvalidArgument before there are any, and ClientForked."""
        if not self._has_contents:
            raise InvalidArgument(f"open it first, e.g. by `with`: {self!r}")
        self._core.check_process()
        return self._contents

    @property
    def _has_contents(self) -> bool:
        return bool(self._contents.revision)

    @property
    def revision(self) -> int:
        """The store's revision that it shows; 0: it has read nothing from etcd yet."""
        return self._contents.revision

    @property
    def synced(self) -> bool:
        """Whether a member serves its watch at the moment, so that changes arrive at once."""
        watch = self._watch
        return watch is not None and watch.established and not self._core.is_forked

    # Waiting for changes

    @shielded
    async def sync(self, *, timeout: float | None = None) -> None:
        """Wait until it shows everything that was written before this call.

        ``timeout``: seconds for that; None: the client's ``timeout``. Raises WaitTimedOut.
        """
        seconds = self._core.call.resolve_timeout(timeout)
        deadline = monotonic() + seconds
        latest = await self._latest(0, seconds)
        while not self._covers(latest):
            await self._next_version(self._version, deadline)

    def _covers(self, latest: RangeResult) -> bool:
        """Whether it shows at least what this read has seen, which was the latest change of all.

        No event may tell so, if the last writes were deletions or elsewhere. But if it has all
        puts, and as many keys, then it has all deletions, too.
        """
        if self.revision >= latest.revision:
            return True
        has_puts = not latest.kvs or self.revision >= latest[0].mod_revision
        return has_puts and self._contents.count == latest.count

    async def _latest(self, revision: int, seconds: float | None = None) -> RangeResult:
        """Count the keys, and read the one that was changed last."""
        return await self._kv.range(
            self._prefix,
            prefix=self._is_prefix,
            revision=revision,
            limit=1,
            sort_by="mod_revision",
            order="descend",
            keys_only=True,
            timeout=seconds,
        )

    @shielded
    @reentrancy_safe
    async def wait_for(
        self, condition: Callable[[Mapping[str, V]], T], *, timeout: float | None = None
    ) -> T:
        """Wait until ``condition(mapping)`` is true, and return its result.

        It is called now and after each change. ``timeout``: seconds to wait; None: no limit.
        Raises WaitTimedOut.
        """
        deadline = monotonic() + patience("timeout", timeout)
        self._opened()
        while True:
            version = self._version
            if result := condition(self):
                return result
            await self._next_version(version, deadline)

    @shielded
    def changes(self) -> AsyncChanges[V]:
        """Iterate over the changes from now on.

        A reader that is slower than the changes gets the latest one of each key. To handle the
        present keys as well, call this first, and then iterate over the mapping.
        """
        self._opened()
        reader = AsyncChanges(self)
        with self._news:
            self._readers.add(reader)
        return reader

    @shielded
    def add_callback(self, callback: Callable[[Change[V]], object]) -> None:
        """Call ``callback(change)`` for each change from now on.

        The blocking client calls it on a thread of its own; with the asyncio client it may be
        async. One that is slower than the changes gets the latest one of each key. Exceptions go to
        ``threading.excepthook``, or to the loop's exception handler.
        """
        self._callbacks.append(callback)
        self._start_calling()

    def remove_callback(self, callback: Callable[[Change[V]], object]) -> None:
        """Do not call it any more."""
        if callback in self._callbacks:
            self._callbacks.remove(callback)

    # Its life

    @undone_by(lambda view, _: view.close())
    async def open(self) -> Self:
        """Read the keys, and follow them from there; entering ``async with`` does this."""
        if self._begun:
            raise InvalidArgument(f"a {type(self).__name__} can be opened once; make another one")
        self._begun = True
        await self._begin()
        if self._watch_loop.is_over:
            raise InvalidArgument(f"it was closed while it was being opened: {self!r}")
        self._start()
        return self

    async def _begin(self) -> None:
        """Get the first contents."""
        await self._read()

    def _start(self) -> None:
        """Start what goes on in the background."""
        self._start_calling()
        self._watch_loop.start(self._watch_loop.run)

    @shielded
    async def close(self) -> None:
        """Stop following; iterations over changes end, and the last state stays readable."""
        await self._watch_loop.close()

    async def __aenter__(self) -> Self:
        return await self.open()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()

    def __repr__(self) -> str:
        state = "closed" if self._watch_loop.is_over else "synced" if self.synced else "not synced"
        name = self._prefix.decode(errors="replace")
        count = len(self._contents.values)
        return f"<{type(self).__name__} {name} {count} keys at {self.revision}, {state}>"

    # In the background

    async def _follow(self) -> None:
        """Watch the keys; first read them again if the last watch could not go on.

        E.g. because the history was compacted, or the store restored.
        """
        if not self._is_read:
            await self._read()
        self._is_read = False
        await self._apply_watch()

    def _on_trouble(self, error: EtcdError) -> None:
        """Take note of an error after which it tries again; ``synced`` tells the program."""

    async def _read(self, seconds: float | None = None) -> None:
        """Read all keys. ``seconds``: for each page; None: the client's timeout."""
        found: list[KeyValue] = []
        revision = 0
        async for page in self._kv.pages(self._prefix, prefix=self._is_prefix, timeout=seconds):
            found += page.kvs
            revision = revision or page.revision
        self._update(lambda now: self._contents.replace(found, revision, now))
        self._is_read = True

    async def _apply_watch(self) -> None:
        options = watch_after(
            self._core.call,
            self.revision,
            self._prefix,
            prefix=self._is_prefix,
            tells_resumption=True,
        )
        async with AsyncWatch(self._core, options) as watch:
            self._watch = watch
            self._watch_loop.pauses.reset()
            try:
                while await self._apply_next(watch) and not self._watch_loop.is_over:
                    pass
            finally:
                self._watch = None

    async def _apply_next(self, watch: AsyncWatch) -> bool:
        """Apply the next changes; return whether the watch is still valid."""
        contents = self._contents
        try:
            batch = await watch.next_batch(contents.wake_at - monotonic())
        except WaitTimedOut:
            self._update(lambda now: contents.woken(now, synced=watch.established))
            return True
        if batch is None:
            return False
        self._update(lambda now: contents.apply(batch, now))
        return not batch.is_progress or await self._is_still_valid()

    async def _is_still_valid(self) -> bool:
        """Whether the store has had this state at its revision: else it was restored meanwhile."""
        found, known = await self._latest(self.revision), self._contents.revisions
        has_same = all(known.get(text_of(kv.key)) == kv.mod_revision for kv in found)
        return has_same and len(known) == found.count

    def _update(self, change: Callable[[float], Any]) -> None:
        """Change the contents, and tell those who wait for that."""
        with self._news:
            changes = change(monotonic())
            self._version += 1
            if changes:
                self._snapshot = None
                for reader in self._readers:
                    reader._pending.add(changes)
            self._news.notify_all()

    def _start_calling(self) -> None:
        """Call the callbacks from now on, if there are any and the mapping is open."""
        changes = AsyncChanges(self)
        with self._news:
            if self._callbacks and self._has_contents and self._caller is None:
                self._readers.add(changes)
                self._caller = self._watch_loop.start(partial(self._call_back, changes))

    async def _call_back(self, changes: AsyncChanges[V]) -> None:
        async for change in changes:
            for callback in () if self._watch_loop.is_over else tuple(self._callbacks):
                await call_back(callback, change)

    async def _next_version(self, seen: int, deadline: float) -> None:
        """Wait for a change after the one seen."""
        if not await self._watch_loop.until(lambda: self._version != seen, deadline):
            if self._watch_loop.is_over:
                raise InvalidArgument(f"it is closed: {self!r}")
            raise WaitTimedOut(f"no such change in time: {self!r}")


class AsyncChanges(Generic[V]):
    """The changes of a live view, for one reader; made with ``changes()``."""

    def __init__(self, view: AsyncLiveView[V]) -> None:
        self._view = view
        self._pending: PendingChanges[V] = PendingChanges()

    @undone_by(lambda changes, change: changes._take_back(change))
    async def next_change(self, timeout: float | None = None) -> Change[V] | None:
        """Wait for the next change; None: the view was closed.

        Raises WaitTimedOut when there is none within ``timeout`` seconds.
        """
        deadline = monotonic() + patience("timeout", timeout)
        loop = self._view._watch_loop
        change = await loop.until(self._pending.take, deadline)
        if change is None and not loop.is_over:
            raise WaitTimedOut(f"no change in time: {self._view!r}")
        return change

    async def wait_and_clear(self, seconds: float) -> bool:
        """Wait for a change, or for so many seconds, and forget all changes so far.

        For those who look at the whole view each time. False: the view was closed.
        """
        loop = self._view._watch_loop
        await loop.until(self._pending.clear, monotonic() + seconds)
        return not loop.is_over

    def _take_back(self, change: Change[V] | None) -> None:
        if change is not None:
            with self._view._news:
                self._pending.take_back(change)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Change[V]:
        change = await self.next_change()
        if change is None:
            raise StopAsyncIteration
        return change
