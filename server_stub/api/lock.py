"""The Lock service: a mutex for clients that have none of their own."""

from __future__ import annotations

from typing import Final

from ...protos import rpcs
from ...protos.errors import Code, Refusal, Refused
from ...protos.etcdserverpb import RangeRequest
from ...protos.v3lockpb import LockRequest, LockResponse, UnlockRequest, UnlockResponse
from .call import Call, Method
from .wait_queue import Contest

SESSION_EXPIRED: Final = Refusal(Code.UNKNOWN, "mutex: session is expired")


class Lock:
    """Locks by name; the lock is a key, which goes with its lease."""

    def __init__(self, contest: Contest) -> None:
        self._contest = contest

    def methods(self) -> tuple[Method, ...]:
        """The RPCs of the service."""
        return (Method(rpcs.LOCK_LOCK, self.Lock), Method(rpcs.LOCK_UNLOCK, self.Unlock))

    async def Lock(self, request: LockRequest, call: Call) -> LockResponse:
        """Wait for the lock; the reply has the key to unlock it with."""
        entry = await self._contest.enter(request.name, request.lease, b"", call)
        await self._contest.until_first(request.name, entry, call)
        own = await self._contest.read(RangeRequest(key=entry.key), call)
        if not own.kvs:
            raise Refused(SESSION_EXPIRED)
        return LockResponse(header=own.header, key=entry.key)

    async def Unlock(self, request: UnlockRequest, call: Call) -> UnlockResponse:
        """Delete the key of a lock."""
        return UnlockResponse(header=await self._contest.leave(request.key, call))
