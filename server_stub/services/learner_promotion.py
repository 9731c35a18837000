"""Promoting a learner to a voter, as a client asks (``MemberPromote``) or the leader decides.

Only the leader knows how much of the log a learner has, so other members forward the request to it.
When the leader promotes learners unasked is decided in :mod:`.learner_monitor`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Final

from ...protos.errors import MEMBER_NOT_FOUND, NO_LEADER, NOT_LEADER, TIMEOUT, Refused
from ..apply.membership import Membership
from ..cluster.membership import ClusterMember, demoting, promoting
from ..peers import Peers, PeerUnreachable
from ..raft.core import Raft
from .admission import check_promotion, check_readiness
from .member_kinds import MemberKinds
from .reconfiguration import Reconfiguration

_ASK_AGAIN_SECONDS: Final = 0.05


class LearnerPromotion:
    """Makes learners voters, and voters learners."""

    def __init__(
        self,
        raft: Raft,
        membership: Membership,
        reconfiguration: Reconfiguration,
        peers: Peers,
        kinds: MemberKinds,
        clock: Callable[[], float],
        *,
        timeout_seconds: float,
    ) -> None:
        self._raft = raft
        self._membership = membership
        self._reconfiguration = reconfiguration
        self._peers = peers
        self._kinds = kinds
        self._clock = clock
        self._timeout_seconds = timeout_seconds
        self.promoted = 0
        """Learners that this member promoted as the leader, for metrics."""
        self.refused: Counter[str] = Counter()
        """Promotions that it refused as the leader, by the text of the refusal."""

    async def promote(self, learner: int, token: str = "") -> Sequence[ClusterMember]:
        """Make a learner a voter, here or at the leader; return the members after that.

        ``token`` is the client's, which an etcd that leads checks again. Raises ``Refused``:
        LEARNER_NOT_READY, NOT_ENOUGH_STARTED, NO_LEADER, TIMEOUT, and what applying raises.
        """
        deadline = self._clock() + self._timeout_seconds
        while (left_seconds := deadline - self._clock()) > 0:
            try:
                if self._leads:
                    return await self.promote_as_leader(learner)
                if self._raft.leader:
                    leader = self._peers.ask(self._raft.leader)
                    return await leader.promote(learner, token, left_seconds)
            except PeerUnreachable:
                pass
            except Refused as refused:
                if refused.refusal.text != NOT_LEADER.text:
                    raise
            await asyncio.sleep(_ASK_AGAIN_SECONDS)
        raise Refused(TIMEOUT if self._raft.leader else NO_LEADER)

    async def promote_as_leader(self, learner: int) -> Sequence[ClusterMember]:
        """Make a learner a voter if this member leads. Raises ``Refused``, NOT_LEADER too."""
        if not self._leads:
            raise Refused(NOT_LEADER)
        try:
            self._check_log_of(learner)
            await self._reconfiguration.propose(promoting(learner), check_promotion)
        except Refused as refused:
            self.refused[str(refused)] += 1
            raise
        self.promoted += 1
        return self._membership.cluster.members

    async def demote_as_leader(self, voter: int) -> None:
        """Make a voter a learner if this member leads. Raises ``Refused``, NOT_LEADER too."""
        member = self._membership.cluster.member(voter)
        if not self._leads:
            raise Refused(NOT_LEADER)
        if member is None:
            raise Refused(MEMBER_NOT_FOUND)
        await self._reconfiguration.propose(demoting(member, self._kinds.bundled()))

    @property
    def may_demote(self) -> bool:
        """Whether all members are known to be bundled ones: etcd has no demotion."""
        return self._kinds.are_all_bundled

    def _check_log_of(self, learner: int) -> None:
        """Raise ``Refused(LEARNER_NOT_READY)`` if its log is far behind the leader's."""
        progress = self._raft.progress
        known = progress.get(learner)
        own_match = progress[self._raft.id].match
        check_readiness(known.match if known is not None else None, own_match)

    @property
    def _leads(self) -> bool:
        return self._raft.leader == self._raft.id
