"""The state of a started coordinator: its client, lease, memberships and leaderships."""

import logging
from collections.abc import Callable
from contextlib import suppress
from threading import RLock
from typing import Final

from tooz.coordination import GroupNotCreated, MemberAlreadyExist

from ...errors import EtcdError, LeaseNotFound
from ...lease.release import RELEASE_SECONDS
from ...operations.compare import lease, version
from ...operations.txn import delete, put
from ...sync.client import Client
from .groups import Group
from .options import Options

LEADERS: Final = b"tooz/leaders/"

_log: Final = logging.getLogger(__name__)


class CoordinatorSession:
    """The memberships and leaderships of one member. The class is thread-safe.

    They share one lease. As tooz requires, only heartbeats renew it, so an application that hangs
    drops out of its groups. After the lease expires, the next heartbeat grants a new lease and
    rejoins the same groups.
    """

    def __init__(self, member_id: bytes, options: Options) -> None:
        self._member_id = member_id
        self._ttl_seconds = options.membership_ttl_seconds
        self._mutex = RLock()
        self._capabilities: dict[bytes, bytes] = {}
        """The capabilities published in each joined group."""
        self._to_rejoin: set[bytes] = set()
        self._terms: dict[bytes, int] = {}
        """The revision of the last known election win in each group."""
        self.etcd = Client(config=options.client)
        try:
            self._lease_id = self.etcd.leases.grant(self._ttl_seconds).id
        except BaseException:
            self.etcd.close()
            raise

    def close(self) -> None:
        """Release all memberships, leaderships and locks. If etcd is unreachable, they expire."""
        try:
            with suppress(EtcdError):
                self.etcd.leases.revoke(self._lease_id, timeout=RELEASE_SECONDS)
        finally:
            self.etcd.close()

    # Lease

    def heartbeat(self) -> None:
        """Renew the lease."""
        self._with_lease(self.etcd.leases.keep_alive_once)
        if self._to_rejoin:  # An outage interrupted an earlier rejoin.
            self._rejoin()

    def _with_lease[T](self, call: Callable[[int], T]) -> T:
        """Call with the lease ID, and retry with a new lease if the current one has expired."""
        lease_id = self._lease_id
        try:
            return call(lease_id)
        except LeaseNotFound:
            self._replace(lease_id)
            return call(self._lease_id)

    def _replace(self, expired_id: int) -> None:
        with self._mutex:
            if self._lease_id != expired_id:
                return  # Another thread already replaced it.
            _log.warning("the lease of %r has expired; rejoining its groups", self._member_id)
            # etcd deletes an expired lease's keys after a short delay. They would block the rejoin.
            with suppress(LeaseNotFound):
                self.etcd.leases.revoke(expired_id)
            self._lease_id = self.etcd.leases.grant(self._ttl_seconds).id
            self._to_rejoin = set(self._capabilities)
            self._rejoin()

    def _rejoin(self) -> None:
        with self._mutex:
            for group_id in self._to_rejoin & self._capabilities.keys():
                group = Group(self.etcd, group_id)
                try:
                    group.join(self._member_id, self._capabilities[group_id], self._lease_id)
                except (GroupNotCreated, MemberAlreadyExist) as error:
                    _log.warning("%r cannot rejoin a group: %s", self._member_id, error)
                self._to_rejoin.remove(group_id)
            self._to_rejoin.clear()

    # Memberships

    def join(self, group_id: bytes, capabilities: bytes) -> None:
        """Join a group. Raises GroupNotCreated or MemberAlreadyExist."""
        with self._mutex:
            # Remove the entry first, or replacing an expired lease would rejoin ahead of this call.
            before = self._capabilities.pop(group_id, None)
            try:
                self._publish(Group.join, group_id, capabilities)
            finally:
                if before is not None:
                    self._capabilities.setdefault(group_id, before)

    def update(self, group_id: bytes, capabilities: bytes) -> None:
        """Replace this member's capabilities in a group. Raises MemberNotJoined."""
        self._publish(Group.update, group_id, capabilities)

    def _publish(
        self, write: Callable[[Group, bytes, bytes, int], None], group_id: bytes, value: bytes
    ) -> None:
        group = Group(self.etcd, group_id)
        with self._mutex:
            self._with_lease(lambda lease_id: write(group, self._member_id, value, lease_id))
            self._capabilities[group_id] = value

    def leave(self, group_id: bytes) -> None:
        """Leave a group, and resign as its leader. Raises MemberNotJoined."""
        with self._mutex:
            self._capabilities.pop(group_id, None)
            Group(self.etcd, group_id).leave(self._member_id)
        self.resign(group_id)

    # Leaderships

    def leader(self, group_id: bytes) -> bytes | None:
        """Return the ID of a group's leader, or None."""
        found = self.etcd.get(LEADERS + group_id)
        return found.value if found else None

    def campaign(self, group_id: bytes) -> bool:
        """Become the leader of a group that has none. Return True once per election won.

        The outcome comes from reading the key rather than from the write's response, so the next
        call reports a win whose response was lost.
        """
        key = LEADERS + group_id
        if (found := self.etcd.get(key)) is None:
            if_vacant = self.etcd.txn().when(version(key) == 0)
            self._with_lease(
                lambda lease_id: if_vacant.then(put(key, self._member_id, lease=lease_id)).commit()
            )
            found = self.etcd.get(key)
        if found is None or found.lease != self._lease_id:
            return False
        with self._mutex:
            is_new = self._terms.get(group_id) != found.create_revision
            self._terms[group_id] = found.create_revision
        return is_new

    def resign(self, group_id: bytes) -> bool:
        """Resign as a group's leader, and return whether this member was the leader."""
        key = LEADERS + group_id
        return bool(self.etcd.txn().when(lease(key) == self._lease_id).then(delete(key)).commit())
