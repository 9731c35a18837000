"""Detection of a cluster that has lost history that a watch has already seen. No I/O.

A watch that resumes on a member with a lower revision stays silent until the member reaches the
watch's position. Either the member is lagging or the cluster has lost data. A linearizable read of
the current revision distinguishes the two cases. See replay.py for a cluster that has caught up.

The same read gives a new watch its start on a server that does not report one (server_profile.py).
"""

from collections.abc import Iterable
from math import inf
from typing import Final

from ...protos.etcdserverpb import ResponseHeader
from ..server_profile import Profile
from .reads import ReadRevision
from .watcher import Watcher

RECHECK_SECONDS: Final = 1.0
_EMPTY_PREFIX: Final = ReadRevision(b"\x01/", b"\x010")
"""kine takes the revision of a count from its database, but that of a missing key from a cache."""


class HistoryCheck:
    """A check of watches against the cluster's revision, with at most one read in flight."""

    def __init__(self) -> None:
        self._behind: dict[Watcher, int] = {}
        """The watches waiting for the next read, each with the highest revision it has seen."""
        self._comparing: dict[Watcher, int] | None = None
        """The watches covered by the read in flight, or None if no read is in flight.

        Their revisions were recorded before the read, because later ones may exceed its result.
        """
        self.retry_at = inf
        """The time at which to retry a failed read."""

    def add(self, watcher: Watcher) -> None:
        """Schedule a check for a watch that was created on a member behind its known revision."""
        self._behind[watcher] = watcher.known_revision

    def add_new(self, watchers: Iterable[Watcher]) -> None:
        """Schedule a read for watches without a position, unless one covers them already."""
        for watcher in watchers:
            if watcher not in (self._comparing or ()):
                self.add(watcher)

    def discard(self, watcher: Watcher) -> None:
        """Cancel the check for a watch that has ended."""
        self._behind.pop(watcher, None)
        if self._comparing is not None:
            self._comparing.pop(watcher, None)

    def try_start_read(self, profile: Profile | None) -> ReadRevision | None:
        """Return the read to start, if a check is pending and no read is in flight."""
        if not self._behind or self._comparing is not None:
            return None
        self._comparing, self._behind = self._behind, {}
        if profile is Profile.EMULATION:
            return _EMPTY_PREFIX
        return ReadRevision(next(iter(self._comparing)).request.key)

    def compare(self, header: ResponseHeader | None, now: float) -> list[tuple[Watcher, int]]:
        """Return the watches that are ahead of the cluster, each with the revision it had seen.

        ``header`` is the result of the read. None means that the read failed and will be retried.
        The result also holds for a watch that has since been paused or disconnected, and the
        cluster may have caught up by the time that watch resumes.
        """
        compared, self._comparing = self._comparing or {}, None
        if header is None:
            self._behind = compared | self._behind
            self.retry_at = now + RECHECK_SECONDS
            return []
        for watcher in compared:
            if not watcher.next_revision:
                watcher.progressed(header.revision)
        return [(watcher, known) for watcher, known in compared.items() if known > header.revision]
