"""Follows keys, and reads what they were."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Sequence
from contextlib import aclosing, suppress
from time import monotonic
from typing import ClassVar, Final

from ...client.aio.watch import AsyncWatch
from ...client.errors import Compacted, WaitTimedOut
from ...client.streams.watch import EventType, WatchBatch, WatchEvent, WatchFilter
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .source import Source, together
from .versions import Versions

GROWTH: Final = 4
"""By how much each part is longer than the one before: etcd reads each on up to the present."""
SILENT_SECONDS: Final = 2.0
"""etcd sends a watch that catches up more every tenth of a second."""
LAG_SECONDS: Final = 0.2
REACH_SECONDS: Final = 2.0
STEP: Final = 0.005
"""How often progress is told: whenever another such share is done."""


async def first_revision(etcd: Reader, key: bytes, known: int = 1) -> int:
    """Return the first revision that is left: 1, or the last one that was compacted.

    ``key``: any that may be read. ``known``: which one it was before.
    """
    try:
        await etcd.range(key, limit=1, keys_only=True, revision=known)
    except Compacted:
        pass
    else:
        return known
    try:
        async with etcd.watch(key, start_revision=1, require_leader=False) as watch:
            await watch.next_event()  # there is none; and only a watch tells what is left
    except Compacted as error:
        return error.compact_revision or 1
    return 1


async def earlier_changes(
    etcd: Reader,
    keys: KeyRange,
    begin: int,
    last: int,
    filters: Sequence[WatchFilter] = (),
    *,
    needs_previous: bool = False,
) -> AsyncGenerator[tuple[int, Sequence[WatchEvent]], None]:
    """Yield the revisions from one to another with their changes, or only how far it is."""
    is_exact = await etcd.tells_progress()
    left_out = {
        EventType.PUT if each is WatchFilter.NOPUT else EventType.DELETE for each in filters
    }
    with etcd.own_stream() as stream:  # or it would not end before all others have caught up
        async with etcd.watch(
            keys.start,
            keys.end,
            start_revision=begin,
            filters=filters if is_exact else (),  # there only events show that it goes on
            prev_kv=needs_previous,
            require_leader=False,
            stream=stream,
        ) as watch:
            async for batch in _until_caught_up(watch, is_exact=is_exact):
                if batch.revision <= last:
                    yield (
                        batch.revision,
                        [each for each in batch.events if each.type not in left_out],
                    )
                if batch.revision >= last:
                    return


async def _until_caught_up(watch: AsyncWatch, *, is_exact: bool) -> AsyncIterator[WatchBatch]:
    """Yield what a watch tells, and how far it is. An old etcd cannot: there silence ends it."""
    if is_exact:
        await watch.request_progress()
    with suppress(WaitTimedOut):
        while (batch := await watch.next_batch(None if is_exact else SILENT_SECONDS)) is not None:
            yield batch
            if batch.is_progress:  # of a member that lags
                await asyncio.sleep(LAG_SECONDS)
                await watch.request_progress()


class HistorySource(Source):
    """Follows the changes of some keys, and reads the earlier ones in parts, the latest first.

    So a history of a million revisions shows its end at once. It is never read whole: reading ends
    when there is more than anybody would look at.
    """

    filters: ClassVar[tuple[WatchFilter, ...]] = ()
    needs_previous: ClassVar = True
    """Whether events have to bring the value that they replace."""
    first_part: ClassVar = 10_000
    """How many revisions are read first."""
    most_versions: ClassVar = 20_000
    most_revisions: ClassVar[int | None] = None
    """How far back it reads, from now on; None: as far as the history goes."""

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange) -> None:
        super().__init__(etcd, notes)
        self.keys = keys
        self.versions = Versions()
        self._most = 2 * self.most_versions
        self._forgotten = 0
        """Before this revision there were too many changes to keep; 0: none."""
        self.progress: float | None = 0.0
        """The share of the history that was read; None: it is done."""

    @property
    def taken(self) -> int:
        """How much was read, of ``most_versions`` at most."""
        return self.versions.count

    def take(self, events: Iterable[WatchEvent]) -> None:
        """Add what a watch has told."""
        for event in events:
            self.versions.add_event(event)

    async def reach(self, revision: int) -> None:
        """Wait until the changes from a revision on are known, but not for a very long history."""
        deadline = monotonic() + REACH_SECONDS
        while revision < self.versions.since and self.progress is not None:
            if self.is_dropped or (left := deadline - monotonic()) <= 0:
                return
            await self.next_change(left)

    async def follow(self) -> None:
        """Follow the changes alone. A subclass that needs the present keys reads those first."""
        self.versions = Versions()
        await self.follow_from(await self.latest_revision())

    async def latest_revision(self) -> int:
        """Return the revision of now."""
        return (await self.etcd.range(self.keys.start, limit=1, keys_only=True)).revision

    async def follow_from(self, revision: int) -> None:
        """Follow the keys from the next revision on, and read what was until then."""
        self.versions.since, self._forgotten = revision + 1, 0
        self.progress = 0.0
        self.changed()
        await together(self._follow_new(revision + 1), self._read_earlier(revision))

    async def _follow_new(self, start_revision: int) -> None:
        async with self.etcd.watch(
            self.keys.start,
            self.keys.end,
            start_revision=start_revision,
            filters=self.filters,
            prev_kv=self.needs_previous,
        ) as watch:
            async for batch in watch.batches():
                if not batch.events:
                    continue
                self.notes.note_event(batch.revision)
                self.take(batch.events)
                self._forget()
                self.versions.since = max(self.versions.since, self._forgotten)
                self.changed()

    def _forget(self) -> None:
        """Forget the oldest versions if there are far too many."""
        if self.versions.count <= self._most:
            return
        self._forgotten = max(self._forgotten, self.versions.keep(self.most_versions))
        # One revision may have changed more keys: then looking again soon would be in vain
        self._most = 2 * max(self.versions.count, self.most_versions)

    async def _read_earlier(self, last: int) -> None:
        newest, size = last, self.first_part
        first = await first_revision(self.etcd, self.keys.start)
        if self.most_revisions is not None:
            first = max(first, newest - self.most_revisions)
        while last >= first and (room := self.most_versions - self.taken) > 0:
            begin, before = last - size + 1, self.taken
            if begin - first < size:  # so little would be left
                begin = first
            try:
                await self._read_part(begin, last, first, newest)
            except Compacted:  # meanwhile
                break
            self.versions.since = max(begin, self._forgotten)
            if self._forgotten:
                break
            self._tell_progress((newest - begin) / max(newest - first, 1))
            density = (self.taken - before) / (last - begin + 1)
            last = begin - 1
            size = min(size * GROWTH, int(room / density) + 1 if density else size * GROWTH)
        self.progress = None
        self.changed()

    async def _read_part(self, begin: int, last: int, first: int, newest: int) -> None:
        """Read the revisions from ``begin`` to ``last``, of those from ``first`` to ``newest``."""
        changes = earlier_changes(
            self.etcd,
            self.keys,
            begin,
            last,
            self.filters,
            needs_previous=self.needs_previous,
        )
        async with aclosing(changes):
            async for revision, events in changes:
                self.take(events)
                self._forget()
                read = newest - last + revision - begin
                self._tell_progress(read / max(newest - first, 1))

    def _tell_progress(self, share: float) -> None:
        if (self.progress or 0.0) + STEP < share < 1:
            self.progress = share
            self.changed()
