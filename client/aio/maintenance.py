"""Maintenance of members: ``client.maintenance``."""

from __future__ import annotations

from collections.abc import AsyncGenerator

from ..core.service_base import ServiceBase
from ..endpoints import PathLike
from ..methods import awaiting
from ..operations import maintenance
from ..operations.snapshot import Snapshot, SnapshotProgress
from . import snapshot
from .drivers.streams import AsyncCore


class AsyncMaintenance(ServiceBase[AsyncCore]):
    """Status, hashes, alarms, snapshots and downgrades: ``client.maintenance``."""

    status = awaiting(maintenance.status)
    hash = awaiting(maintenance.hash_)
    hash_kv = awaiting(maintenance.hash_kv)
    defragment = awaiting(maintenance.defragment)
    alarms = awaiting(maintenance.alarms)
    disarm = awaiting(maintenance.disarm)
    move_leader = awaiting(maintenance.move_leader)
    validate_downgrade = awaiting(maintenance.validate_downgrade)
    enable_downgrade = awaiting(maintenance.enable_downgrade)
    cancel_downgrade = awaiting(maintenance.cancel_downgrade)

    async def snapshot(
        self,
        path: PathLike,
        *,
        endpoint: str | None = None,
        progress: SnapshotProgress | None = None,
        timeout: float | None = None,
    ) -> Snapshot:
        """Save a member's snapshot to a file; return its size, digest and revision.

        The file gets its name only when it is complete: until then it is ``<path>.part``. The
        SHA-256 at its end, which ``etcdutl snapshot restore`` expects, is verified first. Until
        the first byte arrives, other endpoints are tried. A stream that breaks later raises, for
        a snapshot shows one member at one moment.

        ``endpoint``: ask only that one. ``progress`` is called with (bytes received, bytes to
        come). ``timeout``: seconds for all of it; None: no limit, once it has begun within the
        client's timeout.

        Raises SnapshotCorrupt, ConnectionLost, OSError (disk full, ...), and then leaves no file.
        Raises FileExistsError while another snapshot is being written to the same path.
        """
        return await snapshot.save(
            self._core, path, endpoint=endpoint, progress=progress, timeout=timeout
        )

    def snapshot_chunks(
        self, *, endpoint: str | None = None, timeout: float | None = None
    ) -> AsyncGenerator[bytes, None]:
        """Iterate over the bytes of a member's snapshot, e.g. to upload it; see :meth:`snapshot`.

        SnapshotCorrupt may be raised only after the last chunk.
        """
        return snapshot.verified_chunks(self._core, endpoint, timeout)
