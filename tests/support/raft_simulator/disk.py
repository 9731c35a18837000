"""Virtual disks that can lose the write-ahead log's unsynced data.

The log is the real one, on real files (in memory if possible). Only the time at which its bytes are
durable is virtual. A power cut loses sectors that were never synced: all, the last ones, or any.
"""

import errno
import os
from pathlib import Path
from random import Random
from typing import ClassVar, Self

from etcd_pinwheel.server_stub.storage.segment import SEGMENT_BYTES, Segment

SECTOR_BYTES = 512


class Disk:
    """One member's disk."""

    def __init__(self, directory: Path) -> None:
        self.path = directory
        self.fails = False
        """Whether every sync fails from now on. The written data may be durable anyway."""
        self.synced: dict[Path, int] = {}
        """Size of each file that must survive a power cut."""
        self.written: dict[Path, int] = {}

        class DiskSegment(VirtualSegment):
            disk = self

        self.segment_type: type[Segment] = DiskSegment

    def kill(self) -> None:
        """Kill only the process: written data is kept, whether synced or not."""
        self.fails = False

    def cut_power(self, random: Random) -> str:
        """Lose all or some of the unsynced data; return which part was kept."""
        self.fails = False
        left = "all"
        for path in sorted(self.written):
            start, end = self.synced[path], self.written[path]
            if start < end and path.exists():
                left = self._tear(path, start, end, random)
        self.synced.clear()
        self.written.clear()
        return left

    def _tear(self, path: Path, start: int, end: int, random: Random) -> str:
        left = random.choice(("none", "all", "first", "some"))
        first, end_sector = start // SECTOR_BYTES, -(-end // SECTOR_BYTES)
        kept = set(range(first, end_sector)) if left == "all" else set()
        if left == "first":
            kept = set(range(first, random.randint(first, end_sector)))
        elif left == "some":
            kept = {sector for sector in range(first, end_sector) if random.random() < 0.5}
        with path.open("r+b") as file:
            for sector in range(first, end_sector):
                if sector not in kept:
                    at = max(start, sector * SECTOR_BYTES)
                    file.seek(at)
                    file.write(bytes(min(end, (sector + 1) * SECTOR_BYTES) - at))
        return left


class VirtualSegment(Segment):
    """A file of the log that tracks how much of it was synced."""

    __slots__ = ()
    disk: ClassVar[Disk]

    @classmethod
    def create(cls, path: Path, size: int = SEGMENT_BYTES) -> Self:
        segment = super().create(path, size)
        cls.disk.synced[path] = cls.disk.written[path] = 0
        return segment

    @classmethod
    def open(cls, path: Path, end: int) -> Self:
        """Open a file; data that a killed process did not sync is still not synced."""
        cls.disk.synced[path] = min(cls.disk.synced.get(path, end), end)
        cls.disk.written[path] = end
        return super().open(path, end)

    def append(self, data: bytes) -> None:
        super().append(data)
        self.disk.written[self.path] = self.end

    def sync(self) -> None:
        if self.disk.fails:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        self.disk.synced[self.path] = self.end

    def truncate(self) -> None:
        if self.disk.fails:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        os.ftruncate(self._descriptor, self.end)
        self.disk.synced[self.path] = self.disk.written[self.path] = self.end

    def rename(self, path: Path) -> None:
        os.rename(self.path, path)
        disk, old = self.disk, self.path
        disk.synced[path], disk.written[path] = disk.synced.pop(old), disk.written.pop(old)
        self.path = path
