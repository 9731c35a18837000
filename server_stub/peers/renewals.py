"""Renews many leases at a bundled leader with one request, which etcd does not have.

A request for each, as etcd sends them, costs several times the processor time.
"""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from itertools import islice
from typing import Final

from .calls import Calls, within
from .connection import Request
from .context import TransportContext
from .receiver import PeerUnreachable

RENEWALS: Final = Request("POST", "/leases/several")
"""The body has ids, and the answer a TTL for each, or 0: ask for that lease alone."""
_AT_ONCE: Final = 4
"""Requests under way. Renewals that come meanwhile share the next one."""
_MOST_IN_ONE: Final = 1000


def pack(numbers: Sequence[int]) -> bytes:
    """Return ids or TTLs as a body."""
    return struct.pack(f">{len(numbers)}q", *numbers)


def unpack(body: bytes) -> Sequence[int]:
    """Return the ids or TTLs in a body."""
    return struct.unpack_from(f">{len(body) // 8}q", body)


class Renewals:
    """The renewals that wait for a request to one member."""

    def __init__(self, context: TransportContext, calls: Calls) -> None:
        self._context = context
        self._calls = calls
        self._waiting: dict[asyncio.Future[int], int] = {}
        """The ids of leases, by the answers that their callers wait for."""
        self._sending = 0

    async def renew(self, lease_id: int) -> int:
        """Return the TTL of a lease that was renewed; 0: it was not, for whatever reason."""
        answer: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._waiting[answer] = lease_id
        if self._sending < _AT_ONCE:
            self._sending += 1
            self._context.spawn(self._send_all())
        try:
            return await answer
        finally:
            self._waiting.pop(answer, None)

    async def _send_all(self) -> None:
        try:
            while self._waiting:
                answers = list(islice(self._waiting, _MOST_IN_ONE))
                await self._send(answers, [self._waiting.pop(each) for each in answers])
        finally:
            self._sending -= 1

    async def _send(self, answers: Sequence[asyncio.Future[int]], ids: Sequence[int]) -> None:
        ttls: Sequence[int] = ()
        try:
            with suppress(PeerUnreachable):
                async with within(self._context.limits.stalled_seconds):
                    response = await self._calls.call(RENEWALS, pack(ids))
                ttls = unpack(response.body) if response.status == HTTPStatus.OK else ()
        finally:
            ttls = ttls if len(ttls) == len(ids) else [0] * len(ids)
            for answer, ttl_seconds in zip(answers, ttls, strict=True):
                if not answer.done():
                    answer.set_result(ttl_seconds)
