# Generated from client/aio/recipes/mirror_chain.py by client/regenerate.py: edit that file.
"""Detection of a mirror whose source is the destination of another mirror."""

from ...errors import PermissionDenied
from ...recipes.mirroring.progress import MIRRORS, last_checkpoint, overlap
from ..kv import KV
from .mirror_copy import read_progress_keys


class ChainCheck:
    """A check for copies in the source, whose leases a mirror cannot see."""

    def __init__(self, source: KV, prefix: bytes) -> None:
        self._source = source
        self._prefix = prefix
        self._is_denied = False
        self._checked_revision = 0
        self._unchained_since: int | None = None
        self.is_chained = False

    def update(self, revision: int | None = None) -> None:
        """Read the source's progress keys, unless its ``revision`` shows that nothing changed."""
        if self._is_denied or revision == self._checked_revision:
            return
        try:
            header, mirrors = read_progress_keys(self._source)
        except PermissionDenied:
            self._is_denied = True
            return
        self._checked_revision = header.revision
        self.is_chained = any(
            overlap(kv.key.removeprefix(MIRRORS), self._prefix) and last_checkpoint(kv.value)
            for kv in mirrors
        )
        if self.is_chained:
            self._unchained_since = None
        elif self._unchained_since is None:
            self._unchained_since = header.revision

    def has_ended_by(self, revision: int) -> bool:
        """Return whether ``stop_mirror`` had given the source's copies their leases by then."""
        since = self._unchained_since
        return since is not None and since <= revision


__generated__ = True  # for process/reentrancy.py
