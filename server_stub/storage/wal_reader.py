"""The WAL reader, which returns a log's contents and end position and checks its integrity.

A log that ends in the middle of a write is normal after a kill or a power loss. That torn write was
never acknowledged, so it is dropped. Any other damage may have lost acknowledged data, so the
reader raises ``WalCorrupt`` and the member does not start.

In etcd's format, a record's checksum does not cover its type. The reader therefore also checks
Raft's invariants: terms and commit indexes never decrease, indexes have no gaps, and no committed
entry is overwritten.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import BinaryIO, Final

from google.protobuf.message import DecodeError
from google.protobuf.unknown_fields import UnknownFieldSet

from ...protos import raftpb, walpb
from ..raft.large_data import LARGE_BYTES
from ..system import pread, skip_hole
from .large_entries import LargeEntries
from .record import BadRecord, RecordDecoder, RecordType
from .segment import SegmentName, segments_of

WAL_RECOVERY: Final = (
    "Do not truncate or delete the log: a voter that forgets entries or votes can make the cluster"
    " lose acknowledged writes. If the other members have a quorum, replace this member: run"
    " `pinwheel member remove` and `pinwheel member add`, then start it with a new data directory."
    " Otherwise, restore a snapshot into a new data directory with `etcd-pinwheel-server restore`."
    " Keep this directory until the cluster is healthy"
)
"""The safe ways to recover from a damaged or incomplete WAL."""

_IMPLAUSIBLE_TERMS: Final = 1 << 32
"""A larger jump between consecutive terms indicates a member ID that was misread as a term."""
_ANY_TERM: Final = -1
"""The term for a start position that does not have to be a snapshot."""
_RECORD_START: Final = re.compile(rb"\x08[\x01-\x05]\x10")
_READ_BUFFER_BYTES: Final = 1 << 20
_ZEROS: Final = bytes(_READ_BUFFER_BYTES)


class WalCorrupt(Exception):
    """A damaged WAL, with the file's ``path``, the ``offset`` in bytes and the ``reason``.

    Nothing on disk has been changed.
    """

    def __init__(self, path: Path, offset: int, reason: str) -> None:
        super().__init__(
            f"corrupt write-ahead log: {path} at offset {offset}: {reason}. {WAL_RECOVERY}"
        )
        self.path = path
        self.offset = offset
        self.reason = reason


@dataclass(frozen=True, slots=True)
class TornTail:
    """An unfinished write that was dropped from the end of the log."""

    path: Path
    offset: int
    reason: str


@dataclass(slots=True)
class WalContents:
    """The contents of a log after a snapshot."""

    metadata: bytes = b""
    hard_state: raftpb.HardState = field(default_factory=raftpb.HardState)
    """All zeros if none was saved."""
    entries: list[raftpb.Entry] = field(default_factory=list)
    """The entries after the snapshot, without gaps. Entries in ``large`` have no data here."""
    large: LargeEntries = field(default_factory=LargeEntries)
    snapshots: list[walpb.Snapshot] = field(default_factory=list)
    """Every snapshot record in the segments that were read, oldest first."""
    torn: TornTail | None = None

    def committed_snapshots(self) -> list[tuple[int, int]]:
        """Return the recorded snapshots that are committed, as (index, term), oldest first."""
        committed = self.hard_state.commit
        return [(each.index, each.term) for each in self.snapshots if each.index <= committed]

    @property
    def has_all_entries(self) -> bool:
        """Whether the log contains every entry, so that a store can be rebuilt from it alone."""
        return bool(self.entries) and self.entries[0].Index == 1

    def start_after(self, index: int) -> None:
        """Drop the entries up to ``index``, which a snapshot covers."""
        self.entries = [entry for entry in self.entries if entry.Index > index]
        self.large.forget_to(index)


@dataclass(frozen=True, slots=True)
class WalEnd:
    """The position of the next record."""

    path: Path
    name: SegmentName
    offset: int
    crc: int


def read_wal(directory: Path, snapshot: tuple[int, int] = (0, 0)) -> tuple[WalContents, WalEnd]:
    """Read the log after ``snapshot`` (index, term) without changing the disk.

    Raises:
        WalCorrupt: The log is damaged.
        FileNotFoundError: The directory holds no WAL.
        OSError: A segment cannot be read.
    """
    files = _files_from(directory, snapshot[0])
    replay = _Replay(snapshot)
    offset = crc = 0
    for position, (name, path) in enumerate(files):
        last = position == len(files) - 1
        replay.begin_file(name.first_index)
        with path.open("rb", buffering=_READ_BUFFER_BYTES) as file:
            offset, crc = _read_segment(path, file, crc, replay, last=last)
    name, path = files[-1]
    replay.finish(path, offset)
    return replay.contents, WalEnd(path, name, offset, crc)


def read_whole_wal(directory: Path) -> tuple[WalContents, WalEnd]:
    """Read all remaining segments, with the same errors as :func:`read_wal`.

    A starting member uses this because it does not know yet which snapshots exist.
    """
    files = segments_of(directory)
    return read_wal(directory, (files[0][0].first_index if files else 0, _ANY_TERM))


def _files_from(directory: Path, index: int) -> list[tuple[SegmentName, Path]]:
    """Return the files with the entries after ``index``."""
    files = segments_of(directory)
    if not files:
        raise FileNotFoundError(f"no write-ahead log in {directory}")
    before = [position for position, (name, _) in enumerate(files) if name.first_index <= index]
    if not before:
        raise WalCorrupt(files[0][1], 0, f"the log begins after entry {index}")
    files = files[before[-1] :]
    for (earlier, _), (later, path) in pairwise(files):
        if later.sequence != earlier.sequence + 1:
            raise WalCorrupt(path, 0, f"file {earlier.sequence + 1:016x} of the log is missing")
    return files


def _read_segment(
    path: Path, file: BinaryIO, crc: int, replay: _Replay, *, last: bool
) -> tuple[int, int]:
    """Read a segment, and return the offset and running checksum after its last valid record."""
    size = path.stat().st_size
    decoder = RecordDecoder(file, size, crc)
    bad = None
    while True:
        start, crc = decoder.offset, decoder.crc
        try:
            record = decoder.next()
        except BadRecord as error:
            bad = error
            break
        if record is None:
            bad = _data_after(file, start)
            break
        try:
            replay.take(record, path, start, crc)
        except (ValueError, DecodeError) as error:
            raise WalCorrupt(path, start, str(error)) from None
    if bad is not None:
        _check_tail(path, file, size, bad, replay, last=last)
    if not replay.has_opening_records:
        raise WalCorrupt(path, decoder.offset, "the opening records are missing")
    return decoder.offset, decoder.crc


def _data_after(file: BinaryIO, offset: int) -> BadRecord | None:
    """Return an error if data other than zeros follows the last record, at ``offset``."""
    descriptor = file.fileno()
    # Most of the last segment is preallocated and unwritten. Reading it would dominate startup.
    at = skip_hole(descriptor, offset)
    while block := pread(descriptor, _READ_BUFFER_BYTES, at):
        if block != _ZEROS[: len(block)]:
            return BadRecord(offset, "zeros in place of a record", torn=True)
        at = skip_hole(descriptor, at + len(block))
    return None


def _check_tail(
    path: Path, file: BinaryIO, size: int, bad: BadRecord, replay: _Replay, *, last: bool
) -> None:
    """Record a torn tail, or raise ``WalCorrupt`` for other damage.

    A tail is torn if it is in the last segment, looks like an unfinished write, and no later data
    proves that the write finished. A later intact record that marks the entry as committed is such
    proof. If the bad record claims to extend to the end of the file, any later intact record is.
    """
    if not last or not bad.torn:
        raise WalCorrupt(path, bad.offset, bad.reason)
    for record in _records_after(file, size, bad.offset + 8):
        if bad.past_end or replay.is_proven_committed(record):
            raise WalCorrupt(path, bad.offset, f"{bad.reason}, and valid records follow")
    replay.contents.torn = TornTail(path, bad.offset, bad.reason)


def _records_after(file: BinaryIO, size: int, start: int) -> Iterator[walpb.Record]:
    """Yield the intact records after a bad one.

    Each record holds the running checksum, so verifying it needs only the preceding record.
    """
    file.seek(start)
    rest = file.read()
    checked_to = 0
    for match in _RECORD_START.finditer(rest):
        at = start + match.start() - 8
        if at % 8 or at < max(start, checked_to):
            continue
        body_size = int.from_bytes(rest[at - start : at - start + 7], "little")
        try:
            first = walpb.Record.FromString(rest[match.start() : match.start() + body_size])
        except DecodeError:
            continue
        decoder = RecordDecoder(file, size, first.crc, at + 8 + body_size + -body_size % 8)
        try:
            while record := decoder.next():
                yield record
        except BadRecord:
            pass
        checked_to = decoder.offset


class _Replay:
    """The log read so far. A record that violates an invariant raises ``ValueError``."""

    def __init__(self, snapshot: tuple[int, int]) -> None:
        self.contents = WalContents()
        self._index, self._term = snapshot
        self._records_in_file = 0
        self._has_metadata = False
        self._take: dict[int, Callable[[bytes], None]] = {
            RecordType.STATE: self._take_state,
            RecordType.SNAPSHOT: self._take_snapshot,
        }

    @property
    def has_opening_records(self) -> bool:
        """Whether the two opening records of this file were read."""
        return self._records_in_file >= 2

    def begin_file(self, first_index: int) -> None:
        """Start a segment whose entries begin at ``first_index``.

        If such entries were read already, a snapshot received from another member has replaced
        them.
        """
        self._records_in_file = 0
        del self.contents.entries[max(first_index - self._index - 1, 0) :]
        self.contents.large.cut(first_index)

    @property
    def _last(self) -> int:
        """Index of the last entry that was read or that a snapshot covers."""
        snapshots = (snapshot.index for snapshot in self.contents.snapshots)
        return max(self._index + len(self.contents.entries), *snapshots, 0)

    def take(self, record: walpb.Record, path: Path, offset: int, crc: int) -> None:
        """Process the record at ``offset`` in ``path``. ``crc`` is the checksum before it."""
        self._records_in_file += 1
        ordinal = self._records_in_file
        if (ordinal == 1) != (record.type == RecordType.CRC):
            raise ValueError("a checksum record must come first in a file, and only there")
        if (ordinal == 2) != (record.type == RecordType.METADATA):
            raise ValueError("the metadata must come second in a file, and only there")
        if ordinal > 2 and record.type == RecordType.ENTRY:
            entry = self._take_entry(record.data)
            if entry is not None and len(record.data) >= LARGE_BYTES:
                self._leave_on_disk(entry, path, offset, crc)
        elif ordinal > 2:
            self._take[record.type](record.data)
        elif ordinal == 2:
            self._take_metadata(record.data)

    def _take_metadata(self, data: bytes) -> None:
        if self._has_metadata and data != self.contents.metadata:
            raise ValueError("the metadata differs from that of the previous file")
        self.contents.metadata = data
        self._has_metadata = True

    def _leave_on_disk(self, entry: raftpb.Entry, path: Path, offset: int, crc: int) -> None:
        """Keep the position of the last entry instead of its data."""
        if entry.Type == raftpb.EntryNormal:
            self.contents.large.add(entry, path, offset, crc)
            self.contents.entries[-1] = raftpb.Entry(Term=entry.Term, Index=entry.Index)

    def _take_entry(self, data: bytes) -> raftpb.Entry | None:
        """Append an entry and return it, or return None if the snapshot covers it."""
        entry = raftpb.Entry.FromString(data)
        index, term = entry.Index, entry.Term
        if not index or not term or entry.Type not in (0, 1, 2):
            raise ValueError(f"not an entry: index {index}, term {term}, type {entry.Type}")
        position = index - self._index - 1
        entries, large = self.contents.entries, self.contents.large
        large.cut(index)
        if position < 0:  # it replaced all later entries written before it
            entries.clear()
            return None
        if position > len(entries) and self._follows_snapshot(index):
            entries.clear()
            large.forget_to(index)
            self._index, position = index - 1, 0
        if position > len(entries):
            raise ValueError(f"entry {self._index + len(entries) + 1} is missing before {index}")
        if position < len(entries):
            if index <= self.contents.hard_state.commit:
                raise ValueError(f"entry {index} is committed but written again")
            del entries[position:]
        # Entries written before the snapshot's own entry may be older; they are gone by the end.
        previous = entries[-1].Term if entries else 0
        if not previous <= term < previous + _IMPLAUSIBLE_TERMS:
            raise ValueError(f"entry {index} has term {term} after term {previous}")
        entries.append(entry)
        return entry

    def _follows_snapshot(self, index: int) -> bool:
        """Return whether ``index`` directly follows a snapshot that replaced missing entries."""
        return any(snapshot.index == index - 1 for snapshot in self.contents.snapshots)

    def _take_state(self, data: bytes) -> None:
        state = raftpb.HardState.FromString(data)
        known = self.contents.hard_state
        if state.term < known.term or state.commit < known.commit or _has_unknown(state):
            raise ValueError(
                f"the state goes back: term {state.term} commit {state.commit}"
                f" after term {known.term} commit {known.commit}"
            )
        self.contents.hard_state = state

    def _take_snapshot(self, data: bytes) -> None:
        snapshot = walpb.Snapshot.FromString(data)
        if _has_unknown(snapshot):
            raise ValueError("not a snapshot record")
        if snapshot.index == self._index and self._term >= 0 and snapshot.term != self._term:
            raise ValueError(
                f"snapshot {snapshot.index} has term {snapshot.term}, not {self._term}"
            )
        self.contents.snapshots.append(snapshot)

    def is_proven_committed(self, record: walpb.Record) -> bool:
        """Return whether a record proves that the next entry was committed."""
        last = self._last
        try:
            if record.type == RecordType.STATE:
                return bool(raftpb.HardState.FromString(record.data).commit > last)
            if record.type == RecordType.SNAPSHOT:
                return bool(walpb.Snapshot.FromString(record.data).index > last)
        except DecodeError:
            return False
        return False

    def finish(self, path: Path, offset: int) -> None:
        """Check the invariants of the whole log, or raise ``WalCorrupt``."""
        contents = self.contents
        last = self._last
        if contents.hard_state.commit > last:
            committed = contents.hard_state.commit
            raise WalCorrupt(
                path, offset, f"entry {committed} is committed, the log ends at {last}"
            )
        first = contents.entries[0] if contents.entries else None
        if first is not None and first.Term < self._term:
            raise WalCorrupt(
                path, offset, f"entry {first.Index} has term {first.Term} after term {self._term}"
            )
        wanted = (self._index, self._term)
        if self._term > 0 and wanted not in {(s.index, s.term) for s in contents.snapshots}:
            raise WalCorrupt(path, offset, f"no record of the snapshot at entry {self._index}")


def _has_unknown(message: raftpb.HardState | walpb.Snapshot) -> bool:
    return len(UnknownFieldSet(message)) > 0
