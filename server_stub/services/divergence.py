"""The self-check with which a member finds out that its state differs from the cluster's.

A false positive is an outage, so the member is fenced only if a quorum of the voters contradicts
it in the same way. Its own vote counts for its own state, so the smaller side of a disagreement is
fenced, and neither member of a two-member cluster is. There are two kinds of evidence:

- **The store.** Peers report another hash at the same revision, or another revision for the same
  log. Two consecutive comparisons must show it.
- **The auth revision.** A proposer stamps its auth revision on each entry, and every member has
  reached that revision by the time it applies the entry. A JWT supplies its own revision, which
  may come from before a restore, so with JWTs a higher revision only triggers a comparison.

A CORRUPT alarm only triggers a comparison too. Any client can raise one, and an etcd leader that is
itself corrupt names the healthy members.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Final

from ...protos.errors import COMPACTED, FUTURE_REVISION, LEASE_NOT_FOUND, Refused
from ...protos.etcdserverpb import (
    CORRUPT,
    AlarmRequest,
    InternalRaftRequest,
    LeaseTimeToLiveRequest,
    RequestHeader,
)
from ..apply.applier import Applier
from ..apply.membership import Membership
from ..auth.user import MEMBER
from ..config import Settings
from ..mvcc.backend import Backend
from ..mvcc.hashing import KVHash, load_unhashed
from ..mvcc.index import FROM_KEY
from ..mvcc.store import Store
from ..peers import Peers, PeerUnreachable
from ..raft.core import Raft
from .fence import Fence
from .hashing import Hashing
from .leader_transfer import LeaderTransfer
from .proposals import Proposals
from .reads import Reads
from .request_ids import is_issued_by

log = logging.getLogger(__name__)

POLL_SECONDS: Final = 1.0
"""The interval for noticing alarms, and the delay before a mismatch is confirmed."""
HASHED_BYTES_PER_SECOND: Final = 100_000
"""The average hashing rate. A hash reads the whole store, and etcd delays commits meanwhile."""

_BEHIND: Final = "has applied the same log without reaching this revision"
_AHEAD: Final = "has reached a higher revision with the same log"


def comparison_interval_seconds(min_seconds: float, store_bytes: int) -> float:
    """Return the time between routine comparisons, which grows with their cost."""
    return max(min_seconds, store_bytes / HASHED_BYTES_PER_SECOND)


def quorum_objection(objections: Mapping[int, str], voters: int) -> str | None:
    """Return the objection that a quorum of the voters shares, if there is one."""
    counts = Counter(objections.values())
    return next((text for text, count in counts.items() if 2 * count > voters), None)


class StoreComparison:
    """A comparison of this member's store with those of the voters."""

    def __init__(
        self,
        own_id: int,
        membership: Membership,
        backend: Backend,
        store: Store,
        hashing: Hashing,
        peers: Peers,
        reads: Reads,
        proposals: Proposals,
        *,
        timeout_seconds: float,
    ) -> None:
        self._own_id = own_id
        self._membership = membership
        self._backend = backend
        self._store = store
        self._hashing = hashing
        self._peers = peers
        self._reads = reads
        self._proposals = proposals
        self._timeout_seconds = timeout_seconds

    async def find_divergence(self) -> str | None:
        """Return how a quorum contradicts this member's store; None if no quorum does.

        Peers are asked one at a time, and only while a quorum of objections is still possible. So
        a healthy member of a three-member cluster asks one peer. Raises ``Refused`` if this member
        has no leader or compacts the revision meanwhile.
        """
        cluster = self._membership.cluster
        voters = sum(not member.is_learner for member in cluster.members)
        remaining = [
            member.id
            for member in cluster.voters_besides(self._own_id)
            if self._peers.program(member.id) is not None
        ]
        if 2 * len(remaining) <= voters:
            return None
        await self._reads.barrier()
        own = await self._hashing.at(self._store.revision)
        is_hash_reliable = self._is_reliable(own)
        objections: dict[int, str] = {}
        while remaining and 2 * (len(objections) + len(remaining)) > voters:
            member = remaining.pop()
            with suppress(Refused, PeerUnreachable):
                if objection := await self._objection(member, own, is_hash_reliable):
                    objections[member] = objection
        shared = quorum_objection(objections, voters)
        if shared is None:
            return None
        return f"at revision {own.hash_revision}, a quorum of the voters {shared}"

    def _is_reliable(self, own: KVHash) -> bool:
        """Return whether every member with the same data computes this hash.

        If no key is visible, or only recreated keys are (see :mod:`..mvcc.hashing`), etcd also
        hashes the rows that its compaction has yet to delete. An etcd that received this member's
        snapshot hashes the rows that this member skips.
        """
        if own.compact_revision <= 0:
            return True
        if own.has_only_recreated_keys:
            return False
        has_keys = self._store.range_page(b"", FROM_KEY, revision=own.hash_revision, limit=1)
        return bool(has_keys) and not load_unhashed(self._backend)

    async def _objection(self, member: int, own: KVHash, is_hash_reliable: bool) -> str | None:
        """Return how a peer's store provably differs from this member's, if it does."""
        revision = own.hash_revision
        try:
            theirs = await self._hash_of(member, revision)
        except Refused as refused:
            if refused.refusal is FUTURE_REVISION:
                return _BEHIND
            if refused.refusal is not COMPACTED:
                raise
            await self._reads.barrier()
            return _AHEAD if self._store.compacted_revision < revision else None
        is_comparable = is_hash_reliable and theirs.compact_revision == own.compact_revision
        if is_comparable and theirs.hash != own.hash:
            return f"has the hash {theirs.hash}, and this member has {own.hash}"
        if theirs.current_revision > self._store.revision:
            await self._reads.barrier()  # This member now has every entry that the peer had.
        return _AHEAD if theirs.current_revision > self._store.revision else None

    async def _hash_of(self, member: int, revision: int) -> KVHash:
        """Return a peer's hash. Raises FUTURE_REVISION only if the peer does not merely lag."""
        peer, seconds = self._peers.ask(member), self._timeout_seconds
        try:
            return await peer.hash_kv(revision, seconds, recompute=True)
        except Refused as refused:
            # A bundled peer catches up before it reports a future revision.
            if refused.refusal is not FUTURE_REVISION or self._peers.is_bundled(member):
                raise
        # An etcd does not. Committing another entry tells a quorum that the earlier entries are
        # committed, and etcd applies its committed entries before it looks up a lease.
        await self._proposals.propose(MEMBER.signed(InternalRaftRequest(alarm=AlarmRequest())))
        try:
            await peer.time_to_live(LeaseTimeToLiveRequest(), seconds)
        except Refused as refused:
            if refused.refusal is not LEASE_NOT_FOUND:
                raise
        return await peer.hash_kv(revision, seconds, recompute=True)


