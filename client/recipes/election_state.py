"""The candidates and the leader of an election, revision by revision. No I/O."""

from __future__ import annotations

from collections.abc import Iterable

from ..results import KeyValue
from ..streams.watch import EventType, WatchBatch
from .lock_queue import holder_among


class ElectionState:
    """All candidates of an election at one revision.

    Observers follow all candidates, not only the leader as clientv3's do, which read again when it
    is gone. So the next leader is known without a read, and no short leadership is missed.
    """

    def __init__(self) -> None:
        self.revision = 0
        """The revision of this state."""
        self._candidates: dict[bytes, KeyValue] = {}
        self._leader: KeyValue | None = None
        self._is_known = False

    @property
    def leader(self) -> KeyValue | None:
        """The leader; None: there is none."""
        return self._leader

    def replace(self, candidates: Iterable[KeyValue], revision: int) -> bool:
        """Start, or start over, from what was read; return whether observers get a new leader."""
        self._candidates = {kv.key: kv for kv in candidates}
        self.revision = revision
        return self._choose_leader()

    def apply(self, batch: WatchBatch) -> bool:
        """Apply the events of one revision; return whether observers get a new leader.

        Also if the leader has another value, or there is no leader any more.
        """
        if batch.revision <= self.revision:
            return False
        for event in batch.events:
            if event.type is EventType.PUT:
                self._candidates[event.key] = event.kv
            else:
                self._candidates.pop(event.key, None)
        self.revision = batch.revision
        return bool(batch.events) and self._choose_leader()

    def _choose_leader(self) -> bool:
        """Find the leader; return whether it has changed, which the first one has."""
        before, self._leader = self._leader, holder_among(self._candidates.values())
        is_first, self._is_known = not self._is_known, True
        return is_first or _version(before) != _version(self._leader)


def _version(leader: KeyValue | None) -> tuple[int, int] | None:
    return (leader.create_revision, leader.mod_revision) if leader else None
