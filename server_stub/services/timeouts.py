"""Selection of the error for a request that timed out."""

from typing import Final

from ...protos.errors import (
    TIMEOUT,
    TIMEOUT_CONNECTION_LOST,
    TIMEOUT_LEADER_FAILURE,
    Code,
    Refusal,
)
from ..apply.membership import Membership
from ..peers import Peers
from ..raft.core import Raft
from ..raft.messages import NO_MEMBER
from .leadership import Leadership

NOT_PROPOSED: Final = Refusal(Code.DEADLINE_EXCEEDED, "context deadline exceeded")
"""Go's error for a request that could not be handed to a leader in time. It had no effect."""


class Timeouts:
    """A classifier for timeouts, based on leader changes and lost connections during the wait."""

    def __init__(
        self,
        raft: Raft,
        membership: Membership,
        peers: Peers,
        leadership: Leadership,
        election_timeout_seconds: float,
    ) -> None:
        self._raft = raft
        self._membership = membership
        self._peers = peers
        self._leadership = leadership
        self._election_timeout_seconds = election_timeout_seconds

    def reason(self, began: float) -> Refusal:
        """Return the error for a request that started at ``began`` and has timed out.

        Source: ``parseProposeCtxErr`` in etcd's server.
        """
        leader_since = self._leadership.leader_since
        if leader_since - 2 * self._election_timeout_seconds < began < leader_since:
            return TIMEOUT_LEADER_FAILURE
        return TIMEOUT if self._was_connected_since(began) else TIMEOUT_CONNECTION_LOST

    def _was_connected_since(self, since: float) -> bool:
        """Return whether the leader (on the leader: a quorum) has stayed connected."""
        raft = self._raft
        if raft.leader == NO_MEMBER:
            return True
        if not raft.is_leader:
            return self._has_link_since(raft.leader, since)
        others = self._membership.cluster.voters_besides(raft.id)
        reached = sum(self._has_link_since(each.id, since) for each in others)
        return 2 * (reached + 1) > len(others) + 1

    def _has_link_since(self, member_id: int, since: float) -> bool:
        connected = self._peers.connected_since(member_id)
        return connected is not None and connected <= since
