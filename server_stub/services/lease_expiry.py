"""Lease expiry and checkpoints, which the leader drives.

A leader change cannot lose a lease. A deposed leader that has not noticed yet may see a lease
expire that its successor has renewed. It appends the revocation to its own log in the same event
loop iteration in which it checks its leadership (:meth:`LeaseExpiry._revoke`), and never forwards
it. The revocation therefore carries the old term. If the successor was elected with that entry, it
applies the entry before renewing anything. Otherwise the entry is overwritten.
"""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from ...protos.errors import LEASE_NOT_FOUND, Refused
from ...protos.etcdserverpb import InternalRaftRequest, LeaseRevokeRequest
from ..auth.user import MEMBER
from ..lease.lessor import Lessor
from .leadership import Leadership
from .lease_renewal import LeaseRenewal, checkpoint_request
from .proposals import Proposals

log = logging.getLogger(__name__)

EXPIRY_SCAN_SECONDS: Final = 0.5
CONCURRENT_REVOKES: Final = 16


class LeaseExpiry:
    """The task that revokes expired leases while this member is the leader."""

    def __init__(
        self,
        lessor: Lessor,
        leadership: Leadership,
        renewal: LeaseRenewal,
        proposals: Proposals,
        *,
        lease_clock: Callable[[], float],
    ) -> None:
        self._lessor = lessor
        self._leadership = leadership
        self._renewal = renewal
        self._proposals = proposals
        self._lease_clock = lease_clock

    async def run(self) -> None:
        """Scan for expired leases and due checkpoints, forever."""
        while True:
            await asyncio.sleep(EXPIRY_SCAN_SECONDS)
            self._renewal.applied()  # losing leadership must also wake waiting renewals
            is_primary = self._leadership.state.is_primary
            if not (is_primary and self._lessor.has_due(self._lease_clock())):
                continue
            try:
                await self._leadership.prove()
            except Refused as refused:
                log.warning("skipped the scan for expired leases", extra={"reason": str(refused)})
                continue
            await self.revoke_expired()
            checkpoints = self._lessor.due_checkpoints(self._lease_clock())
            if checkpoints:
                await self.checkpoint(checkpoints)

    async def revoke_expired(self) -> None:
        """Revoke the leases that have expired, several at a time."""
        expired = self._lessor.expired(self._lease_clock())
        if expired:
            slots = asyncio.Semaphore(CONCURRENT_REVOKES)
            await asyncio.gather(*(self._revoke(lease_id, slots) for lease_id in expired))

    async def _revoke(self, lease_id: int, slots: asyncio.Semaphore) -> None:
        """Revoke a lease, unless leadership or the lease ended during the wait for a slot."""
        async with slots:
            lessor = self._lessor
            self._leadership.refresh()
            if not (lessor.exists(lease_id) and lessor.has_expired(lease_id, self._lease_clock())):
                return
            revoke = LeaseRevokeRequest(ID=lease_id)
            request = MEMBER.signed(InternalRaftRequest(lease_revoke=revoke))
            try:
                await self._proposals.propose_as_leader(request)
            except Refused as refused:  # the lessor reports the lease again if it still exists
                if refused.refusal is not LEASE_NOT_FOUND:
                    log.warning(
                        "failed to revoke an expired lease",
                        extra={"lease_id": f"{lease_id:016x}", "reason": str(refused)},
                    )

    async def checkpoint(self, checkpoints: list[tuple[int, int]]) -> None:
        """Replicate the remaining TTLs, so that the next leader continues from them."""
        try:
            await self._proposals.propose_as_leader(checkpoint_request(checkpoints))
        except Refused as refused:  # until a retry succeeds, a new leader would extend these
            log.warning("failed to checkpoint leases", extra={"reason": str(refused)})
            lease_ids = [lease_id for lease_id, _ in checkpoints]
            self._lessor.checkpoints_failed(lease_ids, self._lease_clock())
