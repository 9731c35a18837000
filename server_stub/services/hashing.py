"""HashKV for this member, and for others that compare their store with it."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from ...protos.etcdserverpb import HashKVResponse
from ..latencies import HASH_BOUNDS_SECONDS, Latencies
from ..mvcc.hashing import KVHash
from ..mvcc.store import Store


class Hashing:
    """Hashes the keys of a store in small steps, so that other work goes on."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.durations = Latencies(HASH_BOUNDS_SECONDS)

    async def at(self, revision: int) -> KVHash:
        """Hash the keys that are visible at a revision; 0: at the current one.

        Raises ``Refused`` (COMPACTED, FUTURE_REVISION).
        """
        hashing = self._store.hashing(revision)
        with self.durations.timed():
            while hashing.step():  # noqa: ASYNC110 (not polling: the steps are the work)
                await asyncio.sleep(0)
        return hashing.result()

    async def known_or_at(self, revision: int) -> KVHash:
        """Return what the compaction to `revision` has found, or else hash the keys at `revision`.

        That is what clients get, as from etcd. It says nothing about the data of today.
        Raises as :meth:`at` does.
        """
        return self._store.hash_of_compaction(revision) or await self.at(revision)

    def of_compactions(self) -> Sequence[KVHash]:
        """Return what the last ten compactions have found, the newest first."""
        return self._store.hashes_of_compactions()


def reply_of(found: KVHash) -> HashKVResponse:
    """Return a hash as a reply; its header has the revision at the time."""
    reply = HashKVResponse(
        hash=found.hash,
        compact_revision=found.compact_revision,
        hash_revision=found.hash_revision,
    )
    reply.header.revision = found.current_revision
    return reply
