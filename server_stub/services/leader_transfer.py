"""Leadership transfer, for ``MoveLeader`` requests and for graceful shutdown."""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from ...protos.errors import (
    BAD_LEADER_TRANSFEREE,
    LEADER_TRANSFER_TIMEOUT,
    NOT_LEADER,
    Refused,
)
from ..apply.membership import Membership
from ..peers import Peers
from ..race import completes
from ..raft.core import Raft
from .leadership import Leadership

log = logging.getLogger(__name__)

LINGER_SECONDS: Final = 0.03
"""The time for which a stopping ex-leader forwards proposals, until the others know the new one."""


class LeaderTransfer:
    """The service that transfers this member's leadership to another voter."""

    def __init__(
        self,
        raft: Raft,
        membership: Membership,
        leadership: Leadership,
        peers: Peers,
        *,
        wake: Callable[[], None],
        election_timeout_seconds: float,
    ) -> None:
        """Create the service. ``wake`` is :meth:`.replication.consensus.Consensus.wake`."""
        self._raft = raft
        self._membership = membership
        self._leadership = leadership
        self._peers = peers
        self._wake = wake
        self._election_timeout_seconds = election_timeout_seconds

    async def transfer(self, target: int, timeout_seconds: float) -> None:
        """Transfer leadership to ``target``, and wait until this member sees it as the leader.

        Raises ``Refused``: BAD_LEADER_TRANSFEREE, NOT_LEADER, LEADER_TRANSFER_TIMEOUT.
        """
        member = self._membership.cluster.member(target)
        if member is None or member.is_learner:
            raise Refused(BAD_LEADER_TRANSFEREE)
        if not self._raft.is_leader:
            raise Refused(NOT_LEADER)
        self._raft.transfer_leader(target)
        self._wake()
        try:
            async with asyncio.timeout(timeout_seconds):
                while self._raft.leader != target:
                    await self._leadership.change()
        except TimeoutError:
            raise Refused(LEADER_TRANSFER_TIMEOUT) from None

    async def transfer_before_stop(self) -> None:
        """Transfer leadership to the longest-connected voter before shutdown, as etcd does.

        This spares the cluster an election timeout. It takes at most one election timeout, and
        returns immediately if no other voter is connected.
        """
        if not self._raft.is_leader:
            return
        others = [each.id for each in self._membership.cluster.voters_besides(self._raft.id)]
        since = {voter: self._peers.connected_since(voter) for voter in others}
        connected = [(at, voter) for voter, at in since.items() if at is not None]
        if not connected:
            return
        _, target = min(connected)
        transferring = self.transfer(target, self._election_timeout_seconds)
        try:
            is_done = await completes(transferring, before=self._peers.until_disconnected(target))
        except Refused:
            is_done = False
        if is_done:
            log.info("transferred leadership", extra={"to": f"{target:x}"})
            await asyncio.sleep(LINGER_SECONDS)
        else:  # the target may be stopping too
            log.warning("could not transfer leadership", extra={"to": f"{target:x}"})
