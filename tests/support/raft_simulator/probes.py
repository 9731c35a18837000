"""Subclasses of the WAL and the replica that report to the rules and contain the crash points.

They only surround the real methods. The server decides when each method is called.
"""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.apply.applied_entry import AppliedEntry
from etcd_pinwheel.server_stub.apply.requests import parse_request
from etcd_pinwheel.server_stub.mvcc.restoring import Restored
from etcd_pinwheel.server_stub.replication.consensus import APPLYING_SECONDS
from etcd_pinwheel.server_stub.replication.replica import Replica, RequestOf
from etcd_pinwheel.server_stub.storage.wal import Wal, WalContents

if TYPE_CHECKING:
    from .member import Member

STEPS = (
    "before send",
    "between messages",
    "before save",
    "during save",
    "after save",
    "before apply",
    "between entries",
    "after apply",
    "before install",
    "during install",
    "after install",
    "before mark",
    "after mark",
    "after release",
)
"""The steps at which a crash can be planned. The first two are in :mod:`.peers`."""

_SLOW_SLICE_CHANCE = 0.3


def current_member() -> Member:
    """Return the member whose code is running."""
    return asyncio.get_running_loop().current_process().member


class ProbedWal(Wal):
    """A WAL on a member's virtual disk."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._member = current_member()
        self._rules = self._member.world.rules

    @classmethod
    def create(
        cls, directory: Path, metadata: bytes, entries: Sequence[raftpb.Entry] = (), **options: Any
    ) -> Self:
        wal = super().create(directory, metadata, entries, **options, **_segment_options())
        wal._rules.saves(wal._member, None, entries)
        wal._member.recovered = WalContents(metadata, wal.hard_state, list(entries))
        return wal

    @classmethod
    def open(cls, *arguments: Any, **options: Any) -> tuple[Self, WalContents]:
        wal, contents = super().open(*arguments, **options, **_segment_options())
        wal._member.recovered = contents
        return wal, contents

    def save(
        self, hard_state: raftpb.HardState | None, entries: Sequence[raftpb.Entry] = ()
    ) -> None:
        member = self._member
        member.point("before save")
        self._rules.saves(member, hard_state, entries)
        if member.crash_step == "during save":
            member.disk.fails = True  # the data is written, but the fsync never completes
        try:
            super().save(hard_state, entries)
        finally:
            member.point("during save")
        self._rules.saved(member, hard_state, entries)
        member.point("after save")

    def install_snapshot(
        self, hard_state: raftpb.HardState | None, index: int, term: int, conf_state: Any
    ) -> None:
        self._member.point("before install")
        super().install_snapshot(hard_state, index, term, conf_state)
        self._rules.installed(self._member, hard_state, index, term)
        self._member.point("during install")

    def save_snapshot(self, index: int, term: int, conf_state: raftpb.ConfState) -> None:
        self._member.point("before mark")
        super().save_snapshot(index, term, conf_state)
        self._rules.marked(self._member, index, term)
        self._member.point("after mark")

    def release_to(self, *arguments: Any) -> list[Path]:
        deleted = super().release_to(*arguments)
        self._member.point("after release")
        return deleted


def _segment_options() -> dict[str, Any]:
    member = current_member()
    return {
        "segment_bytes": member.world.profile.segment_bytes,
        "segment_type": member.disk.segment_type,
    }


class ProbedReplica(Replica):
    """A replica that applies one entry per call, so that the rules see the state after each.

    With faults, it also falls behind the commit index, and some slices of an entry are slow.
    """

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._member = member = current_member()
        self._allowed = 0
        """The number of entries that may be applied before the next delay, while any are due."""
        self._is_delayed = False
        member.replica = self
        member.world.rules.started(member)

    def apply_slice(
        self, limit: int, now: float, request_of: RequestOf = parse_request
    ) -> list[AppliedEntry]:
        member, world = self._member, self._member.world
        if not self.is_applying and self._must_wait():
            return []
        world.rules.check(member)  # a membership change would alter the quorum of a new commit
        member.point("before apply")
        # Every member computes the full response, so that the rules can compare them.
        done = super().apply_slice(1, now, lambda data: request_of(data) or parse_request(data))
        for applied in done:
            world.rules.applied(member, applied)
            world.rules.check(member)
            has_more = self.raft.applied_index < self.raft.commit_index
            self._allowed = self._allowed - 1 if has_more else 0
            member.point("between entries" if has_more else "after apply")
        if self.is_applying and world.has_faults and world.random.random() < _SLOW_SLICE_CHANCE:
            member.process.block(2 * APPLYING_SECONDS)  # ends the turn in the middle of the entry
        return done

    def _must_wait(self) -> bool:
        """Return whether the next entry is delayed. The replay at startup never is."""
        member = self._member
        if member.is_up and self._allowed <= 0 and not self._is_delayed:
            self._allowed = member.world.random.randint(1, 8)
            if seconds := member.world.apply_delay():
                self._is_delayed = True
                member.process.loop.call_later(seconds, self._end_delay)
        return self._is_delayed

    def _end_delay(self) -> None:
        self._is_delayed = False
        self._member.server.consensus.wake()

    def installed(self, restored: Restored | None = None) -> None:
        self._member.point("after install")
        super().installed(restored)