class DivergenceMonitor:
    """The background task that weighs the evidence and activates the fence."""

    def __init__(
        self,
        raft: Raft,
        applier: Applier,
        backend: Backend,
        peers: Peers,
        comparison: StoreComparison,
        fence: Fence,
        leader_transfer: LeaderTransfer,
        settings: Settings,
        clock: Callable[[], float],
    ) -> None:
        self._raft = raft
        self._applier = applier
        self._backend = backend
        self._peers = peers
        self._comparison = comparison
        self._fence = fence
        self._leader_transfer = leader_transfer
        self._min_interval_seconds = settings.divergence_check_seconds
        self._uses_jwt = settings.jwt is not None
        self._clock = clock
        self._auth_revisions: dict[int, int] = {}
        """The highest auth revision of each peer that was ahead of this member's."""
        self._highest_auth_revision = 0
        self._corrupt_members: set[int] = set()
        self._is_suspected = False
        self._has_mismatch = False
        """Whether the last comparison found a divergence, which the next one must confirm."""
        self._compared_at = clock()
        self._compared_index = 0

    async def run(self) -> None:
        """Call :meth:`step` forever."""
        while True:
            await asyncio.sleep(min(POLL_SECONDS, self._min_interval_seconds or POLL_SECONDS))
            await self.step()

    async def step(self) -> None:
        """Compare the stores if that is due. Once fenced, hand over the leadership."""
        if self._fence.is_active:
            # A fenced leader cannot expire leases, and its snapshots would spread its state.
            await self._leader_transfer.transfer_before_stop()
        elif self._min_interval_seconds and self._is_comparison_due():
            await self._compare()

    def suspect(self) -> None:
        """Compare the stores soon, regardless of the interval."""
        self._is_suspected = True

    def auth_revision_exceeded(self, header: RequestHeader) -> None:
        """Weigh an entry whose auth revision is higher than this member's, before it is applied."""
        if header.auth_revision > self._highest_auth_revision:
            self._highest_auth_revision = header.auth_revision
            self.suspect()
        if self._uses_jwt or not self._min_interval_seconds or self._fence.is_active:
            return
        members = self._applier.membership.cluster.members
        proposers = [member.id for member in members if is_issued_by(header.ID, member.id)]
        if len(proposers) != 1 or proposers[0] == self._raft.id:
            return
        self._auth_revisions[proposers[0]] = header.auth_revision
        own = self._applier.auth.revision
        ahead = {member for member, revision in self._auth_revisions.items() if revision > own}
        voters = {member.id for member in members if not member.is_learner}
        # All etcds apply auth entries alike, and some may never propose one, so one speaks for all.
        if any(map(self._peers.is_etcd, ahead)):
            ahead.update(filter(self._peers.is_etcd, voters))
        if 2 * len(ahead & voters) > len(voters):
            self._fence.activate(
                f"member {proposers[0]:x} had reached auth revision {header.auth_revision},"
                f" and this member only {own}"
            )

    def _is_comparison_due(self) -> bool:
        corrupt = {alarm.memberID for alarm in self._applier.alarms.raised(CORRUPT)}
        has_new_alarm, self._corrupt_members = bool(corrupt - self._corrupt_members), corrupt
        if has_new_alarm or self._is_suspected or self._has_mismatch:
            return True
        if self._applier.index == self._compared_index:  # An idle member acknowledges no writes.
            return False
        interval = comparison_interval_seconds(self._min_interval_seconds, self._backend.size_bytes)
        return self._clock() - self._compared_at >= interval

    async def _compare(self) -> None:
        index, self._is_suspected = self._applier.index, False
        try:
            reason = await self._comparison.find_divergence()
        except Refused as refused:
            log.debug("cannot compare the store with the other members': %s", refused)
            # Retry soon without a leader, but never hash in a loop because of frequent compactions.
            self._is_suspected |= refused.refusal is not COMPACTED
            return
        finally:
            self._compared_at = self._clock()
        self._compared_index = index
        if reason is not None and self._has_mismatch:
            self._fence.activate(reason)
        self._has_mismatch = reason is not None
