"""An operator's changes to a cluster. Each change runs on the leader and is idempotent."""

from pathlib import Path
from typing import Final

from ...protos import errors
from ...protos.errors import Code, Refused
from ...protos.etcdserverpb import CompactionRequest, InternalRaftRequest
from ..auth.user import MEMBER
lazy from ..cluster.membership import ClusterMember
lazy from ..member.member import Member

_TRANSFER_SECONDS: Final = 3.0
_TRANSIENT: Final = (
    errors.NOT_ENOUGH_STARTED,
    errors.LEARNER_NOT_READY,
    errors.NOT_LEADER,
    errors.LEADER_TRANSFER_TIMEOUT,
    errors.PROPOSAL_DROPPED,
    # An earlier attempt that timed out was applied first, which the next attempt will see
    errors.PEER_URLS_EXIST,
    errors.MEMBER_NOT_FOUND,
    errors.NOT_A_LEARNER,
)


def is_transient(refused: Refused) -> bool:
    """Return whether a retry may succeed."""
    return refused.refusal in _TRANSIENT or refused.refusal.code is Code.UNAVAILABLE


async def move_leader(peer_url: str, leader: Member) -> None:
    member = await _find(peer_url, leader)
    await leader.leader_transfer.transfer(member.id if member else 0, _TRANSFER_SECONDS)


async def add(peer_url: str, is_learner: bool, leader: Member) -> list[str]:
    """Add a member, and return the peer URLs of all members."""
    if await _find(peer_url, leader) is None:
        await leader.reconfiguration.add([peer_url], is_learner=is_learner)
    return [url for each in leader.membership.cluster.members for url in each.peer_urls]


def find_added(peer_url: str, server: Member) -> list[str] | None:
    """Return the result of :func:`add` if a server is waiting for that member to start."""
    members = server.membership.cluster.members
    if any(peer_url in each.peer_urls and not each.name for each in members):
        return [url for each in members for url in each.peer_urls]
    return None


async def promote(peer_url: str, leader: Member) -> None:
    member = await _find(peer_url, leader)
    if member is None or member.is_learner:
        await leader.promotion.promote_as_leader(member.id if member else 0)


async def remove(peer_url: str, leader: Member) -> None:
    if member := await _find(peer_url, leader):
        await leader.reconfiguration.remove(member.id)


async def compact(revision: int | None, leader: Member) -> int:
    await leader.reads.barrier()
    request = CompactionRequest(revision=leader.store.revision if revision is None else revision)
    if request.revision > leader.store.compacted_revision:
        await leader.proposals.propose(MEMBER.signed(InternalRaftRequest(compaction=request)))
    return leader.store.compacted_revision


async def snapshot(directory: Path, leader: Member) -> Path:
    await leader.reads.barrier()
    async with leader.backend_file:
        await leader.backend.commit_async()
        return leader.backend.snapshot(directory)


async def _find(peer_url: str, leader: Member) -> ClusterMember | None:
    await leader.reads.barrier()
    members = leader.membership.cluster.members
    return next((each for each in members if peer_url in each.peer_urls), None)
