"""Lease renewal and time-to-live requests, which any member forwards to the leader.

An acknowledged renewal survives a leader change. A new leader extends every lease to its TTL plus
an election timeout. A leader renews only within an election timeout of a read index request that
confirmed its leadership, and no successor can predate that request (:class:`.leadership.Proof`). If
a new leader would resume from a checkpoint, that checkpoint is cleared through the log before the
client gets the response.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from ...protos.errors import (
    LEASE_NOT_FOUND,
    TIMEOUT,
    TIMEOUT_APPLIED_INDEX,
    Refused,
)
from ...protos.etcdserverpb import (
    InternalRaftRequest,
    LeaseCheckpoint,
    LeaseCheckpointRequest,
    LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
)
from ..apply.applier import Applier
from ..lease.lessor import Lessor
from ..peers import PeerClient, Peers, PeerUnreachable
from .leadership import Leadership
from .proposals import Proposals
from .reads import Reads

log = logging.getLogger(__name__)


CATCH_UP_SECONDS: Final = 1.0
"""The time that the leader waits for its applier before it responds about a lease."""
_RETRY_SECONDS: Final = 0.05
EXPIRED_OR_REVOKED: Final = -1
"""The TTL reported for a lease that does not exist."""


class LeaseRenewal:
    """The service for lease renewals and TTL lookups, which forwards to the leader if needed."""

    def __init__(
        self,
        lessor: Lessor,
        leadership: Leadership,
        reads: Reads,
        applier: Applier,
        proposals: Proposals,
        peers: Peers,
        clock: Callable[[], float],
        *,
        lease_clock: Callable[[], float],
        timeout_seconds: float,
    ) -> None:
        """Create the service. For ``lease_clock``, see :mod:`.lease.clock`.

        ``timeout_seconds`` limits how long a request keeps trying to reach a leader.
        """
        self._lessor = lessor
        self._leadership = leadership
        self._leader_state = leadership.state
        self._reads = reads
        self._applier = applier
        self._proposals = proposals
        self._peers = peers
        self._clock = clock
        self._lease_clock = lease_clock
        self._timeout_seconds = timeout_seconds
        self._until_gone: dict[int, asyncio.Future[None]] = {}
        """Futures by lease ID, for renewals that wait until an expired lease is revoked."""
        self._applied = asyncio.Event()
        """Pulsed after each batch of applied entries."""

    def applied(self) -> None:
        """Wake the requests that wait for the applier. Call this after each batch of entries."""
        self._applied.set()
        self._applied.clear()
        if self._until_gone:
            lessor, now = self._lessor, self._lease_clock()
            for lease_id in list(self._until_gone):
                if not (lessor.exists(lease_id) and lessor.has_expired(lease_id, now)):
                    self._until_gone.pop(lease_id).set_result(None)

    # On any member

    async def renew(self, lease_id: int) -> int:
        """Renew a lease on the leader, and return its TTL in seconds.

        Raises ``Refused``: LEASE_NOT_FOUND, LEADER_CHANGED, NO_LEADER, TIMEOUT,
        TIMEOUT_APPLIED_INDEX. A lease with a checkpoint can also fail with the errors of
        :meth:`.proposals.Proposals.propose_as_leader`.
        """
        return await self._at_leader(
            lambda: self.renew_here(lease_id),
            lambda leader, seconds: leader.renew_lease(lease_id, seconds),
        )

    async def time_to_live(self, request: LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse:
        """Return a lease's remaining TTL according to the leader, or -1 if it does not exist.

        The response header contains only the revision of the read. Raises ``Refused``:
        LEADER_CHANGED, NO_LEADER, TIMEOUT, TIMEOUT_APPLIED_INDEX.
        """
        try:
            return await self._at_leader(
                lambda: self.time_to_live_here(request),
                lambda leader, seconds: leader.time_to_live(request, seconds),
            )
        except Refused as refused:
            if refused.refusal is not LEASE_NOT_FOUND:
                raise
        reply = LeaseTimeToLiveResponse(ID=request.ID, TTL=EXPIRED_OR_REVOKED)
        reply.header.revision = self._applier.revision
        return reply

    async def _at_leader[T](
        self,
        local: Callable[[], Awaitable[T]],
        forward: Callable[[PeerClient, float], Awaitable[T]],
    ) -> T:
        """Run ``local`` on the leader, or else ``forward`` with the remaining seconds."""
        deadline = self._clock() + self._timeout_seconds
        while not self._leader_state.is_primary:
            leader = await self._leadership.wait_for_leader(deadline)
            left_seconds = deadline - self._clock()
            if left_seconds <= 0:
                raise Refused(TIMEOUT)
            if not self._leader_state.leads:
                try:
                    return await forward(self._peers.ask(leader), left_seconds)
                except (PeerUnreachable, Refused) as error:  # retried until the deadline
                    if isinstance(error, Refused) and error.refusal is LEASE_NOT_FOUND:
                        raise
                    log.debug("forwarding to the leader failed", extra={"reason": str(error)})
            await asyncio.sleep(_RETRY_SECONDS)
        return await local()

    # On the leader

    async def renew_here(self, lease_id: int) -> int:
        """Renew a lease for a client or a peer. Raises ``Refused``.

        For an expired lease, the response waits until the lease is revoked, so that the client then
        finds its keys deleted. A lease with a checkpoint is renewed only after the checkpoint is
        cleared through the log, so that the next leader honors the renewal.
        """
        lessor = self._lessor
        await self._leadership.prove()
        if not lessor.exists(lease_id):
            await self._catch_up()
            await self._leadership.prove()
        while lessor.exists(lease_id):
            if lessor.has_expired(lease_id, self._lease_clock()):
                gone = self._until_gone.setdefault(lease_id, asyncio.Future())
                await asyncio.shield(gone)
            elif lessor.must_clear_checkpoint(lease_id, self._lease_clock()):
                await self._proposals.propose_as_leader(checkpoint_request([(lease_id, 0)]))
            else:
                break
            await self._leadership.prove()  # leadership may have been lost during the wait
        return lessor.renew(lease_id, self._lease_clock())

    async def renew_at_once(self, lease_ids: Sequence[int]) -> Sequence[int]:
        """Renew the leases that need no wait in :meth:`renew_here`. Return 0 for the others."""
        await self._leadership.prove()
        lessor, now = self._lessor, self._lease_clock()
        return [
            lessor.renew(each, now)
            if lessor.exists(each)
            and not (lessor.has_expired(each, now) or lessor.must_clear_checkpoint(each, now))
            else 0
            for each in lease_ids
        ]

    async def time_to_live_here(self, request: LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse:
        """Return a lease's remaining TTL. Raises ``Refused``, including LEASE_NOT_FOUND."""
        await self._leadership.prove()
        await self._catch_up(wants_keys=request.keys)
        lessor, reply = self._lessor, LeaseTimeToLiveResponse(ID=request.ID)
        reply.header.revision = self._applier.revision
        if not lessor.exists(request.ID):
            raise Refused(LEASE_NOT_FOUND)
        lease = lessor.lease(request.ID)
        reply.TTL = lessor.time_to_live(request.ID, self._lease_clock())
        reply.grantedTTL = lease.ttl_seconds
        if request.keys:
            reply.keys.extend(sorted(lease.keys))
        return reply

    async def _catch_up(self, *, wants_keys: bool = False) -> None:
        """Wait until every entry that a client could have seen is applied, such as a new grant.

        With ``wants_keys``, also wait for the applier to be between entries.
        """
        wanted = self._reads.needed_index
        try:
            async with asyncio.timeout(CATCH_UP_SECONDS):
                while self._applier.index < wanted or (wants_keys and self._applier.is_busy):
                    await self._applied.wait()
        except TimeoutError:
            raise Refused(TIMEOUT_APPLIED_INDEX) from None


def checkpoint_request(checkpoints: list[tuple[int, int]]) -> InternalRaftRequest:
    """Build a checkpoint request from (lease ID, remaining seconds). 0 means the full TTL."""
    request = LeaseCheckpointRequest(
        checkpoints=[
            LeaseCheckpoint(ID=lease_id, remaining_TTL=remaining_seconds)
            for lease_id, remaining_seconds in checkpoints
        ]
    )
    return InternalRaftRequest(lease_checkpoint=request)
