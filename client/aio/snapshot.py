"""Snapshot download, to a file or as a stream of chunks."""

import os
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Final

from ...protos.etcdserverpb import SnapshotRequest
from ...protos.rpcs import MAINTENANCE_SNAPSHOT
from ..arguments import Duration
from ..operations.partial_file import PartialFile
from ..operations.snapshot import Snapshot, SnapshotProgress, SnapshotReceiver
from ..runtime.async_waiting import run_blocking
from .drivers.core import AsyncCore
from .drivers.server_stream import responses

WRITE_BYTES: Final = 1 << 20
"""The number of bytes to buffer before each write to the file."""


async def save(
    core: AsyncCore,
    path: str | os.PathLike[str],
    *,
    endpoint: str | None = None,
    progress: SnapshotProgress | None = None,
    timeout: Duration | None = None,
) -> Snapshot:
    """Save a member's snapshot to a file. See ``AsyncMaintenance.snapshot``."""
    receiver = SnapshotReceiver()
    block = bytearray()
    with PartialFile(path) as file:
        async with aclosing(
            responses(
                core, MAINTENANCE_SNAPSHOT, SnapshotRequest(), endpoint, timeout, receiver.receive
            )
        ) as blobs:
            async for blob in blobs:
                block += blob
                if len(block) >= WRITE_BYTES:
                    await run_blocking(file.write, bytes(block))
                    block.clear()
                if progress is not None:
                    progress(receiver.received_bytes, receiver.remaining_bytes)
        snapshot = receiver.finish()
        await run_blocking(file.write, bytes(block))
        await run_blocking(file.commit)
    return snapshot


async def verified_chunks(
    core: AsyncCore, endpoint: str | None, timeout: Duration | None
) -> AsyncGenerator[bytes]:
    """Yield a snapshot's chunks, then raise SnapshotCorrupt if the digest does not match."""
    receiver = SnapshotReceiver()
    async with aclosing(
        responses(
            core, MAINTENANCE_SNAPSHOT, SnapshotRequest(), endpoint, timeout, receiver.receive
        )
    ) as blobs:
        async for blob in blobs:
            yield blob
    receiver.finish()
