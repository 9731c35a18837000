"""A sans-I/O replica of the cluster's state: a Raft node and the applier of its log.

A driver (:mod:`.consensus`) repeats these steps in order:

1. Send the messages from ``raft.messages``.
2. Persist what ``raft.ready`` returns, and call ``raft.saved``.
3. Call :meth:`Replica.apply`, or :meth:`Replica.apply_slice` to let other work run in between.

All decisions are made here or in Raft, so they can be tested without a disk, a network or a clock.
"""

from collections import deque
from collections.abc import Callable
from typing import Final, TypeAlias

from ...protos import raftpb
from ...protos.errors import Refused
from ...protos.etcdserverpb import InternalRaftRequest
from ..apply.applied_entry import AppliedEntry
from ..apply.applier import Applier
from ..apply.requests import parse_request
from ..mvcc.restoring import Restored
from ..mvcc.slices import Work
from ..raft.core import Raft

SNAPSHOT_BYTES: Final = 256 * 2**20
"""The log growth that triggers a snapshot regardless of the entry count. It bounds restart time."""
CATCH_UP_BYTES: Final = 256 * 2**20
"""The maximum size of the log kept before a snapshot. Members further behind get a snapshot."""

RequestOf: TypeAlias = Callable[[bytes], InternalRaftRequest | None]
"""Return the request in an entry's data, or None if no caller waits for its response."""


