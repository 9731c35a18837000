"""A coordinator from its start to its stop: its client, its lease, and what depends on that."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from threading import RLock
from typing import Final, TypeVar

from tooz.coordination import GroupNotCreated, MemberAlreadyExist

from ...errors import EtcdError, LeaseNotFound
from ...operations.compare import lease, version
from ...operations.txn import delete, put
from ...streams.release import RELEASE_SECONDS
from ...sync.client import Client
from .groups import Group
from .options import Options

T = TypeVar("T")

LEADERS: Final = b"tooz/leaders/"

_log: Final = logging.getLogger(__name__)


class Session:
    """The memberships and leaderships of one member. Any thread may use it.

    They are on one lease. Only heartbeats renew it, as tooz defines: a program that hangs, and so
    beats no more, leaves its groups. After the lease has expired, the next heartbeat gets another
    one and joins the same groups again.
    """

    def __init__(self, member_id: bytes, options: Options) -> None:
        self._member_id = member_id
        self._ttl_seconds = options.membership_ttl_seconds
        self._mutex = RLock()
        self._capabilities: dict[bytes, bytes] = {}
        """For each group that it has joined and not left."""
        self._to_rejoin: set[bytes] = set()
        self._terms: dict[bytes, int] = {}
        """For each group, the revision of the last election that it is known to have won."""
        self.etcd = Client(config=options.client)
        try:
            self._lease_id = self.etcd.leases.grant(self._ttl_seconds).id
        except BaseException:
            self.etcd.close()
            raise

    def close(self) -> None:
        """Give up all groups, leaderships and locks. If etcd is away, they expire."""
        try:
            with suppress(EtcdError):
                self.etcd.leases.revoke(self._lease_id, timeout=RELEASE_SECONDS)
        finally:
            self.etcd.close()

    # The lease

    def beat(self) -> None:
        """Renew the lease."""
        self._on_lease(self.etcd.leases.keep_alive_once)
        if self._to_rejoin:  # an outage has interrupted that
            self._rejoin()

    def _on_lease(self, call: Callable[[int], T]) -> T:
        """Make a call with the lease, or with a new one if it has expired."""
        lease_id = self._lease_id
        try:
            return call(lease_id)
        except LeaseNotFound:
            self._replace(lease_id)
            return call(self._lease_id)

    def _replace(self, expired_id: int) -> None:
        with self._mutex:
            if self._lease_id != expired_id:
                return  # another thread was first
            _log.warning("the lease of %r has expired; it joins its groups again", self._member_id)
            # etcd deletes the keys of an expired lease a little later: they would be in the way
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
                    _log.warning("%r does not join again: %s", self._member_id, error)
                self._to_rejoin.remove(group_id)
            self._to_rejoin.clear()

    # Memberships

    def join(self, group_id: bytes, capabilities: bytes) -> None:
        """Raises GroupNotCreated and MemberAlreadyExist."""
        with self._mutex:  # or a new lease would join it just before this does
            before = self._capabilities.pop(group_id, None)
            try:
                self._publish(Group.join, group_id, capabilities)
            finally:
                if before is not None:
                    self._capabilities.setdefault(group_id, before)

    def update(self, group_id: bytes, capabilities: bytes) -> None:
        """Raises MemberNotJoined."""
        self._publish(Group.update, group_id, capabilities)

    def _publish(
        self, write: Callable[[Group, bytes, bytes, int], None], group_id: bytes, value: bytes
    ) -> None:
        group = Group(self.etcd, group_id)
        with self._mutex:
            self._on_lease(lambda lease_id: write(group, self._member_id, value, lease_id))
            self._capabilities[group_id] = value

    def leave(self, group_id: bytes) -> None:
        """Raises MemberNotJoined."""
        with self._mutex:
            self._capabilities.pop(group_id, None)
            Group(self.etcd, group_id).leave(self._member_id)
        self.stand_down(group_id)

    # Leaderships

    def leader(self, group_id: bytes) -> bytes | None:
        """Return the id of a group's leader, if it has one."""
        found = self.etcd.get(LEADERS + group_id)
        return found.value if found else None

    def campaign(self, group_id: bytes) -> bool:
        """Lead a group if it has no leader. Return True once for each election that is won.

        The key decides, not the answer to the write: so a win whose answer was lost is reported by
        the next call.
        """
        key = LEADERS + group_id
        if (found := self.etcd.get(key)) is None:
            if_vacant = self.etcd.txn().when(version(key) == 0)
            self._on_lease(
                lambda lease_id: if_vacant.then(put(key, self._member_id, lease=lease_id)).commit()
            )
            found = self.etcd.get(key)
        if found is None or found.lease != self._lease_id:
            return False
        with self._mutex:
            is_new = self._terms.get(group_id) != found.create_revision
            self._terms[group_id] = found.create_revision
        return is_new

    def stand_down(self, group_id: bytes) -> bool:
        """Stop leading a group; return whether it did lead."""
        key = LEADERS + group_id
        return bool(self.etcd.txn().when(lease(key) == self._lease_id).then(delete(key)).commit())
