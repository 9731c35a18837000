"""Raft snapshot files in etcd's format, named ``<term>-<index>.snap``.

A snapshot file records that the store contains all entries up to ``index``. The data itself is in
the store's file. The format is ``snappb.snapshot``, a serialized ``raftpb.Snapshot`` with its
CRC-32C. The server never reads these files and writes them only for etcd's tools.
"""

import re
from pathlib import Path
from typing import Final

from ...base.files import sync_directory, write_atomically
from ...protos import raftpb, snappb
from .directories import DIRECTORY_MODE
from .record import extend_crc

KEPT_SNAPSHOTS: Final = 5
"""The default of ``--max-snapshots``."""
_NAME = re.compile(r"([0-9a-f]{16})-([0-9a-f]{16})\.snap")


class SnapshotFailed(OSError):
    """A failure to write a snapshot file. The message has the path and the cause."""


class SnapshotFiles:
    """The snapshot files of one member."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def save(self, snapshot: raftpb.Snapshot) -> Path:
        """Write a snapshot file atomically and durably. Raises ``SnapshotFailed``."""
        metadata = snapshot.metadata
        path = self.directory / f"{metadata.term:016x}-{metadata.index:016x}.snap"
        data = snapshot.SerializeToString()
        framed = snappb.snapshot(crc=extend_crc(0, data), data=data).SerializeToString()
        try:
            self.directory.mkdir(parents=True, exist_ok=True, mode=DIRECTORY_MODE)
            write_atomically(path, framed)
            sync_directory(self.directory)
        except OSError as error:
            raise SnapshotFailed(f"cannot write the snapshot {path}: {error.strerror}") from error
        return path

    def release(self, keep: int = KEPT_SNAPSHOTS) -> list[Path]:
        """Delete temporary files, and all but the newest ``keep`` snapshots. 0 keeps all of them.

        Returns:
            The deleted files.
        """
        deleted = list(self.directory.glob("*.snap.tmp"))
        if keep:
            deleted += self._files()[:-keep]
        for path in deleted:
            path.unlink()
        return deleted

    def _files(self) -> list[Path]:
        """List the snapshot files, oldest first. Their names sort by term and then by index."""
        if not self.directory.is_dir():
            return []
        return sorted(path for path in self.directory.iterdir() if _NAME.fullmatch(path.name))
