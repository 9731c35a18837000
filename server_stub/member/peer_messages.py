"""A member's handlers for the messages and requests of its peers."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from ...protos.errors import FUTURE_REVISION, Refused
from ...protos.etcdserverpb import LeaseTimeToLiveRequest, LeaseTimeToLiveResponse
from ..apply.membership import Membership
from ..cluster.membership import ClusterMember
from ..mvcc.hashing import KVHash
from ..peers import ClusterInfo
from ..raft.core import Raft
from ..raft.messages import Message
from ..replication.consensus import Consensus
from ..replication.state_transfer import StateTransfer
from ..services.authentication import Authenticator
from ..services.hashing import Hashing
from ..services.learner_promotion import LearnerPromotion
from ..services.lease_renewal import LeaseRenewal
from ..services.reads import Reads
from ..services.removal import Removal

_QUORUM_SECONDS: Final = 0.5


class PeerMessages:
    """The member's implementation of :class:`..peers.receiver.Receiver`, for the transport."""

    def __init__(
        self,
        raft: Raft,
        consensus: Consensus,
        membership: Membership,
        state_transfer: StateTransfer,
        lease_renewal: LeaseRenewal,
        promotion: LearnerPromotion,
        hashing: Hashing,
        removal: Removal,
        reads: Reads,
        access: Authenticator,
    ) -> None:
        self._raft = raft
        self._consensus = consensus
        self._membership = membership
        self._state_transfer = state_transfer
        self._lease_renewal = lease_renewal
        self._promotion = promotion
        self._hashing = hashing
        self._removal = removal
        self._reads = reads
        self._access = access

    def step(self, message: Message) -> None:
        """Pass a message to Raft."""
        self._consensus.step(message)

    def unreachable(self, member_id: int) -> None:
        """Report to Raft that messages to a member were lost."""
        self._raft.report_unreachable(member_id)

    def snapshot_status(self, member_id: int, ok: bool) -> None:
        """Report to Raft whether a member has received its snapshot."""
        self._raft.report_snapshot(member_id, ok)
        self._consensus.wake()

    def needs_snapshot(self, message: Message) -> bool:
        """Return whether Raft may need the snapshot that a peer offers."""
        return self._state_transfer.needs(message)

    async def snapshot_arrived(self, message: Message, path: Path) -> None:
        """Offer Raft a snapshot that has been received and saved at ``path``."""
        await self._state_transfer.arrived(message, path, self._consensus.step)

    def is_removed(self, member_id: int) -> bool:
        """Return whether a member was permanently removed from the cluster."""
        return member_id in self._membership.removed

    def removed(self) -> None:
        """Stop soon, because this member was removed before it could apply its removal."""
        self._removal.removed()

    def cluster_info(self) -> ClusterInfo:
        """Describe the cluster as of this member's applied index."""
        cluster = self._membership.cluster
        return ClusterInfo(cluster.id, cluster.members, self._membership.version)

    # HTTP requests from peers. Each handler may raise ``Refused``.

    async def renew_lease(self, lease_id: int) -> int:
        """Renew a lease as the leader."""
        return await self._lease_renewal.renew_here(lease_id)

    async def renew_leases(self, lease_ids: Sequence[int]) -> Sequence[int]:
        """Renew, as the leader, the leases that can be renewed without waiting."""
        return await self._lease_renewal.renew_at_once(lease_ids)

    async def time_to_live(self, request: LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse:
        """Return, as the leader, a lease's remaining TTL."""
        return await self._lease_renewal.time_to_live_here(request)

    async def hash_kv(self, revision: int, *, recompute: bool) -> KVHash:
        """Return the hash at a revision.

        Without ``recompute``, the hash from a compaction to that revision takes precedence.
        With it, FUTURE_REVISION proves that this member does not merely lag, which
        :mod:`..services.divergence` relies on.
        """
        if not recompute:
            return await self._hashing.known_or_at(revision)
        try:
            return await self._hashing.at(revision)
        except Refused as refused:
            if refused.refusal is not FUTURE_REVISION:
                raise
        await self._reads.barrier()
        return await self._hashing.at(revision)

    async def check_root(self, token: str) -> None:
        """Reject a client without the root role, if authentication is enabled."""
        if self._access.is_on:
            self._access.authorizer.check_root(await self._access.user_of({"token": token}, ""))

    async def promote(self, learner: int) -> Sequence[ClusterMember]:
        """Promote a learner as the leader."""
        return await self._promotion.promote_as_leader(learner)

    async def is_downgrading(self) -> bool:
        """Return whether a downgrade is in progress. Without a quorum, use the local state.

        A joining etcd waits for the response, and the quorum may depend on that etcd.
        """
        with suppress(TimeoutError, Refused):
            await asyncio.wait_for(self._reads.barrier(), _QUORUM_SECONDS)
        return bool(self._membership.downgrade_target)
