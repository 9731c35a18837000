"""The in-memory Raft log, with its saved, committed and applied indexes."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Final

from ...protos import raftpb
from .large_data import LARGE_BYTES, LargeData, StoredEntries

MAX_TAKEN_BYTES: Final = 16 * 2**20
"""Maximum payload of one batch of entries to apply. A larger entry forms its own batch."""


class LogLost(Exception):
    """The log is missing, or conflicts with, entries that this member is known to have stored.

    The data directory was lost or damaged. The member must stop, because it has also lost its votes
    and acknowledgments.
    """


class Log:
    """The entries after the compaction point. The driver maintains the copy on disk.

    The payloads of old, large entries are evicted once they are saved (see :mod:`.large_data`).
    :meth:`slice` and :meth:`take` read them back.

    Invariants:

    - compacted <= applied <= applying <= committed <= last_index.
    - applying <= saved <= last_index.
    - A pending snapshot may be ahead of applied, applying and saved.
    - Indexes are contiguous, and terms never decrease.
    - ``committed`` never decreases, and a committed entry is never replaced.
    """

    __slots__ = (
        "_ends",
        "_entries",
        "_large",
        "_offset",
        "_term_before",
        "applied",
        "applying",
        "committed",
        "saved",
        "snapshot",
    )

    def __init__(
        self,
        entries: Iterable[raftpb.Entry] = (),
        *,
        compacted: tuple[int, int] = (0, 0),
        stored: StoredEntries | None = None,
    ) -> None:
        """Start with the saved `entries`, which immediately follow ``compacted`` (index, term).

        Entries that are in `stored` may be passed without their payloads. If `stored` is None, no
        payload is ever evicted.
        """
        self._offset, self._term_before = compacted
        self._entries: list[raftpb.Entry] = []
        self._ends: list[int] = [0]
        """Cumulative payload sizes at each entry boundary, from an arbitrary base."""
        self.snapshot: raftpb.Snapshot | None = None
        """The pending snapshot, which has replaced the log but is not installed yet."""
        self._large = None if stored is None else LargeData(stored)
        self._load(list(entries))
        self.saved = self.last_index
        """Entries up to this index are durable."""
        self.committed = self._offset
        self.applying = self._offset
        """Entries up to this index were handed to the applier."""
        self.applied = self._offset

    def _load(self, entries: list[raftpb.Entry]) -> None:
        """Load `entries`, taking the sizes of evicted payloads from `stored`."""
        for entry in entries:
            size = len(entry.Data)
            if self._large is not None and not size:
                size = self._large.stored.size(entry.Index)
                if size:
                    self._large.added(entry.Index, size, has_data=False)
            self._ends.append(self._ends[-1] + size)
        self._entries = entries

    def resume(self, committed: int) -> None:
        """Restore the commit index after a restart. Applied entries count as committed.

        Raises:
            LogLost: The log is missing an entry that is `committed` or applied.
        """
        known = max(self.applied, self.committed, committed)
        if known > self.last_index:
            raise LogLost(
                f"entries up to {known} were committed, but the log ends at {self.last_index}"
            )
        if self.applied < self._offset:
            raise LogLost(
                f"the log begins after entry {self._offset}, but the applied index is "
                f"{self.applied}"
            )
        self.committed = known
        self.applying = self.applied

    @property
    def compacted(self) -> tuple[int, int]:
        """Index and term of the last compacted entry."""
        return self._offset, self._term_before

    @property
    def first_index(self) -> int:
        """Index of the first entry after the compaction point, even if the log is empty."""
        return self._offset + 1

    @property
    def last_index(self) -> int:
        """Index of the last entry."""
        return self._offset + len(self._entries)

    @property
    def last_term(self) -> int:
        """Term of the last entry."""
        return self._entries[-1].Term if self._entries else self._term_before

    def term(self, index: int) -> int | None:
        """Return the term of the entry at `index`, or None if it is compacted or does not exist.

        The term of the last compacted entry remains available.
        """
        position = index - self._offset - 1
        if 0 <= position < len(self._entries):
            return self._entries[position].Term
        return self._term_before if position == -1 else None

    def matches(self, index: int, term: int) -> bool:
        """Return whether the entry at `index` has this `term`.

        If so, all earlier entries match too, by the Log Matching Property (paper 5.3).
        """
        return self.term(index) == term

    def is_up_to_date(self, index: int, term: int) -> bool:
        """Return whether a log ending in this entry is at least as up to date (paper 5.4.1)."""
        mine = self.last_term
        return term > mine or (term == mine and index >= self.last_index)

    def slice(self, low: int, high: int, max_bytes: int | None = None) -> list[raftpb.Entry]:
        """Return the entries in ``low <= index < high``, limited to `max_bytes` of payload.

        The first entry is returned even if it exceeds the limit.

        Raises:
            IndexError: `low` is compacted.
        """
        first, last = low - self.first_index, min(high, self.last_index + 1) - self.first_index
        if first < 0:
            raise IndexError(f"entry {low} is compacted; the first index is {self.first_index}")
        if max_bytes is not None and first < last:
            limit = self._ends[first] + max_bytes
            last = max(first + 1, bisect_right(self._ends, limit, first, last + 1) - 1)
        return self._with_payloads(first, last)

    def _with_payloads(self, first: int, last: int) -> list[raftpb.Entry]:
        """Return the entries at these list positions, reading evicted payloads from disk."""
        entries = self._entries[first:last]
        if self._large is not None:
            for index in self._large.on_disk(self.first_index + first, self.first_index + last):
                entries[index - self.first_index - first] = self._large.stored.read(index)
        return entries

    def headers(self, low: int, high: int) -> Sequence[raftpb.Entry]:
        """Return the entries in ``low <= index < high`` without reading evicted payloads."""
        return self._entries[low - self.first_index : high - self.first_index]

    def size(self, low: int, high: int) -> int:
        """Return the payload bytes in ``low <= index < high``, counting missing entries as 0."""
        first = max(low - self.first_index, 0)
        last = min(high - self.first_index, len(self._entries))
        return self._ends[last] - self._ends[first] if first < last else 0

    def start_within(self, index: int, max_bytes: int) -> int:
        """Return the lowest index after which the entries up to `index` fit in `max_bytes`."""
        here = min(max(index - self._offset, 0), len(self._entries))
        return self._offset + bisect_left(self._ends, self._ends[here] - max_bytes, 0, here)

    def extend(self, entries: Sequence[raftpb.Entry]) -> None:
        """Append entries that follow the last one."""
        ends = self._ends
        end = ends[-1]
        for entry in entries:
            size = len(entry.Data)
            if size >= LARGE_BYTES and self._large is not None:
                self._large.added(entry.Index, size, has_data=True)
            end += size
            ends.append(end)
        self._entries.extend(entries)

    def append(self, previous: tuple[int, int], entries: Sequence[raftpb.Entry]) -> bool:
        """Append the leader's entries, which follow its entry ``previous`` (index, term).

        Return False if this log does not contain that entry. A conflict truncates the log at the
        conflicting entry. Without a conflict nothing is removed, because the append may be stale
        (paper 5.3).

        Raises:
            LogLost: A conflicting entry is committed.
        """
        index, term = previous
        if index == self.last_index and term == self.last_term:
            self.extend(entries)
            return True
        if not self.matches(index, term):
            return False
        for position, entry in enumerate(entries):
            at = index + 1 + position
            if self.term(at) != entry.Term:
                self._truncate(at)
                self.extend(entries[position:])
                break
        return True

    def _truncate(self, index: int) -> None:
        """Drop the entry at `index` and all later ones."""
        if index <= self.committed:
            raise LogLost(f"entry {index} conflicts, but the commit index is {self.committed}")
        del self._entries[index - self.first_index :]
        del self._ends[index - self._offset :]
        if self._large is not None:
            self._large.truncate(index)
        self.saved = min(self.saved, index - 1)

    def commit_to(self, index: int) -> bool:
        """Advance the commit index to `index`, and return whether it changed.

        Raises:
            LogLost: The log ends before `index`.
        """
        if index <= self.committed:
            return False
        if index > self.last_index:
            raise LogLost(
                f"this member acknowledged entries up to {index}, but its log ends at "
                f"{self.last_index}: its data was lost or damaged"
            )
        self.committed = index
        return True

    def find_conflict_by_term(self, index: int, term: int) -> tuple[int, int]:
        """Return the last (index, term) at or before `index` whose term is at most `term`.

        A log that has `term` at `index` cannot match this log beyond that entry. The returned term
        is 0 if it is no longer known.
        """
        index = min(index, self.last_index)
        if index < self._offset:
            return index, 0
        position = bisect_right(self._entries, term, 0, index - self._offset, key=_term_of)
        if position:
            return self._offset + position, self._entries[position - 1].Term
        if self._term_before <= term:
            return self._offset, self._term_before
        return max(self._offset - 1, 0), 0

    def unsaved(self) -> list[raftpb.Entry]:
        """Return the entries that are not durable yet."""
        return self._entries[max(self.saved - self._offset, 0) :]

    def saved_entries(self, entries: Sequence[raftpb.Entry]) -> None:
        """Record that `entries`, which :meth:`unsaved` returned, are durable.

        Entries that were overwritten during the save are ignored.
        """
        if self.snapshot is not None or not entries:
            return
        last = entries[-1].Index
        if not self.matches(last, entries[-1].Term):
            last = self._last_common(entries)
        self.saved = max(self.saved, last)
        if self._large is not None:
            for index in self._large.evict(self.saved):
                entry = self._entries[index - self.first_index]
                bare = raftpb.Entry(Term=entry.Term, Index=index, Type=entry.Type)
                self._entries[index - self.first_index] = bare

    def _last_common(self, entries: Sequence[raftpb.Entry]) -> int:
        """Return the index of the last of `entries` that is still in the log, or 0 if none is."""
        kept = bisect_left(entries, True, key=lambda e: not self.matches(e.Index, e.Term))
        return entries[kept - 1].Index if kept else 0

    def take(self, limit: int) -> list[raftpb.Entry]:
        """Return the next entries to apply: up to `limit` that are committed and saved.

        A batch is also limited to `MAX_TAKEN_BYTES`, because it stays in memory until it is
        applied.
        """
        end = min(self.committed, self.saved, self.applying + limit)
        if end <= self.applying or self.snapshot is not None:
            return []
        taken = self.slice(self.applying + 1, end + 1, MAX_TAKEN_BYTES)
        self.applying += len(taken)
        return taken

    def restore(self, snapshot: raftpb.Snapshot) -> None:
        """Replace the whole log with a pending snapshot.

        Only the committed prefix of the saved entries is known to be correct, so `saved` stays
        within that prefix until the snapshot is installed.
        """
        self.saved = min(self.saved, self.committed)
        self._offset, self._term_before = snapshot.metadata.index, snapshot.metadata.term
        self._entries.clear()
        self._ends = [0]
        if self._large is not None:
            self._large.truncate(0)
            self._large.compact(self._offset)
        self.committed = self._offset
        self.snapshot = snapshot

    def installed(self, snapshot: raftpb.Snapshot) -> None:
        """Record that `snapshot` is durable, so every entry that it covers counts as applied."""
        index = snapshot.metadata.index
        self.applied = max(self.applied, index)
        self.applying = max(self.applying, index)
        self.saved = max(self.saved, index)
        if self.snapshot is snapshot:
            self.snapshot = None

    def compact(self, index: int) -> None:
        """Drop the entries up to `index`, unless they are already compacted.

        Raises:
            ValueError: `index` is beyond the applied index.
        """
        if index > self.applied:
            raise ValueError(f"cannot compact up to {index}; the applied index is {self.applied}")
        term = self.term(index)
        if index <= self._offset or term is None:
            return
        count = index - self._offset
        del self._entries[:count]
        del self._ends[:count]
        if self._large is not None:
            self._large.compact(index)
        self._offset, self._term_before = index, term

    def check(self) -> None:
        """Check the invariants, looking only at the tail of the entries."""
        marks = (
            f"{self.applied=} {self.applying=} {self.committed=} {self.saved=} {self.last_index=}"
        )
        assert self.applied <= self.applying <= self.committed <= self.last_index, marks
        assert self.applying <= self.saved, marks
        assert self.saved <= self.last_index, marks
        if self.snapshot is None:
            assert self._offset <= self.applied, f"{self._offset=} {marks}"
        else:
            assert self.saved < self._offset, f"{self._offset=} not installed, but {marks}"
        assert len(self._ends) == len(self._entries) + 1, "sizes and entries differ"
        tail = self._entries[-8:]
        assert not tail or tail[-1].Index == self.last_index, f"{tail[-1].Index} {marks}"
        for before, after in pairwise(tail):
            assert before.Index + 1 == after.Index, f"a gap after entry {before.Index}"
            assert before.Term <= after.Term, f"the term decreases after entry {before.Index}"


def _term_of(entry: raftpb.Entry) -> int:
    return entry.Term
