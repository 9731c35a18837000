# Generated from client/aio/maintenance.py by client/regenerate.py: edit that file.
"""The Maintenance API: status, hashes, alarms, snapshots, leadership transfer and downgrades."""

from collections.abc import Iterator

from ..arguments import Duration
from ..core.service_base import ServiceBase
from ..endpoints import PathLike
from ..operations import maintenance
from ..operations.maintenance import Alarm, Hash, HashKV, Status
from ..operations.members import MemberLike
from ..operations.snapshot import Snapshot, SnapshotProgress, SnapshotReceiver
from . import snapshot
from .drivers.core import SyncCore


class Maintenance(ServiceBase[SyncCore]):
    """Member and cluster maintenance, available as ``client.maintenance``.

    Many of these methods take an ``endpoint``, which must be one of the client's endpoints. Such a
    request bypasses the balancer and never fails over to another member.
    """

    def status(self, endpoint: str | None = None, *, timeout: Duration | None = None) -> Status:
        """Get a member's status.

        Args:
            endpoint: Member to query, as one of the client's endpoints. None lets the balancer pick
                one.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The member's version, database size, Raft state and errors.
        """
        return self._core.execute(maintenance.status, endpoint, timeout=timeout)

    def hash(self, endpoint: str | None = None, *, timeout: Duration | None = None) -> Hash:
        """Hash a member's entire store, including its history.

        To compare members with each other, use :meth:`hash_kv`.

        Args:
            endpoint: Member to query, as one of the client's endpoints. None lets the balancer pick
                one.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The hash and the response header.
        """
        return self._core.execute(maintenance.hash_, endpoint, timeout=timeout)

    def hash_kv(
        self, endpoint: str | None = None, *, revision: int = 0, timeout: Duration | None = None
    ) -> HashKV:
        """Hash a member's keys up to a revision, for comparison with other members.

        Args:
            endpoint: Member to query, as one of the client's endpoints. None lets the balancer pick
                one.
            revision: Last revision to include. 0 uses the latest revision.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The hash and the revisions that it covers.

        Raises:
            Compacted: ``revision`` has been compacted.
            FutureRevision: ``revision`` does not exist yet.
        """
        return self._core.execute(maintenance.hash_kv, endpoint, revision=revision, timeout=timeout)

    def defragment(self, endpoint: str, *, timeout: Duration = 60.0) -> None:
        """Defragment a member's store to reclaim the disk space of compacted history.

        The member serves no other requests in the meantime, so defragment one member at a time.
        A leader first hands leadership to another voter, so that leases are still renewed. Take the
        leader last, or leadership may move several times.

        Args:
            endpoint: Member to defragment, as one of the client's endpoints.
            timeout: Total timeout in seconds.

        Raises:
            Refused: The member is the leader, and none of the other voters took over.
        """
        self._core.execute(maintenance.defragment, endpoint, timeout=timeout)

    def alarms(self, *, timeout: Duration | None = None) -> tuple[Alarm, ...]:
        """List the active alarms.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The active alarms of all members.
        """
        return self._core.execute(maintenance.alarms, timeout=timeout)

    def disarm(
        self, alarm: Alarm | None = None, *, timeout: Duration | None = None
    ) -> tuple[Alarm, ...]:
        """Disarm one alarm or all alarms.

        Args:
            alarm: An alarm returned by :meth:`alarms`. None disarms all active alarms.
            timeout: Total timeout in seconds. None uses the client's ``timeout``.

        Returns:
            The alarms that were disarmed.
        """
        return self._core.execute(maintenance.disarm, alarm, timeout=timeout)

    def move_leader(
        self, target: MemberLike, *, endpoint: str | None = None, timeout: Duration | None = None
    ) -> None:
        """Transfer leadership to another voting member, and wait until that member is the leader.

        Args:
            target: The new leader or its ID.
            endpoint: The current leader's endpoint. Only the leader accepts this request. None
                searches the client's endpoints for the leader, even behind a proxy.
            timeout: Total timeout in seconds. None uses the client's ``timeout``.

        Raises:
            Refused: The target is a learner or not a member, or the leader is not among the
                client's endpoints.
            OutcomeUnknown: The target did not take over in time.
        """
        self._core.execute(maintenance.move_leader, target, endpoint=endpoint, timeout=timeout)

    def validate_downgrade(self, version: str, *, timeout: Duration | None = None) -> str:
        """Check whether the cluster can be downgraded, without changing anything.

        Args:
            version: The target version, which must be the previous minor version, such as ``3.6``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The current cluster version, such as ``3.7``.

        Raises:
            Refused: The cluster cannot be downgraded to this version.
        """
        return self._core.execute(maintenance.validate_downgrade, version, timeout=timeout)

    def enable_downgrade(self, version: str, *, timeout: Duration | None = None) -> str:
        """Start a downgrade.

        Afterward, replace the members' binaries one at a time. :meth:`status` reports
        ``downgrade.enabled`` while the downgrade is in progress.

        Args:
            version: The target version, which must be the previous minor version, such as ``3.6``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The current cluster version.

        Raises:
            Refused: The cluster cannot be downgraded to this version, or a downgrade is already in
                progress.
        """
        return self._core.execute(maintenance.enable_downgrade, version, timeout=timeout)

    def cancel_downgrade(self, *, timeout: Duration | None = None) -> str:
        """Cancel a downgrade before all members run the target version.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The current cluster version.
        """
        return self._core.execute(maintenance.cancel_downgrade, timeout=timeout)

    def snapshot(
        self,
        path: PathLike,
        *,
        endpoint: str | None = None,
        progress: SnapshotProgress | None = None,
        allow_stale: bool = False,
        timeout: Duration | None = None,
    ) -> Snapshot:
        """Save a snapshot to a file. It has every write that was acknowledged before the call.

        The data is written to ``<path>.part``, which is renamed once the snapshot is complete and
        its SHA-256 trailer is verified. The file keeps the trailer, as ``etcdutl snapshot restore``
        expects. A failed download leaves no file behind.

        A member must first prove with a linearizable read that it is current. The client fails over
        to other endpoints until the first byte arrives. After that, a broken stream is an error,
        because a snapshot captures one member at one point in time.

        Args:
            path: The destination file. An existing file is replaced.
            endpoint: Member to query, as one of the client's endpoints. None lets the balancer pick
                one.
            progress: Callback that receives ``(received_bytes, remaining_bytes)`` after each chunk.
            allow_stale: Whether to accept a snapshot that may lack acknowledged writes, such as
                that of a learner or of a member without a quorum. It also skips the cluster ID
                check of ``endpoint``.
            timeout: Total timeout in seconds. With None, the download must start within the
                client's ``timeout`` and then has no time limit.

        Returns:
            The snapshot's size, digest, revision and storage version.

        Raises:
            SnapshotCorrupt: The snapshot is truncated or its digest does not match.
            NoLeader: No member has a quorum. This can also show as ``TimedOut``.
            StaleRead: A proxy sent the request to a member that is behind.
            ConnectionLost: The stream broke during the download.
            FileExistsError: Another snapshot is being written to the same path.
            OSError: The file cannot be written, for example because the disk is full.
        """
        return snapshot.save(
            self._core,
            path,
            endpoint=endpoint,
            progress=progress,
            allow_stale=allow_stale,
            timeout=timeout,
        )

    def snapshot_chunks(
        self,
        *,
        endpoint: str | None = None,
        allow_stale: bool = False,
        timeout: Duration | None = None,
    ) -> Iterator[bytes]:
        """Stream a member's snapshot, for example to upload it without a temporary file.

        The proof that the member is current, and failover, work as in :meth:`snapshot`.

        Args:
            endpoint: Member to query, as one of the client's endpoints. None lets the balancer pick
                one.
            allow_stale: Whether to accept a snapshot that may lack acknowledged writes.
            timeout: Total timeout in seconds. With None, the download must start within the
                client's ``timeout`` and then has no time limit.

        Returns:
            An iterator over the snapshot's bytes, including the SHA-256 trailer.

        Raises:
            SnapshotCorrupt: The snapshot is truncated or its digest does not match. This is raised
                only after the last chunk.
            NoLeader: No member has a quorum. This can also show as ``TimedOut``.
            StaleRead: A proxy sent the request to a member that is behind. This is raised only
                after the last chunk.
            ConnectionLost: The stream broke during the download.
        """
        return snapshot.verified_chunks(
            self._core, SnapshotReceiver(), endpoint, allow_stale, timeout
        )


__generated__ = True  # for process/reentrancy.py
