"""The tooz coordination driver."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any, cast

from oslo_utils.netutils import SplitResult
from tooz import ToozError, utils
from tooz.coordination import (
    Capabilities,
    Characteristics,
    CoordAsyncResult,
    CoordinationDriverCachedRunWatchers,
    CoordinationDriverWithExecutor,
    CoordinatorResult,
    LeaderElected,
)

from ....base.internals import require
from ...errors import EtcdError
from ...lease.release import RELEASE_SECONDS
from ...results import KeyValue
from .errors import tooz_errors
from .groups import Group, group_ids
from .lock import PinwheelLock
from .options import Options
from .session import CoordinatorSession


class PinwheelDriver(CoordinationDriverCachedRunWatchers, CoordinationDriverWithExecutor):
    """A tooz driver for groups, leader election and locks in etcd.

    Create it with ``tooz.coordination.get_coordinator``. The methods implement tooz's
    ``CoordinationDriver`` interface, and only differences are documented here. IDs may be passed as
    strings, but are returned as bytes. docs/integrations/drivers.md lists the URL options.

    Args:
        member_id: The ID of this member in the groups that it joins.
        parsed_url: The ``etcd-pinwheel://`` URL.
        options: The URL's query options and the keyword arguments of ``get_coordinator``.

    Raises:
        ToozError: The URL or an option is invalid.
    """

    # Not NON_TIMEOUT_BASED: a dead process's locks and memberships last until its lease expires.
    CHARACTERISTICS = (
        Characteristics.DISTRIBUTED_ACROSS_THREADS,
        Characteristics.DISTRIBUTED_ACROSS_PROCESSES,
        Characteristics.DISTRIBUTED_ACROSS_HOSTS,
        Characteristics.LINEARIZABLE,
        Characteristics.SERIALIZABLE,
        Characteristics.SEQUENTIAL,
        Characteristics.CAUSAL,
    )

    def __init__(self, member_id: bytes, parsed_url: SplitResult, options: dict[str, Any]) -> None:
        super().__init__(member_id, parsed_url, options)
        require("tooz", self, "_executor", "_hooks_elected_leader", "_joined_groups", "_options")
        with tooz_errors():
            self._settings = Options.of(parsed_url, self._options)
        self._session: CoordinatorSession | None = None

    # Lifecycle

    @tooz_errors()
    def _start(self) -> None:
        self._session = CoordinatorSession(_bytes(self._member_id), self._settings)

    def stop(self) -> None:
        """Leave all groups and release the locks that are not in use. In an outage, they expire."""
        with suppress(ToozError):  # Give queued requests a moment to finish.
            self._submit(lambda _: None).get(RELEASE_SECONDS)
        # Close the session before tooz's own shutdown, which would hang while etcd is unreachable.
        # It waits for the heartbeat thread, which retries until a heartbeat succeeds.
        session, self._session = self._session, None
        if session is not None:
            session.close()
        super().stop()

    @tooz_errors()
    def heartbeat(self) -> float:
        """Renew the lease that holds this member's memberships and leaderships.

        If the lease has expired, this grants a new one and rejoins the groups.

        Returns:
            The number of seconds until the next heartbeat is due.

        Raises:
            ToozError: The lease could not be renewed.
        """
        if (session := self._session) is not None:
            try:
                session.heartbeat()
            except EtcdError:
                if self._session is session:  # Ignore errors caused by a concurrent stop().
                    raise
        return self._settings.membership_ttl_seconds / 2

    def _running(self) -> CoordinatorSession:
        if (session := self._session) is None:
            raise ToozError("the coordinator is not started")
        return session

    def _submit[T](self, call: Callable[[CoordinatorSession], T]) -> CoordAsyncResult[T]:
        @tooz_errors()
        def run() -> T:
            return call(self._running())

        return CoordinatorResult(self._executor.submit(run))

    def _submit_for[T](self, group_id: bytes, call: Callable[[Group], T]) -> CoordAsyncResult[T]:
        return self._submit(lambda session: call(Group(session.etcd, _bytes(group_id))))

    # Groups

    def create_group(self, group_id: bytes) -> CoordAsyncResult[None]:
        return self._submit_for(group_id, Group.create)

    def delete_group(self, group_id: bytes) -> CoordAsyncResult[None]:
        return self._submit_for(group_id, Group.delete)

    def get_groups(self) -> CoordAsyncResult[list[bytes]]:
        return self._submit(lambda session: group_ids(session.etcd))

    # Members

    def join_group(
        self, group_id: bytes, capabilities: Capabilities | None = None
    ) -> CoordAsyncResult[None]:
        def join(session: CoordinatorSession) -> None:
            session.join(_bytes(group_id), utils.dumps(capabilities))
            self._joined_groups.add(group_id)

        return self._submit(join)

    def leave_group(self, group_id: bytes) -> CoordAsyncResult[None]:
        def leave(session: CoordinatorSession) -> None:
            self._joined_groups.discard(group_id)
            session.leave(_bytes(group_id))

        return self._submit(leave)

    def update_capabilities(
        self, group_id: bytes, capabilities: Capabilities
    ) -> CoordAsyncResult[None]:
        return self._submit(
            lambda session: session.update(_bytes(group_id), utils.dumps(capabilities))
        )

    def get_members(self, group_id: bytes) -> CoordAsyncResult[set[bytes]]:
        return self._submit_for(group_id, lambda group: set(group.members()))

    def get_member_capabilities(
        self, group_id: bytes, member_id: bytes
    ) -> CoordAsyncResult[Capabilities | None]:
        return self._submit_for(
            group_id, lambda group: _capabilities(group.member(_bytes(member_id)))
        )

    def get_members_with_capabilities(
        self, group_id: bytes
    ) -> CoordAsyncResult[dict[bytes, Capabilities | None]]:
        def read(group: Group) -> dict[bytes, Capabilities | None]:
            return {member_id: _capabilities(kv) for member_id, kv in group.members().items()}

        return self._submit_for(group_id, read)

    def get_member_info(
        self, group_id: bytes, member_id: bytes
    ) -> CoordAsyncResult[dict[str, Any]]:
        """Get a member's capabilities and revisions. etcd does not record timestamps.

        Args:
            group_id: The ID of the group.
            member_id: The ID of the member.

        Returns:
            A future for a dict with ``capabilities``, ``create_revision`` and ``mod_revision``.
            Its ``get()`` raises ``MemberNotJoined`` if the member is not in the group.
        """

        def read(group: Group) -> dict[str, Any]:
            member = group.member(_bytes(member_id))
            return {
                "capabilities": _capabilities(member),
                "create_revision": member.create_revision,
                "mod_revision": member.mod_revision,
            }

        return self._submit_for(group_id, read)

    # Leaders

    def run_watchers(self, timeout: float | None = None) -> list[Any]:
        return super().run_watchers(timeout) + self._run_elections()

    def run_elect_coordinator(self) -> None:
        self._run_elections()

    @tooz_errors()
    def _run_elections(self) -> list[Any]:
        """Campaign in the watched groups that have no leader, and return the callbacks' results."""
        results = []
        for group_id, hooks in list(self._hooks_elected_leader.items()):  # A hook may unwatch.
            if hooks and self._running().campaign(_bytes(group_id)):
                results += hooks.run(LeaderElected(group_id, self._member_id))
        return results

    def get_leader(self, group_id: bytes) -> CoordAsyncResult[bytes]:
        """Get the leader of a group.

        Args:
            group_id: The ID of the group.

        Returns:
            A future for the leader's member ID. As with tooz's own drivers, the result is None if
            the group has no leader.
        """
        return self._submit(lambda session: cast("bytes", session.leader(_bytes(group_id))))

    @tooz_errors()
    def stand_down_group_leader(self, group_id: bytes) -> bool:
        return self._running().resign(_bytes(group_id))

    # Locks

    def get_lock(self, name: bytes) -> PinwheelLock:
        return PinwheelLock(name, lambda: self._running().etcd, self._settings.lock_ttl_seconds)


def _bytes(name: bytes | str) -> bytes:
    return utils.to_binary(name, "utf-8")


def _capabilities(member: KeyValue) -> Capabilities | None:
    capabilities: Capabilities | None = utils.loads(member.value)
    return capabilities
