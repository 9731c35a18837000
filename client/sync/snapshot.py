# Generated from client/aio/snapshot.py by client/regenerate.py: edit that file.
"""Snapshot download, to a file or as a stream of chunks."""

import os
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from typing import Final

from ...protos.etcdserverpb import SnapshotRequest
from ...protos.rpcs import MAINTENANCE_SNAPSHOT
from ..arguments import Duration
from ..errors import CallError
from ..operations.partial_file import PartialFile
from ..operations.snapshot import Snapshot, SnapshotProgress, SnapshotReceiver
from ..operations.snapshot_freshness import FreshnessCheck
from ..runtime.waiting import run_blocking
from .drivers.core import SyncCore
from .drivers.server_stream import responses

WRITE_BYTES: Final = 1 << 20
"""The number of bytes to buffer before each write to the file."""


def save(
    core: SyncCore,
    path: str | os.PathLike[str],
    *,
    endpoint: str | None,
    progress: SnapshotProgress | None,
    allow_stale: bool,
    timeout: Duration | None,
) -> Snapshot:
    """Save a member's snapshot to a file. See ``Maintenance.snapshot``."""
    receiver = SnapshotReceiver()
    block = bytearray()
    with PartialFile(path) as file:
        chunks = verified_chunks(core, receiver, endpoint, allow_stale, timeout)
        with closing(chunks):  # type: ignore[type-var, unused-ignore]
            for blob in chunks:
                block += blob
                if len(block) >= WRITE_BYTES:
                    run_blocking(file.write, bytes(block))
                    block.clear()
                if progress is not None:
                    progress(receiver.received_bytes, receiver.remaining_bytes)
        run_blocking(file.write, bytes(block))
        run_blocking(file.commit)
    return receiver.finish()


def verified_chunks(
    core: SyncCore,
    receiver: SnapshotReceiver,
    endpoint: str | None,
    allow_stale: bool,
    timeout: Duration | None,
) -> Iterator[bytes]:
    """Yield a snapshot's chunks, then raise if the snapshot is corrupt or stale."""
    freshness = FreshnessCheck()
    if endpoint is not None and not allow_stale:
        core.execute(partial(freshness.find_cluster, timeout=timeout))
    prepare = None if allow_stale else freshness.prepare  # without the read, it requires nothing
    blobs = responses(
        core, MAINTENANCE_SNAPSHOT, SnapshotRequest(), endpoint, timeout, receiver.receive, prepare
    )
    try:
        with closing(blobs):
            for blob in blobs:
                freshness.receive(blob)
                yield blob
    except CallError as error:
        freshness.explain(error)
        raise
    receiver.finish()
    freshness.finish()


__generated__ = True  # for process/reentrancy.py
