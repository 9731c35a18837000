"""Which members run this server, and which may be etcds."""

from __future__ import annotations

from ..apply.membership import Membership
from ..peers import Peers


class MemberKinds:
    """What this member knows of the others. A member never changes its kind: its files differ."""

    def __init__(self, own_id: int, membership: Membership, peers: Peers) -> None:
        self._own_id = own_id
        self._membership = membership
        self._peers = peers

    def bundled(self) -> list[int]:
        """Return the members that have said that they are bundled, in the log or to this one."""
        ids = (member.id for member in self._membership.cluster.members)
        return [each for each in ids if self._is_bundled(each)]

    @property
    def are_all_bundled(self) -> bool:
        """Whether no member is an etcd, or may turn out to be one."""
        return all(self._is_bundled(member.id) for member in self._membership.cluster.members)

    def _is_bundled(self, member_id: int) -> bool:
        return (
            member_id in self._membership.bundled
            or member_id == self._own_id
            or self._peers.is_bundled(member_id)
        )
