"""The Maintenance RPCs that need a copy of the whole backend: Snapshot and Hash."""

import asyncio
import hashlib
from collections.abc import AsyncIterator
from contextlib import ExitStack
from typing import BinaryIO, Final

from ...protos import rpcs
from ...protos.errors import Code, Refusal, Refused
from ...protos.etcdserverpb import (
    HashRequest,
    HashResponse,
    SnapshotRequest,
    SnapshotResponse,
)
from ..apply.membership import Membership
from ..mvcc.hashing import hash_buckets
from ..replication.state_transfer import StateTransfer
from ..system import open_and_delete
from .call import Call, Method
from .header import Headers

BLOB_BYTES: Final = 32 * 1024
MAX_CONCURRENT_SNAPSHOTS: Final = 3
"""Each copy is as large as the store and shares the WAL's disk. A full disk stops the member."""
STALLED_SECONDS: Final = 60.0
"""The longest time that a client may take to receive the next chunk of its snapshot."""
MIN_BYTES_PER_SECOND: Final = 100 * 1024
"""The minimum average download rate, after allowing for one stall of ``STALLED_SECONDS``."""
WAIT_SECONDS: Final = 120.0
"""The longest wait for a free slot. A disconnected client releases its slot sooner than this."""
CLIENT_TOO_SLOW: Final = Refusal(
    Code.RESOURCE_EXHAUSTED, "etcdserver: snapshot canceled: the client is reading too slowly"
)
TOO_MANY_SNAPSHOTS: Final = Refusal(
    Code.RESOURCE_EXHAUSTED, "etcdserver: too many snapshots are being sent, try again later"
)


class StallBudget:
    """The time that a client has to receive the next chunk of its snapshot.

    Waiting uses up the budget, and each received chunk refills it at the minimum rate. A client
    that sustains that rate may stall occasionally. A client that receives one chunk just before
    each timeout runs out of budget.
    """

    def __init__(self, stalled_seconds: float) -> None:
        self.seconds = stalled_seconds
        self._max_seconds = stalled_seconds

    def record(self, size_bytes: int, waited_seconds: float) -> None:
        """Record that the client received a chunk after `waited_seconds`."""
        earned_seconds = size_bytes / MIN_BYTES_PER_SECOND
        self.seconds = min(self.seconds - waited_seconds + earned_seconds, self._max_seconds)


class Snapshots:
    """The Snapshot and Hash RPCs."""

    def __init__(
        self,
        state_transfer: StateTransfer,
        membership: Membership,
        headers: Headers,
        *,
        stalled_seconds: float = STALLED_SECONDS,
        wait_seconds: float = WAIT_SECONDS,
    ) -> None:
        self._state_transfer = state_transfer
        self._membership = membership
        self._headers = headers
        self._stalled_seconds = stalled_seconds
        self._wait_seconds = wait_seconds
        self._copies = asyncio.Semaphore(MAX_CONCURRENT_SNAPSHOTS)

    def methods(self) -> tuple[Method, ...]:
        """Return the RPCs of the service."""
        return (
            Method(rpcs.MAINTENANCE_SNAPSHOT, self.Snapshot),
            Method(rpcs.MAINTENANCE_HASH, self.Hash),
        )

    async def Snapshot(
        self, request: SnapshotRequest, call: Call
    ) -> AsyncIterator[SnapshotResponse]:
        """Stream a consistent copy of the store in etcd's format, followed by its SHA-256.

        The copy occupies disk space until the client has received it, so the number of copies is
        limited. Further calls wait for a slot, up to a timeout. A client that stalls or is too slow
        loses its copy.
        """
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(self._wait_seconds):
                await self._copies.acquire()
        except TimeoutError:
            raise Refused(TOO_MANY_SNAPSHOTS) from None
        budget = StallBudget(self._stalled_seconds)
        with ExitStack() as copy:
            copy.callback(self._copies.release)
            header = self._headers.of_now()  # the copy has this revision, and perhaps later ones
            path = await self._state_transfer.export()
            file = copy.enter_context(open_and_delete(path))
            remaining_bytes = file.seek(0, 2)
            file.seek(0)
            async for response in _blobs(file, remaining_bytes):
                response.version = self._membership.version
                response.header.CopyFrom(header)
                offered_at = loop.time()
                stalled = loop.call_later(budget.seconds, copy.close)
                try:
                    yield response
                finally:
                    stalled.cancel()
                budget.record(len(response.blob), loop.time() - offered_at)

    async def Hash(self, request: HashRequest, call: Call) -> HashResponse:
        """Hash a copy of the whole backend in a worker thread."""
        async with self._copies:
            header = self._headers.of_now()
            digest = await self._state_transfer.read_copy(hash_buckets)
        return HashResponse(header=header, hash=digest)


async def _blobs(file: BinaryIO, remaining_bytes: int) -> AsyncIterator[SnapshotResponse]:
    """Yield a file in chunks, then its digest. Raises ``Refused`` if it is closed meanwhile."""
    digest = hashlib.sha256()
    while remaining_bytes > 0:
        if file.closed:
            raise Refused(CLIENT_TOO_SLOW)
        blob = await asyncio.to_thread(file.read, min(BLOB_BYTES, remaining_bytes))
        digest.update(blob)
        remaining_bytes -= len(blob)
        yield SnapshotResponse(remaining_bytes=remaining_bytes, blob=blob)
    yield SnapshotResponse(remaining_bytes=0, blob=digest.digest())
