"""Batched lease renewals to a bundled leader, an extension of etcd's peer protocol.

One request per lease, as etcd sends them, costs several times as much CPU time.
"""

import asyncio
import struct
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from itertools import islice
from typing import Final

from .connection import Request
from .context import TransportContext
from .pool import ConnectionPool, within
from .receiver import PeerUnreachable

RENEWALS: Final = Request("POST", "/leases/several")
"""The request lists lease IDs, and the response their TTLs. A 0 means: renew it individually."""
_MAX_IN_FLIGHT: Final = 4
"""The number of concurrent requests. Renewals that arrive meanwhile form the next batch."""
_MAX_BATCH_SIZE: Final = 1000


def pack(numbers: Sequence[int]) -> bytes:
    """Encode lease IDs or TTLs as a body."""
    return struct.pack(f">{len(numbers)}q", *numbers)


def unpack(body: bytes) -> Sequence[int]:
    """Decode the lease IDs or TTLs in a body."""
    return struct.unpack_from(f">{len(body) // 8}q", body)


class Renewals:
    """A batcher for the lease renewals that are forwarded to one peer."""

    def __init__(self, context: TransportContext, pool: ConnectionPool) -> None:
        self._context = context
        self._pool = pool
        self._waiting: dict[asyncio.Future[int], int] = {}
        """The queued lease IDs, keyed by the futures that their callers await."""
        self._sending = 0

    async def renew(self, lease_id: int) -> int:
        """Renew a lease and return its TTL, or 0 if it was not renewed for any reason."""
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._waiting[future] = lease_id
        if self._sending < _MAX_IN_FLIGHT:
            self._sending += 1
            self._context.spawn(self._send_all())
        try:
            return await future
        finally:
            self._waiting.pop(future, None)

    async def _send_all(self) -> None:
        try:
            while self._waiting:
                futures = list(islice(self._waiting, _MAX_BATCH_SIZE))
                await self._send(futures, [self._waiting.pop(each) for each in futures])
        finally:
            self._sending -= 1

    async def _send(self, futures: Sequence[asyncio.Future[int]], ids: Sequence[int]) -> None:
        ttls: Sequence[int] = ()
        try:
            with suppress(PeerUnreachable):
                async with within(self._context.limits.stalled_seconds):
                    response = await self._pool.call(RENEWALS, pack(ids))
                ttls = unpack(response.body) if response.status == HTTPStatus.OK else ()
        finally:
            ttls = ttls if len(ttls) == len(ids) else [0] * len(ids)
            for future, ttl_seconds in zip(futures, ttls, strict=True):
                if not future.done():
                    future.set_result(ttl_seconds)
