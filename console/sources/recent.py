"""Recent changes to a key range."""

from collections.abc import Iterable
from time import time
from typing import Final

from ...client.watch.watch import EventType, WatchEvent
from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .bursts import Bursts, ChangeKind, Point
from .history_source import HistorySource

STRETCH_REVISIONS: Final = 1_000


class Recent(HistorySource):
    """Recent and future changes, without their values."""

    needs_previous = False
    first_part = 1_000
    max_versions = 20_000

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange) -> None:
        super().__init__(etcd, notes, keys)
        self._bursts = Bursts()
        self._taken = 0
        self._tidy_since = -1

    @property
    def taken(self) -> int:
        return self._taken

    async def follow(self) -> None:
        self._bursts, self._taken = Bursts(), 0
        await super().follow()

    def take(self, events: Iterable[WatchEvent]) -> None:
        for event in events:
            point = Point(event.revision, self.notes.time_of(event.revision))
            self._bursts.add(event.key, _kind(event), point)
            self._taken += 1

    def bursts(self) -> Bursts:
        """Return the changes that have been read so far."""
        if self._tidy_since != self.changes:
            self._tidy_since = self.changes
            self._bursts.tidy(time())
        return self._bursts


class Before(Recent):
    """The changes before a past revision, read once."""

    max_versions = 3_000

    def __init__(self, etcd: Reader, notes: Notes, keys: KeyRange, stretch: int) -> None:
        """Read up to the end of block number ``stretch``, of ``STRETCH_REVISIONS`` revisions."""
        super().__init__(etcd, notes, keys)
        self._last = (stretch + 1) * STRETCH_REVISIONS - 1

    async def follow(self) -> None:
        self._bursts, self._taken = Bursts(), 0
        self.progress = 1.0  # publish nothing until the whole block is read
        await self._read_earlier(min(self._last, await self.latest_revision()))


def _kind(event: WatchEvent) -> ChangeKind:
    if event.type is EventType.DELETE:
        return "deleted"
    return "created" if event.is_create else "changed"
