"""The set of peers that the transport connects to."""

from collections.abc import Iterable

from ..apply.membership import Membership
from ..cluster.membership import ClusterMember
from ..peers import Peers


class PeerAddresses:
    """The link that keeps the transport's peer URLs in sync with the membership."""

    def __init__(self, own_id: int, membership: Membership, peers: Peers) -> None:
        self._own_id = own_id
        self._membership = membership
        self._peers = peers
        self.known: tuple[ClusterMember, ...] = ()
        """The members to connect to until this member has applied its own addition."""

    def update(self) -> None:
        """Connect to the current members, and disconnect from all others."""
        self._peers.set_members({each.id: each.peer_urls for each in self._members()})

    def _members(self) -> Iterable[ClusterMember]:
        cluster = self._membership.cluster
        if cluster.member(self._own_id) is None:
            yield from self.known
        yield from cluster.members
