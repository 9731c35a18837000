"""Learner promotion, for ``MemberPromote`` requests and for automatic promotion.

Only the leader knows a learner's progress, so other members forward the request to the leader.
:mod:`.learner_monitor` decides when to promote automatically.
"""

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

_RETRY_SECONDS: Final = 0.05


class LearnerPromotion:
    """The service that promotes learners and demotes voters."""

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
        """The number of learners that this member promoted as the leader, for metrics."""
        self.refused: Counter[str] = Counter()
        """The promotions that this member rejected as the leader, counted by error message."""

    async def promote(self, learner: int, token: str = "") -> Sequence[ClusterMember]:
        """Promote a learner, forwarding to the leader if necessary. Return the resulting members.

        ``token`` is the client's auth token, which an etcd leader checks again. Raises ``Refused``:
        LEARNER_NOT_READY, NOT_ENOUGH_STARTED, NO_LEADER, TIMEOUT, or an error from applying the
        change.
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
            await asyncio.sleep(_RETRY_SECONDS)
        raise Refused(TIMEOUT if self._raft.leader else NO_LEADER)

    async def promote_as_leader(self, learner: int) -> Sequence[ClusterMember]:
        """Promote a learner. Raises ``Refused``, with NOT_LEADER unless this is the leader."""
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
        """Demote a voter. Raises ``Refused``, with NOT_LEADER unless this is the leader."""
        member = self._membership.cluster.member(voter)
        if not self._leads:
            raise Refused(NOT_LEADER)
        if member is None:
            raise Refused(MEMBER_NOT_FOUND)
        await self._reconfiguration.propose(demoting(member, self._kinds.bundled()))

    @property
    def may_demote(self) -> bool:
        """Whether all members are known to be bundled members. etcd does not support demotion."""
        return self._kinds.are_all_bundled

    def _check_log_of(self, learner: int) -> None:
        """Raise ``Refused(LEARNER_NOT_READY)`` if the learner's log is far behind the leader's."""
        progress = self._raft.progress
        known = progress.get(learner)
        own_match = progress[self._raft.id].match
        check_readiness(known.match if known is not None else None, own_match)

    @property
    def _leads(self) -> bool:
        return self._raft.leader == self._raft.id
