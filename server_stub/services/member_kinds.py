"""Detection of which members run the bundled server and which run etcd."""

from ..apply.membership import Membership
from ..peers import Peers
from ..version import Release


class MemberKinds:
    """The kind of each member. It never changes, because the data directories are incompatible."""

    def __init__(self, own_id: int, membership: Membership, peers: Peers) -> None:
        self._own_id = own_id
        self._membership = membership
        self._peers = peers

    def bundled(self) -> list[int]:
        """Return the members that identified themselves as bundled, in the log or as peers."""
        ids = (member.id for member in self._membership.cluster.members)
        return [each for each in ids if self._is_bundled(each)]

    @property
    def are_all_bundled(self) -> bool:
        """Whether every member is known to be bundled."""
        return all(self._is_bundled(member.id) for member in self._membership.cluster.members)

    def has_etcd(self, min_release: Release = (0, 0)) -> bool:
        """Return whether a connection has identified an etcd member of ``min_release`` or later."""
        members = self._membership.cluster.members
        return any(self._peers.is_etcd(member.id, min_release) for member in members)

    def may_have_etcd(self, min_release: Release) -> bool:
        """Return whether a member is, or may turn out to be, an etcd of ``min_release`` or later.

        During an upgrade, members run a later release than the cluster version says.
        """
        if self._membership.release >= min_release:
            return not self.are_all_bundled
        return self.has_etcd(min_release)

    def _is_bundled(self, member_id: int) -> bool:
        return (
            member_id in self._membership.bundled
            or member_id == self._own_id
            or self._peers.is_bundled(member_id)
        )
