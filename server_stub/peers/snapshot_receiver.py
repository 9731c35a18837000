"""Receives snapshots: writes the database of each to a file, verifies it, and passes it on."""

from __future__ import annotations

import asyncio
import hashlib
import os
import shutil
import tempfile
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import BinaryIO, Final

from ...protos import raftpb
from ..blocking import in_thread
from ..raft.messages import Message
from .connection import Connection, Request, Response
from .context import TransportContext
from .frames import NUMBER
from .headers import Rejected
from .receiver import UnusableSnapshot
from .snapshot_sender import DIGEST, digest_header
from .traffic import Traffic
from .wire import BadMessage, check_ends, decode

_PARTIAL: Final = ".snap.db.partial"
"""The ending of the directory of a transfer."""


class SnapshotReceiver:
    """Receives snapshots, each into a directory of its own that is deleted afterwards.

    Invariant: no two transfers have the same index.
    """

    def __init__(self, context: TransportContext, directory: Path) -> None:
        """Delete what an earlier process has left in ``directory``."""
        self._context = context
        self._directory = directory
        self._indexes: set[int] = set()
        """Of the snapshots that are being stored."""
        self._transfers = 0
        for path in directory.glob(f"*{_PARTIAL}"):
            _delete(path)

    async def receive(self, connection: Connection, request: Request, sender: int) -> Response:
        """Answer a request with a snapshot. Raises ``Rejected``, ``BadMessage``."""
        context = self._context
        if self._transfers >= context.limits.max_snapshots:
            raise Rejected(HTTPStatus.SERVICE_UNAVAILABLE, "too many snapshots are being received")
        traffic = context.traffic[sender]
        body = _Body(context, connection, traffic, request.headers.get(DIGEST))
        self._transfers += 1
        try:
            with traffic.receiving_snapshot():
                await self._receive(body, sender)
            return Response(HTTPStatus.NO_CONTENT)
        except (OSError, UnusableSnapshot) as error:
            traffic.snapshot_receive_failures += 1
            reason = str(error) or "no data arrived in time"
        finally:
            self._transfers -= 1
        text = "receiving a snapshot from member %x has failed: %s"
        context.limited_log.log((sender, "snapshot"), text, sender, reason)
        # The leader sends it all again as soon as it has the answer, and a full disk lasts
        await asyncio.wait({connection.closed}, timeout=context.limits.refusal_seconds)
        text = f"failed to save KV snapshot ({reason})"
        return Response.saying(HTTPStatus.INTERNAL_SERVER_ERROR, text)

    async def _receive(self, body: _Body, sender: int) -> None:
        receiver = self._context.receiver
        message = await body.message()
        check_ends(message, sender, self._context.identity.id)
        if message.type != raftpb.MsgSnap or message.snapshot is None:
            raise BadMessage("a snapshot with a message of another type")
        index = message.snapshot.metadata.index
        if index in self._indexes:
            raise UnusableSnapshot("this snapshot is already being received")
        if not receiver.needs_snapshot(message):
            while await body.part():  # a sender that is interrupted may miss the answer
                pass
            receiver.step(message)
            return
        self._indexes.add(index)
        try:
            await self._store(body, message)
        finally:
            self._indexes.discard(index)

    async def _store(self, body: _Body, message: Message) -> None:
        self._directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        own = Path(tempfile.mkdtemp(_PARTIAL, dir=self._directory))
        try:
            with _create(own / "bbolt") as file:
                while part := await body.part():
                    await in_thread(partial(file.write, part))
            await self._context.receiver.snapshot_arrived(message, own / "bbolt")
        finally:
            await in_thread(partial(_delete, own))


class _Body:
    """The body of a request with a snapshot, as it arrives."""

    def __init__(
        self,
        context: TransportContext,
        connection: Connection,
        traffic: Traffic,
        digest: str | None,
    ) -> None:
        self._limits = context.limits
        self._connection = connection
        self._traffic = traffic
        self._expected_digest = digest
        self._digest = hashlib.sha256()
        self._buffer = bytearray()
        self._has_ended = False

    async def message(self) -> Message:
        """Return the message at the beginning. Raises ``BadMessage``."""
        (length,) = NUMBER.unpack(await self._exactly(NUMBER.size))
        if length > self._limits.max_frame_bytes:
            raise BadMessage(f"a snapshot with a message of {length} bytes")
        return decode(await self._exactly(length))

    async def part(self) -> bytes:
        """Return the next part of the database; empty at its end."""
        await self._fill(self._limits.chunk_bytes)
        part = bytes(self._buffer)
        self._buffer.clear()
        if not part and self._expected_digest not in (None, digest_header(self._digest.digest())):
            raise UnusableSnapshot("it has a wrong checksum")
        return part

    async def _exactly(self, size: int) -> bytes:
        await self._fill(size)
        if len(self._buffer) < size:
            raise BadMessage("a snapshot without a message")
        taken = bytes(self._buffer[:size])
        del self._buffer[:size]
        return taken

    async def _fill(self, size: int) -> None:
        while len(self._buffer) < size and not self._has_ended:
            async with asyncio.timeout(self._limits.stalled_seconds):
                part = await self._connection.part()
            self._has_ended = not part
            self._traffic.received_bytes += len(part)
            self._digest.update(part)
            self._buffer += part


def _create(path: Path) -> BinaryIO:
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600), "wb")


def _delete(path: Path) -> None:
    """Delete the directory of a transfer; earlier versions had a file."""
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)
