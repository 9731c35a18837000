"""The write-ahead log. A member sends no promise to others before it is durable here.

Format, files and order of records are etcd's, so etcd's tools read this log and this reader reads
etcd's. See :mod:`.record` for the framing, :mod:`.segment` for the files and :mod:`.wal_reader` for
reading.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

from ...protos import raftpb, walpb
from ..latencies import DISK_BOUNDS_SECONDS, Latencies
from ..raft.large_data import LARGE_BYTES
from .data_dir import TEMPORARY_SEGMENTS
from .directories import DIRECTORY_MODE, sync_directory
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
    """The log could not be written. This process does not write to it again.

    After a failed write or fsync the contents of the disk are unknown: the kernel may have dropped
    the pages and report success on the next call. So the member stops. Everything that it has
    acknowledged is durable, and the next start reads what is really there. ``path`` and ``reason``
    say where and why.
    """

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(f"cannot write the write-ahead log {path}: {reason}")
        self.path = path
        self.reason = reason


class Wal:
    """The log, open for appending.

    It has one owner, which makes one call at a time, from any thread.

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
        """Bytes written since this object was created; for metrics."""
        self.on_sync: Callable[[float], None] = lambda _seconds: None
        """Called with the duration in seconds of each fsync of ``save``; for metrics."""
        self.write_durations = Latencies(DISK_BOUNDS_SECONDS)
        self._segment_bytes = segment_bytes
        self._segment_type = segment_type
        self._fsync = fsync
        self.large = LargeEntries()
        """Where the large entries are in the files."""
        self._encoder = RecordEncoder()
        self._state = raftpb.HardState()
        self._last_index = 0
        self._sequence = 0
        self._segment: Segment | None = None
        self._failed: WalFailed | None = None

    @property
    def hard_state(self) -> raftpb.HardState:
        """The hard state saved last, as a copy."""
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
        """Create a log in ``directory``, which must not exist or must hold no log.

        The first file gets its name when it is complete, so a crash leaves a whole log or none; and
        the directory stays the one that its owner has locked. ``metadata`` is a serialized
        ``etcdserverpb.Metadata``. ``entries`` are committed from the start, in the term of the last
        one. ``fsync=False`` can lose everything and is for ``--unsafe-no-fsync``. Raises
        ``FileExistsError``, or ``WalFailed`` if the log cannot be written.
        """
        if directory.exists() and segments_of(directory):
            raise FileExistsError(f"{directory} holds a log")
        wal = cls(
            directory,
            metadata,
            segment_bytes=segment_bytes,
            segment_type=segment_type,
            fsync=fsync,
        )
        is_new = not directory.exists()
        unnamed = directory / "0.tmp"
        try:
            if is_new:
                directory.mkdir(parents=True, mode=DIRECTORY_MODE, exist_ok=True)
                sync_directory(directory.parent)
            wal._segment = segment_type.create(unnamed, segment_bytes)
            wal._write_first_records(wal._segment, entries)
        except BaseException as error:
            if wal._segment is not None:
                wal._segment.close()
            with suppress(OSError):  # a leftover file is overwritten by the next attempt
                unnamed.unlink(missing_ok=True)
                if is_new:
                    directory.rmdir()
            if isinstance(error, OSError):
                raise WalFailed(directory, _reason(error)) from error
            raise
        return wal

    def _write_first_records(self, segment: Segment, entries: Sequence[raftpb.Entry]) -> None:
        """Write the first records of a new log, then give the file its name."""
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

        ``found`` is a fresh result of ``read_whole_wal``, which saves reading the log again. A torn
        tail is truncated on disk; ``WalContents.torn`` describes it, for the caller to log. Raises
        ``WalCorrupt`` (the log is left as it is), ``FileNotFoundError``, ``WalFailed``.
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
        """Sync and close the file. Closing again does nothing.

        Raises ``WalFailed`` if the sync fails; the file is closed anyway.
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

        Entries, a new term and a new vote are durable on return. A commit index alone is not
        fsynced: it is only a hint. Save a commit index after the entries that it covers, not with
        them: on reading, it proves that they were durable. Raises ``WalFailed``, after which
        nothing can be saved.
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
            must_sync |= hard_state.term != state.term or hard_state.vote != state.vote
            frames.append(self._encoder.frame(RecordType.STATE, hard_state.SerializeToString()))
            self._state = raftpb.HardState()
            self._state.CopyFrom(hard_state)
        if entries:
            self._last_index = entries[-1].Index
        self._append(b"".join(frames), sync=must_sync, good_end=good_end)

    def _append_entries(self, segment: Segment, entries: Sequence[raftpb.Entry]) -> list[bytes]:
        """Write `entries` up to the last large one, one large entry at a time; frame the rest.

        This avoids a second copy in memory of a whole batch of large entries.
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
        """Record, without fsync, that the entries up to `index`, saved before, are committed."""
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

        The snapshot replaces every earlier entry, including uncommitted ones after `index`. So the
        log continues in a new file, which begins with a hard state (None: the last one) whose
        commit index covers the snapshot. After a crash the log is either as before or begins here.
        The snapshot's data must be on disk, though not yet in its final place. Raises
        ``WalFailed``.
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
        """Delete the oldest files that have no entry after ``index``; leave at least ``keep``.

        Files with large entries that may still be read are kept too. Returns the deleted files.
        Raises ``OSError``; the log stays usable.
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
        """Write the last part of a save; `good_end` is where the save began."""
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
        """Write frames; on failure, undo everything after `good_end`."""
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
        """Fail permanently; undo a partial write if the disk still allows it."""
        self._failed = WalFailed(segment.path, _reason(error))
        if good_end is not None:
            segment.end = good_end
            with suppress(OSError):  # otherwise the reader truncates it
                segment.truncate()
        raise self._failed from error

    # Cutting: the next file gets its name once its opening records are durable.

    def _opening_records(self) -> bytes:
        """Return the records that open a file: checksum so far, metadata, hard state."""
        opening = self._encoder.frame_crc()
        opening += self._encoder.frame(RecordType.METADATA, self.metadata)
        if self._state != raftpb.HardState():
            opening += self._encoder.frame(RecordType.STATE, self._state.SerializeToString())
        return opening

    def _cut(self, full: Segment, first_index: int, snapshot: walpb.Snapshot | None = None) -> None:
        """Continue in a new file, which may begin with a snapshot."""
        full.finish()
        self._sequence += 1
        unnamed = self.directory / f"{self._sequence % 2}.tmp"
        segment = self._segment_type.create(unnamed, self._segment_bytes)
        self._segment = segment
        segment.append(self._opening_records())
        if snapshot is not None:
            record = self._encoder.frame(RecordType.SNAPSHOT, snapshot.SerializeToString())
            segment.append(record)
        segment.sync()
        segment.rename(self.directory / str(SegmentName(self._sequence, first_index)))


def _reason(error: OSError) -> str:
    return error.strerror or os.strerror(error.errno) if error.errno else str(error)
