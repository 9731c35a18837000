"""Compares the stores of all members, which must be equal, and raises the alarm CORRUPT.

A member whose disk or memory has changed a value would serve it for ever: nothing else looks at old
data. The comparison is by HashKV, at one revision, and counts only between members that have
compacted to the same one.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from ...protos.errors import Refused
from ...protos.etcdserverpb import (
    CORRUPT,
    AlarmRequest,
    InternalRaftRequest,
)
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
"""How long a starting member waits for the others, to compare its store with theirs."""


class DataInconsistent(Exception):
    """This member's store differs from another one's, so it must not serve."""


def differing(own_id: int, answers: Mapping[int, KVHash]) -> frozenset[int]:
    """Return the members whose hash differs from that of most members.

    Without a majority nobody can say who is wrong: then all are returned that do not agree with
    ``own_id``, and it too. Members that have compacted to another revision are not compared.
    """
    comparable = _comparable(own_id, answers)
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


def _comparable(own_id: int, answers: Mapping[int, KVHash]) -> dict[int, int]:
    """Return the hashes of the members that have compacted to the same revision as ``own_id``."""
    compacted = answers[own_id].compact_revision
    return {
        member: answer.hash
        for member, answer in answers.items()
        if answer.compact_revision == compacted
    }


class CorruptionChecks:
    """The checks of one member: when it starts, and regularly while it leads."""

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
        """Of the newest compaction for which all members have the same hash."""

    async def check_start(self) -> None:
        """Compare the store with those of the members that answer. Raises ``DataInconsistent``."""
        own_id = {"local-member-id": f"{self._raft.id:x}"}
        log.info("starting initial corruption check", extra=own_id)
        others = self._others()
        try:
            async with asyncio.timeout(CONNECTED_SECONDS):
                await self._peers.until_connected(others, len(others))
        except TimeoutError:
            log.warning("not all members can be asked for the hash of their store")
        answers = await self._answers_now()
        own = answers[self._raft.id]
        hashes = _comparable(self._raft.id, answers)
        wrong = [member for member, value in hashes.items() if value != own.hash]
        if wrong:
            names = ", ".join(f"{member:x}" for member in wrong)
            raise DataInconsistent(
                f"the store differs from that of member {names} at revision {own.hash_revision}:"
                " remove this member from the cluster, and add it again with an empty directory"
            )
        log.info("initial corruption checking passed; no corruption", extra=own_id)

    async def run(self, interval_seconds: float, check: Callable[[], Awaitable[None]]) -> None:
        """Do one of the checks below again and again, while this member leads."""
        while True:
            await asyncio.sleep(interval_seconds)
            try:
                if self._raft.is_leader:
                    await check()
            except Refused as refused:  # compacted meanwhile, or no leader any more
                log.warning("cannot compare the stores now: %s", refused)

    async def check_now(self) -> None:
        """Compare all stores at the current revision; raise alarms. As the leader."""
        await self._reads.barrier()
        answers = await self._answers(await self._hashing.at(0), anew=True)
        await self._raise_alarms(answers, "found hash mismatch")
        peers = {"number-of-peers-checked": len(answers) - 1}
        log.info("finished peer corruption check", extra=peers)

    async def check_compactions(self, revision: int) -> None:
        """Compare all stores at the compacted ``revision``, if there is one; raise alarms.

        What is stored there today can only be compared between bundled members. etcd answers with
        what its compaction has found, so the last ten of those are compared too, back to one that
        all members have. As the leader.
        """
        await self._reads.barrier()
        text, checked, is_wrong = "Detected compaction hash mismatch", set[int](), False
        for found in self._hashing.of_compactions():
            if is_wrong or found.hash_revision <= self._agreed_revision:
                break
            answers = await self._answers(found, anew=False)
            is_wrong = await self._raise_alarms(answers, text)
            checked.add(found.hash_revision)
            if not is_wrong and len(_comparable(self._raft.id, answers)) > len(self._others()):
                self._agreed_revision = found.hash_revision
        if revision > 0 and not is_wrong:
            answers = await self._answers(await self._hashing.at(revision), anew=True)
            await self._raise_alarms(answers, text)
            checked.add(revision)
        log.info("finished compaction hash check", extra={"number-of-hashes-checked": len(checked)})

    async def _raise_alarms(self, answers: Mapping[int, KVHash], text: str) -> bool:
        """Raise an alarm for each member that differs; return whether there is one."""
        wrong = differing(self._raft.id, answers)
        for member in sorted(wrong):
            said = {"peer-id": f"{member:x}", "revision": answers[member].hash_revision}
            log.error(text, extra=said)
            alarm = AlarmRequest(action=AlarmRequest.ACTIVATE, memberID=member, alarm=CORRUPT)
            await self._proposals.propose(MEMBER.signed(InternalRaftRequest(alarm=alarm)))
        return bool(wrong)

    def _others(self) -> list[int]:
        members = self._membership.cluster.members
        return [member.id for member in members if member.id != self._raft.id]

    async def _answers_now(self) -> Mapping[int, KVHash]:
        """Return the hashes at the current revision.

        While this member catches up, that one may be compacted before it is hashed. Then it begins
        again, with a newer one.
        """
        while True:
            try:
                return await self._answers(await self._hashing.at(0), anew=True)
            except Refused as refused:
                log.info("comparing the stores once more: %s", refused)

    async def _answers(self, own: KVHash, *, anew: bool) -> Mapping[int, KVHash]:
        """Return this member's hash, and that of each other one that answers, at its revision."""

        async def ask(member: int) -> tuple[int, KVHash] | None:
            revision, seconds = own.hash_revision, self._timeout_seconds
            try:
                found = await self._peers.ask(member).hash_kv(revision, seconds, anew=anew)
            except (PeerUnreachable, Refused) as error:  # it is away, or behind
                log.warning("member %x has no hash of its store: %s", member, error)
                return None
            # A legacy member hashes the same data differently at some revisions.
            return member, found._replace(hash=own.hash) if found.hash == own.legacy_hash else found

        asked = await asyncio.gather(*map(ask, self._others()))
        return {self._raft.id: own, **dict(filter(None, asked))}
