"""etcd's optional corruption checks: the check at startup, and the leader's periodic checks.

Nothing else reads old data, so a member whose disk or memory has changed a value would serve it
forever. The checks compare HashKV at one revision, between members that have compacted to the same
revision. The periodic checks raise the CORRUPT alarm, which stops writes on the whole cluster.
:mod:`.divergence` has the check that runs by default and affects only the member that differs.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from ...protos.errors import Refused
from ...protos.etcdserverpb import CORRUPT, AlarmRequest, InternalRaftRequest
from ..apply.membership import Membership
from ..auth.user import MEMBER
from ..mvcc.hashing import KVHash
from ..peers import Peers, PeerUnreachable
from ..raft.core import Raft
from .hashing import Hashing
from .proposals import Proposals
from .reads import Reads

log = logging.getLogger(__name__)

CONNECTED_SECONDS: Final = 1.0
"""The time that the check at startup waits for the other members to connect."""


class DataInconsistent(Exception):
    """This member's store differs from another member's, so it must not start."""


def differing(own_id: int, hashes: Mapping[int, KVHash]) -> frozenset[int]:
    """Return the members whose hash differs from the majority's.

    Without a majority, any of them may be wrong. The result is then ``own_id`` and every member
    that disagrees with it. Members that have compacted to another revision are ignored.
    """
    comparable = _comparable(own_id, hashes)
    if len(set(comparable.values())) < 2:
        return frozenset()
    common, count = Counter(comparable.values()).most_common(1)[0]
    if 2 * count <= len(comparable):
        return frozenset(
            member
            for member, value in comparable.items()
            if value != comparable[own_id] or member == own_id
        )
    return frozenset(member for member, value in comparable.items() if value != common)


def _comparable(own_id: int, hashes: Mapping[int, KVHash]) -> dict[int, int]:
    """Return the hashes of the members that have compacted to the same revision as ``own_id``."""
    compacted = hashes[own_id].compact_revision
    return {
        member: found.hash
        for member, found in hashes.items()
        if found.compact_revision == compacted
    }


class CorruptionChecks:
    """One member's check at startup, and its periodic checks while it is the leader."""

    def __init__(
        self,
        raft: Raft,
        membership: Membership,
        hashing: Hashing,
        peers: Peers,
        reads: Reads,
        proposals: Proposals,
        *,
        timeout_seconds: float,
    ) -> None:
        self._raft = raft
        self._membership = membership
        self._hashing = hashing
        self._peers = peers
        self._reads = reads
        self._proposals = proposals
        self._timeout_seconds = timeout_seconds
        self._agreed_revision = 0
        """The revision of the newest compaction for which all members have the same hash."""
        self.on_own_mismatch: Callable[[], None] = lambda: None
        """Called before this member raises an alarm against itself, which may never commit."""

    async def check_start(self) -> None:
        """Compare the store with those of the reachable members. Raises ``DataInconsistent``."""
        own_id = {"local-member-id": f"{self._raft.id:x}"}
        log.info("starting initial corruption check", extra=own_id)
        others = self._others()
        try:
            async with asyncio.timeout(CONNECTED_SECONDS):
                await self._peers.until_connected(others, len(others))
        except TimeoutError:
            log.warning("some members are unreachable; the initial corruption check skips them")
        hashes = await self._current_hashes()
        own = hashes[self._raft.id]
        comparable = _comparable(self._raft.id, hashes)
        mismatched = [member for member, value in comparable.items() if value != own.hash]
        if mismatched:
            names = ", ".join(f"{member:x}" for member in mismatched)
            raise DataInconsistent(
                f"the store differs from that of member {names} at revision {own.hash_revision};"
                " remove this member from the cluster and add it again with an empty data directory"
            )
        log.info("initial corruption checking passed; no corruption", extra=own_id)

    async def run(self, interval_seconds: float, check: Callable[[], Awaitable[None]]) -> None:
        """Run ``check`` periodically, whenever this member is the leader."""
        while True:
            await asyncio.sleep(interval_seconds)
            try:
                if self._raft.is_leader:
                    await check()
            except Refused as refused:  # A compaction or a leader change interrupted the check.
                log.warning("skipping this corruption check: %s", refused)

    async def check_now(self) -> None:
        """Compare all stores at the current revision, and raise alarms. For the leader."""
        await self._reads.barrier()
        hashes = await self._collect(await self._hashing.at(0), recompute=True)
        await self._raise_alarms(hashes, "found hash mismatch")
        peers = {"number-of-peers-checked": len(hashes) - 1}
        log.info("finished peer corruption check", extra=peers)

    async def check_compactions(self, revision: int) -> None:
        """Compare all stores at the compacted ``revision``, if any, and raise alarms.

        For the leader. Only bundled members can hash their current data at that revision. An etcd
        returns the hash that its compaction computed, so the last ten compactions are compared
        too, back to the newest one that all members have.
        """
        await self._reads.barrier()
        text, checked, has_mismatch = "Detected compaction hash mismatch", set[int](), False
        for own in self._hashing.of_compactions():
            if has_mismatch or own.hash_revision <= self._agreed_revision:
                break
            hashes = await self._collect(own, recompute=False)
            has_mismatch = await self._raise_alarms(hashes, text)
            checked.add(own.hash_revision)
            if not has_mismatch and len(_comparable(self._raft.id, hashes)) > len(self._others()):
                self._agreed_revision = own.hash_revision
        if revision > 0 and not has_mismatch:
            hashes = await self._collect(await self._hashing.at(revision), recompute=True)
            await self._raise_alarms(hashes, text)
            checked.add(revision)
        log.info("finished compaction hash check", extra={"number-of-hashes-checked": len(checked)})

    async def _raise_alarms(self, hashes: Mapping[int, KVHash], text: str) -> bool:
        """Raise an alarm for each member that differs; return whether any does."""
        mismatched = differing(self._raft.id, hashes)
        if self._raft.id in mismatched:
            self.on_own_mismatch()
        for member in sorted(mismatched):
            fields = {"peer-id": f"{member:x}", "revision": hashes[member].hash_revision}
            log.error(text, extra=fields)
            alarm = AlarmRequest(action=AlarmRequest.ACTIVATE, memberID=member, alarm=CORRUPT)
            await self._proposals.propose(MEMBER.signed(InternalRaftRequest(alarm=alarm)))
        return bool(mismatched)

    def _others(self) -> list[int]:
        members = self._membership.cluster.members
        return [member.id for member in members if member.id != self._raft.id]

    async def _current_hashes(self) -> Mapping[int, KVHash]:
        """Return the members' hashes at the current revision.

        While this member catches up, it may compact that revision before it has hashed it. It then
        retries with a newer revision.
        """
        while True:
            try:
                return await self._collect(await self._hashing.at(0), recompute=True)
            except Refused as refused:
                log.info("restarting the initial corruption check: %s", refused)

    async def _collect(self, own: KVHash, *, recompute: bool) -> Mapping[int, KVHash]:
        """Return ``own``, and the hash at the same revision of every member that responds."""

        async def fetch(member: int) -> tuple[int, KVHash] | None:
            revision, seconds = own.hash_revision, self._timeout_seconds
            try:
                found = await self._peers.ask(member).hash_kv(
                    revision, seconds, recompute=recompute
                )
            except (PeerUnreachable, Refused) as error:  # It is down, or it lags.
                log.warning("cannot get the store hash of member %x: %s", member, error)
                return None
            return member, found

        fetched = await asyncio.gather(*map(fetch, self._others()))
        return {self._raft.id: own, **dict(filter(None, fetched))}
