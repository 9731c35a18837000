"""An index of large entries in the write-ahead log, so that their data can leave memory."""

from pathlib import Path
from typing import NamedTuple

from ...protos import raftpb
from .record import BadRecord, RecordDecoder


class EntryLost(Exception):
    """A persisted entry is unreadable, because the disk is failing or the file was modified."""

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(f"cannot read the write-ahead log {path}: {reason}")
        self.path = path
        self.reason = reason


class _Location(NamedTuple):
    path: Path
    offset: int
    """The record's offset in the file."""
    crc: int
    """The running checksum before the record."""
    size: int
    """The size of the entry's data."""


class LargeEntries:
    """The locations of a log's large entries, by Raft index.

    Implements :class:`..raft.large_data.StoredEntries`. The WAL thread adds entries, and other
    threads may read them once they are persisted.
    """

    def __init__(self) -> None:
        self._locations: dict[int, _Location] = {}
        self._last_index = 0

    def add(self, entry: raftpb.Entry, path: Path, offset: int, crc: int) -> None:
        """Record the location of the newest entry, and the running checksum before its record."""
        self._locations[entry.Index] = _Location(path, offset, crc, len(entry.Data))
        self._last_index = entry.Index

    def cut(self, index: int) -> None:
        """Drop the entries from ``index`` onward, because they are being overwritten."""
        if index <= self._last_index:
            for each in [each for each in list(self._locations) if each >= index]:
                self._locations.pop(each, None)
            self._last_index = index - 1

    def forget_to(self, index: int) -> None:
        """Drop the entries up to and including ``index``, so that their files can be deleted."""
        for each in [each for each in list(self._locations) if each <= index]:
            self._locations.pop(each, None)

    @property
    def first_index(self) -> int | None:
        """The index of the oldest tracked entry, or None if there is none."""
        return min(list(self._locations), default=None)

    def size(self, index: int) -> int:
        """Return the data size of the entry at ``index``, or 0 if it is not a large entry."""
        location = self._locations.get(index)
        return 0 if location is None else location.size

    def read(self, index: int) -> raftpb.Entry:
        """Read and verify an entry. Raises :class:`EntryLost`."""
        path, offset, crc, _ = self._locations[index]
        try:
            with path.open("rb", buffering=0) as file:
                record = RecordDecoder(file, path.stat().st_size, crc, offset).next()
        except OSError as error:
            raise EntryLost(path, error.strerror or str(error)) from error
        except BadRecord as error:
            raise EntryLost(path, str(error)) from error
        entry = raftpb.Entry.FromString(b"" if record is None else record.data)
        if entry.Index != index:
            raise EntryLost(path, f"offset {offset}: entry {index} was overwritten")
        return entry