class Replica:
    """One member's Raft node, and the state that results from its log.

    Invariant: the applier's index is that of the last fully applied entry of ``raft.committed``.
    """

    def __init__(
        self, raft: Raft, applier: Applier, *, snapshot_every: int, catch_up_entries: int
    ) -> None:
        """Combine a Raft node with its applier.

        Args:
            raft: The Raft node.
            applier: The applier of the node's log.
            snapshot_every: The number of applied entries between snapshots (``--snapshot-count``).
            catch_up_entries: The number of entries that are kept before a snapshot, for slow
                followers (``--snapshot-catchup-entries``).
        """
        self.raft = raft
        self.applier = applier
        self._snapshot_every = snapshot_every
        self._catch_up_entries = catch_up_entries
        self._taken: deque[raftpb.Entry] = deque()
        """Committed entries that are not fully applied yet."""
        self._applying: Work[AppliedEntry] | None = None
        """The work in progress on the first of those entries, if any."""
        self._transfers = 0
        self._snapshot_index: int = raft.log.first_index - 1

    # Applying

    def apply(
        self, limit: int, now: float, request_of: RequestOf = parse_request
    ) -> list[AppliedEntry]:
        """Apply up to ``limit`` committed and persisted entries, and return their results.

        Raises the backend's errors and ``UnknownRequest``. The replica is unusable afterward,
        because its state is uncertain.
        """
        done = self.apply_slice(limit, now, request_of)
        while self.is_applying:
            done += self.apply_slice(limit, now, request_of)
        return done

    def apply_slice(
        self,
        limit: int,
        now: float,
        request_of: RequestOf = parse_request,
    ) -> list[AppliedEntry]:
        """Apply entries like :meth:`apply`, but return between the slices of a long entry.

        The next call resumes that entry. Readers see none of its changes until it is finished.
        By default, every entry gets a complete response.
        """
        if not self._taken:
            self._taken.extend(self.raft.committed(limit))
        done: list[AppliedEntry] = []
        while self._taken:
            if self._applying is None:
                applied = self._start(self._taken[0], now, request_of)
                if isinstance(applied, AppliedEntry):
                    done.append(applied)
                    self._taken.popleft()
                    continue
                self._applying = applied
            try:
                next(self._applying)
            except StopIteration as end:
                done.append(end.value)
                self._applying = None
                self._taken.popleft()
            else:
                break
        if done:
            self.raft.applied(self.applier.index)
        return done

    @property
    def is_applying(self) -> bool:
        """Whether any entry taken from Raft is not fully applied yet."""
        return bool(self._taken)

    def _start(
        self, entry: raftpb.Entry, now: float, request_of: RequestOf
    ) -> AppliedEntry | Work[AppliedEntry]:
        """Apply a put or a membership change at once. Return the work for any other entry."""
        if entry.Type != raftpb.EntryNormal:
            return self._apply_change(entry)
        data = entry.Data
        awaited = request_of(data) if data else None
        request = awaited or (parse_request(data) if data else None)
        applied, has_caller = AppliedEntry(entry, request), awaited is not None
        if request is None or not request.HasField("put"):
            return self._apply_in_slices(applied, now, has_caller)
        applied.kind = "put"
        try:
            applied.response = self.applier.apply_put(entry.Index, entry.Term, request, has_caller)
        except Refused as refused:
            applied.refused = refused
        return applied

    def _apply_in_slices(
        self, applied: AppliedEntry, now: float, has_caller: bool
    ) -> Work[AppliedEntry]:
        try:
            applied.response = yield from self.applier.apply_in_slices(
                applied.entry.Index, applied.entry.Term, applied.request, now, has_caller=has_caller
            )
        except Refused as refused:
            applied.refused = refused
        if applied.request is not None:
            applied.kind = self.applier.kind
        return applied

    def _apply_change(self, entry: raftpb.Entry) -> AppliedEntry:
        """Apply a membership change to both Raft and the state, or to neither.

        A change that was valid when it was proposed may be rejected here, because of earlier
        changes. Raft must be able to apply every change that passes validation. Otherwise, all
        members stop at that entry, and again at each restart.
        """
        if entry.Type == raftpb.EntryConfChangeV2:
            return self._apply_joint(entry)
        change = raftpb.ConfChange.FromString(entry.Data)
        applied = AppliedEntry(entry, change=change)
        try:
            self.applier.membership.validate(change)
        except Refused as refused:
            applied.refused = refused
            self.raft.apply_change(raftpb.ConfChange(type=change.type, id=change.id))
            self.applier.skip(entry.Index, entry.Term)
        else:
            conf_state = self.raft.apply_change(change)
            self.applier.apply_change(entry.Index, entry.Term, change, conf_state)
        return applied

    def _apply_joint(self, entry: raftpb.Entry) -> AppliedEntry:
        """Apply a step of a joint configuration change, which leaves the member list as it is."""
        conf_state = self.raft.apply_change(raftpb.ConfChangeV2.FromString(entry.Data))
        self.applier.skip(entry.Index, entry.Term, conf_state)
        return AppliedEntry(entry)

    # Snapshots

    def snapshot(self) -> raftpb.Snapshot:
        """Return a snapshot of the current index, term and configuration, without data."""
        applier = self.applier
        metadata = raftpb.SnapshotMetadata(
            conf_state=self.raft.config_state(), index=applier.index, term=applier.term
        )
        return raftpb.Snapshot(metadata=metadata)

    @property
    def is_snapshot_due(self) -> bool:
        """Whether enough entries or bytes were applied since the last snapshot."""
        index, before = self.applier.index, self._snapshot_index
        return (
            index - before > self._snapshot_every
            or self.raft.log.size(before + 1, index + 1) > SNAPSHOT_BYTES
        )

    def due_snapshot(self) -> raftpb.Snapshot | None:
        """Return the snapshot to save now, or None if none is due.

        The driver then makes the backend durable up to that index, records the snapshot, and calls
        :meth:`snapshot_saved`.
        """
        if not self.is_snapshot_due:
            return None
        self._snapshot_index = self.applier.index
        return self.snapshot()

    def snapshot_saved(self, snapshot: raftpb.Snapshot) -> None:
        """Compact the log up to a snapshot, keeping the catch-up entries.

        Nothing is compacted during a state transfer, because the receiver needs the later entries.
        """
        index, log = snapshot.metadata.index, self.raft.log
        compactable = max(index - self._catch_up_entries, log.start_within(index, CATCH_UP_BYTES))
        if not self._transfers and compactable >= log.first_index:
            log.compact(compactable)

    def drop_first_entry(self) -> None:
        """Drop the first entry, so that a member with an empty log gets a snapshot instead.

        This is for members that cannot replay the log. For example, an etcd may crash on a cluster
        version from before a downgrade, and it applies a demotion differently.
        """
        if self.raft.log.applied:
            self.raft.log.compact(1)

    def begin_transfer(self) -> None:
        """Suspend log compaction while a copy of the state is sent to another member."""
        self._transfers += 1

    def end_transfer(self) -> None:
        """Resume log compaction. Call this once for each :meth:`begin_transfer`."""
        self._transfers -= 1

    def installed(self, restored: Restored | None = None) -> None:
        """Continue from another member's snapshot, which is now in the backend.

        Call this after installing the snapshot that ``raft.ready`` returned, and before
        ``raft.saved``. The store, leases, alarms and membership are reloaded, and watchers are
        kept. ``restored`` is the result of reading the new backend, if the caller has done so.
        """
        self.applier.reload(restored)
        self._snapshot_index = self.applier.index
