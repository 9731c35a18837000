# Generated from client/aio/snapshot.py by client/regenerate.py: edit that file.
"""Snapshot download, to a file or as a stream of chunks."""

import os
from collections.abc import Iterator
from contextlib import closing
from typing import Final

from ...protos.etcdserverpb import SnapshotRequest
from ...protos.rpcs import MAINTENANCE_SNAPSHOT
from ..arguments import Duration
from ..operations.partial_file import PartialFile
from ..operations.snapshot import Snapshot, SnapshotProgress, SnapshotReceiver
from ..runtime.waiting import run_blocking
from .drivers.core import SyncCore
from .drivers.server_stream import responses

WRITE_BYTES: Final = 1 << 20
"""The number of bytes to buffer before each write to the file."""


def save(
    core: SyncCore,
    path: str | os.PathLike[str],
    *,
    endpoint: str | None = None,
    progress: SnapshotProgress | None = None,
    timeout: Duration | None = None,
) -> Snapshot:
    """Save a member's snapshot to a file. See ``Maintenance.snapshot``."""
    receiver = SnapshotReceiver()
    block = bytearray()
    with PartialFile(path) as file:
        with closing(
            responses(
                core, MAINTENANCE_SNAPSHOT, SnapshotRequest(), endpoint, timeout, receiver.receive
            )
        ) as blobs:
            for blob in blobs:
                block += blob
                if len(block) >= WRITE_BYTES:
                    run_blocking(file.write, bytes(block))
                    block.clear()
                if progress is not None:
                    progress(receiver.received_bytes, receiver.remaining_bytes)
        snapshot = receiver.finish()
        run_blocking(file.write, bytes(block))
        run_blocking(file.commit)
    return snapshot


def verified_chunks(
    core: SyncCore, endpoint: str | None, timeout: Duration | None
) -> Iterator[bytes]:
    """Yield a snapshot's chunks, then raise SnapshotCorrupt if the digest does not match."""
    receiver = SnapshotReceiver()
    with closing(
        responses(
            core, MAINTENANCE_SNAPSHOT, SnapshotRequest(), endpoint, timeout, receiver.receive
        )
    ) as blobs:
        for blob in blobs:
            yield blob
    receiver.finish()


__generated__ = True  # for runtime/reentrancy.py
