"""The leader's task that executes the decisions of :class:`.LearnerMonitor`."""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from ...protos.errors import Refused
from ..apply.membership import Membership
from ..config import Settings
from ..raft.core import Raft
from .learner_monitor import (
    POLL_SECONDS,
    Demotion,
    LearnerMonitor,
    MemberProgress,
    Promotion,
    PromotionPolicy,
)
from .learner_promotion import LearnerPromotion

log = logging.getLogger(__name__)

_RETRY_SECONDS: Final = 1.0
_OFF: Final = "disabled: a member is an etcd or has not started yet"


def policy_of(settings: Settings) -> PromotionPolicy:
    """Return the promotion policy that the flags configure."""
    return PromotionPolicy(
        auto_promote=settings.learner_auto_promote,
        max_lag=settings.learner_promote_max_lag,
        healthy_seconds=settings.learner_promote_healthy_seconds,
        standby_seconds=settings.standby_failover_seconds,
    )


class AutomaticPromotion:
    """Automatic learner promotion and standby failover, which run on the leader if enabled."""

    def __init__(
        self,
        raft: Raft,
        membership: Membership,
        promotion: LearnerPromotion,
        settings: Settings,
        clock: Callable[[], float],
    ) -> None:
        self._raft = raft
        self._membership = membership
        self._promotion = promotion
        self._clock = clock
        self._policy = policy_of(settings)
        self._had_standby = True
        self._monitor = LearnerMonitor(self._policy, settings.election_timeout_ms / 1000)

    async def run(self) -> None:
        """Poll the members forever, or return immediately if both features are disabled."""
        while not self._policy.is_idle:
            await asyncio.sleep(POLL_SECONDS)
            step = self.poll()
            if step is not None:
                await self._execute(step)

    def poll(self) -> Promotion | Demotion | None:
        """Record the members' progress, and return the next step, if any."""
        raft = self._raft
        if raft.leader != raft.id:
            self._monitor.forget()
            return None
        learners = {each.id for each in self._membership.cluster.members if each.is_learner}
        members = [
            MemberProgress(member, member in learners, progress.match, raft.has_heard_from(member))
            for member, progress in raft.progress.items()
        ]
        may_demote = self._promotion.may_demote
        if self._policy.standby_seconds and may_demote != self._had_standby:
            self._had_standby = may_demote
            log.warning("--standby-failover is %s", "enabled again" if may_demote else _OFF)
        last_index, now = raft.log.last_index, self._clock()
        return self._monitor.observe(raft.id, members, last_index, now, may_demote=may_demote)

    async def _execute(self, step: Promotion | Demotion) -> None:
        fields = {"member": f"{step.id:x}", "reason": step.reason}
        try:
            if isinstance(step, Promotion):
                await self._promotion.promote_as_leader(step.id)
            else:
                await self._promotion.demote_as_leader(step.id)
        except Refused as refused:
            log.warning("could not %s", step.verb, extra={**fields, "refused": str(refused)})
            self._monitor.refused(step.id, self._clock())
            await asyncio.sleep(_RETRY_SECONDS)
        else:
            log.warning("%sd automatically", step.verb, extra=fields)
