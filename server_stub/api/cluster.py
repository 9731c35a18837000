"""The Cluster service."""

from __future__ import annotations

from ...protos import rpcs
from ...protos.etcdserverpb import (
    MemberAddRequest,
    MemberAddResponse,
    MemberListRequest,
    MemberListResponse,
    MemberPromoteRequest,
    MemberPromoteResponse,
    MemberRemoveRequest,
    MemberRemoveResponse,
    MemberUpdateRequest,
    MemberUpdateResponse,
)
from ..apply.membership import Membership
from ..services.authentication import token_in
from ..services.learner_promotion import LearnerPromotion
from ..services.reads import Reads
from ..services.reconfiguration import Reconfiguration, checked_urls
from .call import Call, Method
from .header import Headers

_Reply = (
    MemberAddResponse
    | MemberListResponse
    | MemberPromoteResponse
    | MemberRemoveResponse
    | MemberUpdateResponse
)


class Cluster:
    """Lists and changes the members.

    Headers have no revision: the members are not in the store.
    """

    def __init__(
        self,
        reads: Reads,
        membership: Membership,
        reconfiguration: Reconfiguration,
        promotion: LearnerPromotion,
        headers: Headers,
    ) -> None:
        self._reads = reads
        self._membership = membership
        self._reconfiguration = reconfiguration
        self._promotion = promotion
        self._headers = headers

    def methods(self) -> tuple[Method, ...]:
        """The RPCs of the service."""
        return (
            Method(rpcs.CLUSTER_MEMBER_LIST, self.MemberList),
            Method(
                rpcs.CLUSTER_MEMBER_ADD,
                self.MemberAdd,
                lambda request: checked_urls(request.peerURLs),
            ),
            Method(rpcs.CLUSTER_MEMBER_REMOVE, self.MemberRemove),
            Method(rpcs.CLUSTER_MEMBER_UPDATE, self.MemberUpdate),
            Method(rpcs.CLUSTER_MEMBER_PROMOTE, self.MemberPromote),
        )

    async def MemberList(self, request: MemberListRequest, call: Call) -> MemberListResponse:
        """List the members."""
        if request.linearizable:
            await self._reads.barrier()
        reply = MemberListResponse()
        self._fill(reply)
        return reply

    async def MemberAdd(self, request: MemberAddRequest, call: Call) -> MemberAddResponse:
        """Add a voter or a learner."""
        added = await self._reconfiguration.add(request.peerURLs, is_learner=request.isLearner)
        reply = MemberAddResponse(member=added.to_proto())
        self._fill(reply)
        return reply

    async def MemberRemove(self, request: MemberRemoveRequest, call: Call) -> MemberRemoveResponse:
        """Remove a member."""
        await self._reconfiguration.remove(request.ID)
        reply = MemberRemoveResponse()
        self._fill(reply)
        return reply

    async def MemberUpdate(self, request: MemberUpdateRequest, call: Call) -> MemberUpdateResponse:
        """Change the peer URLs of a member."""
        await self._reconfiguration.update(request.ID, request.peerURLs)
        reply = MemberUpdateResponse()
        self._fill(reply)
        return reply

    async def MemberPromote(
        self, request: MemberPromoteRequest, call: Call
    ) -> MemberPromoteResponse:
        """Make a learner a voter; the members in the reply are as the leader knows them."""
        token = token_in(call.metadata) if call.user.name else None
        members = await self._promotion.promote(request.ID, token or "")
        reply = MemberPromoteResponse(members=[member.to_proto() for member in members])
        self._fill_header(reply)
        return reply

    def _fill(self, reply: _Reply) -> None:
        """Fill the header and the members of a reply."""
        members = self._membership.cluster.members
        reply.members.extend(member.to_proto() for member in members)
        self._fill_header(reply)

    def _fill_header(self, reply: _Reply) -> None:
        self._headers.fill(reply.header)
        reply.header.revision = 0
