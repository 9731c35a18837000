"""One replica of the cluster's state: Raft, and the applier of its log; no disk, no network.

A driver (:mod:`.consensus`) does the following, in this order: it sends the messages of
``raft.messages``; it saves what ``raft.ready`` returns and calls ``raft.saved``; then it calls
:meth:`Replica.apply`, or :meth:`Replica.apply_slice` if other work must have its turn in between.

All decisions about a replica are made here or in Raft. So the simulator, which has its own disks,
network and clock, runs the same decisions.
"""

from __future__ import annotations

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
"""How much a log may grow between two snapshots, even by few entries: a start has to read it."""
CATCH_UP_BYTES: Final = 256 * 2**20
"""How much of the log stays behind a snapshot at most; members that lack more get the state."""

RequestOf: TypeAlias = Callable[[bytes], InternalRaftRequest | None]
"""Return the request in an entry's data, or None if no caller waits for its response."""


class Replica:
    """Raft of one member, and the state that its log makes.

    Invariant: the applier's index is that of the last wholly applied entry of ``raft.committed``.
    """

    def __init__(
        self, raft: Raft, applier: Applier, *, snapshot_every: int, catch_up_entries: int
    ) -> None:
        """``snapshot_every``: applied entries between snapshots (``--snapshot-count``).

        ``catch_up_entries``: entries behind a snapshot that the log keeps for slow followers
        (``--snapshot-catchup-entries``).
        """
        self.raft = raft
        self.applier = applier
        self._snapshot_every = snapshot_every
        self._catch_up_entries = catch_up_entries
        self._taken: deque[raftpb.Entry] = deque()
        """Committed entries that are not applied yet, or not wholly."""
        self._applying: Work[AppliedEntry] | None = None
        """The work on the first of them, if it was begun."""
        self._transfers = 0
        self._snapshot_index: int = raft.log.first_index - 1

    # Applying

    def apply(
        self, limit: int, now: float, request_of: RequestOf = parse_request
    ) -> list[AppliedEntry]:
        """Apply up to `limit` entries that are committed and saved; return their results.

        Raises what the backend raises, and ``UnknownRequest``.
        That leaves the state in doubt: the replica cannot go on.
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
        """Apply as :meth:`apply` does, but pause within an entry that takes long.

        The next call goes on from there. Until then no reader sees any change by that entry.
        By default, every entry gets a complete response.
        """
        if not self._taken:
            self._taken.extend(self.raft.committed(limit))
        done: list[AppliedEntry] = []
        while self._taken:
            work = self._applying or self._begin(self._taken[0], now, request_of)
            try:
                next(work)
            except StopIteration as end:
                done.append(end.value)
                self._applying = None
                self._taken.popleft()
            else:
                self._applying = work
                break
        if done:
            self.raft.applied(self.applier.index)
        return done

    @property
    def is_applying(self) -> bool:
        """Whether some entries were taken and not wholly applied."""
        return bool(self._taken)

    def _begin(self, entry: raftpb.Entry, now: float, request_of: RequestOf) -> Work[AppliedEntry]:
        if entry.Type != raftpb.EntryNormal:
            return self._apply_change(entry)
        data = entry.Data
        awaited = request_of(data) if data else None
        applied = AppliedEntry(entry, awaited or (parse_request(data) if data else None))
        try:
            applied.response = yield from self.applier.apply_in_slices(
                entry.Index, entry.Term, applied.request, now, has_caller=awaited is not None
            )
        except Refused as refused:
            applied.refused = refused
        if data:
            applied.kind = self.applier.kind
        return applied

    def _apply_change(self, entry: raftpb.Entry) -> AppliedEntry:
        """Change the membership in Raft and in the state, or in neither.

        A change that was valid when it was proposed may be refused here, after the changes before
        it. Raft must be able to apply every other change: if it cannot, every member stops at that
        entry, now and at every start.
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
        """Apply a step of a joint change; it does not concern the membership in the state."""
        conf_state = self.raft.apply_change(raftpb.ConfChangeV2.FromString(entry.Data))
        self.applier.skip(entry.Index, entry.Term, conf_state)
        return AppliedEntry(entry)

    # Snapshots

    def snapshot(self) -> raftpb.Snapshot:
        """Return the index, term and configuration of the state as it is now, without data."""
        applier = self.applier
        metadata = raftpb.SnapshotMetadata(
            conf_state=self.raft.config_state(), index=applier.index, term=applier.term
        )
        return raftpb.Snapshot(metadata=metadata)

    @property
    def is_snapshot_due(self) -> bool:
        """Whether enough was applied since the last snapshot for another one."""
        index, before = self.applier.index, self._snapshot_index
        return (
            index - before > self._snapshot_every
            or self.raft.log.size(before + 1, index + 1) > SNAPSHOT_BYTES
        )

    def due_snapshot(self) -> raftpb.Snapshot | None:
        """Return the snapshot to save now, if enough was applied since the last one.

        The driver makes the backend durable up to there, records the snapshot, and calls
        :meth:`snapshot_saved`.
        """
        if not self.is_snapshot_due:
            return None
        self._snapshot_index = self.applier.index
        return self.snapshot()

    def snapshot_saved(self, snapshot: raftpb.Snapshot) -> None:
        """Drop the entries that a snapshot covers from the log, except for the newest.

        Not while the state is being sent to another member: it will need the entries that follow.
        """
        index, log = snapshot.metadata.index, self.raft.log
        compactable = max(index - self._catch_up_entries, log.start_within(index, CATCH_UP_BYTES))
        if not self._transfers and compactable >= log.first_index:
            log.compact(compactable)

    def forget_beginning(self) -> None:
        """Drop the first entry, so that a member with an empty log gets the state, not the log.

        For an etcd: the log may have entries that it would die of, or apply in another way, such as
        a version from before a downgrade, or a demotion.
        """
        if self.raft.log.applied:
            self.raft.log.compact(1)

    def begin_transfer(self) -> None:
        """Keep the log from now on: a copy of the state is being sent to another member."""
        self._transfers += 1

    def end_transfer(self) -> None:
        """Let the log be compacted again; one call for each :meth:`begin_transfer`."""
        self._transfers -= 1

    def installed(self, restored: Restored | None = None) -> None:
        """Go on from the state of another member, which is now in the backend.

        Call it once the backend has the state of the snapshot that ``raft.ready`` returned, and
        before ``raft.saved``. Store, leases, alarms and membership are read again; watchers stay.
        ``restored`` is what was already read of the new state, if anything.
        """
        self.applier.reload(restored)
        self._snapshot_index = self.applier.index
