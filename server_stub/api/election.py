"""The Election service: leader election for clients."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from typing import Final

from ...protos import rpcs
from ...protos.errors import Code, Refusal, Refused
from ...protos.etcdserverpb import DeleteRangeRequest, PutRequest, RequestOp
from ...protos.v3electionpb import (
    CampaignRequest,
    CampaignResponse,
    LeaderKey,
    LeaderRequest,
    LeaderResponse,
    ProclaimRequest,
    ProclaimResponse,
    ResignRequest,
    ResignResponse,
)
from .call import Call, Method
from .wait_queue import WaitQueues, unchanged

LEADER_MISSING: Final = Refusal(Code.UNKNOWN, '"leader" field must be provided')
NOT_LEADER: Final = Refusal(Code.UNKNOWN, "election: not leader")
NO_LEADER: Final = Refusal(Code.UNKNOWN, "election: no leader")


class Election:
    """Named elections. The candidate with the oldest key is the leader."""

    def __init__(self, queues: WaitQueues) -> None:
        self._queues = queues

    def methods(self) -> tuple[Method, ...]:
        """Return the service's RPCs."""
        return (
            Method(rpcs.ELECTION_CAMPAIGN, self.Campaign),
            Method(rpcs.ELECTION_PROCLAIM, self.Proclaim),
            Method(rpcs.ELECTION_LEADER, self.Leader),
            Method(rpcs.ELECTION_OBSERVE, self.Observe),
            Method(rpcs.ELECTION_RESIGN, self.Resign),
        )

    async def Campaign(self, request: CampaignRequest, call: Call) -> CampaignResponse:
        """Wait until the caller is the leader."""
        entry = await self._queues.enter(request.name, request.lease, request.value, call)
        await self._queues.until_first(request.name, entry, call)
        leader = LeaderKey(name=request.name, key=entry.key, rev=entry.revision, lease=entry.lease)
        return CampaignResponse(header=entry.header, leader=leader)

    async def Proclaim(self, request: ProclaimRequest, call: Call) -> ProclaimResponse:
        """Change the leader's value."""
        if not request.HasField("leader"):
            raise Refused(LEADER_MISSING)
        own = request.leader
        put = PutRequest(key=own.key, value=request.value, lease=own.lease)
        condition = unchanged(own.key, own.rev)
        done = await self._queues.txn(condition, [RequestOp(request_put=put)], [], call)
        if not done.succeeded:
            raise Refused(NOT_LEADER)
        return ProclaimResponse(header=done.header)

    async def Resign(self, request: ResignRequest, call: Call) -> ResignResponse:
        """Give up leadership. This has no effect if the caller is no longer the leader."""
        if not request.HasField("leader"):
            raise Refused(LEADER_MISSING)
        own = request.leader
        delete = RequestOp(request_delete_range=DeleteRangeRequest(key=own.key))
        done = await self._queues.txn(unchanged(own.key, own.rev), [delete], [], call)
        return ResignResponse(header=done.header)

    async def Leader(self, request: LeaderRequest, call: Call) -> LeaderResponse:
        """Return the leader's key and value."""
        found = await self._queues.first(request.name, call)
        if not found.kvs:
            raise Refused(NO_LEADER)
        return LeaderResponse(header=found.header, kv=found.kvs[0])

    async def Observe(self, request: LeaderRequest, call: Call) -> AsyncIterator[LeaderResponse]:
        """Yield the current leader, and then every new leader and value."""
        while True:
            found = await self._queues.first(request.name, call)
            if not found.kvs:
                await self._queues.until_entered(request.name, found.header.revision + 1, call)
                continue
            leader = found.kvs[0]
            yield LeaderResponse(header=found.header, kv=leader)
            later = self._queues.changes(leader.key, found.header.revision + 1, call)
            async with aclosing(later) as values:
                async for value in values:
                    reply = LeaderResponse(header=found.header, kv=value)
                    reply.header.revision = value.mod_revision
                    yield reply
