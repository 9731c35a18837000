"""The Lease service."""

from collections.abc import AsyncIterator
from typing import cast

from ...protos import rpcs
from ...protos.errors import LEASE_NOT_FOUND, Refused
from ...protos.etcdserverpb import (
    InternalRaftRequest,
    LeaseGrantRequest,
    LeaseGrantResponse,
    LeaseKeepAliveRequest,
    LeaseKeepAliveResponse,
    LeaseLeasesRequest,
    LeaseLeasesResponse,
    LeaseRevokeRequest,
    LeaseRevokeResponse,
    LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
)
from ..apply.quota import LEASE_COST_BYTES
from ..lease.lessor import Lessor
from ..mvcc.slices import Pacer, Work
from ..services.authentication import Authenticator
from ..services.lease_renewal import LeaseRenewal
from ..services.proposals import Proposals
from ..services.request_ids import RequestIds
from .call import Call, Method
from .header import Headers
from .slice_runner import SliceRunner


class LeaseService:
    """The handlers that grant, renew, revoke and list leases."""

    def __init__(
        self,
        proposals: Proposals,
        renewal: LeaseRenewal,
        lessor: Lessor,
        ids: RequestIds,
        authenticator: Authenticator,
        headers: Headers,
    ) -> None:
        self._proposals = proposals
        self._renewal = renewal
        self._lessor = lessor
        self._ids = ids
        self._authenticator = authenticator
        self._authorizer = authenticator.authorizer
        self._headers = headers
        self._slices = SliceRunner()

    def methods(self) -> tuple[Method, ...]:
        """Return the service's RPCs."""
        return (
            Method(rpcs.LEASE_LEASE_GRANT, self.LeaseGrant),
            Method(rpcs.LEASE_LEASE_REVOKE, self.LeaseRevoke),
            Method(rpcs.LEASE_LEASE_KEEP_ALIVE, self.LeaseKeepAlive),
            Method(rpcs.LEASE_LEASE_TIME_TO_LIVE, self.LeaseTimeToLive),
            Method(rpcs.LEASE_LEASE_LEASES, self.LeaseLeases),
        )

    async def LeaseGrant(self, request: LeaseGrantRequest, call: Call) -> LeaseGrantResponse:
        """Create a lease, with the requested ID or a new one."""
        await self._proposals.check_room(LEASE_COST_BYTES)
        entry = InternalRaftRequest(lease_grant=request)
        while entry.lease_grant.ID == 0:
            entry.lease_grant.ID = self._ids.next_lease()
        response = cast("LeaseGrantResponse", await self._proposals.propose(entry))
        self._headers.fill(response.header)
        return response

    async def LeaseRevoke(self, request: LeaseRevokeRequest, call: Call) -> LeaseRevokeResponse:
        """Delete a lease and its keys."""
        entry = call.user.signed(InternalRaftRequest(lease_revoke=request))
        response = cast("LeaseRevokeResponse", await self._proposals.propose(entry))
        self._headers.fill(response.header)
        return response

    async def LeaseKeepAlive(
        self, requests: AsyncIterator[LeaseKeepAliveRequest], call: Call
    ) -> AsyncIterator[LeaseKeepAliveResponse]:
        """Renew the lease in each request. The response for a missing lease has TTL 0.

        The header is filled first, so that its revision is never later than the renewal.
        """
        async for request in requests:
            if self._authenticator.is_on:
                user = await self._authenticator.user_of(call.metadata, call.common_name)
                self._authorizer.check_known(user)
                self._authorizer.check_lease_writes(user, request.ID)
            response = LeaseKeepAliveResponse(ID=request.ID)
            self._headers.fill(response.header)
            try:
                response.TTL = await self._renewal.renew(request.ID)
            except Refused as refused:
                if refused.refusal is not LEASE_NOT_FOUND:
                    raise
            yield response

    async def LeaseTimeToLive(
        self, request: LeaseTimeToLiveRequest, call: Call
    ) -> LeaseTimeToLiveResponse:
        """Return a lease's remaining TTL, which is -1 for a missing lease."""
        if request.keys:
            self._authorizer.check_lease_reads(call.user, request.ID)
        response = await self._renewal.time_to_live(request)
        if request.keys:
            self._authorizer.check_current(call.user)
            self._authorizer.check_reads(call.user, response.keys)  # keys may have been added
        self._headers.fill(response.header)
        return response

    async def LeaseLeases(self, request: LeaseLeasesRequest, call: Call) -> LeaseLeasesResponse:
        """List the leases in order of expiry."""
        response = await self._slices.run(self._list(call))
        self._headers.fill(response.header)
        return response

    def _list(self, call: Call) -> Work[LeaseLeasesResponse]:
        """List the leases that exist at the first slice, if the user may read all their keys."""
        response, pacer = LeaseLeasesResponse(), Pacer()
        is_checked = self._authenticator.is_on
        for lease in self._lessor.leases():
            if is_checked:
                self._authorizer.check_lease_reads(call.user, lease.id)
            response.leases.add(ID=lease.id)
            if pacer.is_due():
                yield
        return response
