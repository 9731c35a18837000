"""The write-ahead log (WAL). A member acknowledges an entry or a vote only once it is durable here.

The format, the file names and the record order are etcd's, so etcd's tools can read this log and
this module can read etcd's. See :mod:`.record` for the framing, :mod:`.segment` for the files and
:mod:`.wal_reader` for reading.
"""

import os
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

from ...base.files import sync_directory
from ...protos import raftpb, walpb
from ..latencies import DISK_BOUNDS_SECONDS, Latencies
from ..raft.large_data import LARGE_BYTES
from .data_dir import TEMPORARY_SEGMENTS
from .directories import DIRECTORY_MODE
from .large_entries import EntryLost, LargeEntries
from .record import RecordEncoder, RecordType
from .segment import SEGMENT_BYTES, Segment, SegmentName, segments_of
from .wal_reader import (
    TornTail,
    WalContents,
    WalCorrupt,
    WalEnd,
    read_wal,
    read_whole_wal,
)

__all__ = [
    "EntryLost",
    "TornTail",
    "Wal",
    "WalContents",
    "WalCorrupt",
    "WalEnd",
    "WalFailed",
    "read_whole_wal",
]

KEPT_SEGMENTS: Final = 5
"""The default of ``--max-wals``."""


class WalFailed(Exception):
    """A failure to write the WAL, with its ``path`` and ``reason``. The member must stop.

    After a failed write or fsync, the contents of the disk are unknown, because the kernel may drop
    the dirty pages and report success on the next call. Everything that the member acknowledged is
    durable, and the next start reads what is really on disk.
    """

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(f"cannot write the write-ahead log {path}: {reason}")
        self.path = path
        self.reason = reason


