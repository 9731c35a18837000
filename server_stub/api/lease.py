"""The Lease service."""

from __future__ import annotations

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
    LeaseStatus,
    LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
)
from ..apply.quota import LEASE_COST_BYTES
from ..lease.lessor import Lessor
from ..services.authentication import Authenticator
from ..services.lease_renewal import LeaseRenewal
from ..services.proposals import Proposals
from ..services.request_ids import RequestIds
from .call import Call, Method
from .header import Headers


class Lease:
    """Grants, renews, revokes and lists leases."""

    def __init__(
        self,
        proposals: Proposals,
        renewal: LeaseRenewal,
        lessor: Lessor,
        ids: RequestIds,
        access: Authenticator,
        headers: Headers,
    ) -> None:
        self._proposals = proposals
        self._renewal = renewal
        self._lessor = lessor
        self._ids = ids
        self._access = access
        self._authorizer = access.authorizer
        self._headers = headers

    def methods(self) -> tuple[Method, ...]:
        """The RPCs of the service."""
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
        reply = cast("LeaseGrantResponse", await self._proposals.propose(entry))
        self._headers.fill(reply.header)
        return reply

    async def LeaseRevoke(self, request: LeaseRevokeRequest, call: Call) -> LeaseRevokeResponse:
        """Delete a lease and its keys."""
        entry = call.user.signed(InternalRaftRequest(lease_revoke=request))
        reply = cast("LeaseRevokeResponse", await self._proposals.propose(entry))
        self._headers.fill(reply.header)
        return reply

    async def LeaseKeepAlive(
        self, requests: AsyncIterator[LeaseKeepAliveRequest], call: Call
    ) -> AsyncIterator[LeaseKeepAliveResponse]:
        """Renew the lease in each request; the reply for one that does not exist has TTL 0.

        The header is filled before the lease is renewed, so that its revision is not a later one.
        """
        async for request in requests:
            if self._access.is_on:
                user = await self._access.user_of(call.metadata, call.common_name)
                self._authorizer.check_known(user)
                self._authorizer.check_lease_writes(user, request.ID)
            reply = LeaseKeepAliveResponse(ID=request.ID)
            self._headers.fill(reply.header)
            try:
                reply.TTL = await self._renewal.renew(request.ID)
            except Refused as refused:
                if refused.refusal is not LEASE_NOT_FOUND:
                    raise
            yield reply

    async def LeaseTimeToLive(
        self, request: LeaseTimeToLiveRequest, call: Call
    ) -> LeaseTimeToLiveResponse:
        """Return how long a lease has left; TTL is -1 for one that does not exist."""
        if request.keys:
            self._authorizer.check_lease_reads(call.user, request.ID)
        reply = await self._renewal.time_to_live(request)
        if request.keys:
            self._authorizer.check_current(call.user)
            self._authorizer.check_reads(call.user, reply.keys)  # more may have joined meanwhile
        self._headers.fill(reply.header)
        return reply

    async def LeaseLeases(self, request: LeaseLeasesRequest, call: Call) -> LeaseLeasesResponse:
        """List the leases, the first to expire first."""
        leases = self._lessor.leases()
        if self._access.is_on:
            for lease in leases:
                self._authorizer.check_lease_reads(call.user, lease.id)
        reply = LeaseLeasesResponse(leases=[LeaseStatus(ID=lease.id) for lease in leases])
        self._headers.fill(reply.header)
        return reply
