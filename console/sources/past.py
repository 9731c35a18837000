"""Follows keys, and reads what they were."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterable
from contextlib import aclosing
from time import monotonic
from typing import ClassVar, Final

from ...client.errors import Compacted
from ...client.streams.watch import WatchBatch, WatchEvent, WatchFilter
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .source import Source, together
from .versions import Versions

GROWTH: Final = 10
REACH_SECONDS: Final = 2.0
STEP: Final = 0.02
"""How often progress is told: whenever another fiftieth is done."""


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
    filters: Iterable[WatchFilter] = (),
    *,
    needs_previous: bool = False,
) -> AsyncGenerator[WatchBatch, None]:
    """Yield what has changed from one revision to another, and in between how far it is."""
    # It has a stream of its own, like all watches that need no leader, and so delays no other
    async with etcd.watch(
        keys.start,
        keys.end,
        start_revision=begin,
        filters=tuple(filters),
        prev_kv=needs_previous,
        require_leader=False,
    ) as watch:
        await watch.request_progress()
        async for batch in watch.batches():
            if batch.revision <= last:
                yield batch
            if batch.revision >= last:
                return


class Past(Source):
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
        self.versions.since = revision + 1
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
                self.notes.note(batch.revision)
                self.take(batch.events)
                self.versions.since = max(self.versions.since, self._forget())
                self.changed()

    def _forget(self) -> int:
        """Forget the oldest versions if there are far too many; see :meth:`.Versions.keep`."""
        if self.versions.count <= self._most:
            return 0
        forgotten = self.versions.keep(self.most_versions)
        # One revision may have changed more keys: then looking again soon would be in vain
        self._most = 2 * max(self.versions.count, self.most_versions)
        return forgotten

    async def _read_earlier(self, last: int) -> None:
        newest, size = last, self.first_part
        first = await first_revision(self.etcd, self.keys.start)
        if self.most_revisions is not None:
            first = max(first, newest - self.most_revisions)
        while last >= first and (room := self.most_versions - self.taken) > 0:
            begin, before = max(first, last - size + 1), self.taken
            try:
                forgotten = await self._read_part(begin, last, first, newest)
            except Compacted:  # meanwhile
                break
            self.versions.since = max(begin, forgotten)
            if forgotten:
                break
            density = (self.taken - before) / (last - begin + 1)
            last = begin - 1
            size = min(size * GROWTH, int(room / density) + 1 if density else size * GROWTH)
        self.progress = None
        self.changed()

    async def _read_part(self, begin: int, last: int, first: int, newest: int) -> int:
        """Read some revisions. Returns before which of them there are too many changes; or 0."""
        forgotten = 0
        changes = earlier_changes(
            self.etcd,
            self.keys,
            begin,
            last,
            self.filters,
            needs_previous=self.needs_previous,
        )
        async with aclosing(changes):
            async for batch in changes:
                self.take(batch.events)
                forgotten = self._forget() or forgotten
                read = (newest - last + batch.revision - begin) / max(newest - first, 1)
                if read > (self.progress or 0.0) + STEP:
                    self.progress = read
                    self.changed()
        return forgotten
