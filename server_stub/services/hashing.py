"""HashKV for clients, peers and this member's own corruption checks."""

import asyncio
from collections.abc import Sequence

from ...protos.etcdserverpb import HashKVResponse
from ..latencies import HASH_BOUNDS_SECONDS, Latencies
from ..mvcc.hashing import KVHash
from ..mvcc.store import Store


class Hashing:
    """An async interface to the store's hashes that yields to the event loop between steps."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.durations = Latencies(HASH_BOUNDS_SECONDS)

    async def at(self, revision: int) -> KVHash:
        """Compute the hash at `revision`; 0 means the current revision.

        Raises ``Refused`` (COMPACTED, FUTURE_REVISION).
        """
        hashing = self._store.hashing(revision)
        with self.durations.timed():
            while hashing.step():  # noqa: ASYNC110 (not polling: the steps are the work)
                await asyncio.sleep(0)
        return hashing.result()

    async def known_or_at(self, revision: int) -> KVHash:
        """Return the cached hash of the compaction to `revision`, or else compute the hash.

        Clients get this result, as from etcd. A cached hash does not reflect later corruption.
        Raises like :meth:`at`.
        """
        return self._store.hash_of_compaction(revision) or await self.at(revision)

    def of_compactions(self) -> Sequence[KVHash]:
        """Return the hashes of the last ten compactions, newest first."""
        return self._store.hashes_of_compactions()


def reply_of(found: KVHash) -> HashKVResponse:
    """Convert a hash to a response whose header has the revision at the time of the read."""
    response = HashKVResponse(
        hash=found.hash,
        compact_revision=found.compact_revision,
        hash_revision=found.hash_revision,
    )
    response.header.revision = found.current_revision
    return response
