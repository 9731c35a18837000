"""Physical compaction: hash the stored revisions and delete the obsolete ones, in batches."""

from collections import deque
from collections.abc import Callable
from typing import Final

from .backend import FINISHED_COMPACT_KEY, PAGE_BYTES, PAGE_ROWS, Backend, Bucket
from .hashing import CompactionHash, KVHash, prune_unhashed
from .index import Index
from .revision import revision_key, user_key_of

_BATCH_LIMIT: Final = 1_000


class Compaction:
    """The background work of a compaction to one revision.

    It scans the B+tree once, in revision order. Each batch therefore deletes adjacent rows, and
    the backend rewrites each page about once. Memory use is limited to one page and one batch.

    A key loses its oldest revisions first, so the remaining rows are a valid history after every
    batch. After a crash, the index is rebuilt from those rows and the scan starts again.

    Writes may happen between steps. Stepping any compaction advances the oldest unfinished one,
    which keeps the recorded finished revision correct.
    """

    def __init__(
        self,
        backend: Backend,
        index: Index,
        revision: int,
        queue: deque[Compaction],
        *,
        checksum: CompactionHash | None = None,
        on_hash: Callable[[KVHash], None] = lambda _: None,
        batch_limit: int = _BATCH_LIMIT,
    ) -> None:
        """Append the compaction to `queue`. Each step deletes at most `batch_limit` revisions.

        `checksum` receives every scanned row, and `on_hash` receives its result at the end.
        """
        self.revision = revision
        self._backend = backend
        self._index = index
        self._batch_limit = batch_limit
        self._queue = queue
        queue.append(self)
        self._checksum = checksum
        self._on_hash = on_hash
        self._obsolete: list[bytes] = []
        """Rows that the index has dropped but the B+tree still has, in revision order."""
        self._cursor: bytes | None = b""
        """The start of the next page; None once the scan is complete."""
        self.is_done = False
        self.deleted = 0
        """The number of revisions deleted so far."""

    def step(self) -> bool:
        """Scan at most one page and delete at most one batch; return whether work remains.

        The last step records that the compaction has finished. The caller must commit that record
        before it responds to a ``physical`` compaction.
        """
        if not self.is_done:
            self._queue[0]._advance()
        return not self.is_done

    def _advance(self) -> None:
        if self._cursor is not None and len(self._obsolete) < self._batch_limit:
            self._scan_page(self._cursor)
        # Every commit rewrites the path to the root, so only the last batch may be a partial one.
        if self._cursor is None or len(self._obsolete) >= self._batch_limit:
            self._delete_batch()
        if self._cursor is None and not self._obsolete:
            self._finish()

    def _scan_page(self, start: bytes) -> None:
        """Compact the index entries of one page of rows, and hash the page."""
        main, compact_key = self.revision, self._index.compact_key
        rows = self._backend.range(Bucket.KEY, start, revision_key(main + 1), PAGE_ROWS, PAGE_BYTES)
        obsolete = [row for row, value in rows if not compact_key(user_key_of(value), main, row)]
        if self._checksum is not None:
            self._checksum.add(rows, obsolete)
        self._obsolete += obsolete
        self._cursor = rows[-1][0] + b"\0" if rows else None

    def _delete_batch(self) -> None:
        for row in self._obsolete[: self._batch_limit]:
            self._backend.delete(Bucket.KEY, row)
            self.deleted += 1
        del self._obsolete[: self._batch_limit]

    def _finish(self) -> None:
        prune_unhashed(self._backend)
        self._backend.put(Bucket.META, FINISHED_COMPACT_KEY, revision_key(self.revision))
        self._queue.popleft()
        self.is_done = True
        if self._checksum is not None:
            self._on_hash(self._checksum.result())
