"""The client's knowledge of the leader.

The client asks for the leader after a write whose response has a new term. A fleet's held writes
therefore spread over the members instead of all arriving at the new leader.
"""

from math import inf
from typing import Final

from ..api import Endpoint, FindLeader, LeaderFound, ResponseHeader

LOOKUP_SECONDS: Final = 5.0
"""The timeout of a lookup, and the delay before a failed one is repeated."""


class LeaderTracker:
    """The leader's member ID, and the decision to ask for it."""

    def __init__(self) -> None:
        self.member_id = 0
        """0 if the leader is unknown."""
        self._cluster_id = self._term = 0
        self._lookup_at = inf

    def write_succeeded(
        self, endpoint: Endpoint, header: ResponseHeader, now: float
    ) -> list[FindLeader]:
        """Learn the term from a write, and ask for its leader if it is new."""
        if header.raft_term != self._term or header.cluster_id != self._cluster_id:
            self._cluster_id, self._term = header.cluster_id, header.raft_term
            self.member_id, self._lookup_at = 0, now
        if now < self._lookup_at:
            return []
        self._lookup_at = now + LOOKUP_SECONDS
        return [FindLeader(endpoint, LOOKUP_SECONDS)]

    def found(self, event: LeaderFound) -> None:
        """Record the result of a lookup."""
        if event.leader_id and event.raft_term >= self._term:
            self.member_id, self._term, self._lookup_at = event.leader_id, event.raft_term, inf
        elif event.denied:
            self._lookup_at = inf

    def forget(self) -> None:
        """Ask again after the next write. A restore from a snapshot can repeat a term."""
        self.member_id, self._term = 0, -1
