"""Watches that follow a range of keys and read its history."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Sequence
from contextlib import aclosing, suppress
from time import monotonic
from typing import ClassVar, Final

from ...client.aio.watch import AsyncWatch
from ...client.errors import Compacted, WaitTimedOut
from ...client.watch.watch import EventType, WatchBatch, WatchEvent, WatchFilter
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .source import Source, together
from .versions import Versions

GROWTH: Final = 4
"""The growth factor between chunks of history. etcd scans from the start of a chunk to the
current revision, so few large chunks are cheaper than many small ones."""
SILENT_SECONDS: Final = 2.0
"""The silence that ends a chunk on an old etcd. A watch that is catching up gets events every
100 ms."""
LAG_SECONDS: Final = 0.2
REACH_SECONDS: Final = 2.0
PROGRESS_STEP: Final = 0.005
"""The smallest change in progress that is reported."""


async def first_revision(etcd: Reader, key: bytes, known: int = 1) -> int:
    """Return the oldest readable revision: the compaction revision, or else 1.

    ``key`` is any readable key, and ``known`` is the previous result.
    """
    try:
        await etcd.range(key, limit=1, keys_only=True, revision=known)
    except Compacted:
        pass
    else:
        return known
    try:
        async with etcd.watch(key, start_revision=1, require_leader=False) as watch:
            await watch.next_event()  # Only a watch reports the compaction revision.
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
) -> AsyncGenerator[tuple[int, Sequence[WatchEvent]]]:
    """Yield the revisions from ``begin`` to ``last`` with their events, which may be none."""
    is_exact = await etcd.supports_progress()
    excluded = {
        EventType.PUT if each is WatchFilter.NOPUT else EventType.DELETE for each in filters
    }
    with etcd.own_stream() as stream:  # On a shared stream, progress waits for every watch.
        async with etcd.watch(
            keys.start,
            keys.end,
            start_revision=begin,
            filters=filters if is_exact else (),  # An old etcd shows progress only by events.
            prev_kv=needs_previous,
            require_leader=False,
            stream=stream,
        ) as watch:
            async for batch in _until_caught_up(watch, is_exact=is_exact):
                if batch.revision <= last:
                    yield (
                        batch.revision,
                        [each for each in batch.events if each.type not in excluded],
                    )
                if batch.revision >= last:
                    return


async def _until_caught_up(watch: AsyncWatch, *, is_exact: bool) -> AsyncIterator[WatchBatch]:
    """Yield a watch's events and progress notifications. On an old etcd, stop at silence."""
    if is_exact:
        await watch.request_progress()
    with suppress(WaitTimedOut):
        while (batch := await watch.next_batch(None if is_exact else SILENT_SECONDS)) is not None:
            yield batch
            if batch.is_progress:  # The member is lagging behind the wanted revision.
                await asyncio.sleep(LAG_SECONDS)
                await watch.request_progress()


class HistorySource(Source):
    """A source that watches a range of keys and reads its history in chunks, latest first.

    The recent end of a long history therefore appears immediately. Reading stops at the limits.
    """

    filters: ClassVar[tuple[WatchFilter, ...]] = ()
    needs_previous: ClassVar = True
    """Whether events must include the previous key-value pair."""
    first_part: ClassVar = 10_000
    """The number of revisions in the first chunk."""
    max_versions: ClassVar = 20_000
    max_revisions: ClassVar[int | None] = None
    """The number of revisions to read back. None reads back to the last compaction."""

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange) -> None:
        super().__init__(etcd, notes)
        self.keys = keys
        self.versions = Versions()
        self._trim_above = 2 * self.max_versions
        self._trimmed_before = 0
        """The revision before which versions were dropped, or 0."""
        self.progress: float | None = 0.0
        """The fraction of the history read so far, or None when reading has finished."""

    @property
    def taken(self) -> int:
        """The number of items read, which ``max_versions`` limits."""
        return self.versions.count

    def take(self, events: Iterable[WatchEvent]) -> None:
        """Record watch events."""
        for event in events:
            self.versions.add_event(event)

    async def reach(self, revision: int) -> None:
        """Wait up to ``REACH_SECONDS`` until the history has been read back to a revision."""
        deadline = monotonic() + REACH_SECONDS
        while revision < self.versions.since and self.progress is not None:
            if self.is_dropped or (left := deadline - monotonic()) <= 0:
                return
            await self.next_change(left)

    async def follow(self) -> None:
        """Follow only the changes. A subclass that needs the current keys reads them first."""
        self.versions = Versions()
        await self.follow_from(await self.latest_revision())

    async def latest_revision(self) -> int:
        """Return the store's current revision."""
        return (await self.etcd.range(self.keys.start, limit=1, keys_only=True)).revision

    async def follow_from(self, revision: int) -> None:
        """Watch the changes after a revision while reading the history up to it."""
        self.versions.since, self._trimmed_before = revision + 1, 0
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
                self._trim()
                self.versions.since = max(self.versions.since, self._trimmed_before)
                self.changed()

    def _trim(self) -> None:
        """Drop the oldest versions once there are twice as many as the limit."""
        if self.versions.count <= self._trim_above:
            return
        self._trimmed_before = max(self._trimmed_before, self.versions.keep(self.max_versions))
        # A single revision can exceed the limit, and trimming again would not help.
        self._trim_above = 2 * max(self.versions.count, self.max_versions)

    async def _read_earlier(self, last: int) -> None:
        newest, size = last, self.first_part
        first = await first_revision(self.etcd, self.keys.start)
        if self.max_revisions is not None:
            first = max(first, newest - self.max_revisions)
        while last >= first and (room := self.max_versions - self.taken) > 0:
            begin, before = last - size + 1, self.taken
            if begin - first < size:  # The remainder is too small for a separate chunk.
                begin = first
            try:
                await self._read_part(begin, last, first, newest)
            except Compacted:  # A compaction ran after the first revision was looked up.
                break
            self.versions.since = max(begin, self._trimmed_before)
            if self._trimmed_before:
                break
            self._report_progress((newest - begin) / max(newest - first, 1))
            density = (self.taken - before) / (last - begin + 1)
            last = begin - 1
            size = min(size * GROWTH, int(room / density) + 1 if density else size * GROWTH)
        self.progress = None
        self.changed()

    async def _read_part(self, begin: int, last: int, first: int, newest: int) -> None:
        """Read the chunk from ``begin`` to ``last`` of the history from ``first`` to ``newest``."""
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
                self._trim()
                read = newest - last + revision - begin
                self._report_progress(read / max(newest - first, 1))

    def _report_progress(self, fraction: float) -> None:
        if (self.progress or 0.0) + PROGRESS_STEP < fraction < 1:
            self.progress = fraction
            self.changed()
