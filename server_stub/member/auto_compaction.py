"""Automatic compaction: ``--auto-compaction-mode`` and ``--auto-compaction-retention``."""

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from typing import Final

from ...protos.errors import COMPACTED, Refused
from ...protos.etcdserverpb import CompactionRequest, InternalRaftRequest
from ..auth.user import MEMBER
from ..mvcc.store import Store
from ..raft.core import Raft
from ..services.member_kinds import MemberKinds
from ..services.proposals import Proposals

log = logging.getLogger(__name__)

REVISION_MODE_INTERVAL_SECONDS: Final = 300.0
_SAMPLES_PER_PERIOD: Final = 10
_MAX_SAMPLED_PERIOD_SECONDS: Final = 3600.0


async def compact_automatically(
    retention: Retention,
    store: Store,
    raft: Raft,
    proposals: Proposals,
    kinds: MemberKinds,
    clock: Callable[[], float],
) -> None:
    """Propose a compaction whenever `retention` is due and this member is the leader."""
    while True:
        revision = retention.due(store.revision, clock())
        if revision is not None and raft.is_leader:
            if not kinds.are_all_bundled:
                revision = store.safe_compaction_for_etcd(revision)
            await _compact(revision, proposals, retention.mode)
        await asyncio.sleep(retention.interval_seconds)


async def _compact(revision: int, proposals: Proposals, mode: str) -> None:
    request = CompactionRequest(revision=revision)
    try:
        await proposals.propose(MEMBER.signed(InternalRaftRequest(compaction=request)))
    except Refused as refused:
        if refused.refusal is not COMPACTED:
            fields = {"revision": revision, "error": str(refused)}
            log.warning("failed auto %s compaction", mode, extra=fields)
    else:
        log.info("completed auto %s compaction", mode, extra={"revision": revision})


class PeriodicRetention:
    """Time-based retention, for ``--auto-compaction-mode=periodic``.

    A window is the retention period or one hour, whichever is shorter. The revision is sampled ten
    times per window. Once the samples span the period, the store is compacted to the oldest sample
    once per window.
    """

    mode = "periodic"

    def __init__(self, period_seconds: float) -> None:
        window_seconds = min(period_seconds, _MAX_SAMPLED_PERIOD_SECONDS)
        self.interval_seconds = window_seconds / _SAMPLES_PER_PERIOD
        """How often to call :meth:`due`."""
        self._window_seconds = window_seconds
        self._samples: deque[int] = deque()
        self._max_samples = int(period_seconds / self.interval_seconds) + 1
        self._last_done: float | None = None
        self._previous = 0

    def due(self, revision: int, now: float) -> int | None:
        """Sample the current revision; return the revision to compact to, or None if not due."""
        self._samples.append(revision)
        if len(self._samples) > self._max_samples:
            self._samples.popleft()
        if len(self._samples) < self._max_samples:
            return None
        oldest = self._samples[0]
        is_early = self._last_done is not None and now - self._last_done < self._window_seconds
        if is_early or oldest == self._previous:
            return None
        self._last_done, self._previous = now, oldest
        return oldest


class RevisionRetention:
    """Retention of a fixed number of revisions, for ``--auto-compaction-mode=revision``."""

    mode = "revision"
    interval_seconds = REVISION_MODE_INTERVAL_SECONDS

    def __init__(self, revisions: int) -> None:
        self._revisions = revisions
        self._previous = 0

    def due(self, revision: int, now: float) -> int | None:
        """Return the revision to compact to, or None if it has not changed since the last call."""
        wanted = revision - self._revisions
        if wanted <= 0 or wanted == self._previous:
            return None
        self._previous = wanted
        return wanted


Retention = PeriodicRetention | RevisionRetention


def retention_of(mode: str, period_seconds: float, revisions: int) -> Retention | None:
    """Return the retention that the flags select, or None if automatic compaction is off."""
    if mode == "revision":
        return RevisionRetention(revisions) if revisions else None
    return PeriodicRetention(period_seconds) if period_seconds else None
