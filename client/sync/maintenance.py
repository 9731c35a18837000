# Generated from client/aio/maintenance.py by client/regenerate.py: edit that file instead.
"""Maintenance of members: ``client.maintenance``."""

from __future__ import annotations

from collections.abc import Iterator

from ..core.service_base import ServiceBase
from ..endpoints import PathLike
from ..methods import blocking
from ..operations import maintenance
from ..operations.snapshot import Snapshot, SnapshotProgress
from . import snapshot
from .drivers.streams import SyncCore


class Maintenance(ServiceBase[SyncCore]):
    """Status, hashes, alarms, snapshots and downgrades: ``client.maintenance``."""

    status = blocking(maintenance.status)
    hash = blocking(maintenance.hash_)
    hash_kv = blocking(maintenance.hash_kv)
    defragment = blocking(maintenance.defragment)
    alarms = blocking(maintenance.alarms)
    disarm = blocking(maintenance.disarm)
    move_leader = blocking(maintenance.move_leader)
    validate_downgrade = blocking(maintenance.validate_downgrade)
    enable_downgrade = blocking(maintenance.enable_downgrade)
    cancel_downgrade = blocking(maintenance.cancel_downgrade)

    def snapshot(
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
        return snapshot.save(
            self._core, path, endpoint=endpoint, progress=progress, timeout=timeout
        )

    def snapshot_chunks(
        self, *, endpoint: str | None = None, timeout: float | None = None
    ) -> Iterator[bytes]:
        """Iterate over the bytes of a member's snapshot, e.g. to upload it; see :meth:`snapshot`.

        SnapshotCorrupt may be raised only after the last chunk.
        """
        return snapshot.verified_chunks(self._core, endpoint, timeout)
