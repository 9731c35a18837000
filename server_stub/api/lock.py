"""The Lock service: a server-side mutex for clients that do not implement one."""

from typing import Final

from ...protos import rpcs
from ...protos.errors import Code, Refusal, Refused
from ...protos.etcdserverpb import RangeRequest
from ...protos.v3lockpb import LockRequest, LockResponse, UnlockRequest, UnlockResponse
from .call import Call, Method
from .wait_queue import WaitQueues

SESSION_EXPIRED: Final = Refusal(Code.UNKNOWN, "mutex: session is expired")


class Lock:
    """Named locks. A lock is a key, so it is released when its lease expires."""

    def __init__(self, queues: WaitQueues) -> None:
        self._queues = queues

    def methods(self) -> tuple[Method, ...]:
        """Return the service's RPCs."""
        return (Method(rpcs.LOCK_LOCK, self.Lock), Method(rpcs.LOCK_UNLOCK, self.Unlock))

    async def Lock(self, request: LockRequest, call: Call) -> LockResponse:
        """Acquire the lock, and return the key that unlocks it."""
        entry = await self._queues.enter(request.name, request.lease, b"", call)
        await self._queues.until_first(request.name, entry, call)
        own = await self._queues.read(RangeRequest(key=entry.key), call)
        if not own.kvs:
            raise Refused(SESSION_EXPIRED)
        return LockResponse(header=own.header, key=entry.key)

    async def Unlock(self, request: UnlockRequest, call: Call) -> UnlockResponse:
        """Release a lock by deleting its key."""
        return UnlockResponse(header=await self._queues.leave(request.key, call))
