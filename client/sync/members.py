# Generated from client/aio/members.py by client/regenerate.py: edit that file.
"""The Cluster API: listing and changing members."""

from collections.abc import Iterable

from ..arguments import Duration
from ..core.service_base import ServiceBase
from ..operations import members
from ..operations.members import Member, MemberLike
from .drivers.core import SyncCore


class Members(ServiceBase[SyncCore]):
    """Cluster membership, available as ``client.members``.

    To grow a cluster safely, call :meth:`add_learner`, start the new member, and :meth:`promote` it
    once it has caught up.
    """

    def list(
        self, *, serializable: bool = False, timeout: Duration | None = None
    ) -> tuple[Member, ...]:
        """List the cluster's members.

        Args:
            serializable: Read from any member's local data, which may be stale. By default, the
                read is linearizable, except on etcd 3.4, which always uses local data.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            All members, including learners and members that have not started yet.
        """
        return self._core.execute(members.list_, serializable=serializable, timeout=timeout)

    def add(self, peer_urls: Iterable[str] | str, *, timeout: Duration | None = None) -> Member:
        """Add a voting member. Start it afterward with ``--initial-cluster-state existing``.

        The member counts toward the quorum immediately, even before it starts. For example, a
        single-member cluster accepts no writes until the second member is running.
        :meth:`add_learner` avoids this risk.

        Args:
            peer_urls: One or more URLs at which the other members will reach the new member.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The new member.

        Raises:
            Refused: A URL is already in use, or too few members are healthy.
            OutcomeUnknown: The member may or may not have been added.
        """
        return self._core.execute(members.add, peer_urls, timeout=timeout)

    def add_learner(
        self, peer_urls: Iterable[str] | str, *, timeout: Duration | None = None
    ) -> Member:
        """Add a learner, which replicates the log but does not vote until it is promoted.

        etcd allows one learner at a time, unless ``--max-learners`` is raised.

        Args:
            peer_urls: One or more URLs at which the other members will reach the learner.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The new learner.

        Raises:
            Refused: A URL is already in use, too few members are healthy, or the cluster has too
                many learners.
            OutcomeUnknown: The learner may or may not have been added.
        """
        return self._core.execute(members.add_learner, peer_urls, timeout=timeout)

    def promote(self, member: MemberLike, *, timeout: Duration | None = None) -> tuple[Member, ...]:
        """Promote a learner to a voting member.

        Args:
            member: The learner or its ID.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            All members after the change.

        Raises:
            MemberNotFound: The cluster has no member with this ID.
            Refused: The learner has not caught up with the leader yet.
        """
        return self._core.execute(members.promote, member, timeout=timeout)

    def remove(self, member: MemberLike, *, timeout: Duration | None = None) -> tuple[Member, ...]:
        """Remove a member permanently.

        Its ID cannot be reused. To rejoin, the machine must be added as a new member and start with
        an empty data directory.

        Args:
            member: The member or its ID.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The remaining members.

        Raises:
            MemberNotFound: The cluster has no member with this ID.
        """
        return self._core.execute(members.remove, member, timeout=timeout)

    def update(
        self, member: MemberLike, peer_urls: Iterable[str] | str, *, timeout: Duration | None = None
    ) -> tuple[Member, ...]:
        """Replace a member's peer URLs.

        Args:
            member: The member or its ID.
            peer_urls: One or more URLs at which the other members will reach this member.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            All members after the change.

        Raises:
            MemberNotFound: The cluster has no member with this ID.
            Refused: A URL is already in use.
        """
        return self._core.execute(members.update, member, peer_urls, timeout=timeout)


__generated__ = True  # for process/reentrancy.py
