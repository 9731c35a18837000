"""Deleted keys that can be restored."""

from collections.abc import Iterable, Mapping

from ...client.watch.watch import WatchEvent, WatchFilter
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .history_source import HistorySource, earlier_changes
from .source import Source
from .versions import Version


class Deletions(HistorySource):
    """The deletions in a range of keys, back to the last compaction.

    Leased keys are left out, because they are meant to expire and their owners recreate them.
    """

    filters = (WatchFilter.NOPUT,)
    max_versions = 100_000

    def take(self, events: Iterable[WatchEvent]) -> None:
        for event in events:
            if event.prev_kv and not event.prev_kv.lease:
                created = event.prev_kv.create_revision
                self.versions.add(event.key, Version(event.revision, None, created=created))

    def within(self, keys: KeyRange, revision: int = 0) -> Mapping[bytes, int]:
        """Return the deleted keys of a range, each with the revision of its last deletion.

        A nonzero ``revision`` ignores later deletions. The keys may have been recreated.
        """
        found = ((key, self.versions.at(key, revision)) for key in self.versions.within(keys))
        return {key: each.revision for key, each in found if each is not None}

    def after(self, revision: int, keys: KeyRange) -> Mapping[bytes, int]:
        """Return the keys that existed at a revision and were deleted later."""
        return {
            key: each.revision
            for key in self.versions.within(keys)
            for each in self.versions.of(key)
            if each.created <= revision < each.revision
        }


class Deleted(Source):
    """Every key deleted between two revisions. The keys are read once, without a limit."""

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange, first: int, last: int) -> None:
        super().__init__(etcd, notes)
        self._wanted = keys, first, last
        self.last_seen: dict[bytes, int] = {}
        """The last revision at which each key existed."""

    async def follow(self) -> None:
        async for _, events in earlier_changes(self.etcd, *self._wanted, Deletions.filters):
            self.last_seen |= {event.key: event.revision - 1 for event in events}
        self.changed()
