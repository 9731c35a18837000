"""Sans-I/O tracking of an election's candidates and leader."""

from collections.abc import Iterable

from ..results import KeyValue
from ..watch.watch import EventType, WatchBatch
from .lock_queue import holder_among


class ElectionState:
    """All candidates of an election at one revision.

    Observers track every candidate, whereas clientv3 watches only the leader and reads again when
    it is gone. The next leader is therefore known without a read, and no short term is missed.
    """

    def __init__(self) -> None:
        self.revision = 0
        """The revision of this state."""
        self._candidates: dict[bytes, KeyValue] = {}
        self._leader: KeyValue | None = None
        self._is_known = False

    @property
    def leader(self) -> KeyValue | None:
        """The leader's key, or None if there is no leader."""
        return self._leader

    def replace(self, candidates: Iterable[KeyValue], revision: int) -> bool:
        """Reset the state from a range read, and return whether the leader changed."""
        self._candidates = {kv.key: kv for kv in candidates}
        self.revision = revision
        return self._choose_leader()

    def matches(self, candidates: Iterable[KeyValue]) -> bool:
        """Return whether a range read at :attr:`revision` found the same candidates."""
        return set(map(_version, candidates)) == set(map(_version, self._candidates.values()))

    def apply(self, batch: WatchBatch) -> bool:
        """Apply the events of one revision, and return whether the leader changed.

        A new value of the same leader and the loss of the last candidate both count as changes.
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
        """Recompute the leader, and return whether it changed. The first call returns True."""
        before, self._leader = self._leader, holder_among(self._candidates.values())
        is_first, self._is_known = not self._is_known, True
        return is_first or _version(before) != _version(self._leader)


def _version(leader: KeyValue | None) -> tuple[bytes, bytes, int] | None:
    """Identify one write of a key. A restored store reuses revisions, so they are not enough."""
    return (leader.key, leader.value, leader.mod_revision) if leader else None
