"""Detection of which members run the bundled server and which run etcd."""

from __future__ import annotations

from ..apply.membership import Membership
from ..peers import Peers
from ..peers.headers import Program
from ..version import UNDECIDED_VERSION, Release, release_of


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

    def has_etcd(self) -> bool:
        """Return whether a connection has identified any member as an etcd."""
        programs = (self._peers.program(member.id) for member in self._membership.cluster.members)
        return any(program is not None and not program.is_bundled for program in programs)

    def may_have_etcd(self, release: Release) -> bool:
        """Return whether a member is, or may turn out to be, an etcd of ``release`` or later.

        During an upgrade, members run a later release than the cluster version says.
        """
        if release_of(self._membership.version or UNDECIDED_VERSION) >= release:
            return not self.are_all_bundled
        programs = (self._peers.program(member.id) for member in self._membership.cluster.members)
        return any(each and not each.is_bundled and each.release >= release for each in programs)

    def other_programs(self) -> list[Program | None]:
        """Return the program of each other member that has started; None if it is disconnected."""
        programs: list[Program | None] = []
        for member in self._membership.cluster.members:
            if self._peers.connected_since(member.id) is not None:
                programs.append(self._peers.program(member.id))
            elif member.name and member.id != self._own_id:
                programs.append(None)
        return programs

    def _is_bundled(self, member_id: int) -> bool:
        return (
            member_id in self._membership.bundled
            or member_id == self._own_id
            or self._peers.is_bundled(member_id)
        )