class Wal:
    """A WAL that is open for appending.

    Any thread may call it, but calls must not overlap.

    Invariant: everything up to the last ``save`` that returned is on disk, and ``open`` returns it
    after any crash or power loss.
    """

    def __init__(
        self,
        directory: Path,
        metadata: bytes,
        *,
        segment_bytes: int = SEGMENT_BYTES,
        segment_type: type[Segment] = Segment,
        fsync: bool = True,
    ) -> None:
        self.directory = directory
        self.metadata = metadata
        self.written_bytes = 0
        """The bytes written since the WAL was opened, for the metrics."""
        self.on_sync: Callable[[float], None] = lambda _seconds: None
        """Receives the duration in seconds of each fsync in ``save``, for the metrics."""
        self.write_durations = Latencies(DISK_BOUNDS_SECONDS)
        self._segment_bytes = segment_bytes
        self._segment_type = segment_type
        self._fsync = fsync
        self.large = LargeEntries()
        """The file positions of the large entries."""
        self._encoder = RecordEncoder()
        self._state = raftpb.HardState()
        self._last_index = 0
        self._sequence = 0
        self._segment: Segment | None = None
        self._failed: WalFailed | None = None

    @property
    def hard_state(self) -> raftpb.HardState:
        """A copy of the most recently saved hard state."""
        state = raftpb.HardState()
        state.CopyFrom(self._state)
        return state

    # Opening and closing.

    @classmethod
    def create(
        cls,
        directory: Path,
        metadata: bytes,
        entries: Sequence[raftpb.Entry] = (),
        *,
        segment_bytes: int = SEGMENT_BYTES,
        segment_type: type[Segment] = Segment,
        fsync: bool = True,
    ) -> Self:
        """Create a WAL atomically.

        The first segment is renamed into place once it is complete, so a crash leaves a whole log
        or none. The directory is never replaced, because the caller holds a lock on it.

        Args:
            directory: The WAL directory, which is created if necessary.
            metadata: A serialized ``etcdserverpb.Metadata``.
            entries: Initial entries, which are recorded as committed in the last entry's term.
            segment_bytes: The size at which a new segment starts.
            segment_type: The class that writes segments.
            fsync: False for ``--unsafe-no-fsync``, which can lose everything.

        Raises:
            FileExistsError: The directory already holds a WAL.
            WalFailed: The WAL cannot be written.
        """
        if directory.exists() and segments_of(directory):
            raise FileExistsError(f"{directory} already holds a write-ahead log")
        wal = cls(
            directory,
            metadata,
            segment_bytes=segment_bytes,
            segment_type=segment_type,
            fsync=fsync,
        )
        is_new = not directory.exists()
        temporary = directory / "0.tmp"
        try:
            if is_new:
                directory.mkdir(parents=True, mode=DIRECTORY_MODE, exist_ok=True)
                sync_directory(directory.parent)
            wal._segment = segment_type.create(temporary, segment_bytes)
            wal._write_first_records(wal._segment, entries)
        except BaseException as error:
            if wal._segment is not None:
                wal._segment.close()
            with suppress(OSError):  # a leftover file is overwritten by the next attempt
                temporary.unlink(missing_ok=True)
                if is_new:
                    directory.rmdir()
            if isinstance(error, OSError):
                raise WalFailed(directory, _reason(error)) from error
            raise
        return wal

    def _write_first_records(self, segment: Segment, entries: Sequence[raftpb.Entry]) -> None:
        """Write the first records of a new log, and then rename the segment into place."""
        segment.append(self._opening_records() + self._encoder.frame(RecordType.SNAPSHOT, b""))
        if entries:
            datas = [entry.SerializeToString() for entry in entries]
            self._last_index = entries[-1].Index
            self._state = raftpb.HardState(term=entries[-1].Term, commit=self._last_index)
            frames = self._encoder.frames(RecordType.ENTRY, datas)
            frames.append(self._encoder.frame(RecordType.STATE, self._state.SerializeToString()))
            segment.append(b"".join(frames))
        segment.sync()
        segment.rename(self.directory / str(SegmentName(0, 0)))

    @classmethod
    def open(
        cls,
        directory: Path,
        snapshot: tuple[int, int] = (0, 0),
        *,
        found: tuple[WalContents, WalEnd] | None = None,
        segment_bytes: int = SEGMENT_BYTES,
        segment_type: type[Segment] = Segment,
        fsync: bool = True,
    ) -> tuple[Self, WalContents]:
        """Read the log after ``snapshot`` (index, term) and open it for appending.

        Pass a fresh result of ``read_whole_wal`` as ``found`` to avoid reading the log twice. A
        torn tail is truncated on disk and reported in ``WalContents.torn``, for the caller to log.

        Raises:
            WalCorrupt: The log is damaged. It is left unchanged.
            FileNotFoundError: The directory holds no WAL.
            WalFailed: The last segment cannot be opened for writing.
        """
        if found is None:
            found = read_wal(directory, snapshot)
        contents, end = found
        contents.start_after(snapshot[0])
        wal = cls(
            directory,
            contents.metadata,
            segment_bytes=segment_bytes,
            segment_type=segment_type,
            fsync=fsync,
        )
        wal.large = contents.large
        wal._encoder.crc = end.crc
        wal._state = contents.hard_state
        wal._sequence = end.name.sequence
        wal._last_index = contents.entries[-1].Index if contents.entries else snapshot[0]
        try:
            for name in TEMPORARY_SEGMENTS:
                (directory / name).unlink(missing_ok=True)
            wal._segment = segment_type.open(end.path, end.offset)
            if fsync:  # the last writes of a killed process may be in the page cache only
                wal._segment.sync()
                sync_directory(directory)
            if contents.torn is not None:
                wal._segment.truncate()
                with suppress(OSError):  # a full disk makes the next save fail
                    wal._segment.reserve(segment_bytes)
        except OSError as error:
            raise WalFailed(end.path, _reason(error)) from error
        return wal, contents

    def close(self) -> None:
        """Sync and close the current segment. This is idempotent.

        Raises:
            WalFailed: The sync failed. The segment is closed anyway.
        """
        segment, self._segment = self._segment, None
        if segment is None:
            return
        try:
            if self._failed is None and self._fsync:
                segment.sync()
        except OSError as error:
            raise WalFailed(segment.path, _reason(error)) from error
        finally:
            segment.close()

    # Saving.

    def save(
        self, hard_state: raftpb.HardState | None, entries: Sequence[raftpb.Entry] = ()
    ) -> None:
        """Append entries, and the hard state if it has changed.

        Entries, a new term and a new vote are durable on return. A commit index alone is only a
        hint, so it is not fsynced. Save a commit index in a later call than the entries that it
        covers, because the reader takes it as proof that they were durable.

        Raises:
            WalFailed: The write failed. All later saves fail too.
        """
        state = self._state
        changed = hard_state is not None and hard_state != state
        if not changed and not entries:
            return
        segment = self._writable_segment()
        good_end = segment.end
        frames = self._append_entries(segment, entries) if entries else []
        must_sync = bool(entries)
        if changed and hard_state is not None:
            if hard_state.term != state.term or hard_state.vote != state.vote:
                must_sync = True
            frames.append(self._encoder.frame(RecordType.STATE, hard_state.SerializeToString()))
            self._state = raftpb.HardState()
            self._state.CopyFrom(hard_state)
        if entries:
            self._last_index = entries[-1].Index
        self._append(b"".join(frames), sync=must_sync, good_end=good_end)

    def _append_entries(self, segment: Segment, entries: Sequence[raftpb.Entry]) -> list[bytes]:
        """Write ``entries`` up to the last large one, and return the frames of the rest.

        Writing large entries one at a time avoids a second copy of the whole batch in memory.
        """
        encoder, good_end = self._encoder, segment.end
        self.large.cut(entries[0].Index)
        datas: list[bytes] = []
        for entry in entries:
            data = entry.SerializeToString()
            if len(data) >= LARGE_BYTES:
                self._write(segment, encoder.frames(RecordType.ENTRY, datas), good_end)
                self.large.add(entry, segment.path, segment.end, encoder.crc)
                self._write(segment, encoder.frames(RecordType.ENTRY, (data,)), good_end)
                datas = []
            else:
                datas.append(data)
        return encoder.frames(RecordType.ENTRY, datas)

    def save_snapshot(self, index: int, term: int, conf_state: raftpb.ConfState) -> None:
        """Record durably that a snapshot on disk covers the entries up to ``index``.

        Call this after the snapshot is on disk and before ``release_to``.
        """
        snapshot = walpb.Snapshot(index=index, term=term, conf_state=conf_state)
        self._last_index = max(self._last_index, index)
        frame = self._encoder.frame(RecordType.SNAPSHOT, snapshot.SerializeToString())
        self._append(frame, sync=True)

    def save_commit(self, index: int) -> None:
        """Record, without fsync, that the saved entries up to ``index`` are committed."""
        if index > self._state.commit:
            state = self._state
            self.save(raftpb.HardState(term=state.term, vote=state.vote, commit=index))

    def install_snapshot(
        self,
        hard_state: raftpb.HardState | None,
        index: int,
        term: int,
        conf_state: raftpb.ConfState,
    ) -> None:
        """Record durably that the log continues after a snapshot received from another member.

        The snapshot replaces every earlier entry, including uncommitted entries after ``index``.
        The log therefore continues in a new segment, which starts with a hard state whose commit
        index covers the snapshot. If ``hard_state`` is None, the last saved state is used. After a
        crash, the log is either unchanged or starts here.

        The snapshot's data must be on disk, but not yet in its final place.

        Raises:
            WalFailed: The write failed.
        """
        segment = self._writable_segment()
        state = self._state if hard_state is None else hard_state
        commit = max(state.commit, index)
        self._state = raftpb.HardState(term=state.term, vote=state.vote, commit=commit)
        self._last_index = index
        snapshot = walpb.Snapshot(index=index, term=term, conf_state=conf_state)
        try:
            self._cut(segment, index, snapshot)
        except OSError as error:
            self._fail(segment, error)

    def release_to(self, index: int, keep: int = KEPT_SEGMENTS) -> list[Path]:
        """Delete the oldest segments that have no entry after ``index``, and return their paths.

        At least ``keep`` segments remain, as do segments with large entries that may still be read.

        Raises:
            OSError: A segment cannot be deleted. The log remains usable.
        """
        wanted = self.large.first_index
        index = index if wanted is None else min(index, wanted)
        files = segments_of(self.directory)
        deleted = []
        while len(files) > max(keep, 1) and files[1][0].first_index <= index:
            _, path = files.pop(0)
            path.unlink()
            deleted.append(path)
        return deleted

    def _append(self, data: bytes, *, sync: bool, good_end: int | None = None) -> None:
        """Write the last part of a save that started at the offset ``good_end``."""
        segment = self._writable_segment()
        self._write(segment, (data,), segment.end if good_end is None else good_end)
        try:
            if sync and self._fsync:
                began = time.perf_counter()
                segment.sync()
                self.on_sync(time.perf_counter() - began)
            if segment.end >= self._segment_bytes:
                self._cut(segment, self._last_index + 1)
        except OSError as error:
            self._fail(segment, error)

    def _write(self, segment: Segment, frames: Iterable[bytes], good_end: int) -> None:
        """Write frames. On failure, truncate the segment to ``good_end``."""
        data = b"".join(frames)
        try:
            if data:
                with self.write_durations.timed():
                    segment.append(data)
        except OSError as error:
            self._fail(segment, error, good_end)
        self.written_bytes += len(data)

    def _writable_segment(self) -> Segment:
        if self._failed is not None:
            raise WalFailed(self._failed.path, f"failed before: {self._failed.reason}")
        if self._segment is None:
            raise WalFailed(self.directory, "the log is closed")
        return self._segment

    def _fail(self, segment: Segment, error: OSError, good_end: int | None = None) -> None:
        """Fail permanently, and undo a partial write if the disk still allows it."""
        self._failed = WalFailed(segment.path, _reason(error))
        if good_end is not None:
            segment.end = good_end
            with suppress(OSError):  # otherwise the reader truncates it
                segment.truncate()
        raise self._failed from error

    # Segment rotation. A new segment is renamed into place once its opening records are durable.

    def _opening_records(self) -> bytes:
        """Return a segment's opening records: the running checksum, metadata and hard state."""
        opening = self._encoder.frame_crc()
        opening += self._encoder.frame(RecordType.METADATA, self.metadata)
        if self._state != raftpb.HardState():
            opening += self._encoder.frame(RecordType.STATE, self._state.SerializeToString())
        return opening

    def _cut(self, full: Segment, first_index: int, snapshot: walpb.Snapshot | None = None) -> None:
        """Start a new segment, optionally with a snapshot record."""
        full.finish()
        self._sequence += 1
        temporary = self.directory / f"{self._sequence % 2}.tmp"
        segment = self._segment_type.create(temporary, self._segment_bytes)
        self._segment = segment
        segment.append(self._opening_records())
        if snapshot is not None:
            record = self._encoder.frame(RecordType.SNAPSHOT, snapshot.SerializeToString())
            segment.append(record)
        segment.sync()
        segment.rename(self.directory / str(SegmentName(self._sequence, first_index)))


def _reason(error: OSError) -> str:
    return error.strerror or os.strerror(error.errno) if error.errno else str(error)
