"""Segment files of the write-ahead log.

A segment is named ``<sequence>-<index>.wal``, with 16 hex digits for each number. ``sequence``
orders the segments, and ``index`` is the first Raft index that the segment may contain.

Segments are preallocated. An append therefore changes no file metadata, and a full disk is detected
when a segment is created instead of in the middle of a record.
"""

import os
import re
from pathlib import Path
from typing import Final, NamedTuple, Self

from ...base import environment
from ...base.files import move, sync_directory
from ..system import O_BINARY, allocate, pwrite
from .directories import FILE_MODE

SEGMENT_BYTES: Final = 64_000_000

_NAME = re.compile(r"([0-9a-f]{16})-([0-9a-f]{16})\.wal")


class SegmentName(NamedTuple):
    """A parsed segment file name."""

    sequence: int
    first_index: int

    @classmethod
    def parse(cls, name: str) -> SegmentName | None:
        """Parse a file name, or return None if the file is not a segment."""
        match = _NAME.fullmatch(name)
        return cls(int(match[1], 16), int(match[2], 16)) if match else None

    def __str__(self) -> str:
        return f"{self.sequence:016x}-{self.first_index:016x}.wal"


def segments_of(directory: Path) -> list[tuple[SegmentName, Path]]:
    """List the segments in ``directory`` in sequence order."""
    named = [(SegmentName.parse(path.name), path) for path in directory.iterdir()]
    return sorted((name, path) for name, path in named if name is not None)


class Segment:
    """A segment file that is open for appending at offset ``end``.

    Methods raise plain ``OSError``, and :class:`~.wal.Wal` decides how to handle it.
    """

    __slots__ = ("_descriptor", "end", "path")

    def __init__(self, path: Path, descriptor: int, end: int) -> None:
        self.path = path
        self.end = end
        self._descriptor = descriptor

    @classmethod
    def create(cls, path: Path, size: int = SEGMENT_BYTES) -> Self:
        """Create a segment preallocated with ``size`` zero bytes."""
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC | O_BINARY, FILE_MODE)
        segment = cls(path, descriptor, 0)
        try:
            segment.reserve(size)
        except BaseException:
            segment.close()
            raise
        return segment

    @classmethod
    def open(cls, path: Path, end: int) -> Self:
        """Open an existing segment whose valid records end at offset ``end``."""
        return cls(path, os.open(path, os.O_RDWR | O_BINARY), end)

    def append(self, data: bytes) -> None:
        """Append ``data``, which is not durable until ``sync``."""
        view = memoryview(data)
        at = self.end
        while view:
            written = pwrite(self._descriptor, view, at)
            view = view[written:]
            at += written
        self.end = at

    def sync(self) -> None:
        """Make the appended data durable."""
        environment.current().fsync(self._descriptor, data_only=True)

    def truncate(self) -> None:
        """Truncate the file at ``end``, and fsync it."""
        os.ftruncate(self._descriptor, self.end)
        environment.current().fsync(self._descriptor)

    def reserve(self, size: int) -> None:
        """Extend the file with zeros to at least ``size`` bytes."""
        if size > os.fstat(self._descriptor).st_size:
            allocate(self._descriptor, 0, size)

    def finish(self) -> None:
        """Truncate the unused space, fsync and close the completed segment."""
        self.truncate()
        self.close()

    def rename(self, path: Path) -> None:
        """Rename the file within its directory, and fsync the directory."""
        self.close()  # Windows cannot rename an open file
        move(self.path, path)
        self.path = path
        self._descriptor = os.open(path, os.O_RDWR | O_BINARY)
        sync_directory(path.parent)

    def close(self) -> None:
        """Close the file. This method is idempotent."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1
