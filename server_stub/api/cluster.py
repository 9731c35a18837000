"""The Cluster service."""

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

_Response = (
    MemberAddResponse
    | MemberListResponse
    | MemberPromoteResponse
    | MemberRemoveResponse
    | MemberUpdateResponse
)


class Cluster:
    """Handlers that list and change the members.

    Response headers have no revision, because the membership is not part of the key space.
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
        """Return the service's RPC handlers."""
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
        response = MemberListResponse()
        self._fill(response)
        return response

    async def MemberAdd(self, request: MemberAddRequest, call: Call) -> MemberAddResponse:
        """Add a voter or a learner."""
        added = await self._reconfiguration.add(request.peerURLs, is_learner=request.isLearner)
        response = MemberAddResponse(member=added.to_proto())
        self._fill(response)
        return response

    async def MemberRemove(self, request: MemberRemoveRequest, call: Call) -> MemberRemoveResponse:
        """Remove a member."""
        await self._reconfiguration.remove(request.ID)
        response = MemberRemoveResponse()
        self._fill(response)
        return response

    async def MemberUpdate(self, request: MemberUpdateRequest, call: Call) -> MemberUpdateResponse:
        """Update a member's peer URLs."""
        await self._reconfiguration.update(request.ID, request.peerURLs)
        response = MemberUpdateResponse()
        self._fill(response)
        return response

    async def MemberPromote(
        self, request: MemberPromoteRequest, call: Call
    ) -> MemberPromoteResponse:
        """Promote a learner, and respond with the leader's member list."""
        token = token_in(call.metadata) if call.user.name else None
        members = await self._promotion.promote(request.ID, token or "")
        response = MemberPromoteResponse(members=[member.to_proto() for member in members])
        self._fill_header(response)
        return response

    def _fill(self, response: _Response) -> None:
        """Set the header and the member list of a response."""
        members = self._membership.cluster.members
        response.members.extend(member.to_proto() for member in members)
        self._fill_header(response)

    def _fill_header(self, response: _Response) -> None:
        self._headers.fill(response.header)
        response.header.revision = 0
