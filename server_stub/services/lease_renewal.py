"""Renewing leases and reading their time to live: any member can be asked, the leader answers.

Why every renewal that a client gets an answer for holds. A new leader gives every lease an
election timeout on top of its TTL. A leader renews only within an election timeout after it asked
the question whose answer proved that it leads, and no other member becomes leader before that
question (:class:`.leadership.Proof`). Where a new leader would go on from a checkpoint, the log
clears that checkpoint before the client gets the answer.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Final, TypeVar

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
from ..peers import Peers, PeerUnreachable, Questions
from .leadership import Leadership
from .proposals import Proposals
from .reads import Reads

log = logging.getLogger(__name__)

T = TypeVar("T")

CATCH_UP_SECONDS: Final = 1.0
"""How long a leader waits for its applier before it says that a lease does not exist."""
_ASK_AGAIN_SECONDS: Final = 0.05
EXPIRED_OR_REVOKED: Final = -1
"""The time to live of a lease that does not exist."""


class LeaseRenewal:
    """Renews leases and returns their time to live, here or at the leader."""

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
        """``lease_clock`` is the clock of leases; see :mod:`.lease.clock`.

        ``timeout_seconds``: how long a request looks for a leader that answers it.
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
        """Renewals that wait until an expired lease is revoked, by its id."""
        self._applied = asyncio.Event()
        """Set for a moment after each batch of entries."""

    def applied(self) -> None:
        """Wake what waits for the applier; call it after each batch of entries."""
        self._applied.set()
        self._applied.clear()
        if self._until_gone:
            lessor, now = self._lessor, self._lease_clock()
            for lease_id in list(self._until_gone):
                if not (lessor.exists(lease_id) and lessor.has_expired(lease_id, now)):
                    self._until_gone.pop(lease_id).set_result(None)

    # What clients ask of any member

    async def renew(self, lease_id: int) -> int:
        """Renew a lease, here or at the leader; return its TTL in seconds.

        Raises ``Refused``: LEASE_NOT_FOUND, LEADER_CHANGED, NO_LEADER, TIMEOUT,
        TIMEOUT_APPLIED_INDEX; for a lease with a checkpoint also what
        :meth:`.proposals.Proposals.propose_as_leader` raises.
        """
        return await self._at_leader(
            lambda: self.renew_here(lease_id),
            lambda leader, seconds: leader.renew_lease(lease_id, seconds),
        )

    async def time_to_live(self, request: LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse:
        """Return how long a lease has left, as the leader sees it; -1 if it does not exist.

        The header of the reply has only the revision at which it was read. Raises ``Refused``:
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

    async def _at_leader(
        self, here: Callable[[], Awaitable[T]], ask: Callable[[Questions, float], Awaitable[T]]
    ) -> T:
        """Return the leader's answer; ``ask`` gets the seconds that are left for it."""
        deadline = self._clock() + self._timeout_seconds
        while not self._leader_state.is_primary:
            leader = await self._leadership.some_leader(deadline)
            left_seconds = deadline - self._clock()
            if left_seconds <= 0:
                raise Refused(TIMEOUT)
            if not self._leader_state.leads:
                try:
                    return await ask(self._peers.ask(leader), left_seconds)
                except (PeerUnreachable, Refused) as error:  # retried until the deadline
                    if isinstance(error, Refused) and error.refusal is LEASE_NOT_FOUND:
                        raise
                    log.debug("the leader did not answer", extra={"reason": str(error)})
            await asyncio.sleep(_ASK_AGAIN_SECONDS)
        return await here()

    # What the leader answers

    async def renew_here(self, lease_id: int) -> int:
        """Renew a lease, also for another member. Raises ``Refused``.

        The answer for an expired lease waits until the lease is revoked, so that a client that
        learns of its end finds its keys deleted. A lease with a checkpoint is renewed once the log
        has cleared the checkpoint, so that the next leader knows of the renewal.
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
            await self._leadership.prove()  # much may have happened meanwhile
        return lessor.renew(lease_id, self._lease_clock())

    async def renew_at_once(self, lease_ids: Sequence[int]) -> Sequence[int]:
        """Renew the leases for which :meth:`renew_here` would not wait; 0 for the others."""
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
        """Return how long a lease has left. Raises ``Refused``, also LEASE_NOT_FOUND."""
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
        """Wait until everything is applied that a client may know of, such as a lease just granted.

        The keys of a lease can be read only between two entries.
        """
        wanted = self._reads.needed_index
        try:
            async with asyncio.timeout(CATCH_UP_SECONDS):
                while self._applier.index < wanted or (wants_keys and self._applier.is_busy):
                    await self._applied.wait()
        except TimeoutError:
            raise Refused(TIMEOUT_APPLIED_INDEX) from None


def checkpoint_request(checkpoints: list[tuple[int, int]]) -> InternalRaftRequest:
    """Return the request that records how many seconds are left of leases; 0: the whole TTL."""
    request = LeaseCheckpointRequest(
        checkpoints=[
            LeaseCheckpoint(ID=lease_id, remaining_TTL=remaining_seconds)
            for lease_id, remaining_seconds in checkpoints
        ]
    )
    return InternalRaftRequest(lease_checkpoint=request)
